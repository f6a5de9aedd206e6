"""Which steps `./dev test all`, `./dev test changed` and `.ci/run` run, in a git repository whose
steps only print their names."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# STOP names a step that interrupts ./dev. Those of EDIT, SKIP and FAIL edit a file, skip and fail.
FAKE_STEPS = """
need() { :; }
run_step() {
  echo "ran $*"
  echo '100% tests passed, 0 tests failed out of 1' >>"$results"
  [ "$1" != "${STOP:-}" ] || kill -INT $$ $BASHPID
  [ "$1" != "${EDIT:-}" ] || echo >>store/table/table.cc
  [ "$1" != "${SKIP:-}" ] || echo "skipped $1: needs micromamba" >>"$results"
  [ "$1" != "${FAIL:-}" ]
  echo "finished $1"
}
"""


class RepositoryCase(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in (".dev", ".ci"):
            shutil.copytree(ROOT / name, self.root / name)
        shutil.copy(ROOT / "dev", self.root)
        self.append(".dev/steps.sh", FAKE_STEPS)
        self.append(".gitignore", "build/\n")
        self.append("store/table/table.cc")
        self.append("client/php/autoload.php")
        self.git("init", "--initial-branch", "main")
        self.commit()
        self.steps = [line.split()[0] for line in self.dev("step").stdout.splitlines()]

    def append(self, path, text="edited\n"):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / path).open("a") as file:
            file.write(text)

    def execute(self, *command, **variables):
        variables = {"PATH": "/usr/bin:/bin", "CLOAKROOM_PEERS": "peers"} | variables
        return subprocess.run(command, cwd=self.root, env=variables, capture_output=True,
                              text=True, timeout=120, start_new_session=True)

    def git(self, *words):
        done = self.execute("git", "-c", "user.name=Test", "-c", "user.email=a@b.example", *words)
        self.assertEqual(done.returncode, 0, done.stderr)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message", "A change")

    def dev(self, *words, **variables):
        return self.execute("env", "--default-signal=INT", "./dev", *words, **variables)

    def ran(self, *words, **variables):
        """The steps that the command runs, each with its labels."""
        self.done = self.dev(*words, **variables)
        return [line[4:] for line in self.done.stdout.splitlines() if line.startswith("ran ")]


class AllTest(RepositoryCase):
    def test_an_interrupted_run_resumes_with_the_steps_that_have_not_passed(self):
        stop = self.steps.index("stores")
        self.assertEqual(self.ran("test", "all", FAIL="slow", STOP="stores"), self.steps[:stop + 1])
        self.assertNotIn("finished slow", self.done.stdout)
        self.assertEqual(self.done.returncode, 1)
        self.assertEqual(self.ran("test", "all"), ["slow", *self.steps[stop:]])
        self.assertEqual(self.ran("test", "all"), [])
        self.assertEqual((self.done.returncode, self.done.stdout.splitlines()[-1]),
                         (0, f"{len(self.steps)} passed, 0 failed, 0 skipped"))

    def test_a_failed_step_fails_the_run_and_is_repeated_like_a_skipped_one(self):
        self.assertEqual(self.ran("test", "all", FAIL="lint", SKIP="django"), self.steps)
        self.assertIn("step lint: FAILED", self.done.stdout)
        self.assertEqual(self.done.returncode, 1)
        self.assertEqual(self.ran("test", "all"), ["lint", "django"])

    def test_a_commit_an_edit_or_a_new_file_repeats_all_steps(self):
        self.ran("test", "all")
        for change in (self.commit, lambda: self.append("store/table/table.cc"),
                       lambda: self.append("store/new.h"), lambda: self.append("store/new.h")):
            change()
            self.assertEqual(self.ran("test", "all"), self.steps)

    def test_a_step_during_which_files_were_edited_is_repeated(self):
        self.ran("step", "tests", EDIT="tests")
        self.git("checkout", ".")
        self.assertIn("tests", self.ran("test", "all"))

    def test_part_of_a_step_does_not_count_as_the_step(self):
        self.assertEqual(self.ran("step", "stores:php", "chart", "stores:ruby"),
                         ["stores php ruby", "chart"])
        self.assertEqual(self.ran("test", "all"), [each for each in self.steps if each != "chart"])

    def test_without_the_current_redis_and_valkey_it_fails_until_they_are_compared(self):
        self.append(".dev/steps.sh", "from_conda() { false; }\n")
        self.assertEqual(self.ran("test", "all", CLOAKROOM_PEERS=""), self.steps)
        self.assertEqual(self.done.returncode, 1)
        self.assertIn("install micromamba", self.done.stdout)
        self.assertIn("tests", self.ran("test", "all"))

    def test_an_unknown_step_is_named_before_any_runs(self):
        self.assertEqual(self.ran("step", "tests", "store"), [])
        self.assertIn("there is no step store", self.done.stderr)


class ChangedTest(RepositoryCase):
    def selected(self, *base):
        shutil.rmtree(self.root / "build", ignore_errors=True)
        return {each.split()[0] for each in self.ran("test", "changed", *base)}

    def test_committed_edited_new_deleted_and_renamed_files_count(self):
        for change in (lambda: (self.append("client/php/autoload.php"), self.commit()),
                       lambda: self.append("client/php/autoload.php"),
                       lambda: self.append("client/php/ü and space.php"),
                       lambda: os.remove(self.root / "client/php/autoload.php"),
                       lambda: self.git("mv", "client/php/autoload.php", "NOTES.md")):
            self.git("checkout", "--force", "-B", "work", "main")
            self.git("clean", "--force", "-d")
            change()
            self.assertIn("trixie", self.selected(), self.done.stderr)
            self.assertRegex(self.done.stderr, r"trixie:php +client/php/.*: the PHP store")

    def test_the_default_base_is_where_a_pushed_branch_left_the_remote_main(self):
        self.git("remote", "add", "origin", ".")
        self.git("checkout", "-b", "work")
        self.append("client/php/autoload.php")
        self.commit()
        self.git("checkout", "main")
        self.append("store/table/table.cc")
        self.commit()
        self.git("fetch", "origin")
        self.git("checkout", "work")
        self.git("branch", "--set-upstream-to", "origin/work")
        self.assertEqual(self.selected() & {"trixie", "asan"}, {"trixie"})

    def test_without_changes_nothing_runs(self):
        self.assertEqual((self.selected(), self.done.returncode), (set(), 0))
        self.assertIn("Nothing has changed", self.done.stderr)

    def test_an_unknown_path_or_base_selects_everything(self):
        self.assertEqual(self.selected("no-such-commit"), {*self.steps})
        self.assertIn("no-such-commit", self.done.stderr)
        self.append("client/cobol/store.cob")
        self.assertEqual(self.selected(), {*self.steps})
        self.assertRegex(self.done.stderr, "client/cobol/store.cob: no rule")

    def test_list_explains_and_runs_nothing(self):
        self.append("store/table/table.cc")
        self.commit()
        self.assertEqual(self.ran("test", "changed", "--list", "HEAD~"), [])
        self.assertRegex(self.done.stdout, r"asan +store/table/table.cc: the server")


class CiTest(RepositoryCase):
    def ci(self, *steps, failing="none"):
        (self.root / "dev").write_text(f'#!/bin/sh\necho "dev $*"\n[ "$1" != {failing} ]')
        return self.execute(".ci/run", *steps)

    def test_a_step_in_the_background_fails_the_run_and_shows_its_output(self):
        for command, step in (("asan -L component", "sanitizers"), ("lint", "lint")):
            done = self.ci(failing=command.split()[0])
            self.assertEqual(done.returncode, 1)
            self.assertIn(f"== {step}\ndev {command}\n", done.stdout)
            self.assertEqual(done.stdout.splitlines()[-2:],
                             [f"failed: {step}", "5 passed, 1 failed, 0 skipped"])

    def test_named_steps_run_alone(self):
        lines = self.ci("lint", "tests").stdout.splitlines()
        self.assertEqual([line for line in lines if line.startswith("dev ")],
                         ["dev test", "dev lint"])
        self.assertEqual(self.ci("l.nt").returncode, 2)


if __name__ == "__main__":
    unittest.main()
