"""pytest and `manage.py test`, in the project of docs/testing-python.md."""

import os
import pathlib
import sys
import tempfile
import unittest

import django
import servers
from manual import PAGE, Manual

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
        self.assertEqual(urllib.request.urlopen(page).read(), b"Hello, bob")
"""
ON_REQUEST = """
import sys, pytest

def test_before():
    assert "cloakroom" not in sys.modules

@pytest.fixture(scope="module")
def room():
    import cloakroom, redis
    room = cloakroom.Cloakroom(redis.from_url("unix:///missing"), "shop")
    room.login("ana")
    return room

@pytest.mark.parametrize("number", [1, 2])
def test_asked(room, cloakroom_server, number):
    assert len(room.devices("ana")) == 1
    room.send("SESSION.BLOCK", "shop", "ana")

def test_after(room):
    assert "Unix" in repr(room.client)
"""


class RunnersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.project = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.manual = Manual(servers.ROOT / "docs" / PAGE, cls.project, {
            "PATH": f"{os.path.dirname(sys.executable)}:{servers.BUILD}:{os.defpath}",
            "PYTHONPATH": str(servers.ROOT / "client/python"),
            "PYTHONPYCACHEPREFIX": str(cls.project / ".cache"),
            "PYTEST_ADDOPTS": "-p pytest_cloakroom"})
        cls.manual.write_project(servers.free_port())
        (cls.project / "shared_setup.py").write_text(SHARED_SETUP)
        (cls.project / "on_request.py").write_text(ON_REQUEST)
        cls.urls = [
            f"redis://127.0.0.1:{cls.enterClassContext(servers.cloakroom(*mode)).port}"
            for mode in [("--test-mode", "yes")] * 2]

    def assert_prints(self, words, command, urls=()):
        self.assertIn(words, self.manual.shell(
            f"export CLOAKROOM_TEST_URLS={','.join(urls)}; {command}"))

    def test_runner_passes_the_manual_in_parallel(self):
        self.assert_prints("Ran 60 tests", "python manage.py test --parallel 4")

    def test_runner_restores_a_shared_setup(self):
        self.assert_prints("Ran 3 tests", "python manage.py test shared_setup")

    def test_runner_takes_urls_in_spawned_workers(self):
        for method in ["spawn"] + ["forkserver"] * (django.VERSION >= (6,)):
            program = f"import manage, multiprocessing as m; m.set_start_method('{method}')"
            self.assert_prints("Ran 3 tests", f'python -c "{program}; manage.main()" '
                               "test shared_setup --parallel 2", self.urls)

    def test_plugin_takes_urls_and_restores_a_shared_setup(self):
        self.assert_prints("3 passed", "python -m pytest -o cloakroom=true --ds shop.settings -n 2 "
                           "--dist loadscope shared_setup.py", self.urls)

    def test_plugin_does_nothing_unless_asked(self):
        self.assert_prints("4 passed", "python -m pytest on_request.py")

    def test_urls_cannot_be_shared(self):
        first = self.urls[0]
        self.assert_prints("2 workers need 2 URLs", "! python manage.py test --parallel 2", [first])
        self.assert_prints("twice", "! python -m pytest --cloakroom -n 2", [first, f"{first}/1"])

    def test_check_is_found_by_the_installed_app(self):
        (self.project / "other.py").write_text(
            f"from shop.settings import *\nCLOAKROOM = {{'CLIENT': '{self.urls[0]}/1'}}")
        self.assert_prints("cloakroom.W001", "python manage.py check --settings other")
