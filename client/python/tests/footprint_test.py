"""What a login sends and leaves. The server keeps each replaced id, and each field's version after
a second write, for as long as the session lasts."""

import contextlib
import time
import unittest
from collections.abc import Iterator
from typing import Any
from unittest import mock

import flask_login
import redis
from asgi_test import AsgiCase
from clients import StoreCase, later
from django.contrib import auth
from django_site import ANA, DjangoCase, saved, stored
from flask import session as flask_session
from flask_site import FlaskCase, User
from redis.crc import key_slot

from cloakroom import Blocked, _clock
from cloakroom._replies import named
from cloakroom.django import SessionStore, cloakroom
from cloakroom.django._settings import configured

LOGIN_MARKER = "PUT", "DESTROY"


@contextlib.contextmanager
def commands(case: StoreCase) -> Iterator[list[str]]:
    """Once the block has ended, the list has its session commands. The clock stands still, so that
    a slow machine sends no more of them."""
    names: list[str] = []
    with case.tap.recording() as exchanges, mock.patch.object(_clock, "now",
                                                              return_value=time.time()):
        yield names
    names += [each.words[0].decode().removeprefix("SESSION.") for each in exchanges
              if each.words[0].startswith(b"SESSION.")]


class DjangoFootprintTest(DjangoCase):
    def session(self) -> dict[str, Any]:
        return named(cloakroom().send("SESSION.GET", self.key, "NOTOUCH"))

    def test_first_login_is_one_write(self) -> None:
        with commands(self) as sent:
            self.log_in()
        self.assertEqual(sent, ["PUT", "GET"])  # The read is that of the site's `early_receiver`.
        self.assertEqual(self.session()["version"], 1)
        self.assertEqual(named(self.session()["meta"]).keys(), {"agent", "ip"})
        self.assert_sees(ANA, None)

    def test_visitors_login_replaces_only_the_browsers_key(self) -> None:
        saved(cart=1)  # The server chooses the slot for the next visitors.
        with commands(self) as sent:
            self.fill_cart()
            old = self.key
            self.log_in()
        self.assertEqual(sent, ["PUT", "GET", "ROTATE", *LOGIN_MARKER, "GET"])
        self.assertEqual(stored(old), {})
        self.assert_sees(ANA, 3)

    def test_changes_after_the_login_are_saved_with_a_short_expiry_for_sockets(self) -> None:
        self.visit(lambda request: (auth.login(request, ANA), request.session.update({"cart": 3})))
        self.assert_sees(ANA, 3)
        self.assertRegex(named(self.session()["meta"])["_valid_until"], rb"^\d{10}$")

    def test_slow_request_extends_its_login_as_far_as_its_cookie(self) -> None:
        def view(request: Any) -> None:
            request.session.set_expiry(100)
            auth.login(request, ANA)
            self.enterContext(later(60))

        self.visit(view)
        with later(60):
            self.assert_sees(ANA, None)

    def test_refused_login_keeps_earlier_changes_from_the_old_key(self) -> None:
        def view(request: Any) -> None:
            request.session["cart"] = 4
            self.assertRaises(Blocked, auth.login, request, ANA)

        self.fill_cart()
        old = self.key
        cloakroom().send("SESSION.BLOCK", self._testMethodName, ANA.pk)
        self.visit(view)
        self.assertEqual((stored(old), stored(self.key)), ({}, {"cart": 4}))

    def test_server_error_after_the_login_keeps_earlier_changes(self) -> None:
        def view(request: Any) -> None:
            request.session["cart"] = [4]
            auth.login(request, ANA)
            request.session["cart"].append(5)
            raise ValueError

        with self.assertLogs("django.request"):
            self.visit(view, 500)
        self.assert_sees(None, [4])

    def test_login_replaces_the_key_without_a_user_or_a_signal(self) -> None:
        def view(request: Any) -> str:
            auth.login(request, ANA)
            return str(request.session.session_key)

        for user, is_muted in ("account", False), (auth.SESSION_KEY, True), ("account", True):
            self.configure(USER=user)
            self.browser.cookies.clear()
            self.fill_cart()
            old = self.key
            receivers = [] if is_muted else auth.user_logged_in.receivers
            with mock.patch.object(auth.user_logged_in, "receivers", receivers):
                seen = self.visit(view)
            self.assertEqual(stored(old), {})
            self.assert_sees(ANA, 3)
            if (user, is_muted) != ("account", True):
                self.assertEqual(seen, self.key)

    def test_subclass_gets_the_new_key_within_its_cycle_key(self) -> None:
        keys = []

        class Recording(SessionStore):
            def cycle_key(self) -> None:
                super().cycle_key()
                keys.append(self.exists(self.session_key))

        with mock.patch("cloakroom.django.SessionStore", Recording):
            self.log_in()
        self.assertEqual(keys, [True])

    def test_server_chooses_a_slot_again_after_a_minute_or_when_its_shard_is_down(self) -> None:
        first = saved(cart=1).session_key
        self.assertEqual(key_slot(saved(cart=2).session_key.encode()), key_slot(first.encode()))

        def failing(reply: bytes) -> Any:
            return self.tap.calling(lambda name: reply if name == b"SESSION.PUT" else None)

        for trouble in (failing(b"-CLUSTERDOWN The shard has no primary\r\n"),
                        failing(b"-UNCERTAIN The primary has not answered\r\n"),
                        mock.patch("cloakroom._store.monotonic", lambda: _clock.monotonic() + 61)):
            with trouble, commands(self) as sent:
                key = saved(cart=3).session_key
            self.assertEqual((sent[-2:], stored(key)), (["ANON", "ROTATE"], {"cart": 3}))

    def test_second_visitor_does_not_wait_for_the_shard_that_the_first_waits_for(self) -> None:
        saved(cart=1)
        store = configured()[1]
        first, second = store.create_anonymous(), store.create_anonymous()
        self.assertEqual([next(first)[0], next(second)[0]], ["SESSION.PUT", "SESSION.ANON"])

    def test_lost_reply_makes_the_server_choose_a_slot_again(self) -> None:
        saved(cart=1)
        with self.outage(0, executed=True), self.assertRaises(redis.ConnectionError):
            saved(cart=2)
        with commands(self) as sent:
            saved(cart=3)
        self.assertEqual(sent, ["ANON", "ROTATE"])


