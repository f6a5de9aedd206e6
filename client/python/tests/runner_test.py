"""Tests `manage.py test` in the project of docs/testing-python.md."""

import os
import pathlib
import sys
import tempfile
import unittest

import django
import servers
from manual import Manual

SHARED_SETUP = """
import urllib.request
from cloakroom.django import cloakroom
from django.contrib.auth.models import User
from django.test import Client, LiveServerTestCase, TestCase

cloakroom().login("at import")

class Shared(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.browser = Client()
        cls.browser.force_login(User.objects.create_user("ana"))
        cloakroom().login("shared")

    def test_first(self):
        self.assertContains(self.browser.get("/"), "ana")
        self.assertEqual(cloakroom().end_all_devices("shared"), 1)
        self.browser.logout()

    test_second = test_first

class Live(LiveServerTestCase):
    def test_login(self):
        self.assertEqual(cloakroom().devices("shared") + cloakroom().devices("at import"), [])
        self.client.force_login(User.objects.create_user("bob"))
        page = urllib.request.Request(self.live_server_url, headers={
            "Cookie": f"sessionid={self.client.session.session_key}"})
        self.assertIn(b"Hello, bob", urllib.request.urlopen(page).read())
"""

UNREPEATABLE_SETUP = """
import unittest
from cloakroom import testing

class Shared(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        testing.server().client.pipeline().set("unrecorded", 1).execute()
        testing.server().client.rename("unrecorded", "other")

    test_first = test_second = test_third = lambda self: None
"""


class ProjectCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.project = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.project / "python").write_text(f'#!/bin/sh\nexec "{sys.executable}" "$@"\n')
        (cls.project / "python").chmod(0o755)
        cls.manual = Manual(servers.ROOT / "docs", cls.project, {
            "PATH": f"{cls.project}:{servers.BUILD}:{os.defpath}",
            "PYTHONPATH": str(servers.ROOT / "client/python"),
            "PYTHONPYCACHEPREFIX": str(cls.project / ".cache"),
            "PYTEST_ADDOPTS": "-p pytest_cloakroom"})
        cls.manual.write_project(servers.free_port())
        (cls.project / "shared_setup.py").write_text(SHARED_SETUP)
        cls.urls = [
            f"redis://127.0.0.1:{cls.enterClassContext(servers.cloakroom(*mode)).port}"
            for mode in [("--test-mode", "yes")] * 2]

    def assert_prints(self, words, command, urls=()):
        self.assertIn(words, self.manual.shell(
            f"export CLOAKROOM_TEST_URLS={','.join(urls)}; {command}"))


class RunnerTest(ProjectCase):
    def test_runner_passes_the_example_tests_of_the_manual_in_parallel(self):
        self.assert_prints("Ran 60 tests", "python manage.py test --parallel 4")

    def test_runner_restores_a_shared_setup(self):
        self.assert_prints("Ran 3 tests", "python manage.py test shared_setup")

    def test_runner_reports_a_failed_restore_as_the_error_of_a_test(self):
        (self.project / "unrepeatable.py").write_text(UNREPEATABLE_SETUP)
        self.assertRegex(self.manual.shell("! python manage.py test unrepeatable shared_setup"),
                         r"(?s)RENAME failed.*Ran 6 tests.*\(errors=2\)")

    def test_runner_takes_urls_with_each_start_method(self):
        since = {"fork": (3, 2), "spawn": (4, 1), "forkserver": (6, 0)}
        for method in (each for each in since if django.VERSION >= since[each]):
            program = f"import manage, multiprocessing as m; m.set_start_method('{method}')"
            self.assert_prints("Ran 3 tests", f'python -c "{program}; manage.main()" '
                               "test shared_setup --parallel 2", self.urls)

    def test_runner_requires_one_url_per_worker(self):
        self.assert_prints("2 workers need 2 URLs", "! python manage.py test --parallel 2",
                           self.urls[:1])

    def test_manage_py_check_warns_when_the_app_is_installed(self):
        (self.project / "other.py").write_text(
            f"from shop.settings import *\nCLOAKROOM = {{'CLIENT': '{self.urls[0]}/1'}}")
        self.assert_prints("cloakroom.W001", "python manage.py check --settings other")
