"""The files in build/package, on systems that have no compiler and no network."""

import json
import pathlib
import platform
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

import roots
import servers
from certificates import Authority

IS_DEBIAN_12 = platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm"
# Each root has its own loopback, so the default port is free. The server ends with the script.
LOGIN = """
{server} >&2 &
until [ "$({cli} PING 2>&1)" = PONG ]; do kill -0 $!; sleep 0.1; done
token=$({cli} SESSION.CREATE web ana | sed -n 2p)
{cli} --json SESSION.GET "$token"
"""


class PackageCase(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        archive, = roots.PACKAGES.glob("cloakroom-*-linux-*.tar.gz")
        self.execute("tar", "-xf", archive, "--strip-components=1")

    def execute(self, *words):
        done = subprocess.run(words, cwd=self.folder, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=900)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def shell(self, root, script):
        return self.execute(*roots.prefix(root, self.folder), "bash", "-ec", script)

    def check_login(self, root, server, cli):
        session = json.loads(self.shell(root, LOGIN.format(server=server, cli=cli)))
        self.assertEqual(session["user"], "ana")

    def check_programs(self, folder):
        for program in ("cloakroom-server", "cloakroom-cli"):
            self.execute("cmp", f"bin/{program}", f"{folder}/{program}")


class Archive(PackageCase):
    def test_checksums_cover_the_packages_and_the_programs(self):
        checked = self.execute("env", "-C", roots.PACKAGES, "sha256sum", "--check", "SHA256SUMS")
        self.assertEqual(len(checked.splitlines()), len([*roots.PACKAGES.glob("cloakroom*")]))
        self.assertIn("bin/cloakroom-server:", self.execute("sha256sum", "--check", "SHA256SUMS"))

    def test_notice_file_contains_the_license_of_each_library(self):
        notice = (self.folder / "NOTICE").read_text("utf-8")
        packages = self.execute("bash", "-c", 'source "$0"; echo "${libraries[@]}"',
                                servers.ROOT / ".dev/packages.sh").split()
        self.assertIn("libuv1-dev", packages)
        for package in packages:
            if not package.startswith(("libssl", "libboost")):
                text = pathlib.Path("/usr/share/doc", package, "copyright").read_text("utf-8")
                self.assertTrue(text in notice, package)
        for title in ("Boost Software License", "GNU LESSER GENERAL PUBLIC LICENSE"):
            self.assertTrue(title in notice, title)

    @unittest.skipUnless(IS_DEBIAN_12, "needs packages that were built on Debian 12")
    def test_binaries_need_only_symbol_versions_available_on_rhel_9(self):
        symbols = self.execute("objdump", "-T", *self.folder.glob("bin/*"))
        self.assertNotRegex(symbols, "GLIBCXX_|CXXABI_")
        for library, newest in (("GLIBC", [2, 34]), ("OPENSSL", [3, 0, 0])):
            used = re.findall(rf"\b{library}_([\d.]+)\)? +(\S+)", symbols)
            self.assertTrue(used, library)
            self.assertEqual([symbol for version, symbol in used
                              if [*map(int, version.split("."))] > newest], [])
        wheel, = roots.PACKAGES.glob("cloakroom_server-*.whl")
        self.assertIn("manylinux_2_34_", wheel.name)

    def test_packaging_rejects_a_binary_with_an_unexpected_shared_library(self):
        done = subprocess.run([sys.executable, servers.ROOT / "docker/portable/oldest_glibc.py",
                               "/bin/bash"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("they need libtinfo", done.stderr)

    def test_archive_serves_a_tls_login_on_each_debian_release(self):
        ca = Authority(self.folder / "ca")
        server = f"bin/cloakroom-server --port 0 --tls-port 6379 {shlex.join(ca.server_options())}"
        for root in ("bookworm", "trixie", "sid") if IS_DEBIAN_12 else ("trixie", "sid"):
            with self.subTest(root):
                self.check_login(root, server, f"bin/cloakroom-cli {shlex.join(ca.cli_options())}")


class Python(PackageCase):
    def test_server_wheel_installs_and_serves_a_login(self):
        self.shell("python", "python3 -m venv env; env/bin/pip install /packages/*_server-*.whl")
        self.check_programs("env/bin")
        self.check_login("python", "env/bin/cloakroom-server", "env/bin/cloakroom-cli")

    def test_django_example_from_the_manual_runs_with_the_built_packages(self):
        self.execute(sys.executable, servers.ROOT / "client/python/tests/manual.py", "create",
                     self.folder / "site", roots.PACKAGES)
        self.shell("python", 'python3 site/manual.py run "$PWD/site"')


class Node(PackageCase):
    def test_server_npm_package_installs_and_serves_a_login(self):
        self.shell("node", "echo {} >package.json\n"
                   "npm install --offline --ignore-scripts /packages/cloakroom-server-*.tgz")
        self.check_programs("node_modules/.bin")
        self.check_login("node", "npx cloakroom-server", "node_modules/.bin/cloakroom-cli")

    def test_express_example_from_the_manual_runs_with_the_built_packages(self):
        self.execute("node", servers.ROOT / "client/node/test/manual.mjs", "create",
                     self.folder / "site", roots.PACKAGES)
        self.shell("node", 'node site/manual.mjs run "$PWD/site"')


if __name__ == "__main__":
    unittest.main()
