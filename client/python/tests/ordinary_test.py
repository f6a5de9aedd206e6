"""Tests the short path of an ordinary request, and where it hands over to the long path."""

import asyncio
import contextlib
import gc
import time
import unittest
import weakref
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import flask
import flask_login
from asgi_test import AsgiCase
from clients import later
from django.contrib import auth
from django.http import HttpResponse
from django.test import override_settings
from django_site import DjangoCase
from flask_site import FlaskCase, User
from footprint_test import commands
from starlette.background import BackgroundTask
from starlette.responses import Response

from cloakroom import Cloakroom
from cloakroom._core import RequestSession
from cloakroom._format import REPLACED, digest
from cloakroom._replies import named
from cloakroom.asgi import SessionMiddleware

Action = Callable[[Any], object]


@contextlib.contextmanager
def long_path() -> Iterator[mock.Mock]:
    with mock.patch.object(RequestSession, "commit", autospec=True,
                           side_effect=RequestSession.commit) as commit:
        yield commit


class OrdinaryRequests:
    """The cases for all frameworks. Each begins with Ana's session."""

    USER_KEY: str
    token: str

    async def use(self, action: Action) -> bool:
        """Runs `action` on the session in a request. Returns whether the response sets a cookie."""
        raise NotImplementedError

    async def fill(self) -> None:
        await self.use(lambda session: session.update(
            {self.USER_KEY: "ana", "cart": [1], "one": 1, "name": "Ana"}))

    def send(self, command: str, *args: object) -> Any:
        return Cloakroom(self.client, self._testMethodName).send(command, self.token, *args)

    def fields(self) -> dict[str, bytes]:
        return named(named(self.send("SESSION.GET"))["fields"])

    async def test_read_is_one_command_and_a_write_is_two(self) -> None:
        await self.fill()
        for action, expected in ((lambda session: session["cart"], ["GET"]),
                                 (lambda session: session.update({"one": True}), ["GET", "SET"]),
                                 (lambda session: session.pop("name"), ["GET", "SET"])):
            with long_path() as commit, commands(self) as sent:
                await self.use(action)
            self.assertEqual((sent, commit.called), (expected, False))
        self.assertEqual((self.fields()["one"], "name" in self.fields()), (b"true", False))

    async def test_request_without_a_session_sends_nothing(self) -> None:
        self.token = ""
        with long_path() as commit, commands(self) as sent:
            self.assertFalse(await self.use(lambda session: session.get("cart")))
        self.assertEqual((sent, commit.called), ([], False))

    async def test_save_has_changes_in_place_and_keeps_concurrent_ones(self) -> None:
        await self.fill()
        await self.use(lambda session: (session["cart"].clear(), session.update({7: None}),
                                        self.send("SESSION.SET", "FIELDS", 1, "one", 2)))
        self.assertEqual([self.fields()[key] for key in ("cart", "7", "one")],
                         [b"[]", b"null", b"2"])

    async def test_update_of_all_sessions_stays(self) -> None:
        room = Cloakroom(self.client, self._testMethodName)
        await self.fill()
        await self.use(lambda session: (
            session.update({"one": 2, "name": 3}),
            room.send("SESSION.UPDATE", room.namespace, "ana", "ALL", "FIELDS", 1, "one", 9)))
        self.assertEqual((self.fields()["one"], self.fields()["name"]), (b"9", b"3"))

    async def test_save_after_a_concurrent_logout_is_dropped(self) -> None:
        await self.fill()
        with self.assertLogs(level="WARNING"):
            self.assertFalse(await self.use(lambda session: (
                session.update({"one": 2}), self.send("SESSION.SET", "LOGOUT"))))
        self.assertEqual(self.fields()["one"], b"1")

    async def test_save_after_a_concurrent_renewal_sets_no_cookie(self) -> None:
        await self.fill()
        self.assertFalse(await self.use(lambda session: (
            session.update({"one": 2}),
            self.send("SESSION.ROTATE", "GRACE", 9000, "FIELDS", 1, REPLACED, digest(self.token)))))
        self.assertEqual(self.fields()["one"], b"2")

    async def test_change_of_the_user_hands_over(self) -> None:
        await self.fill()
        for action, user in ((lambda session: session.update({self.USER_KEY: "bob"}), b"bob"),
                             (lambda session: session.pop(self.USER_KEY), b"")):
            await self.use(action)
            self.assertEqual(named(self.send("SESSION.GET"))["user"], user)

    async def test_key_with_a_private_name_hands_over(self) -> None:
        await self.fill()
        await self.use(lambda session: session.update({REPLACED: object(), "one": 2}))
        self.assertEqual((self.fields()["one"], REPLACED in self.fields()), (b"2", False))


