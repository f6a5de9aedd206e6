"""Tests of labels and reasons beyond those in tests/stores."""

import types
import unittest
from datetime import datetime, timezone
from unittest import mock

import flask_login
from clients import ClockCase, example
from django.contrib import auth
from django.contrib.sessions.backends import db
from django.test import Client
from django_site import BOB, DjangoCase, request_with
from flask import session
from flask_site import FlaskCase, User, who

from cloakroom import AsyncSessions, Sessions


class DjangoTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        self.user = auth.get_user_model().objects.create_user(self._testMethodName, "a@example.org")
        self.options = {}
        exec(example("frameworks/django.md", "Labels"), {"CLOAKROOM": self.options})

    def test_login_and_migration_have_the_label(self):
        old = db.SessionStore()
        auth.login(request_with(old), self.user)
        old.save()
        self.configure(**self.options, TAKE_OVER={"since": datetime.now(timezone.utc)})
        self.browser.cookies["sessionid"] = old.session_key
        self.assert_sees(self.user, None)
        Client().force_login(self.user)
        self.assertEqual(self.labels(self.user.pk), ["a@example.org"] * 2)

    def test_failing_label_is_logged_and_the_login_goes_on(self):
        self.configure(LABEL="emial")
        self.fill_cart()
        with self.assertLogs("cloakroom") as logs:
            self.visit(lambda request: auth.login(request, self.user))
        self.assertIn("emial", logs.output[0])
        self.assert_sees(self.user, 3)

    def test_history_names_a_password_change_with_and_without_a_signal(self):
        self.browser.force_login(self.user)
        self.user.set_password("new")
        self.user.save()
        self.advance(1)
        self.browser.force_login(self.user)
        auth.get_user_model().objects.filter(pk=self.user.pk).update(password="newer")
        self.assert_sees(None, None)
        self.assertEqual(self.details(self.user.pk),
                         [("logout", "password changed"), ("revoked", "password changed")])

    def test_history_tells_another_users_login_from_a_logout(self):
        self.browser.force_login(self.user)
        self.visit(lambda request: auth.login(request, BOB))
        self.visit(auth.logout)
        self.assertEqual(self.details(self.user.pk) + self.details(BOB.pk),
                         [("logout", "replaced by a login"), ("logout", None)])


class FlaskTest(ClockCase, FlaskCase):
    def test_login_by_the_remember_cookie_has_the_label(self):
        self.enterContext(mock.patch.object(User, "email", "a@example.org", create=True))
        self.configure(label="email", remember_cookie=True)
        self.visit(lambda: flask_login.login_user(User("ana"), remember=True))
        del self.cookies["session"]
        self.assertEqual((self.visit(who), self.labels("ana")), ("ana", ["a@example.org"] * 2))

    def test_without_flask_login_the_label_is_a_key(self):
        self.configure(user="id", label="email")
        self.visit(lambda: session.update(id=7, email="a@example.org"))
        self.assertEqual(self.labels(7), ["a@example.org"])


class CoreTest(ClockCase, unittest.IsolatedAsyncioTestCase):
    async def test_label_is_cut_between_characters_and_outlasts_a_reauth(self):
        opened = await AsyncSessions(self.client, self.room.namespace).open(None)
        await eval(example("frameworks/fastapi.md", "Labels").removeprefix("await "), {
            "request": types.SimpleNamespace(session=opened),
            "user": types.SimpleNamespace(id=7, email="a" + "ä" * 200)})
        await opened.reauth()
        self.assertEqual(self.labels(7), ["a" + "ä" * 99])

    def test_account_that_may_not_explain_is_asked_once(self):
        def refuse(name):
            if name == b"SESSION.EXPLAIN":
                refused.append(name)
                return b"-NOPERM no permissions to run 'session.explain'\r\n"

        refused = []
        opened = Sessions(self.client, self.room.namespace).open(None)
        with self.tap.calling(refuse):
            for user in ("ana", "bob", "eva"):
                opened.login(user)
        self.assertEqual((len(refused), opened.user), (1, "eva"))

    def test_typed_calls_give_a_reason(self):
        token = self.room.login("ana")
        self.assertRaisesRegex(TypeError, "reason", self.room.end_all_devices, "ana", reason=1)
        self.room.end_all_devices("ana", reason="account closed")
        self.assertEqual(self.room.why_ended(token).detail, "account closed")
