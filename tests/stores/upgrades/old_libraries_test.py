"""Sites with the oldest libraries that a released package ran with upgrade only that package, with
the plain commands of npm and pip. They must install, keep their logins, and warn once of each old
library. The libraries come from the registries."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import servers  # noqa: E402
from released import checkout  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(servers.cloakroom())
        self.client = self.enterContext(contextlib.closing(self.server.connect()))

    def execute(self, *command: object) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(list(map(str, command)), cwd=self.folder, text=True, timeout=900,
                              capture_output=True)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done

    def visit(self, program: tuple[object, ...], *cookie: str) -> tuple[str, str, list[str]]:
        """Returns the cookie, the user, and the libraries that the warnings name."""
        done = self.execute(*program, self.server.port, *cookie)
        seen = json.loads(done.stdout.splitlines()[-1])
        warned = re.findall(r"^cloakroom-session: (.+?) \d+\.\d+", done.stderr, re.MULTILINE)
        return seen["cookie"], seen["user"], sorted(warned)

    def log_in(self, programs: dict[tuple[object, ...], list[str]]) -> list[str]:
        visits = [self.visit(program) for program in programs]
        self.assertEqual({user for _, user, _ in visits}, {"ana"}, "before the upgrade")
        return [cookie for cookie, _, _ in visits]

    def check_upgraded(self, programs: dict[tuple[object, ...], list[str]],
                       cookies: list[str]) -> None:
        """`programs` has the libraries of which each program must warn."""
        for (program, libraries), cookie in zip(programs.items(), cookies):
            with self.subTest(program):
                self.assertEqual(self.visit(program, cookie)[1:], ("ana", sorted(libraries)))
                self.assertEqual(self.visit(program)[1], "ana")
        self.client.call("SESSION.REVOKE", "shop", "ana", "ALL")
        for program, cookie in zip(programs, cookies):
            self.assertEqual(self.visit(program, cookie)[1], "", program)


class Node(Site):
    def install(self, root: pathlib.Path) -> None:
        archive = self.execute("npm", "pack", "--silent", root / "client/node").stdout.strip()
        self.execute("npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", archive)

    def upgrade(self, libraries: dict[str, str], sites: dict[str, list[str]]) -> None:
        programs = {("node", "site.js", *site.split()): old for site, old in sites.items()}
        (self.folder / "package.json").write_text(json.dumps({"dependencies": libraries}))
        shutil.copy(HERE / "site.js", self.folder)
        with checkout("client/node", release="377ed23d") as old:  # 0.6.0 refuses these libraries
            self.install(old)
        cookies = self.log_in(programs)
        self.install(servers.ROOT)
        self.check_upgraded(programs, cookies)

    def test_site_with_the_oldest_libraries(self) -> None:
        self.upgrade({
            "express": "3.21.2", "express-session": "1.17.0", "socket.io": "3.1.2",
            "fastify": "3.29.5", "@fastify/session": "6.5.2", "@fastify/cookie": "6.0.0",
            "hono": "1.6.4", "better-auth": "1.3.0", "redis": "4.0.0", "ioredis": "3.2.2",
        }, {
            "express redis": ["Express", "node-redis"],
            "express-drop-in ioredis": ["Express", "@fastify/session", "ioredis"],
            "socket.io ioredis": ["Express", "Socket.IO", "ioredis"],
            "fastify redis": ["Fastify", "node-redis"],
            "fastify-drop-in redis": ["Express", "@fastify/session", "node-redis"],
            "hono ioredis": ["Hono", "ioredis"],
            "better-auth ioredis": ["Better Auth", "ioredis"],
        })

    def test_site_beside_next_15_with_the_previous_versions(self) -> None:
        self.upgrade({
            "express": "4.22.3", "express-session": "1.19.0", "socket.io": "4.5.4", "next": "15",
            "fastify": "4.29.1", "@fastify/session": "10.9.0", "@fastify/cookie": "9.4.0",
            "better-auth": "1.6.0", "ioredis": "4.31.0",
        }, {
            "socket.io ioredis": ["Socket.IO", "ioredis"],
            "fastify ioredis": ["ioredis"],
            "fastify-drop-in ioredis": ["@fastify/session", "ioredis"],
            "better-auth ioredis": ["Better Auth", "ioredis"],
        })


class Python(Site):
    FRAMEWORKS = ("Django==3.2", "Flask==2.0.0", "Werkzeug==2.0.0")

    def pip(self, *words: object) -> None:
        self.execute("venv/bin/pip", "--disable-pip-version-check", *words)

    def install(self, root: pathlib.Path, libraries: tuple[str, ...]) -> None:
        with tempfile.TemporaryDirectory() as copy:  # pip leaves files beside the source
            shutil.copytree(root / "client/python", copy, dirs_exist_ok=True)
            self.pip("install", "--no-compile", copy, *self.FRAMEWORKS, *libraries)

    def upgrade(self, release: str, libraries: tuple[str, ...], old: dict[str, list[str]]) -> None:
        programs = {("venv/bin/python", "shop.py", kind): each for kind, each in old.items()}
        shutil.copy(HERE / "shop.py", self.folder)
        self.execute("/usr/bin/python3", "-m", "venv", "venv")
        with checkout("client/python", release=release) as root:
            self.install(root, libraries)
        cookies = self.log_in(programs)
        self.pip("uninstall", "--yes", "cloakroom")  # the wheel's name up to 0.4.0
        self.install(servers.ROOT, libraries)
        self.check_upgraded(programs, cookies)

    def test_site_with_the_oldest_libraries(self) -> None:
        self.upgrade("377ed23d", ("redis==4.3.0", "channels==3.0.5"), {"django": [], "flask": []})

    def test_site_with_libraries_that_only_the_first_packages_accepted(self) -> None:
        self.upgrade("c870e252", ("redis==4.5.1", "channels==2.4.0"),
                     {"django": ["Channels", "redis"], "flask": ["redis"]})
        replies = self.execute("venv/bin/python", HERE / "cancelled_calls.py", self.server.port)
        self.assertEqual(replies.stdout.split(), ["own", "own"])


if __name__ == "__main__":
    unittest.main()
