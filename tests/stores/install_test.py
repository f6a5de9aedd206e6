"""Installs each package into an empty project outside the checkout, without a network, and logs in
at the applications of its language. The frameworks are those that the other tests use."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import zipfile

import servers
from apps import HERE, NAMESPACE, QUICK_JVM, App, Browser
from framework_pages_test import git_install

GIT_URL = servers.ROOT.as_uri()
NODE_PAGES = ("express", "fastify", "hono", "next", "sveltekit", "fetch", "better-auth")


class Install(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.archives = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run([servers.ROOT / "client" / "pack.sh", cls.archives], check=True,
                       env=os.environ | {"JDK_JAVA_OPTIONS": QUICK_JVM})

    def setUp(self) -> None:
        self.project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def archive(self, pattern: str) -> pathlib.Path:
        found, = self.archives.glob(pattern)
        return found

    def execute(self, *command: object, **variables: str) -> str:
        done = subprocess.run(list(map(str, command)), cwd=self.project, text=True, timeout=300,
                              env=os.environ | variables, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout.strip()

    def check_readme(self, language: str, command: str) -> None:
        readme = (servers.ROOT / "client" / language / "README.md").read_text("utf-8")
        self.assertIn(f"`{command}`", readme)

    def log_in(self, *names: str, **variables: str) -> None:
        for name in names:
            shutil.copytree(HERE / name, self.project / name,
                            ignore=shutil.ignore_patterns("node_modules", "checkout"))
        for name in names:
            with (self.subTest(name), servers.cloakroom() as server,
                  App(self.project / name, server.port, "cloakroom", installed=variables) as app):
                browser = Browser(app)
                browser.get("/login", user="ana")
                self.assertEqual(browser.user, "ana")
                client = server.connect()
                self.addCleanup(client.close)
                self.assertEqual(client.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL"), 1)
                self.assertIsNone(browser.user)

    def test_npm_tarball_installs_and_serves_a_login(self) -> None:
        (self.project / "package.json").write_text("{}")
        self.execute("npm", "install", "--offline", "--no-audit",
                     self.archive("cloakroom-session-*.tgz"))
        self.assertTrue((self.project / "node_modules/cloakroom-session/index.d.ts").exists())
        self.execute("node", "--input-type=module", "-e",  # with no other package installed
                     "import {Users} from 'cloakroom-session';"
                     "import {Sessions} from 'cloakroom-session/core';")
        others = str(HERE / "express" / "node_modules")
        program = "import {CloakroomStore as S} from 'cloakroom-session'; console.log(S.name)"
        self.assertEqual(self.execute("node", "--input-type=module", "-e", program,
                                      NODE_PATH=others), "CloakroomStore")
        self.log_in("express", "fastify", "hono", NODE_PATH=others)

    def test_npm_installs_the_package_from_a_git_url(self) -> None:
        url = git_install(*NODE_PAGES)
        self.check_readme("node", f"npm install {url}")
        # npm clones the repository for each step, so use one without history.
        origin = self.project / "origin"
        shutil.copytree(servers.ROOT / "client/node", origin / "client/node",
                        ignore=shutil.ignore_patterns("node_modules"))
        shutil.copy(servers.ROOT / "package.json", origin)
        for words in (["init"], ["add", "."], ["commit", "--message", "Add the package"]):
            self.execute("git", "-C", origin, "-c", "user.name=Test",
                         "-c", "user.email=a@b.example", *words)
        (self.project / "package.json").write_text("{}")
        for cache, command in enumerate((f"install {url}", "ci")):
            self.execute("sh", "-ec", f"npm {command} --offline --no-audit --cache cache{cache}",
                         REPOSITORY=origin.as_uri())
        outer, inner = (json.loads((origin / folder / "package.json").read_text("utf-8"))
                        for folder in (".", "client/node"))
        for key in ("name", "version", "engines", "peerDependencies", "peerDependenciesMeta"):
            self.assertEqual(outer[key], inner[key], "the two package.json files differ")
        for entry, files in inner["exports"].items():
            found = self.execute("node", "-p", f"require.resolve('cloakroom-session{entry[1:]}')")
            wanted = files if isinstance(files, str) else files["default"]
            self.assertTrue(found.endswith(f"/client/node{wanted[1:]}"), found)
        self.log_in("express", "fastify", "hono", NODE_PATH=str(HERE / "express" / "node_modules"))

    def pip_install(self, requirement: object) -> None:
        self.execute("/usr/bin/python3", "-m", "venv", "--system-site-packages", "--without-pip",
                     "v")
        self.execute("v/bin/python", "-m", "pip", "install", "--no-index", "--no-build-isolation",
                     "--no-cache-dir", requirement)

    def with_pip(self, requirement: object) -> None:
        self.pip_install(requirement)
        marker, = self.project.glob("v/lib/*/site-packages/cloakroom/py.typed")
        self.log_in("django", "flask", "fastapi", PYTHONPATH=str(marker.parents[1]))

    def test_wheel_installs_and_serves_a_login(self) -> None:
        self.with_pip(self.archive("cloakroom_session-*.whl"))

    def test_pip_installs_the_package_from_a_git_url(self) -> None:
        shallow = self.execute("git", "-C", servers.ROOT, "rev-parse", "--is-shallow-repository")
        if shallow == "true":
            self.skipTest("pip's partial clone of a shallow one makes git 2.39 fork without end")
        url = git_install("django", "flask", "fastapi")
        self.check_readme("python", f"pip install {url}")
        self.with_pip(self.execute("sh", "-ec", f"echo {url}", REPOSITORY=GIT_URL))

    def composer_require(self, add_repository: str) -> None:
        (self.project / "composer.json").write_text(
            json.dumps({"repositories": {"packagist.org": False}}))
        self.execute("sh", "-ec", f"{add_repository}\n"
                     "composer require --no-interaction --no-audit cloakroom/session",
                     COMPOSER_ALLOW_SUPERUSER="1", COMPOSER_DISABLE_NETWORK="1",
                     COMPOSER_HOME=str(self.project / "composer"), REPOSITORY=GIT_URL)

    def test_composer_installs_the_package_from_a_clone(self) -> None:
        self.composer_require(git_install("php", "laravel", "symfony"))
        self.log_in("php", AUTOLOAD=str(self.project / "vendor" / "autoload.php"))

    def test_composer_archive_installs_and_serves_a_login(self) -> None:
        self.composer_require(f"composer config repositories.cloakroom artifact '{self.archives}'")
        self.log_in("php", "laravel", "symfony",
                    AUTOLOAD=str(self.project / "vendor" / "autoload.php"))
        (self.project / "page.php").write_text("<?php echo session_module_name();")
        self.assertEqual(self.execute(
            "php", "-dauto_prepend_file=vendor/cloakroom/session/prepend.php", "page.php"), "user")

    def test_jar_contains_its_maven_pom(self) -> None:
        """spring/install_test.py installs the jar, which needs the network."""
        with zipfile.ZipFile(self.archive("cloakroom-spring-session-*.jar")) as jar:
            self.assertIn("META-INF/maven/cloakroom/cloakroom-spring-session/pom.xml",
                          jar.namelist())

    def test_gem_installs_and_serves_a_login(self) -> None:
        home = str(self.project / "gems")
        self.execute("gem", "install", "--local", "--no-document",
                     self.archive("cloakroom-session-*.gem"), GEM_HOME=home)
        self.log_in("rack", "rails", GEM_HOME=home)

    def test_bundler_installs_the_gem_from_a_git_url(self) -> None:
        gemfile = self.project / "Gemfile"
        gemfile.write_text(
            "".join(f'gem "{name}"\n' for name in ("connection_pool", "warden", "webrick")))
        self.execute("sh", "-ec", git_install("rails"), REPOSITORY=GIT_URL)
        variables = {"GEM_HOME": str(self.project / "gems"), "BUNDLE_GEMFILE": str(gemfile),
                     "BUNDLE_USER_HOME": str(self.project / "bundle")}
        self.execute("bundle", "install", **variables)  # the Gemfile names no source to ask
        self.log_in("rack", RUBYOPT="-rbundler/setup", **variables)


if __name__ == "__main__":
    unittest.main()
