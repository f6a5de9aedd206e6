#!/usr/bin/env python3
"""What ./dev asks apt for and prints, with commands that only take note of their words."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = os.environ.get("CLOAKROOM_BUILD", ROOT / "build" / "release")

# As the simulations print them.
TOLD = ["2000 seeds: records 9, recoveries 5", "100 seeds: 7 entries in images, 3 records",
        "3000 seeds, 12 lives, 9 records", "dropped 5, torn 1", "kills 2, power cuts 7",
        "2000 seeds, 12.1 hours of virtual time, 9 records", "delays 4, blocks 5",
        "SyncSkipped: found by seed 1: 39 was promised, 25 is there"]

# Programs that skip cases, in the output format of each test runner.
SKIPPING = {
    "python": """python3 - -v <<END
import unittest
class Cases(unittest.TestCase):
    def test_a(self): pass
    def test_b(self): self.skipTest("needs Redis 8")
    def test_c(self): self.skipTest("needs Redis 8")
    def test_d(self): self.skipTest("isn't root")
unittest.main()
END""",
    "gtest": "echo 'a_test.cc:7: Skipped\nneeds jemalloc\n[  SKIPPED ] A.Test (0 ms)\n"
             "[==========] 2 tests from 1 test suite ran.\n[  SKIPPED ] 1 test, listed below:'",
    "node": "echo 'ok 1 - a # SKIP needs Node 20\n﹣ b (2.1ms) # needs Node 22\n"
            "# tests 3\n# skipped 2'",
    "ruby": "echo '  1) Skipped:\nA#test_a [a.rb:7]:\nneeds Rails 8\n\n"
            "2 runs, 1 assertions, 0 failures, 0 errors, 1 skips'",
    "script": "echo needs helm; exit 77",
    "silent": "exit 77"}


def install(folder, stubs):
    """Puts ./dev into the folder, and shell scripts with these names and bodies."""
    shutil.copy(ROOT / "dev", folder)
    for parts in (".dev", ".ci"):
        os.symlink(ROOT / parts, f"{folder}/{parts}")
    for name, body in stubs.items():
        path = pathlib.Path(folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/bash\n{body}\n")
        path.chmod(0o755)


# It selects among the tests of the real build, and lists them instead of running them.
CTEST = f"""
[[ $* != *--print-labels* ]] || exec {shutil.which("ctest")} "$@"
echo "ctest $* $CLOAKROOM_OLD_BUILD$CLOAKROOM_FUZZ_SECONDS"
echo "peers ${{CLOAKROOM_PEERS//$PWD/.}}"
{shutil.which("ctest")} "$@" -N | sed -n "s|^ *Test *#[0-9]*: |ran ${{2#build/}} |p"
cp told.log "$2/Testing/Temporary/LastTest.log"
echo "50% tests passed, ${{FAILURES:-0}} tests failed out of 2"
exit ${{FAILURES:-0}}"""
STUBS = {"dpkg-query": "exit 1", "sudo": '"$@"', "ctest": CTEST, "nproc": "echo 2",
         "cmake": 'echo "cmake $* ${CMAKE_CXX_COMPILER_LAUNCHER:-}" >&2',
         "ccache": "echo cache", "tests/tidy/tidy.py": "", "tests/tidy/lint.py": "",
         "env": '[ "$2" != apt-get ] || echo "$@" >>apt.log',
         "npm": 'mkdir node_modules; echo "npm $1 $2 in ${PWD##*/}" >&2',
         "tests/stores/platforms.py": 'echo "ctest on $1"',
         "client/pack.sh": "touch $1/cloakroom-session-2.tgz",
         "docker/debian/package.sh": "touch $2/cloakroom_2.deb",
         "docker/portable/package.sh": "touch $2/cloakroom-2-linux-any.tar.gz",
         **dict.fromkeys("CMakeLists.txt bench/train.py store/a.h redis_compat/a.h".split(), ""),
         **dict.fromkeys("tar git systemctl service apt-get apt-cache node ln micromamba ninja go "
                         "clang-format shellcheck actionlint".split(), "")}


class Run:
    """./dev where nothing is installed: what it has asked apt for, printed, built and run."""

    def __init__(self, *words, environment=(), **stubs):
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            install(folder, STUBS | stubs)
            for preset in ("release", "planted", "fuzz", "asan", "tsan", "tuned", "shipped"):
                (folder / "build" / preset).mkdir(parents=True, exist_ok=True)
                (folder / "build" / preset / "CTestTestfile.cmake").write_text(
                    f'subdirs("{BUILD}")')
            (folder / "told.log").write_text(
                "\n".join(["[ RUN      ] A.Test", *TOLD, "[       OK ] A.Test (3 ms)"]))
            for path in ("tests/users", "client/node", "tests/stores/express", *words[1:]):
                if path == "tests/users" or (ROOT / path).is_dir():
                    (folder / path).mkdir(parents=True, exist_ok=True)
                    for file in ("package.json", "package-lock.json"):
                        (folder / path / file).write_text("{}")
            for path in ("client/python/tests/current/requirements.txt", "build/python/.installed",
                         "tests/users/drivers/python/requirements.txt",
                         "build/users/python/.installed", "build/users/arq/.installed",
                         "tests/users/queues/arq-requirements.txt"):
                (folder / path).parent.mkdir(parents=True, exist_ok=True)
                (folder / path).touch()
            (folder / "tests/users/run.py").write_text("print('The users ran')")
            (folder / "apt.log").touch()
            done = subprocess.run(["bash", "./dev", *words], cwd=folder, timeout=600, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  env={"PATH": f"{folder}:/usr/bin:/bin", **dict(environment)})
            self.packages = (folder / "apt.log").read_text().split()
            self.checksummed = [name for sums in folder.glob("build/package/SHA256SUMS")
                                for name in sums.read_text().split()[1::2]]
        self.status, self.output = done.returncode, done.stdout
        self.lines = self.output.splitlines()
        self.tests = {line.split()[2] for line in self.lines if line.startswith("ran ")}
        self.targets = {target for line in self.lines if line.startswith("cmake --build")
                        for target in line.removesuffix("ccache").split()[4:] or ["all"]}


class DevTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.quick, cls.all = Run("test"), Run("test", "all")

    def test_simulation_statistics_are_printed_only_on_request(self):
        self.assertEqual([line for line in TOLD if line in self.quick.lines + self.all.lines], [])
        lines = Run("test", environment={"CLOAKROOM_SIM_STATS": "1"}).lines
        self.assertEqual([line for line in TOLD if line not in lines], [])
        self.assertNotIn("[ RUN      ] A.Test", lines)

    def test_summary_gives_the_reason_for_each_skip_and_names_failed_tests(self):
        tests = "".join(f"add_test({name} ../../{name}.sh)\nset_tests_properties({name} PROPERTIES "
                        "SKIP_RETURN_CODE 77 LABELS e2e)\n" for name in SKIPPING)
        run = Run("test", ctest=f'exec {shutil.which("ctest")} "$@"',
                  ninja=f"echo '{tests}add_test(unit false)' >$2/CTestTestfile.cmake",
                  **{f"{name}.sh": body for name, body in SKIPPING.items()})
        self.assertCountEqual(run.lines[-8:-2], [
            "skipped 3 of 4 cases in python: needs Redis 8; isn't root",
            "skipped 1 of 2 cases in gtest: needs jemalloc",
            "skipped 2 of 3 cases in node: needs Node 20; needs Node 22",
            "skipped 1 of 2 cases in ruby: needs Rails 8",
            "skipped all cases in script: needs helm",
            "skipped all cases in silent: no reason given"], run.output)
        self.assertEqual(run.lines[-2:], ["failed: unit", "4 passed, 1 failed, 9 skipped"])

    def test_ctest_asks_unittest_for_the_reasons_of_skips(self):
        tests = pathlib.Path(BUILD, "tests/CTestTestfile.cmake").read_text()
        for name in ("e2e_cron", "e2e_peers", "stores_install", "package_python", "package_php"):
            self.assertRegex(tests, rf'add_test\(\W*{name}\b.* "-v"\)')

    def test_the_sanitizer_s_runtime_is_of_the_version_of_clang(self):
        self.assertEqual([word for word in Run("build", "fuzz").packages if "clang" in word],
                         ["clang-22", "libclang-rt-22-dev"])

    def test_only_an_old_cmake_is_replaced(self):
        pip = {"python3": "mkdir -p $4/bin; cp /bin/echo $4/bin/pip"}
        self.assertIn("cmake==4.4.*", Run("deps", "build", cmake="exit 1", **pip).output)
        self.assertNotIn("cmake==", Run("deps", "build", **pip).output)

    def test_all_runs_what_the_quick_tests_leave_out(self):
        self.assertEqual(self.all.status, 0, self.all.output)
        for expected in (r"-L .planted", r"-L .upgrade.*/released/[0-9a-f]{8}/build", "-L .seeded",
                         "-L .slow", "-L .frameworks", "on trixie", "on django5", "on django6",
                         "on sid", "on experimental", "on newest", "-L .fuzz. 20", "build/asan",
                         "build/tsan"):
            self.assertRegex(self.all.output, f"(?m)^ctest .*{expected}")

    def test_all_runs_the_quick_end_to_end_tests_on_the_archive(self):
        shipped = {line.split()[2] for line in self.all.lines if line.startswith("ran shipped e2e")}
        self.assertEqual(shipped, {test for test in self.quick.tests if test.startswith("e2e")})
        self.assertNotRegex(self.all.output, "--build build/shipped.* cloakroom-")

    def test_package_builds_one_half_and_keeps_the_other(self):
        old = {f"build/package/cloakroom{name}": ""
               for name in ("-1-linux-any.tar.gz", "-session-1.tgz")}
        stores, server = Run("package", "stores", **old), Run("package", "server", **old)
        self.assertEqual(stores.checksummed,
                         ["cloakroom-1-linux-any.tar.gz", "cloakroom-session-2.tgz"])
        self.assertEqual(server.checksummed, ["cloakroom-2-linux-any.tar.gz",
                                              "cloakroom-session-1.tgz", "cloakroom_2.deb"])
        self.assertNotIn("g++", stores.packages)
        self.assertFalse({"default-jdk-headless", "composer", "ruby"} & {*server.packages})
        self.assertIn("cannot package 'store'", Run("package", "store").output)

    def test_cmake_optimizes_everything_unless_dev_asks_for_less(self):
        with tempfile.TemporaryDirectory() as build:
            subprocess.run(["cmake", "-S", ROOT, "-B", build, "-G", "Ninja",
                            "-DCLOAKROOM_TESTS=OFF", "-DCLOAKROOM_BENCH=OFF"], check=True,
                           stdout=subprocess.DEVNULL)
            commands = pathlib.Path(build, "compile_commands.json").read_text()
        self.assertEqual(set(re.findall(r" (-O\w|-Werror)(?= )", commands)), {"-O3"})
        self.assertIn("-DCLOAKROOM_DEVELOP=ON", self.quick.output)
        self.assertNotIn("-DCLOAKROOM_DEVELOP=ON", Run("build", "tuned").output)

    def test_programs_of_others_are_for_all_alone(self):
        self.assertIn("php-redis", self.all.packages)
        self.assertNotIn("nodejs", self.all.packages, "there is a node already")
        self.assertIn("npm ci --ignore-scripts in users", self.all.lines)
        self.assertIn("The users ran", self.all.lines)
        self.assertNotIn("The users ran", self.quick.lines)

    def test_the_quick_tests_need_no_browser_framework_or_benchmark(self):
        self.assertIn("redis-server", self.quick.packages)
        self.assertFalse({"chromium", "python3-django", "php-redis"} & {*self.quick.packages})
        self.assertNotIn("npm", self.quick.output)
        self.assertEqual([each for each in self.quick.targets if "bench" in each or each == "all"],
                         [])

    def test_the_last_line_counts_all_runs_and_a_failure_stops_none(self):
        self.assertEqual((self.quick.status, self.quick.lines[-1]),
                         (0, "4 passed, 0 failed, 0 skipped"))
        failing = Run("test", environment={"FAILURES": "1"})
        self.assertEqual((failing.status, failing.lines[-1]), (1, "2 passed, 2 failed, 0 skipped"))

    def test_a_failed_build_is_a_failure(self):
        for target in ("cloakroom-server", "store_test"):
            run = Run("test", cmake=f'[[ $* != *{target}* ]]')
            self.assertEqual(run.status, 1, target)
            self.assertIn(" 1 failed", run.lines[-1])

    def test_a_test_that_is_newer_than_the_build_folder_is_built(self):
        added = 'add_test(t true)\nset_tests_properties(t PROPERTIES LABELS "planted;needs:new")'
        run = Run("planted", ninja=f"echo '{added}' >$2/CTestTestfile.cmake")
        self.assertEqual((run.targets, run.tests), ({"new"}, {"t"}))

    def test_all_compares_with_the_current_redis_and_valkey(self):
        self.assertEqual({line for line in self.all.lines if line.startswith("peers")},
                         {"peers ./build/peers/redis-8/bin:./build/peers/valkey-9.1/bin"})

    def test_ccache_is_installed_and_compiles_releases_too(self):
        self.assertIn("ccache", self.quick.packages)
        self.assertIn("-DCMAKE_CXX_COMPILER_LAUNCHER=ccache", self.quick.output)
        self.assertRegex(self.all.output, r"(?m)^cmake -S build/released/.* ccache$")
        homeless = Run("build", ccache="echo /dev/null/cache")
        self.assertEqual(homeless.status, 0, homeless.output)
        self.assertNotIn("=ccache", homeless.output)

    def test_an_old_system_gets_advice_before_anything_is_installed(self):
        def on(fields, *words):
            return Run(*words, environment={"CLOAKROOM_OS_RELEASE": "./release"}, release=fields)
        jammy = "ID=ubuntu VERSION_ID=22.04 PRETTY_NAME='Ubuntu 22.04'"
        for fields, command in (*((jammy, each) for each in ("run", "test", "demo", "deps")),
                                ("ID=linuxmint VERSION_ID=21 UBUNTU_CODENAME=jammy", "run"),
                                ("ID=debian VERSION_ID=11", "run")):
            run = on(fields, command)
            self.assertEqual((run.status, run.packages), (1, []), command)
            self.assertRegex(run.output, r"(?s)too old.*24\.04.*\./dev image")
        self.assertEqual(on(jammy, "package", "stores").status, 0)
        for fields in ("ID=ubuntu VERSION_ID=24.04 UBUNTU_CODENAME=noble", "ID=debian", ""):
            self.assertIn("g++", on(fields, "build").packages)

    def test_demo_builds_the_programs_unless_a_folder_of_them_is_given(self):
        demo = {"client/examples/shop/demo.py": "import os; print(os.getenv('CLOAKROOM_BUILD'))"}
        self.assertEqual(Run("demo", **demo).targets, {"cloakroom-server", "cloakroom-cli"})
        given = Run("demo", environment={"CLOAKROOM_BUILD": "elsewhere"}, **demo)
        self.assertEqual((given.targets, given.lines[-1]), (set(), "elsewhere"))

    def test_ci_runs_a_framework_of_each_language_on_one_build_with_dchecks(self):
        steps = dict(re.findall(r'(?m)^(?:step|aside) "(\w+)" \./dev ([\w :-]*\w)',
                                (ROOT / ".ci/run").read_text()))
        self.assertIn(f"[{', '.join(sorted(steps))}]",
                      (ROOT / ".github/workflows/ci.yml").read_text())
        self.assertLessEqual({"test", "lint", "asan", "planted"},
                             {words.split()[0] for words in steps.values()})
        variables = {"CLOAKROOM_PRESET": "planted", "CLOAKROOM_LEAVE_OUT": "component"}
        runs = [Run(*words.split(), environment=variables) for words in steps.values()]
        self.assertEqual({line.split()[2] for run in runs for line in run.lines
                          if line.startswith("cmake --build")}, {"build/planted", "build/asan"})
        ran = {test for run in runs for test in run.tests}
        stores = {f"stores_{name}" for name in ("express", "django", "laravel")}
        self.assertLessEqual(self.quick.tests | stores | {"package_go"}, ran)
        self.assertEqual(sum("store/wal" in run.tests for run in runs), 1)

    def test_all_runs_every_test(self):
        known = subprocess.check_output(["grep", "-rhoP", r'^add_test\("\K[\w/]+',
                                         "--include=CTestTestfile.cmake", BUILD], text=True)
        self.assertEqual(self.all.tests, set(known.split()))

    def test_a_folder_builds_and_runs_only_its_own_tests(self):
        for folder, targets, tests in (
                ("redis_compat/modules/data", {"server_test"}, {"redis_compat/modules"}),
                ("tests/unit/store/op/", {"store_test"}, {"store/op"}),
                ("store/wal", {"store_test", "wal_sim_test"}, {"store/wal", "wal_sim_test"})):
            run = Run("test", folder)
            self.assertEqual((run.targets, run.tests), (targets, tests))
        self.assertIn("python3-django", Run("test", "client/python").packages)

    def test_each_folder_of_the_product_has_tests(self):
        folders = [str(path.relative_to(ROOT)) for top in ("store", "redis_compat", "client")
                   for path in (ROOT / top).iterdir() if path.is_dir()]
        run = Run("test", *folders)
        self.assertEqual(run.status, 0, run.lines[-2:])

    def test_an_unknown_folder_is_named(self):
        run = Run("test", "stor")
        self.assertNotEqual(run.status, 0)
        self.assertIn("there is no folder stor", run.output)

    def test_an_unknown_command_is_no_success(self):
        run = Run("store-test")
        self.assertEqual((run.status, run.lines[-1:]),
                         (2, ["./dev: there is no command store-test: see ./dev help"]))

    def test_a_failed_installation_stops_the_tests(self):
        run = Run("test", "client/node", npm="mkdir node_modules; [[ $PWD != */node ]]")
        self.assertEqual((run.status, run.tests), (1, set()))

    def test_a_few_edited_files_leave_their_units(self):
        for count, expected in ((2, "store/1.cc;store/2.cc"), (9, "")):
            run = Run("build", git=f"printf ' M store/%s.cc\\n' $(seq {count})")
            self.assertRegex(run.output, f"-DCLOAKROOM_EDITED={expected} ")

    def test_the_server_starts_without_waiting_for_the_tool(self):
        run = Run("run", "--port", "7000", **{
            "cmake": "[[ $* != *cloakroom-cli* ]] || timeout 60 cat serving; echo Linking >&2",
            "flock": '[ -p serving ] || mkfifo serving; "${@:3}"',
            "build/release/cloakroom-server": 'echo "serving $*"; timeout 60 cp /dev/null serving'})
        self.assertEqual(run.status, 0, run.output)
        self.assertRegex(run.output, "(?s)serving --port 7000.*cloakroom-cli is ready")


class WithoutAptTest(unittest.TestCase):
    def dev(self, command, **stubs):
        """Runs ./dev where PATH has only these programs and what every Linux has."""
        with tempfile.TemporaryDirectory() as folder:
            install(folder, stubs)
            for name in ("awk", "dirname", "flock", "mkdir", "mktemp", "rm"):
                os.symlink(shutil.which(name), f"{folder}/{name}")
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
    def summary(self, *scripts, expected="tests/t.* all always any reason", line=-1):
        """A line that .ci/run prints if its five other steps pass and ctest runs these scripts."""
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            shutil.copytree(ROOT / ".ci", folder / ".ci")
            shutil.copytree(ROOT / ".dev", folder / ".dev")
            (folder / ".ci/expected_skips").write_text(expected)
            (folder / "CTestTestfile.cmake").write_text("".join(
                f"add_test(t{at} sh -c [=[{script}]=])\n"
                f"set_tests_properties(t{at} PROPERTIES SKIP_RETURN_CODE 77 LABELS any)\n"
                for at, script in enumerate(scripts)))
            (folder / "dev").write_text(
                '#!/bin/sh\n[ "$1" = test ] || exit 0\nctest && awk -f '
                ".dev/skipped_cases.awk /dev/null Testing/Temporary/LastTest.log")
            (folder / "dev").chmod(0o755)
            done = subprocess.run([folder / ".ci/run"], capture_output=True, text=True, timeout=60)
            return done.returncode, done.stdout.splitlines()[line]

    def test_each_outcome_has_its_count(self):
        self.assertEqual(self.summary("true", "false", "exit 77"),
                         (1, "6 passed, 1 failed, 1 skipped"))
        self.assertEqual(self.summary(), (0, "6 passed, 0 failed, 0 skipped"))

    def test_failed_tests_are_named_at_the_end(self):
        self.assertEqual(self.summary("true", "false", "exit 77", "false", line=-2),
                         (1, "failed: tests t1 t3"))

    def test_a_skip_fails_unless_a_rule_covers_it(self):
        two = r"echo 'Ran 3 tests in 1s\nOK (skipped=2)'"
        for script, rule, status in (
                (two, "tests/t0 2 always", 0), (two, "tests/t0 1 always", 1),
                (two, "tests/t 2 always", 1), (two, "stores/t0 2 always", 1),
                (two, "t0 2 always", 0),
                (two, "tests/t0 2 never", 1), ("exit 77", "tests/t0 2 always", 1),
                ("exit 77", "tests/t0 all always", 0)):
            with self.subTest(script=script, rule=rule):
                self.assertEqual(self.summary(script, expected=f"{rule} why")[0], status)

    def test_skipped_cases_count_in_the_words_of_each_runner(self):
        for printed in ("Ran 3 tests in 1s\n\nOK (skipped={})", "# tests 3\n# skipped {}",
                        "[==========] 3 tests from 1 suite ran.\n[  SKIPPED ] {} tests, listed",
                        "3 runs, 9 assertions, 0 failures, 0 errors, {} skips"):
            scripts = [f"echo {printed.format(count)!r}" for count in (2, 3)]
            self.assertEqual(self.summary(*scripts, "true"), (0, "7 passed, 0 failed, 5 skipped"))


if __name__ == "__main__":
    unittest.main()
