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

# The release's tests that fail on purpose, each with its reason. Empty this at each release.
DIFFERENCES: dict[str, dict[str, str]] = {
    "node": {}, "python": {}, "php": {}, "ruby": {}, "go": {}, "java": {},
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
        root = self.enterContext(released.checkout())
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
