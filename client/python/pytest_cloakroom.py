"""The pytest plugin. pytest loads it in every project, so it is outside the package `cloakroom`,
which it imports only when a server is asked for."""

import contextlib
import os
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from cloakroom.testing import Server

_PLUGIN = "cloakroom-worker"


class _Worker:
    """The hooks of a process that has a test server."""

    def __init__(self, config: Any) -> None:
        from cloakroom.testing import Server
        self.server = Server(int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")))
        config.add_cleanup(self.server.close)
        config.pluginmanager.register(self, _PLUGIN)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_setupnodes(self, specs: list[object]) -> None:
        try:
            self.server._hand_over(len(specs))
        except RuntimeError as error:
            raise pytest.UsageError(str(error)) from None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Iterator[None]:
        with (contextlib.nullcontext() if fixturedef.scope == "function"
              else self.server._setups.recording(request.addfinalizer)):
            yield


def _server(config: Any) -> "Server":
    worker: _Worker = config.pluginmanager.get_plugin(_PLUGIN) or _Worker(config)
    return worker.server


def _is_for_all(config: Any) -> bool:
    return bool(getattr(config.known_args_namespace, "cloakroom", False)
                or config.getoption("cloakroom", False) or config.getini("cloakroom"))


def pytest_addoption(parser: Any) -> None:
    description = "run all tests with an empty Cloakroom server in test mode"
    parser.addoption("--cloakroom", action="store_true", help=description)
    parser.addini("cloakroom", description, type="bool", default=False)


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: Any) -> None:
    """Runs before conftest.py and pytest-django import the application."""
    if _is_for_all(early_config):
        _server(early_config)._activate()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: Any) -> None:
    """Resets the server before any fixture runs, so that their order does not matter."""
    if _is_for_all(item.config) or "cloakroom_server" in getattr(item, "fixturenames", ()):
        _server(item.config)._activate().reset()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item: Any) -> Iterator[None]:
    yield
    if item.config.pluginmanager.has_plugin(_PLUGIN) and not _is_for_all(item.config):
        _server(item.config)._deactivate()


@pytest.fixture
def cloakroom_server(pytestconfig: Any) -> "Server":
    """This worker's Cloakroom server, which all session stores use during the test."""
    server = _server(pytestconfig)
    if not server._is_active:  # The test requested the fixture with `getfixturevalue`.
        server._activate().reset()
    return server
