"""Tests the pytest plugin in the project of docs/testing-python.md."""

from runner_test import ProjectCase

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


class PluginTest(ProjectCase):
    def test_plugin_takes_urls_and_restores_a_shared_setup(self):
        self.assert_prints("3 passed", "python -m pytest -o cloakroom=true --ds shop.settings -n 2 "
                           "--dist loadscope shared_setup.py", self.urls)

    def test_plugin_does_nothing_unless_asked(self):
        (self.project / "on_request.py").write_text(ON_REQUEST)
        self.assert_prints("4 passed", "python -m pytest on_request.py")

    def test_plugin_refuses_one_server_under_two_urls(self):
        first = self.urls[0]
        self.assert_prints("twice", "! python -m pytest --cloakroom -n 2", [first, f"{first}/1"])
