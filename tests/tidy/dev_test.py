#!/usr/bin/env python3
"""What ./dev asks apt for and prints, with commands that only take note of their words."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


# As the simulations print them.
TOLD = ["2000 seeds: records 9, recoveries 5", "100 seeds: 7 entries in images, 3 records",
        "3000 seeds, 12 lives, 9 records", "dropped 5, torn 1", "kills 2, power cuts 7",
        "2000 seeds, 12.1 hours of virtual time, 9 records", "delays 4, blocks 5",
        "SyncSkipped: found by seed 1: 39 was promised, 25 is there"]


class DevTest(unittest.TestCase):
    def run_tests(self, *which, clang_version="14.0.6"):
        """`./dev test` where nothing is installed: what it asked apt for, what it printed."""
        with tempfile.TemporaryDirectory() as folder:
            stubs = {"dpkg-query": "exit 1", "sudo": '"$@"', "ccache": "", "cmake": "", "tar": "",
                     "ctest": 'echo "ctest $* $CLOAKROOM_OLD_BUILD$CLOAKROOM_FUZZ_SECONDS"',
                     "git": "", "nproc": "echo 2",
                     "systemctl": "", "service": "", "clang": f"echo {clang_version}",
                     "env": '[ "$2" != apt-get ] || echo "$@" >>"$APT_LOG"'}
            stubs["apt-get"] = ""
            stubs["node"] = ""
            stubs["npm"] = 'mkdir node_modules; echo "npm $1 $2 in ${PWD##*/}" >&2'
            stubs["apt-cache"] = ""
            stubs["ctest"] += '; cp told.log "$2/Testing/Temporary/LastTest.log"'
            stubs["tests/stores/platforms.py"] = 'echo "ctest on $1"'
            for name, body in stubs.items():
                path = pathlib.Path(folder, name)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(f"#!/bin/bash\n{body}\n")
                path.chmod(0o755)
            shutil.copy(ROOT / "dev", folder)
            os.symlink(ROOT / "tests/tidy", f"{folder}/tests/tidy")
            for preset in ("release", "planted", "fuzz"):
                os.makedirs(f"{folder}/build/{preset}/Testing/Temporary")
            pathlib.Path(folder, "told.log").write_text(
                "\n".join(["[ RUN      ] A.Test", *TOLD, "[       OK ] A.Test (3 ms)"]))
            users = pathlib.Path(folder, "tests/users")
            users.mkdir(parents=True)
            for name in ("package.json", "package-lock.json"):
                (users / name).write_text("{}")
            for other in ("client/node", "tests/stores/express"):
                shutil.copytree(users, f"{folder}/{other}")
            (users / "run.py").write_text("print('The users ran')")
            log = pathlib.Path(folder, "apt.log")
            done = subprocess.run(["bash", "./dev", "test", *which], cwd=folder, check=True,
                                  timeout=60, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  env={"PATH": f"{folder}:/usr/bin:/bin", "APT_LOG": str(log)})
            packages = [word for line in log.read_text().splitlines() for word in line.split()]
            return packages, done.stdout.splitlines()

    def test_what_the_simulations_met_is_printed(self):
        printed = self.run_tests("all")[1]
        self.assertEqual([line for line in TOLD if line not in printed], [])
        self.assertNotIn("[ RUN      ] A.Test", printed)

    def test_the_fuzzer_s_runtime_is_of_the_version_of_clang(self):
        for version, number in (("14.0.6", 14), ("19.1.7", 19)):
            with self.subTest(version):
                runtimes = [word for word in self.run_tests("all", clang_version=version)[0]
                            if "clang-rt" in word]
                self.assertEqual(runtimes, [f"libclang-rt-{number}-dev"])

    def test_all_runs_what_the_usual_tests_leave_out(self):
        runs = "\n".join(line for line in self.run_tests("all")[1] if line.startswith("ctest "))
        for expected in ("-L planted", "-L upgrade .*/released/[0-9a-f]{8}/build", "-L seeded",
                         "-L frameworks", "on trixie", "on django5", "on django6", "-L fuzz 120"):
            self.assertRegex(runs, expected)

    def test_programs_of_others_are_for_all_alone(self):
        packages, printed = self.run_tests("all")
        self.assertIn("php-redis", packages)
        self.assertNotIn("nodejs", packages, "there is a node already")
        self.assertIn("npm ci --ignore-scripts in users", printed)
        self.assertIn("The users ran", printed)
        packages, printed = self.run_tests()
        self.assertNotIn("php-redis", packages)
        self.assertNotIn("The users ran", printed)

    def test_the_usual_tests_install_what_express_and_django_need(self):
        packages, printed = self.run_tests()
        self.assertIn("python3-django", packages)
        self.assertIn("npm ci --ignore-scripts in express", printed)
        self.assertNotIn("ruby-railties", packages)


class WithoutAptTest(unittest.TestCase):
    def dev(self, command, **stubs):
        """Runs ./dev where PATH has only these programs and dirname."""
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy(ROOT / "dev", folder)
            os.symlink(shutil.which("dirname"), f"{folder}/dirname")
            for name, body in stubs.items():
                pathlib.Path(folder, name).write_text(f"#!/bin/sh\n{body}\n")
                pathlib.Path(folder, name).chmod(0o755)
            return subprocess.run([shutil.which("bash"), "./dev", command], cwd=folder, timeout=60,
                                  env={"PATH": folder}, capture_output=True, text=True)

    def test_it_builds_if_cmake_finds_the_libraries(self):
        done = self.dev("build", cmake='echo "cmake $*"', ninja="")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("cmake --build build/release", done.stderr)

    def test_otherwise_it_lists_them_and_points_to_the_image(self):
        for command in ("run", "demo", "test"):
            for stubs in ({}, {"cmake": "exit 1", "ninja": ""}):
                with self.subTest(command, **stubs):
                    done = self.dev(command, **stubs)
                    self.assertEqual(done.returncode, 1)
                    self.assertRegex(done.stderr, r"(?s)libuv.*libedit.*\./dev image")
                    self.assertNotIn("not found", done.stderr)


class CiTest(unittest.TestCase):
    def summary(self, *scripts, expected="tests/t.* all always any reason"):
        """The last line of .ci/run, if its seven other steps pass and ctest runs these scripts."""
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            shutil.copytree(ROOT / ".ci", folder / ".ci")
            (folder / ".ci/expected_skips").write_text(expected)
            (folder / "CTestTestfile.cmake").write_text("".join(
                f"add_test(t{at} sh -c [=[{script}]=])\n"
                f"set_tests_properties(t{at} PROPERTIES SKIP_RETURN_CODE 77 LABELS any)\n"
                for at, script in enumerate(scripts)))
            (folder / "dev").write_text(
                '#!/bin/sh\n[ "$1" = test ] || exit 0\nctest && awk -f '
                f"'{ROOT}/tests/tidy/skipped_cases.awk' Testing/Temporary/LastTest.log")
            (folder / "dev").chmod(0o755)
            done = subprocess.run([folder / ".ci/run"], capture_output=True, text=True, timeout=60)
            return done.returncode, done.stdout.splitlines()[-1]

    def test_each_outcome_has_its_count(self):
        self.assertEqual(self.summary("true", "false", "exit 77"),
                         (1, "8 passed, 1 failed, 1 skipped"))
        self.assertEqual(self.summary(), (0, "8 passed, 0 failed, 0 skipped"))

    def test_a_skip_fails_unless_a_rule_covers_it(self):
        two = r"echo 'Ran 3 tests in 1s\nOK (skipped=2)'"
        for script, rule, status in (
                (two, "tests/t0 2 always", 0), (two, "tests/t0 1 always", 1),
                (two, "tests/t 2 always", 1), (two, "stores/t0 2 always", 1),
                (two, "tests/t0 2 never", 1), ("exit 77", "tests/t0 2 always", 1),
                ("exit 77", "tests/t0 all always", 0)):
            with self.subTest(script=script, rule=rule):
                self.assertEqual(self.summary(script, expected=f"{rule} why")[0], status)

    def test_skipped_cases_count_in_the_words_of_each_runner(self):
        for printed in ("Ran 3 tests in 1s\n\nOK (skipped={})", "# tests 3\n# skipped {}",
                        "[==========] 3 tests from 1 suite ran.\n[  SKIPPED ] {} tests, listed",
                        "3 runs, 9 assertions, 0 failures, 0 errors, {} skips"):
            scripts = [f"echo {printed.format(count)!r}" for count in (2, 3)]
            self.assertEqual(self.summary(*scripts, "true"), (0, "9 passed, 0 failed, 5 skipped"))


if __name__ == "__main__":
    unittest.main()
