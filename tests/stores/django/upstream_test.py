"""Runs Django's own SessionTestsMixin against the engine. No binary package has Django's tests, so
the first run downloads Debian's source package into build/platforms."""

import importlib
import pathlib
import platform
import subprocess
import sys
import tempfile
import unittest

import django
from django.conf import settings

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/e2e"), str(ROOT / "client/python")]

import servers  # noqa: E402

SUITE = "bookworm" if django.VERSION < (4,) else "trixie"  # the tests of 3.2 or of 4.2
TESTS = ROOT / "build" / "platforms" / f"django-tests-{SUITE}"


def download() -> None:
    """Uses package lists of its own, so it needs no root and leaves the machine's alone."""
    mirror = subprocess.check_output(
        ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)",
         f"Release: {platform.freedesktop_os_release()['VERSION_CODENAME']}"], text=True).split()[0]
    TESTS.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TESTS.parent) as name:
        scratch = pathlib.Path(name)
        (scratch / "lists" / "partial").mkdir(parents=True)
        (scratch / "sources.list").write_text(
            "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "
            f"{mirror} {SUITE} main\n")
        apt = ["apt-get", "-qq", f"-oDir::Etc::SourceList={scratch}/sources.list",
               "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={scratch}/lists",
               f"-oDir::Cache={scratch}"]
        for command in (["update"], ["source", "--download-only", "python-django"]):
            subprocess.run(apt + command, cwd=scratch, check=True)
        subprocess.run(["tar", "-xf", *scratch.glob("*.orig.tar.gz"), "--strip-components=1",
                        "--wildcards", "*/tests/sessions_tests"], cwd=scratch, check=True)
        (scratch / "tests").rename(TESTS)


if __name__ == "__main__":
    if not TESTS.exists():
        download()
    sys.path.append(str(TESTS))
    with servers.cloakroom() as server:
        settings.configure(SECRET_KEY="of the tests", USE_TZ=False,
                           INSTALLED_APPS=["django.contrib.sessions", "sessions_tests"],
                           CLOAKROOM={"CLIENT": f"redis://127.0.0.1:{server.port}"})
        django.setup()
        upstream = importlib.import_module("sessions_tests.tests")
        Engine = type("Engine", (upstream.SessionTestsMixin, upstream.SimpleTestCase),
                      {"backend": importlib.import_module("cloakroom.django").SessionStore})
        unittest.main()