class DjangoOrdinaryTest(OrdinaryRequests, DjangoCase):
    USER_KEY = auth.SESSION_KEY
    token = ""

    async def use(self, action: Action) -> bool:
        def view(request: Any) -> HttpResponse:
            action(request.session)
            return HttpResponse()

        response = self.browser.get("/", view=view)
        self.assertIsNone(response.exc_info)
        if cookie := response.cookies.get("sessionid"):
            self.token = cookie.value
        return bool(response.cookies)

    async def test_save_without_changes_still_extends_the_session(self) -> None:
        await self.fill()
        with later(600), override_settings(SESSION_COOKIE_AGE=1000):
            self.assertTrue(await self.use(lambda session: session.update({"one": 1})))
        self.assertAlmostEqual(float(self.fields()["_valid_until"][1:].split(b",")[0]),
                               time.time() + 1600, delta=60)

    async def test_malformed_cookie_is_not_deleted(self) -> None:
        self.browser.cookies["sessionid"] = "short"
        self.assertFalse(await self.use(lambda session: session.get("cart")))


class FlaskOrdinaryTest(OrdinaryRequests, FlaskCase, unittest.IsolatedAsyncioTestCase):
    USER_KEY = "_user_id"
    token = ""

    async def use(self, action: Action) -> bool:
        self.visit(lambda: action(flask.session))
        self.token = self.cookies.get("session", "")
        return bool(self.sent)

    async def test_cookie_that_is_due_or_changes_its_kind_hands_over(self) -> None:
        await self.fill()
        self.assertTrue(await self.use(lambda session: setattr(session, "permanent", True)))
        self.assertFalse(await self.use(len))
        with mock.patch("cloakroom._clock.advanced_s", 86400):
            self.assertTrue(await self.use(len))
        self.assertTrue(await self.use(lambda session: setattr(session, "permanent", False)))
        self.assertNotIn("_permanent", self.fields())

    async def test_fresh_cookie_that_is_due_hands_over(self) -> None:
        await self.use(lambda _: flask_login.login_user(User("ana"), remember=True))
        self.app.config.update(SECRET_KEY="new", SECRET_KEY_FALLBACKS=[self.app.secret_key])
        self.assertTrue(await self.use(len))
        self.assertFalse(await self.use(len))

    async def test_flags_are_not_stored(self) -> None:
        await self.fill()
        await self.use(lambda session: session.update(_fresh=False, _remember=None, one=2))
        self.assertEqual(self.fields().keys(), {"_user_id", "cart", "one", "name"})


class FlaskWithoutLoginManagerTest(FlaskOrdinaryTest):
    test_fresh_cookie_that_is_due_hands_over = None

    def setUp(self) -> None:
        super().setUp()
        del self.app.login_manager
        self.app.after_request_funcs.clear()


class AsgiOrdinaryTest(OrdinaryRequests, AsgiCase, unittest.IsolatedAsyncioTestCase):
    USER_KEY = "user_id"
    token = ""

    async def use(self, action: Action, afterwards: Action = len) -> bool:
        async def app(scope: Any, receive: Any, send: Any) -> None:
            action(scope["session"])
            task = BackgroundTask(afterwards, scope["session"])
            await Response(background=task)(scope, receive, send)

        async def send(message: Any) -> None:
            headers.update(message.get("headers", ()))

        headers: dict[bytes, bytes] = {}
        await SessionMiddleware(app, self.client, self._testMethodName, user=self.USER_KEY)(
            {"type": "http", "headers": [(b"cookie", f"session={self.token}".encode())]},
            asyncio.Future, send)
        if cookie := headers.get(b"set-cookie"):
            self.token = cookie.decode().partition(";")[0].partition("=")[2]
        return bool(cookie)

    async def test_cookie_that_is_due_hands_over(self) -> None:
        await self.fill()
        self.assertFalse(await self.use(len))
        with later(86400):
            self.assertTrue(await self.use(len))

    async def test_changes_after_the_response_are_saved(self) -> None:
        await self.fill()
        await self.use(lambda session: session.update(one=2),
                       lambda session: (session["cart"].clear(), session.update(one=1)))
        self.assertEqual((self.fields()["cart"], self.fields()["one"]), (b"[]", b"1"))

    async def test_assigning_the_attribute_data_replaces_the_keys(self) -> None:
        await self.fill()
        await self.use(lambda session: setattr(session, "data", {self.USER_KEY: "ana", "one": 2}))
        self.assertEqual((self.fields()["one"], "cart" in self.fields()), (b"2", False))

    async def test_session_is_freed_without_the_garbage_collector(self) -> None:
        async def app(scope: Any, receive: Any, send: Any) -> None:
            sessions.append(weakref.ref(scope["session"]))

        sessions: list[Any] = []
        gc.disable()
        self.addCleanup(gc.enable)
        await SessionMiddleware(app, self.client, "shop")({"type": "http", "headers": []},
                                                          asyncio.Future, mock.AsyncMock())
        self.assertIsNone(sessions[0]())


if __name__ == "__main__":
    unittest.main()