class FlaskFootprintTest(FlaskCase):
    def setUp(self) -> None:
        super().setUp()
        self.app.permanent_session_lifetime = 3600  # The policy's absolute timeout covers that.

    def test_first_login_is_one_write(self) -> None:
        with commands(self) as sent:
            self.visit(lambda: flask_login.login_user(User("ana")))
        self.assertEqual(sent, ["PUT"])

    def test_visitors_login_replaces_only_the_browsers_id(self) -> None:
        with commands(self) as sent:
            self.visit(lambda: flask_session.update(cart=3))
            self.visit(lambda: flask_login.login_user(User("ana")))
        self.assertEqual(sent, ["ANON", "GET", "ROTATE", *LOGIN_MARKER])

    def test_cookie_that_outlasts_the_policy_adds_no_version(self) -> None:
        self.app.permanent_session_lifetime = 90 * 86400
        self.visit(lambda: flask_login.login_user(User("ana")))
        found = named(self.room.send("SESSION.GET", self.cookies["session"]))
        self.assertEqual(found["version"], 1)
        self.assertGreater(found["abs"] / 1000, time.time() + 89 * 86400)


class AsgiFootprintTest(AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_first_login_is_one_write(self) -> None:
        with commands(self) as sent:
            self.jar["session"] = ""
            await self.visit(lambda session: session.login("bob"))
        self.assertEqual(sent, ["PUT"])

    async def test_visitors_login_replaces_only_the_browsers_id(self) -> None:
        with commands(self) as sent:
            self.jar["session"] = ""
            await self.visit(lambda session: session.update(cart=3))
            await self.visit(lambda session: session.login("bob"))
        self.assertEqual(sent, ["ANON", "GET", "SECRET", "ROTATE", *LOGIN_MARKER])

    async def test_logout_reads_the_session_again_only_if_a_login_can_copy_it(self) -> None:
        with commands(self) as sent:
            await self.visit(lambda session: session.clear() or session.update(cart=3))
        self.assertEqual(sent[:3], ["GET", "GET", "DESTROY"])
        await self.visit(lambda session: session.login("ana"))
        with commands(self) as sent:
            await self.visit(lambda session: session.clear())
        self.assertEqual(sent, ["GET", "DESTROY"])
