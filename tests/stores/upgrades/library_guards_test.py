"""Libraries that put sessions at risk install beside the package, and get one warning.
They come from the registries."""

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

HERE = pathlib.Path(__file__).resolve().parent


class Site(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(servers.cloakroom())

    def execute(self, *command: object) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(list(map(str, command)), cwd=self.folder, text=True, timeout=900,
                              capture_output=True)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done

    def assert_warns(self, done: subprocess.CompletedProcess[str], library: str) -> None:
        warned = re.findall(r"^cloakroom-session: (.+?) \d+\.\d+", done.stderr, re.MULTILINE)
        self.assertEqual(warned, [library], done.stderr)


class Node(Site):
    def test_fastify_session_that_can_undo_a_logout_works_with_a_warning(self) -> None:
        libraries = {"fastify": "4.29.1", "@fastify/session": "10.9.0", "@fastify/cookie": "9.4.0",
                     "ioredis": "5"}
        (self.folder / "package.json").write_text(json.dumps({"dependencies": libraries}))
        shutil.copy(HERE / "fastify_site.js", self.folder)
        archive = self.execute("npm", "pack", "--silent", servers.ROOT / "client/node").stdout
        self.execute("npm", "install", "--no-audit", "--no-fund", "--ignore-scripts",
                     archive.strip())
        done = self.execute("node", "fastify_site.js", self.server.port)
        self.assertEqual(done.stdout, "ana\n")
        self.assert_warns(done, "@fastify/session")


class Python(Site):
    def test_redis_py_that_reuses_a_cancelled_connection_gives_no_foreign_reply(self) -> None:
        self.execute("/usr/bin/python3", "-m", "venv", "venv")
        # pip leaves files beside the source.
        copy = shutil.copytree(servers.ROOT / "client/python", self.folder / "source")
        self.execute("venv/bin/pip", "--disable-pip-version-check", "install", "--no-compile",
                     copy, "redis==4.5.1")
        done = self.execute("venv/bin/python", HERE / "cancelled_calls.py", self.server.port)
        self.assertEqual(done.stdout.split(), ["own", "own"])
        self.assert_warns(done, "redis")


if __name__ == "__main__":
    unittest.main()
