"""Follows docs/frameworks/django.md and docs/testing-python.md: a new Django application serves a
login, and passes 60 tests on four workers.

manual.py create PROJECT PACKAGES   collects the pages, this script and all wheels; needs PyPI
manual.py run PROJECT               needs only Python with venv"""

import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import urllib.parse
import urllib.request

PAGES = ("frameworks/django.md", "testing-python.md")


class Manual:
    def __init__(self, docs, project, environment):
        self.text = "".join((docs / page).read_text("utf-8") for page in PAGES)
        self.project, self.environment = project, environment | {"PACKAGES": "build/package"}
        set_up, self.serve, install_for_tests, self.test = self.blocks("sh")
        *install, self.start = set_up.splitlines(keepends=True)
        # hiredis is optional, and its wheel fits only the Python that has downloaded it.
        self.install = "".join(install).replace(" hiredis", "") + install_for_tests

    def blocks(self, language):
        return re.findall(rf"```{language}\n(.*?)```", self.text, re.S)

    def shell(self, script):
        done = subprocess.run(["sh", "-ec", script], cwd=self.project, env=self.environment,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=600)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def write_project(self, store_port):
        self.shell(self.start)
        for block in self.blocks("(?:python|html)"):
            if name := re.match(r"(?:#|<!--) (shop/\S+)", block):
                (self.project / name[1]).parent.mkdir(exist_ok=True)
                with (self.project / name[1]).open("a") as file:
                    file.write(block.replace("6379", str(store_port)))
        for number in range(11):
            shutil.copy(self.project / "shop/test_login.py",
                        self.project / f"shop/test_login_{number}.py")

    def log_in(self, store_port, site_port):
        ports = {"6379": store_port, "8000": site_port}
        script = re.sub("6379|8000", lambda found: str(ports[found[0]]),
                        f"cloakroom-server --port 6379 &\n{self.serve}")
        # The trap stops the server if a command fails, or it would keep the pipe open.
        with subprocess.Popen(["sh", "-ec", f"trap 'kill $!' EXIT\n{script}"], cwd=self.project,
                              env=self.environment | {"PYTHONUNBUFFERED": "1"}, text=True,
                              stdout=subprocess.PIPE, start_new_session=True) as site:
            try:
                awaited = {"Ready to accept", "Quit the server"}
                while awaited:
                    assert (line := site.stdout.readline()), "the site has ended"
                    awaited = {words for words in awaited if words not in line}
                browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(),
                                                      urllib.request.ProxyHandler({}))
                form = browser.open(f"http://127.0.0.1:{site_port}/", timeout=60)
                hidden = re.findall(r'"hidden" name="(\w+)" value="(.*?)"', form.read().decode())
                fields = dict(hidden, username="ana", password="example")
                page = browser.open(form.url, urllib.parse.urlencode(fields).encode(), 60).read()
                assert b"Hello, ana" in page, page
                assert "handle" in self.shell(f"cloakroom-cli -p {store_port} SESSION.LIST shop 1")
            finally:
                os.killpg(site.pid, signal.SIGKILL)

    def run_tests(self):
        output = self.shell(self.test)
        for words in ("Ran 60 tests", "4 workers", "60 passed"):
            assert words in output, output
        assert output.count("Cloning test database") == 4, output


def create(project, packages):
    shutil.copytree(packages, project / "build/package",
                    ignore=lambda _, names: [each for each in names if not each.endswith(".whl")])
    shutil.copy(__file__, project)
    (project / "docs/frameworks").mkdir(parents=True)
    for page in PAGES:
        shutil.copy(pathlib.Path(__file__).resolve().parents[3] / "docs" / page,
                    project / "docs" / page)
    manual = Manual(project / "docs", project, os.environ | {"PYTHON": sys.executable})
    packages = " ".join(re.findall("pip install (.*)", manual.install))
    manual.shell(f'"$PYTHON" -m pip download -d wheels {packages}')


def run(project):
    manual = Manual(project / "docs", project, {
        "PATH": os.environ["PATH"], "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": "wheels",
        "PIP_COMPILE": "0"})
    manual.environment["PATH"] = manual.shell(manual.install + 'echo "$PATH"').splitlines()[-1]
    with socket.socket() as store, socket.socket() as site:
        for holder in (store, site):
            holder.bind(("127.0.0.1", 0))
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        manual.write_project(store.getsockname()[1])
        manual.log_in(store.getsockname()[1], site.getsockname()[1])
        manual.run_tests()
    print("The application has served a login, and passed 60 tests with manage.py and pytest.")


if __name__ == "__main__":
    match sys.argv[1:]:
        case "create", project, packages:
            create(pathlib.Path(project), packages)
        case "run", project:
            run(pathlib.Path(project))
        case _:
            sys.exit(__doc__)
