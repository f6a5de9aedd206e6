#!/usr/bin/env python3
"""Builds a program outside of the checkout with the client library, in the three ways that
client/cpp/README.md describes, and runs it against a server."""

import pathlib
import subprocess
import tempfile
import textwrap
import unittest

import servers
from certificates import TlsCase

PROGRAM = pathlib.Path(__file__).with_name("login.cc")
IN_CMAKE = """
    cmake_minimum_required(VERSION 4.4)
    project(shop LANGUAGES CXX)
    {find}
    add_executable(login {program})
    target_link_libraries(login PRIVATE {target})
"""


def run(*command: object, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run([str(word) for word in command], cwd=cwd, text=True, timeout=600,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(done.args)}\n{done.stdout}")
    return done.stdout


class Install(TlsCase):
    prefix: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        build, first = cls.folder / "build", cls.folder / "first"
        run("cmake", "-S", servers.ROOT, "-B", build, "-G", "Ninja", "-DCLOAKROOM_SERVER=OFF",
            "-DCMAKE_BUILD_TYPE=None", f"-DCMAKE_INSTALL_PREFIX={first}")
        run("cmake", "--build", build)
        run("cmake", "--install", build)
        cls.prefix = first.rename(cls.folder / "prefix")  # what is installed can be moved

    def check(self, program: pathlib.Path) -> None:
        with servers.cloakroom() as server:
            self.assertEqual(run(program, server.port), "ana has cart 3\n")
        files = (self.ca.cert, self.ca.client.cert, self.ca.client.key)
        self.assertEqual(run(program, self.start().port, *files), "ana has cart 3\n")
        failed = subprocess.run([program, str(server.port)], capture_output=True, text=True)
        self.assertLess(failed.returncode, 0, "it must abort")
        self.assertRegex(failed.stderr, "value of a failed result was read: cannot connect to "
                                        rf"127\.0\.0\.1:{server.port}: Connection refused")

    def build_in_cmake(self, find: str, target: str) -> pathlib.Path:
        project = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        text = textwrap.dedent(IN_CMAKE).format(find=find, target=target, program=PROGRAM)
        (project / "CMakeLists.txt").write_text(text, "utf-8")
        run("cmake", "-S", project, "-B", project / "build", "-G", "Ninja",
            f"-DCMAKE_PREFIX_PATH={self.prefix}")
        run("cmake", "--build", project / "build")
        return project / "build" / "login"

    def test_client_library_builds_with_cmake_find_package(self) -> None:
        self.check(self.build_in_cmake("find_package(Cloakroom 0.1 REQUIRED)",
                                       "cloakroom::client cloakroom_client"))

    def test_client_library_builds_with_pkg_config(self) -> None:
        path = f"PKG_CONFIG_PATH={self.prefix / 'lib' / 'pkgconfig'}"
        flags = run("env", path, "pkg-config", "--cflags", "--libs", "cloakroom-client").split()
        program = self.folder / "login"
        run("c++", "-std=c++20", "-Wall", "-Wextra", "-Werror", PROGRAM, *flags, "-o", program)
        self.check(program)

    def test_client_library_builds_with_cmake_fetch_content(self) -> None:
        """By a git URL. The repository has the present state of the checkout, committed or not."""
        checkout = self.folder / "cloakroom.git"
        git = ("git", "-C", servers.ROOT, f"--git-dir={checkout}", "--work-tree=.",
               "-c", "user.name=test", "-c", "user.email=test@localhost",
               "-c", "core.compression=0", "-c", "gc.auto=0")
        run("git", "init", "-q", "--bare", "-b", "main", checkout)
        run(*git, "add", "--all", "--", ":!tests/fuzz/corpus", ":!tests/released")
        run(*git, "commit", "-q", "-m", "all")
        program = self.build_in_cmake(f"""
include(FetchContent)
FetchContent_Declare(Cloakroom GIT_REPOSITORY file://{checkout} GIT_TAG main)
FetchContent_MakeAvailable(Cloakroom)
""", "cloakroom::client")
        build = program.parent
        self.assertEqual([path.name for path in build.rglob("*.a")], ["libcloakroom_client.a"],
                         "a program needs nothing of the server")
        self.check(program)


if __name__ == "__main__":
    unittest.main()
