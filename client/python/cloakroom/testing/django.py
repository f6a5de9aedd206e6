"""For `manage.py test`: `TEST_RUNNER = "cloakroom.testing.django.Runner"`. A spawned worker imports
this module before it has settings."""

import multiprocessing.util
import unittest
from typing import Any
from unittest import mock

from django.core.management import CommandError
from django.test import runner

from ._server import Server, server

__all__ = ["Runner"]


class _Suite(unittest.TestSuite):
    def addTest(self, test: unittest.TestCase | unittest.TestSuite) -> None:
        """Adds a test, and flattens nested suites. Django 3.2 only flattens suites of one class."""
        if isinstance(test, unittest.TestSuite):
            self.addTests(test)
        else:
            super().addTest(test)

    def _handleClassSetUp(self, test: unittest.TestCase, result: Any) -> None:
        """Resets the server. unittest calls this hook before each test, after tearing down the
        previous test class."""
        try:
            server().reset()
        except Exception as error:  # Fail the test's setUp instead: raising here would end the run.
            vars(test)["setUp"] = mock.Mock(side_effect=error)
        if type(test) is not getattr(result, "_previousTestClass", None):
            with server()._setups.recording(test.addClassCleanup):
                super()._handleClassSetUp(test, result)  # type: ignore[misc]


def _init_worker(*args: Any, **kwargs: Any) -> None:
    """Sets up a test worker. Its server starts lazily, because the pool would keep respawning a
    worker whose initializer fails."""
    runner.ParallelTestSuite.init_worker(*args, **kwargs)
    own = Server(runner._worker_id - 1)._activate()
    multiprocessing.util.Finalize(None, own.close, exitpriority=0)


class _ParallelSuite(runner.ParallelTestSuite):  # type: ignore[misc]
    init_worker = _init_worker


class Runner(runner.DiscoverRunner):  # type: ignore[misc]
    """Gives each worker a server, and empties it before each test."""

    test_suite = _Suite
    parallel_test_suite = _ParallelSuite

    def setup_test_environment(self, **kwargs: Any) -> None:
        self._cloakroom = Server()._activate()
        super().setup_test_environment(**kwargs)

    def run_suite(self, suite: Any, **kwargs: Any) -> Any:
        try:
            if isinstance(suite, runner.ParallelTestSuite):
                self._cloakroom._hand_over(suite.processes)
            else:
                self._cloakroom.reset()
        except RuntimeError as error:
            raise CommandError(error) from None
        return super().run_suite(suite, **kwargs)

    def teardown_test_environment(self, **kwargs: Any) -> None:
        super().teardown_test_environment(**kwargs)
        self._cloakroom.close()
