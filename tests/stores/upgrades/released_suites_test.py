"""Runs the last release's own tests of each package against the package of this checkout."""

import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import released  # noqa: E402
import servers  # noqa: E402
from apps import PYTHON  # noqa: E402

RELEASE = list(released.APPLICATIONS)[-1]
BEARER = "a bearer token wins over the cookie of a client that is no browser"
FULL = "full memory no longer fails a request that logs in by a remember cookie"
IGNORED = "a remember cookie whose secret was replaced is ignored instead of deleted"
MARKER = "a visitor's login also sends the commands for its login marker"
PAGE = "a page starts a session if a password login has replaced its anonymous id"
VERSIONS = "an old library that works gets a warning instead of an error"
# The release's tests that fail on purpose, each with its reason. Empty this at each release.
DIFFERENCES = {
    "node": {
        "bearer": BEARER,
        "the core returns headers in place of the cookie": BEARER,
        "each library that is too old gets an error with both versions": VERSIONS,
        "the peer ranges include the major version of each library that is tested":
            "the package's peers accept any version",
        **{f"{name}: binding is offered once per login, and a page takes one command": MARKER
           for name in ("Express 4", "Express 5", "Fastify 4", "Fastify 5", "Hono", "Fetch")},
        "a replaced id sets no cookie, and is no reuse (express-4)": PAGE,
        "a replaced id sets no cookie, and is no reuse (express)": PAGE,
        "Fastify: Passport's login, and a login after regenerate, have twins": PAGE,
        "Better Auth: random calls give the same results as database sessions":
            "an impersonation ends with the employee's own session",
        "idle timeout: a request just before expiry stays logged in":
            "a running request extends its session after half of the real time that it had left",
    },
    "python": {
        "bearer_test.Core.test_headers_take_the_place_of_the_cookie": BEARER,
        "bearer_test.Django.test_only_a_bearer_request_needs_no_csrf_token": BEARER,
        "imports_test.Imports.test_library_that_is_too_old_is_named": VERSIONS,
        "twins_test.DjangoTest.test_late_request_gets_a_key_but_no_cookie": PAGE,
        "twins_test.FlaskTest.test_login_after_clear_is_safe_from_twins_and_late_requests": PAGE,
    },
    "php": {
        "laravel_test.Laravel.test_replaced_id_gets_no_cookie_from_other_middleware": PAGE,
        "laravel_remember_test.RememberMe."
        "test_password_login_continues_the_device_and_ends_its_old_cookie":
            "the browser stays remembered, under a new secret, as Laravel keeps its cookie",
        **{f"{suite}.test_store_error_neither_ends_nor_unties_the_cookie": FULL
           for suite in ("laravel_remember_test.RememberMe", "symfony_remember_test.Signature",
                         "symfony_remember_test.PersistentToken")},
    },
    "ruby": {"RememberTest#test_server_error_leaves_the_cookie_valid": FULL},
    "go": {
        "TestBearerIDIsOnlyForClientsThatAreNoBrowsers": BEARER,
        "TestSaveWithAnotherRequestIsRefused": "gorillastore accepts it, as redistore does",
        "TestMistakesAreErrors": "scsstore loads without Begin, as scs's Redis store does",
    },
    "java": {
        "repository_test.Repository.test_idle_timeout_is_extended_by_a_request_but_not_by_a_lookup":
            "an extension that is due takes a command of its own",
        "remember_test.Signed.test_cookie_ends_with_its_device": IGNORED,
        "remember_test.Persistent.test_cookie_ends_with_its_device": IGNORED,
        "remember_test.Signed.test_error_of_the_store_is_no_dead_cookie": FULL,
        "remember_test.Persistent.test_error_of_the_store_is_no_dead_cookie": FULL,
    },
}

TEST_FILES = ("test/*", "tests/*", "*_test.go")
UNITTEST = ("-B", "-m", "unittest", "discover", "-s", "tests", "-p", "*_test.py")
UNITTEST_FAILURE = r"^(?:FAIL|ERROR): \w+ \((\S+)\)"


def is_test(path: pathlib.PurePath) -> bool:
    return any(fnmatch.fnmatch(str(path), pattern) for pattern in TEST_FILES)


def files_of(package: pathlib.Path) -> list[pathlib.PurePath]:
    """The package's own files, relative to its folder."""
    found = []
    for folder, subfolders, names in os.walk(package):
        subfolders[:] = set(subfolders) - {"node_modules", "target", "__pycache__"}
        found += [pathlib.Path(folder, name).relative_to(package) for name in names]
    return found


class ReleasedSuites(unittest.TestCase):
    def old_tree_with_new_package(self, language: str) -> pathlib.Path:
        """Returns the package's folder in a copy of the release, with this checkout's source."""
        root = self.enterContext(released.checkout(release=RELEASE))
        old, new = (each / "client" / language for each in (root, servers.ROOT))
        for path in files_of(old):
            if not is_test(path):
                (old / path).unlink()
        for path in files_of(new):
            if not is_test(path):
                (old / path).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(new / path, old / path)
        # Some tests use the libraries that ./dev has installed, or fetch earlier releases from git.
        for shared in ("client/node/node_modules", "tests/stores/express/node_modules", ".git"):
            (root / shared).symlink_to(servers.ROOT / shared)
        return old

    def check(self, language: str, command: tuple[str, ...], failure: str,
              **variables: str) -> None:
        """`failure` is a pattern that finds the name of each failed test in the output."""
        environment = os.environ | {"CLOAKROOM_BUILD": str(servers.BUILD)} | variables
        done = subprocess.run(command, cwd=self.old_tree_with_new_package(language), text=True,
                              env=environment, errors="replace",
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        failed = set(re.findall(failure, done.stdout, re.MULTILINE))
        if failed != DIFFERENCES[language].keys() or bool(done.returncode) != bool(failed):
            self.fail(f"{done.stdout}\nThe suite has ended with status {done.returncode}.\n"
                      f"New failures: {sorted(failed - DIFFERENCES[language].keys())}\n"
                      f"Listed, but not failed: {sorted(DIFFERENCES[language].keys() - failed)}")

    def test_node(self) -> None:
        self.check("node", ("sh", "-c", "node --test --test-reporter=tap test/*.test.*js"),
                   r"^ *not ok \d+ - (.*)")

    def test_python(self) -> None:
        self.check("python", (PYTHON, *UNITTEST), UNITTEST_FAILURE, PYTHONPATH=".:../../tests/e2e")

    def test_php(self) -> None:
        self.check("php", (sys.executable, *UNITTEST), UNITTEST_FAILURE, PYTHONPATH="")

    def test_ruby(self) -> None:
        self.check("ruby", ("ruby", "-I", "lib", "test/store_test.rb"),
                   r"^(?:Failure|Error):\n([\w:]+#\w+)")

    def test_go(self) -> None:
        self.check("go", ("go", "test", "-vet=off", "-count=1", "work"),
                   r"^(?:--- FAIL: |FAIL\t(?=.*failed\]))(\S+)",
                   CLOAKROOM_SERVER=str(servers.BUILD / "cloakroom-server"))

    def test_java(self) -> None:
        self.check("java", (sys.executable, *UNITTEST), UNITTEST_FAILURE,
                   PYTHONPATH="../../tests/e2e:../../tests/stores")


if __name__ == "__main__":
    unittest.main()
