"""The rules of `./dev test changed`, compared with this repository and the tests of its build."""

import json
import os
import pathlib
import re
import subprocess
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = os.environ.get("CLOAKROOM_BUILD", ROOT / "build" / "release")
sys.path.insert(0, str(ROOT / ".dev"))
os.chdir(ROOT)

import changed  # noqa: E402
from change_rules import RULES  # noqa: E402

FILES = changed.git("ls-files", "-z")
USERS = changed.users_by_name()
STEPS = {line.split()[0] for line in
         subprocess.check_output(["./dev", "step"], text=True).splitlines()}
SANITIZERS_AND_SIMULATIONS = {"asan", "tsan", "planted", "seeds", "fuzz"}


def selected(path):
    return set(changed.select([path], USERS))


def names(steps):
    return {step.partition(":")[0] for step in steps}


def listed(*options):
    # ctest writes a log into the folder that it lists, and the one in BUILD is in use.
    command = ["ctest", "--test-dir", f"{BUILD}/tests", "--show-only=json-v1", *options]
    return json.loads(subprocess.check_output(command))["tests"]


class RulesTest(unittest.TestCase):
    def test_each_file_has_a_rule_and_each_pattern_a_file(self):
        self.assertEqual([path for path in FILES if not any(r.matches(path) for r in RULES)], [])
        self.assertEqual([pattern for rule in RULES for pattern in rule.paths.split()
                          if not any(re.fullmatch(pattern, path) for path in FILES)], [])

    def test_each_step_is_selected_by_a_rule(self):
        named = names(step for rule in RULES for step in rule.steps.split())
        self.assertEqual(named, STEPS | {"all"})

    def test_a_script_whose_slow_cases_ci_leaves_out_selects_their_step(self):
        scripts = {os.path.relpath(word) for test in listed("-L", "^slow$", "-L", "^rare$")
                   for word in test.get("command", []) if word.endswith(".py")}
        self.assertTrue(scripts)
        self.assertEqual([path for path in scripts if "long" not in names(selected(path))], [])

    def test_each_label_that_is_selected_belongs_to_a_test(self):
        labels = {label for test in listed() for each in test["properties"]
                  if each["name"] == "LABELS" for label in each["value"]}
        wanted = {step.partition(":")[2] for path in FILES for step in changed.steps_for(path)}
        self.assertEqual(wanted - labels, {""})

    def test_a_page_selects_a_step_of_each_test_that_names_it(self):
        pages = {os.path.basename(path): path for path in FILES
                 if path.startswith("docs/") and not path.endswith("README.md")}
        found = subprocess.check_output(
            ["git", "grep", "-oE", r"""[a-z-]+\.md["']""", "--", "tests/*.py", "client/*/test*",
             ":!tests/tidy", ":!tests/e2e/operation/command_pages.py"], text=True)
        for reader, page in re.findall(r"(?m)^(.*):(.*).$", found):
            if page in pages:
                own = selected(reader) - {"slow:tidy", "lint:changed"}
                self.assertTrue(names(own) & names(selected(pages[page])), (reader, page))

    def test_a_server_change_runs_one_framework_of_each_language(self):
        steps = selected("redis_compat/modules/data/hashes.cc")
        self.assertLessEqual({"tests", "slow", "planted", "asan", "stores:basic", "upgrade"}, steps)
        self.assertFalse(steps & {"stores", "trixie", "tsan", "package"})

    def test_code_with_threads_selects_thread_sanitizer(self):
        threaded = subprocess.check_output(
            ["git", "grep", "-lE", "std::(j?thread|mutex)|uv_(thread|queue_work|mutex)|pthread_",
             "--", "store/*.cc", "store/*.h", "redis_compat/*.cc", "redis_compat/*.h"], text=True)
        for path in threaded.split():
            self.assertIn("tsan", selected(path), path)

    def test_a_store_runs_its_own_language_and_no_simulation_or_sanitizer(self):
        languages = {f"stores:{each}" for each in ("node", "python", "php", "ruby", "java", "go")}
        for language in languages:
            steps = selected(f"client/{language.partition(':')[2]}/src/new")
            self.assertEqual(steps & languages, {language})
            self.assertFalse(steps & {"tests", "slow"} | names(steps) & SANITIZERS_AND_SIMULATIONS)

    def test_a_page_that_no_other_test_reads_runs_only_the_tests_of_the_manual(self):
        self.assertEqual(selected("docs/glossary.md"),
                         {"tests:for:docs", "slow:for:docs", "long:for:docs", "slow:tidy"})

    def test_a_module_or_header_of_the_tests_selects_the_tests_that_use_it(self):
        self.assertLessEqual({"users", "tests:for:tests/e2e/replication"},
                             selected("tests/e2e/sentinels.py"))
        self.assertLessEqual({"chart", "stores", "long:soak", "package", "upgrade"},
                             selected("tests/e2e/resp.py"))
        self.assertNotIn("stores", selected("tests/e2e/grammar.py"))
        self.assertIn("planted", selected("tests/unit/store/wal/wal_machine.h"))

    def test_a_header_that_a_fuzz_target_includes_selects_the_fuzz_targets(self):
        for header, includers in USERS.items():
            is_fuzzed = any(each.endswith("_fuzz.cc") for each in includers)
            if is_fuzzed and header.endswith(".h"):
                self.assertIn("fuzz", selected(header), header)

    def test_files_in_new_places_select_everything(self):
        for path in ("new.txt", "new/README.md", "client/new/a.go", "tests/new/a_test.py",
                     "store/table/generate.py"):
            self.assertEqual(selected(path), {"all"}, path)


if __name__ == "__main__":
    unittest.main()
