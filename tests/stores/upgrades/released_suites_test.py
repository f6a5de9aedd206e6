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

# Patterns of the names that this release removes, each with its successor. The release's tests and
# applications get the successors, so that they still test the rest. Empty this at each release.
RENAMES = {
    ".js .mjs": {r"\.endOthers\(": ".endOtherDevices(", r"\.endAll\(": ".endAllDevices(",
                 r"\.why\(": ".whyEnded(", r"\.ended\(": ".endedDevices(",
                 r"await session\.destroy\(\);": "await session.logOut();"},
    ".rb": {r"(?<=[.:])end_(other|all)s?\b": r"end_\1_devices", r"(?<=[.:])why\b": "why_ended",
            r"([.:])ended(?=[(\]])": r"\1ended_devices",
            r"\.exchange\b": ".request_state",
            r"::Gone\b": "::NoSession", r"::LimitReached\b": "::SessionLimit"},
    ".php": {r"'\$takeover'": "'$takeOver'", r"'takeover'": "'take_over'"},
    ".py": {r"\(takeover: ": "(takeOver: ",
            r"SWITCHED_AT=(.*), KEEP_OLD=(\w+)": r'TAKE_OVER={"since": \1, "keep": \2}',
            r"SWITCHED_AT=(timezone.*)\)": r'TAKE_OVER={"since": \1})',
            r"\(switched_at=(.*)\)": r'(take_over={"since": \1})',
            r'\{"switched_at": (.*?)\}': r'{"take_over": {"since": \1}}'},
}
ADVICE = "the error for an unknown command names the version that is needed"
COPIES = "ending the other devices replaces the caller's id"
DATABASE = "the warning about a database number describes the binding"
FALLBACK = "it needs a fallback for a server before 0.7.0"
LIFETIME = "the default lifetime is longer"
NAME = "it tests a removed name"
REFUSAL = "an uncaught refused login gives status 403"
SECRET = "a login can be sent twice without the option secret"
VERSIONS = "only a library that puts sessions at risk is checked for its version"
WORKERS = "it needs a worker before 0.7.0, or code for one"
# The release's tests that fail on purpose, each with its reason. Empty this at each release.
DIFFERENCES: dict[str, dict[str, str]] = {
    "node": {
        "errors hold no session id with ioredis 5": ADVICE,
        "errors hold no session id with node-redis 5": ADVICE,
        "login without maxAge uses the policy's idle timeout": LIFETIME,
        **{f"lost replies never give a request another's reply with {client}":
           "a read is repeated after a lost reply" for client in ("ioredis 5", "node-redis 5")},
        "test/versions.test.js": VERSIONS,
        **{f"the calls on the page {page}.md do what it says": COPIES
           for page in ("fastify", "fetch", "hono")},
    },
    "python": {
        "django_requests_test.Failures.test_uncaught_session_limit_error_keeps_the_anonymous_data":
            REFUSAL,
        **dict.fromkeys((
            "django_requests_test.Failures.test_outage_at_any_login_command_leaves_a_valid_cookie",
            "footprint_test.DjangoFootprintTest.test_visitors_login_replaces_only_the_browsers_key",
            "footprint_test.FlaskFootprintTest.test_visitors_login_replaces_only_the_browsers_id"),
            "a login sends one command fewer"),
        "core_test.CoreTest.test_lifetime_comes_from_the_policy_without_max_age": LIFETIME,
        "duplicates_test.CoreTest."
        "test_logins_are_no_duplicates_with_another_path_or_without_a_secret": SECRET,
        "footprint_test.AsgiFootprintTest.test_visitors_login_replaces_only_the_browsers_id":
            SECRET,
        "impersonation_test.FlaskTest."
        "test_way_back_from_an_impersonation_of_an_older_worker_ends_with_his_revocation": REFUSAL,
        "mistakes_test.NamespaceCheckTest."
        "test_namespace_warning_is_logged_without_the_installed_app": DATABASE,
        "history_test.CoreTest.test_server_that_cannot_explain_is_asked_once": FALLBACK,
        "imports_test.Imports.test_library_that_cannot_work_is_named": VERSIONS,
        "imports_test.Imports.test_old_library_that_works_gets_one_warning": VERSIONS,
        "passive_test.DjangoTest.test_older_server_refuses_only_one_command": FALLBACK,
        "watcher_test.WatcherTest.test_socket_options_are_not_sent_to_an_older_server": FALLBACK,
        **{f"pickles_test.Pickles.test_{name}": WORKERS for name in (
            "save_does_not_undo_a_logout", "save_writes_only_the_unsaved_change",
            "session_can_be_pickled_again_and_log_out")},
        **{f"updates_test.DjangoTest.test_update_all_devices_{name}":
           "it no longer revokes expired sessions first, and may count them" for name in (
               "neither_extends_nor_revives_a_session", "writes_once_for_all_sessions")},
    },
    "php": {
        **{f"handler_test.{suite}."
           "test_rejected_login_fails_the_response_even_if_the_page_ignores_it": REFUSAL
           for suite in ("Php", "StrictPhp")},
        "user_test.Users.test_failed_switch_back_does_not_keep_the_temporary_user_logged_in":
            REFUSAL,
        **{f"laravel_{name}": "each page stores its URL" for name in (
            "test.Laravel.test_csrf_token_is_stored_only_if_a_page_shows_it",
            "keys_test.Rotation.test_only_the_first_page_writes",
            "remember_test.RememberMe."
            "test_automatic_login_keeps_the_device_and_is_no_password_check",
            "remember_test.RememberMe."
            "test_password_login_continues_the_device_and_ends_its_old_cookie")},
        **{f"drop_in_test.DropInTest.test_{name}":
           "session_regenerate_id(false) leaves no login under the old id, and no late cookie"
           for name in ("late_write_is_dropped_even_after_a_second_session_start",
                        "opening_sessions_by_id_behaves_as_with_phpredis")},
        "cookie_test.Cookies.test_login_that_is_sent_twice_is_one_device_only_with_a_secret":
            SECRET,
        "drop_in_test.DropInTest.test_session_user_is_updated_only_when_the_user_key_changes":
            "the store records the user of an earlier login",
        "laravel_remember_test.FrameworkDecides."
        "test_running_session_gets_the_secret_of_a_dropped_reply": COPIES,
        "symfony_remember_test.FrameworkDecides.test_ending_other_devices_can_be_sent_twice":
            COPIES,
        "prepend_test.Prepend.test_settings_that_are_ignored_are_logged":
            "the setting database now applies",
        "connection_test.Errors.test_server_errors_contain_no_session_id": ADVICE,
        "connection_test.Fallbacks.test_other_devices_end_on_a_server_without_excepthandle":
            FALLBACK,
        **{f"handler_test.{suite}.test_take_over_option_accepts_its_old_spelling": NAME
           for suite in ("Php", "StrictPhp")},
        "laravel_test.Laravel.test_migration_reads_encrypted_and_serialized_redis_sessions": NAME,
        "laravel_remember_test.RememberMe."
        "test_cookie_works_as_before_where_the_server_issues_no_secret": FALLBACK,
        **{f"login_age_test.LoginAge.test_login_{name}": FALLBACK for name in (
            "after_a_mid_request_revocation_works_only_in_the_revoking_request",
            "is_rejected_by_a_revocation_before_the_handler_was_created")},
        **{f"passive_test.{suite}.test_end_is_known_with_a_server_that_tells_no_ttl": FALLBACK
           for suite in ("DropIn", "Managed")},
        **{f"symfony_remember_test.{suite}."
           "test_session_lasts_as_long_as_the_cookie_where_the_server_issues_no_secret": FALLBACK
           for suite in ("PersistentToken", "Signature")},
        **{f"symfony_test.Deployment.test_{name}": WORKERS for name in (
            "rolling_deploy_lets_old_and_new_workers_share_sessions",
            "version_0_2_0_refuses_a_converted_session_and_leaves_it_intact")},
    },
    "ruby": {
        "RememberOwnerTest#test_device_stays_while_the_cookie_of_another_scope_is_valid":
            "a password change ends the user's other devices at once",
        **{f"{suite}#test_{name}": SECRET for suite in ("RackTest", "RailsTest") for name in (
            "duplicate_logins_need_a_secret_and_leave_each_other_alone_without_one",
            "session_update_command_is_not_undone_by_a_login_that_is_sent_twice")},
        **{f"RememberOwnerTest#test_{name}": COPIES for name in (
            "cookie_of_a_lost_reply_is_sent_for_10_seconds_only",
            "request_from_before_ending_other_devices_leaves_the_new_cookie",
            "running_session_gets_the_cookie_of_a_lost_reply")},
        **{f"RememberOwnerTest#test_{name}": LIFETIME for name in (
            "database_outage_is_no_rejection", "logout_by_the_cookie_alone_needs_no_memory",
            "older_cookie_waits_at_the_session_limit",
            "rejected_cookie_ends_a_timed_out_device_but_no_running_session")},
        **{f"RememberTest#test_{name}": LIFETIME for name in (
            "logout_after_the_id_has_timed_out_ends_the_device",
            "request_without_its_csrf_token_does_not_end_the_device",
            "resuming_keeps_the_device_and_is_no_password_check")},
        **{f"RackTest#test_{name}": REFUSAL for name in (
            "begin_login_forgets_the_requests_own_revocation",
            "rejected_login_raises_without_an_early_save",
            *(f"login_from_before_a_revocation_joins_no_later_login_with_{way}"
              for way in ("a_reset", "a_reset_and_an_early_save", "an_early_save")))},
        **{f"{suite}#test_expire_after_nil_restores_the_idle_timeout_of_the_policy": LIFETIME
           for suite in ("RackTest", "RailsTest")},
        **{f"{suite}#test_unknown_session_command_asks_for_a_newer_server": ADVICE
           for suite in ("RackTest", "RailsTest")},
        **{f"{suite}#test_{name}": FALLBACK for suite in ("RackTest", "RailsTest") for name in (
            "addresses_are_not_sent_to_an_old_server", "authage_ignores_a_stubbed_clock",
            "duplicate_login_is_found_on_a_server_without_noreuse_for_rotations",
            "joined_is_tried_again_on_an_old_server_after_a_minute",
            "joined_is_tried_only_once_on_an_old_server",
            "login_as_another_user_clears_the_previous_label_for_an_older_server",
            "logout_clears_the_customer_for_an_older_server",
            "migration_works_without_session_save",
            "older_server_extends_at_the_read_and_is_asked_once")},
        **{f"RememberTest#test_{name}": FALLBACK for name in (
            "cookie_without_a_secret_can_log_its_device_out",
            "cookie_without_a_secret_gets_one_at_its_next_login",
            "server_or_account_without_secrets_still_ties_the_cookie")},
    },
    "go": {},
    "java": {
        "set_up_test.Settings.test_startup_warns_about_missing_permissions_and_ignored_settings":
            DATABASE,
        "passive_test.Passive.test_older_server_extends_at_the_read_and_rejects_one_command":
            FALLBACK,
        **{f"remember_test.{suite}.test_{name}": FALLBACK for suite in ("Persistent", "Signed")
           for name in ("cookies_work_with_an_older_server_and_with_springs_own_classes",
                        "deleted_cookie_ends_with_a_server_that_lacks_keep")},
        "set_up_test.Resets.test_login_works_without_the_authage_option_and_the_time_command":
            FALLBACK,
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


def rename(path: pathlib.Path) -> None:
    for suffixes, successors in RENAMES.items():
        if path.suffix in suffixes.split():
            text = path.read_text("utf-8")
            for pattern, successor in successors.items():
                text = re.sub(pattern, successor, text)
            path.write_text(text, "utf-8")


class ReleasedSuites(unittest.TestCase):
    def old_tree_with_new_package(self, language: str) -> pathlib.Path:
        """Returns the package's folder in a copy of the release, with this checkout's source."""
        root = self.enterContext(released.checkout())
        old, new = (each / "client" / language for each in (root, servers.ROOT))
        for path in files_of(old):
            if is_test(path):
                rename(old / path)
            elif path.suffix != ".md":  # A test may run the recipe of a page that has moved.
                (old / path).unlink()
        for path in files_of(root / "tests" / "stores"):
            rename(root / "tests" / "stores" / path)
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
