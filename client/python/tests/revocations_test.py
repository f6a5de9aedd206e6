"""Tests a login and "log out everywhere" in one request. Overlapping requests are in
tests/stores."""

import asyncio
import contextvars
import unittest
from datetime import timedelta

from clients import StoreCase, begun_earlier, in_another_request
from django.conf import settings
from django.contrib import auth
from django.test import override_settings
from django.utils import timezone
from django_site import ANA, DjangoCase, SessionStore, saved

from cloakroom import AsyncSessions, Cloakroom, Revoked, Sessions
from cloakroom._replies import named
from cloakroom.django import cloakroom


class Core(StoreCase, unittest.TestCase):
    def open(self):
        self.sessions = Sessions(self.client, self.id())
        self.room = Cloakroom(self.client, self.id())
        with begun_earlier():
            return self.sessions.open(None)

    def test_login_succeeds_after_any_revocation_by_the_same_request(self):
        for revoke in (lambda: self.room.end_all_devices(7), lambda: self.room.delete_user(7),
                       lambda: self.room.send("session.revoke", self.id(), b"7", "all"),
                       lambda: self.room.send("SESSION.REVOKEALL", self.id()),
                       lambda: (session.login(7, auth_at=self.client.time()[0] * 1000 + 1001),
                                session.end_all_devices())):
            context = contextvars.Context()
            session = context.run(self.open)
            for step in (self.open, revoke, self.open, lambda: session.login(7)):
                context.run(step)
            self.assertEqual(self.room.get_session(session.id).user, "7")

    def test_login_succeeds_after_its_request_revoked_in_a_thread(self):
        async def request():
            with begun_earlier():
                session = await AsyncSessions(self.client, self.id()).open(None)
            await asyncio.to_thread(Cloakroom(self.client, self.id()).end_all_devices, "ana")
            await session.login("ana")
            return session.user
        self.assertEqual(asyncio.run(request()), "ana")

    def test_login_is_not_exempted_by_unrelated_revocations(self):
        with begun_earlier():  # Simulate the thread's previous request.
            Cloakroom(self.client, self.id()).end_all_devices("ana")
        session = self.open()
        self.room.end_all_devices("bob")
        Cloakroom(self.client, "other").end_all_devices("ana")
        self.assertRaises(Revoked, session.login, "ana")

    def test_begin_login_exempts_only_from_earlier_revocations(self):
        session = self.open()
        with begun_earlier():
            session.begin_login()
        in_another_request(self.room.end_all_devices, "ana")
        self.assertRaisesRegex(Revoked, "begin_login", session.login, "ana")
        session.begin_login()
        session.login("ana")

    def test_writing_the_same_user_after_begin_login_is_a_login(self):
        sessions = Sessions(self.client, self.id(), user="account")
        session = sessions.open(None)
        session.data.update(account="ana", factor=True)
        session = sessions.open(session.commit().value)
        session.begin_login()
        self.assertEqual(session.data, {"account": "ana", "factor": True})
        in_another_request(sessions.cloakroom.end_all_devices, "ana")
        session.begin_login()
        session.data["account"] = "ana"
        session = sessions.open(session.commit().value)
        self.assertEqual((session.user, session.data), ("ana", {"account": "ana"}))


def slow_password_check(get_response):
    def middleware(request):
        request.META["meanwhile"]()
        return get_response(request)
    return middleware


class Django(DjangoCase):
    def test_login_age_counts_from_before_the_first_middleware(self):
        def view(request):
            self.assertRaises(Revoked, auth.login, request, ANA)
            self.assertRaises(Revoked, saved, **{auth.SESSION_KEY: ANA.pk})

        self.enterContext(override_settings(
            MIDDLEWARE=[f"{__name__}.slow_password_check", *settings.MIDDLEWARE]))
        (earlier := begun_earlier()).start()
        self.addCleanup(earlier.stop)
        self.browser.defaults["meanwhile"] = lambda: (
            earlier.stop(), in_another_request(cloakroom().end_all_devices, ANA.pk))
        self.visit(view)
        # A login after the request has ended succeeds.
        self.assertEqual(len(saved(**{auth.SESSION_KEY: ANA.pk}).devices()), 1)

    @override_settings(PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"])
    def test_login_succeeds_after_a_password_change_in_the_same_request(self):
        user = auth.get_user_model().objects.create_user("forgetful")
        (earlier := begun_earlier()).start()
        self.addCleanup(earlier.stop)
        self.visit(lambda request: (earlier.stop(), user.set_password("new"), user.save(),
                                    auth.login(request, user)))
        self.assert_sees(user, None)

    def test_set_expiry_is_exact_after_a_slow_login(self):
        key, end = saved(cart=3).session_key, timezone.now() + timedelta(1)
        session = SessionStore(key)
        session.set_expiry(end)
        session[auth.SESSION_KEY] = "1"
        read = session._core._read

        def with_earlier_start(*words):
            head = yield from read(*words)
            return head | {name: head[name] - 600_000 for name in ("created", "auth_at")}

        session._core._read = with_earlier_start
        session.save()
        head = named(cloakroom().send("SESSION.GET", session.session_key, "NODATA"))
        self.assertAlmostEqual(head["abs"] / 1000, end.timestamp(), delta=60)
