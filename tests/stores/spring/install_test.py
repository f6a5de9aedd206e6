"""Follows client/java/README.md in new projects outside the checkout."""

import http.client
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import servers  # noqa: E402
from apps import NAMESPACE, PATIENCE, QUICK_JVM, App, Browser  # noqa: E402

PACKAGE = servers.ROOT / "client" / "java"
# The first block of each language.
BLOCKS = dict(reversed(re.findall(r"```(\w+)\n(.*?)```", (PACKAGE / "README.md").read_text("utf-8"),
                                  re.DOTALL)))
CONTROLLER = re.search(r"(?s)// Account.java\n(.*?)```",
                       (servers.ROOT / "docs/frameworks/spring.md").read_text("utf-8"))[1]
QUICK = QUICK_JVM.split()
BOOT = "<groupId>org.springframework.boot</groupId>"
POM = f"""<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId>
<parent>{BOOT}<artifactId>spring-boot-starter-parent</artifactId><version>%s</version></parent>
<dependencies>%s</dependencies><build><finalName>app</finalName><plugins>
<plugin>{BOOT}<artifactId>spring-boot-maven-plugin</artifactId></plugin></plugins></build></project>
"""
MAIN = """@org.springframework.boot.autoconfigure.SpringBootApplication
class Main {
  public static void main(String[] args) {
    org.springframework.boot.SpringApplication.run(Main.class, args);
  }
}"""


def starter(name: str, more: str = "") -> str:
    artifact = f"<artifactId>spring-boot-starter-{name}</artifactId>"
    return f"<dependency>{BOOT}{artifact}{more}</dependency>"


class Projects(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        """Maven gets a local repository that shares everything but the jar with the usual one."""
        cls.home = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.home / "repository").mkdir()
        for group in ("com", "io", "org"):
            shared = pathlib.Path.home() / ".m2" / "repository" / group
            shared.mkdir(parents=True, exist_ok=True)
            (cls.home / "repository" / group).symlink_to(shared)
        shutil.copytree(PACKAGE, cls.home / "java", ignore=shutil.ignore_patterns("target"))
        cls.execute("mvn -q -f java package && mkdir -p build/package && "
                    "mv java/target/*.jar build/package", cls.home)
        cls.execute(BLOCKS["sh"], cls.home)

    @classmethod
    def execute(cls, line: str, folder: pathlib.Path) -> None:
        options = " ".join([*QUICK, f"-Dmaven.repo.local={cls.home}/repository"])
        done = subprocess.run(line, shell=True, cwd=folder, text=True, capture_output=True,
                              env=os.environ | {"MAVEN_OPTS": options}, timeout=600, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def project(self, boot: str, *dependencies: str) -> pathlib.Path:
        project = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        for name, text in {
                "pom.xml": POM % (boot, "".join((*dependencies, BLOCKS["xml"]))),
                "src/main/resources/application.properties": BLOCKS["properties"],
                "src/main/java/a/Account.java": f"package a;\n{CONTROLLER}",
                "src/main/java/a/Main.java": f"package a;\n{MAIN}",
                "app.json": json.dumps({"clients": ["any"], "command": [
                    "java", *QUICK, "-jar", "{app}/target/app.jar", "--server.address=127.0.0.1",
                    "--server.port={port}", "--spring.data.redis.port=${STORE_PORT}",
                    "--spring.security.user.password=secret",
                    "--server.servlet.session.cookie.name=SID",
                    "--server.servlet.session.cookie.max-age=600",
                    "--server.servlet.session.cookie.same-site=strict"]})}.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_text(text, "utf-8")
        return project

    def browser(self, boot: str, *dependencies: str) -> Browser:
        project = self.project(boot, *dependencies)
        self.execute("mvn -q package", project)
        self.server = self.enterContext(servers.cloakroom())
        return Browser(self.enterContext(App(project, self.server.port, "cloakroom")))


class Install(Projects):
    def assert_has_cookie(self, browser: Browser) -> None:
        self.assertRegex(dict(browser.headers)["Set-Cookie"],
                         r"^SID=\S+; Max-Age=600; .*; HttpOnly; SameSite=Strict$")

    def post(self, browser: Browser, path: str, form: str = "") -> int:
        """Sends a form with the CSRF token of the login page."""
        def fetch(*request: str) -> tuple[int, bytes]:
            connection = http.client.HTTPConnection("127.0.0.1", browser.app.port, timeout=PATIENCE)
            connection.request(*request, headers={
                "Content-Type": "application/x-www-form-urlencoded", "Cookie": browser.cookie})
            return browser.receive(connection)

        token = re.search(rb'name="_csrf".*? value="(.*?)"', fetch("GET", "/login")[1])[1].decode()
        return fetch("POST", path, f"{form}&_csrf={token}")[0]

    def test_spring_boot_4_works_with_lettuce_and_spring_security(self) -> None:
        browser = self.browser("4.2.0", *map(starter, ("webmvc", "data-redis", "security")))
        self.assertEqual(self.post(browser, "/login", "username=user&password=secret"), 302)
        self.assert_has_cookie(browser)
        self.assertEqual([browser.get("/visits") for _ in range(2)], [1, 2])
        self.assertEqual([each["current"] for each in browser.get("/devices")], [True])
        self.assertEqual(self.post(browser, "/log-out-everywhere"), 200)
        self.assertIn(browser.status("/visits"), (302, 401))

    def test_spring_boot_3_works_with_jedis_alone(self) -> None:
        browser = self.browser(
            "3.5.16", starter("web"),
            starter("data-redis", "<exclusions><exclusion><groupId>io.lettuce</groupId>"
                    "<artifactId>lettuce-core</artifactId></exclusion></exclusions>"),
            "<dependency><groupId>redis.clients</groupId><artifactId>jedis</artifactId>"
            "</dependency>")
        self.assertEqual(browser.get("/visits"), 1)
        self.assert_has_cookie(browser)
        self.assertEqual(browser.get("/visits"), 2)
        self.addCleanup((client := self.server.connect()).close)
        self.assertEqual(client.call("SESSION.REVOKEALL", NAMESPACE), 1)
        self.assertEqual(browser.get("/visits"), 1)


if __name__ == "__main__":
    unittest.main()
