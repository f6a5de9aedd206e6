"""Tests the filter for Sentry in docs/security.md. The SDK patches redis-py and Django for good, so
each run of the site is a process of its own. Its reports go to a list."""

import json
import subprocess
import sys
import unittest
from unittest import mock

import redis
import sentry_sdk
from clients import StoreCase, example


def run_site(port, set_up):
    """Prints the tokens of a user whose pages fail, and what Sentry would have received."""
    reports = []

    class Keep(sentry_sdk.Transport):
        def capture_envelope(self, envelope):
            reports.extend(item.get_bytes().decode() for item in envelope.items)

    def init(init=sentry_sdk.init, **options):
        init("http://key@127.0.0.1:1/1", transport=Keep, traces_sample_rate=1, **options)

    with mock.patch("sentry_sdk.init", init):
        exec(set_up, {"sentry_sdk": sentry_sdk})
    from django.test import Client, override_settings
    from django_site import ANA

    def fail(request):
        request.session.cycle_key()
        tokens.append(request.session.session_key)
        request.session.increment("_auth_user_backend")  # This fails deep inside the store.

    with override_settings(CLOAKROOM={"CLIENT": redis.Redis(port=port), "NAMESPACE": "shop"},
                           SESSION_COOKIE_NAME="shop"):
        browser = Client(raise_request_exception=False)
        browser.force_login(ANA)
        tokens = [browser.session.session_key]
        with sentry_sdk.start_span(name="page"):
            browser.get("/", view=fail)
    sentry_sdk.flush()
    print(json.dumps([tokens, reports]))


class SentryTest(StoreCase, unittest.TestCase):
    def reports(self, set_up):
        output = subprocess.check_output([sys.executable, "-B", __file__, str(self.port), set_up],
                                         stderr=subprocess.DEVNULL)
        tokens, reports = json.loads(output)
        event, = (each for each in map(json.loads, reports) if "exception" in each)
        parts = {"breadcrumbs": event.pop("breadcrumbs"), "variables": event.pop("exception"),
                 "spans": [each for each in reports if "exception" not in json.loads(each)],
                 "the rest": event}
        return tokens, {name: json.dumps(part) for name, part in parts.items()}

    def leaks(self, tokens, parts):
        return [name for name, text in parts.items() if any(each in text for each in tokens)]

    def test_default_settings_report_the_cookie(self):
        self.assertEqual(self.leaks(*self.reports("sentry_sdk.init()")),
                         ["breadcrumbs", "variables", "spans"])

    def test_filter_removes_the_cookie_and_keeps_the_commands_names(self):
        tokens, parts = self.reports(example("security.md", "Error trackers"))
        self.assertEqual(self.leaks(tokens, parts), [])
        for name in ("breadcrumbs", "spans"):
            self.assertIn("SESSION.ROTATE", parts[name])


if __name__ == "__main__":
    run_site(int(sys.argv[1]), sys.argv[2])
