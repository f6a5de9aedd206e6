"""Tests keys, cookies and lifetimes over whole requests, with Django's own middleware."""

import copy
import importlib.util
import itertools
import pickle
import unittest
from datetime import timedelta
from unittest.mock import AsyncMock

from asgiref.sync import sync_to_async
from clients import later
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends import cached_db, db
from django.core.cache import cache
from django.db import transaction
from django.http import HttpResponse, StreamingHttpResponse
from django.test import override_settings
from django.utils import timezone
from django_site import ANA, BOB, DjangoCase, saved, stored

from cloakroom import CookieNotSendable, _markers
from cloakroom._errors import Replaced
from cloakroom.django import SessionStore, cloakroom


class Logins(DjangoCase):
    def test_login_signal_receivers_see_the_final_session_key(self):
        keys = []
        for user in (ANA, ANA, BOB):
            noted = self.visit(lambda request: auth.login(request, user) or request.noted)
            self.assertEqual(noted, (self.key, True))
            keys.append(self.key)
        self.assertEqual([key == keys[0] for key in keys], [True, True, False])

    def test_login_without_the_signal_reports_its_final_session_key(self):
        self.fill_cart()
        old = self.key
        seen = self.visit(lambda request: request.session.update({auth.SESSION_KEY: "1"})
                          or request.session.session_key)
        self.assertEqual((seen, stored(old)), (self.key, {}))

    def test_login_can_follow_any_logout_in_one_request(self):
        for end in (auth.logout, lambda request: request.session.delete(),
                    lambda request: cloakroom().end_all_devices(ANA.pk)):
            self.log_in()
            old = self.key
            self.visit(lambda request: (request.user.pk, end(request), auth.login(request, ANA)))
            self.assert_sees(ANA, None)
            self.assertEqual((stored(old), len(cloakroom().devices(ANA.pk))), ({}, 1))

    def test_token_login_creates_no_session(self):
        self.visit(lambda request: auth.user_logged_in.send(None, request=request, user=ANA))
        self.assertFalse(self.response.cookies)

    def test_repeated_login_ends_the_grace_period_and_updates_the_metadata(self):
        def second_factor(request):
            request.session.cycle_key()
            renewed, request.META["HTTP_USER_AGENT"] = request.session.session_key, "Newer"
            auth.login(request, ANA)
            return renewed

        self.log_in()
        old = self.key
        self.assertEqual(self.visit(second_factor), self.key)
        self.assertIsNone(cloakroom().get_session(old))
        self.assertEqual([each.meta["agent"] for each in cloakroom().devices(1)], ["Newer"])

    def test_end_other_devices_uses_a_login_made_without_the_signal(self):
        self.log_in()
        tokens = [cloakroom().login(user.pk) for user in (ANA, BOB)]
        self.visit(lambda request: request.session.update({auth.SESSION_KEY: str(BOB.pk)})
                   or request.session.end_other_devices())
        self.assertEqual([bool(cloakroom().get_session(each)) for each in (*tokens, self.key)],
                         [True, False, True])

    def test_other_session_engines_are_unaffected(self):
        commands = []
        for engine in ("db", "cache", "signed_cookies"):
            with (override_settings(SESSION_ENGINE=f"django.contrib.sessions.backends.{engine}"),
                  self.tap.calling(commands.append)):
                self.browser = type(self.browser)()
                self.log_in()
                self.assert_sees(ANA, None)
        self.assertEqual(commands, [])

    def test_reload_does_not_undo_a_logout(self):
        session = saved(**{auth.SESSION_KEY: "1"})
        cloakroom().end_all_devices(1)
        session.load()
        session.save()
        self.assertEqual(cloakroom().devices(1), [])


class Failures(DjangoCase):
    def test_server_error_undoes_the_login_and_keeps_the_data(self):
        self.fill_cart()
        for fail in (lambda _: 1 / 0, lambda session: session.update({"no JSON": {1}})):
            self.visit(lambda request: auth.login(request, ANA) or fail(request.session), 500)
            self.assert_sees(None, 3)
        self.assertEqual(cloakroom().devices(ANA.pk), [])
        self.log_in()
        for call in (SessionStore.cycle_key, SessionStore.create):
            self.visit(lambda request: call(request.session) or HttpResponse(status=500), 500)
            self.assert_sees(ANA, 3)

    def test_uncaught_session_limit_error_keeps_the_anonymous_data(self):
        self.policy("max", 1, "on-limit", "reject")
        cloakroom().login(ANA.pk)
        self.fill_cart()
        self.log_in(403)
        self.assert_sees(None, 3)

    def test_outage_at_any_login_command_leaves_a_valid_cookie(self):
        for spared, executed in itertools.product(range(5), (False, True)):
            self.visit(auth.logout)
            self.fill_cart()
            with self.outage(spared, executed):
                self.log_in(500)
            self.log_in()
            with self.outage(spared % 3, executed):
                self.visit(lambda request: request.session.cycle_key(), 500)
            self.assert_sees(ANA, 3)
            self.assertEqual([each.current for each in cloakroom().devices(1, self.key)], [True])

    def test_renewed_key_of_an_ended_login_is_not_sent(self):
        """It could overwrite the cookie of a newer login."""
        def view(request):
            request.session.cycle_key()
            cloakroom().end_all_devices(ANA.pk)

        self.log_in()
        self.visit(view, 400)
        self.assertNotIn("sessionid", self.response.cookies)

    def test_cycle_key_raises_in_an_outer_middleware(self):
        self.log_in()
        self.assertRaises(CookieNotSendable, self.response.wsgi_request.session.cycle_key)
        self.assert_sees(ANA, None)

    @unittest.skipUnless(hasattr(ANA, "get_session_auth_fallback_hash"), "needs Django 4.2")
    def test_streamed_body_finds_the_user_of_a_previous_secret_key(self):
        def body(request):
            self.assertRaises(CookieNotSendable, request.session.cycle_key)
            yield str(auth.get_user(request).pk)

        self.log_in()
        with override_settings(SECRET_KEY="new", SECRET_KEY_FALLBACKS=[settings.SECRET_KEY]):
            response = self.visit(lambda request: StreamingHttpResponse(body(request)))
            self.assertEqual(b"".join(response), str(ANA.pk).encode())
            self.assert_sees(ANA, None)

    @unittest.skipUnless(importlib.util.find_spec("channels"), "Channels is not installed")
    async def test_cycle_key_works_in_an_http_consumer_until_headers_are_sent(self):
        from channels.sessions import SessionMiddlewareStack

        async def consumer(scope, receive, send):
            await scope["session"].acycle_key()
            await send({"type": "http.response.start", "status": 200})
            with self.assertRaises(CookieNotSendable):
                await scope["session"].acycle_key()

        await SessionMiddlewareStack(consumer)({"type": "http", "headers": []}, None, AsyncMock())

    def test_cycle_key_and_login_raise_in_a_streamed_body(self):
        def body(request):
            for call in (request.session.cycle_key, request.session.create,
                         lambda: auth.login(request, ANA)):
                self.assertRaises(CookieNotSendable, call)
            request.session["cart"] += 1
            yield request.session.save()

        self.fill_cart()
        list(self.visit(lambda request: StreamingHttpResponse(body(request))))
        self.assert_sees(None, 4)

    def test_streamed_body_saves_after_the_grace_period_of_a_renewal(self):
        def body(session, renewed):
            session["cart"] = 5
            cloakroom().send("SESSION.ROTATE", self.key, "TO", renewed, "GRACE", 1)
            with self.assertRaises(Replaced):
                while cloakroom().send("SESSION.GET", self.key, "NOREUSE"):
                    pass
            yield session.save()

        def view(request):
            if first_read == "view":
                request.session.get("cart")
            return StreamingHttpResponse(body(request.session, first_read * 8))

        for first_read in ("view", "body"):
            self.log_in()
            list(self.visit(view))
            self.assertEqual(stored(first_read * 8)["cart"], 5)

    @unittest.skipUnless(importlib.util.find_spec("channels"), "Channels is not installed")
    async def test_login_raises_on_a_websocket(self):
        from channels.auth import AuthMiddlewareStack, login, logout
        key = saved(cart=3).session_key

        async def consumer(scope, receive, send):
            with self.assertRaises(CookieNotSendable):
                await login(scope, ANA)
            self.assertEqual(await scope["session"].aincrement("cart"), 4)
            self.assertEqual(stored(key), {"cart": 4})
            await logout(scope)

        scope = {"type": "websocket", "headers": [(b"cookie", f"sessionid={key}".encode())]}
        await AuthMiddlewareStack(consumer)(scope, None, None)
        self.assertEqual(stored(key), {})


class Lifetimes(DjangoCase):
    @override_settings(SESSION_COOKIE_AGE=1000)
    def test_expiry_is_extended_by_writes_but_not_by_reads(self):
        for expiry, age in ((None, 1000), (0, 1000), (5000, 5000)):
            self.log_in()
            self.visit(lambda request: request.session.set_expiry(expiry))
            with later(0.8 * age):
                self.fill_cart()
            with later(1.6 * age):
                self.assert_sees(ANA, 3)
            with later(1.9 * age):
                self.assert_sees(None, None)

    def test_expiry_survives_concurrent_changes(self):
        slow = saved(cart=3)
        SessionStore(slow.session_key).increment("count")
        slow.save()
        with later(15 * 86400):
            self.assertFalse(slow.exists(slow.session_key))

    def test_expiry_survives_a_concurrent_save_while_it_is_corrected(self):
        first = saved(cart=3)
        second, count = SessionStore(first.session_key), itertools.count()
        second["lang"] = "pt"
        second.save()
        with self.tap.calling(lambda _: second.save() if next(count) == 1 else None):
            first.save()
        with later(15 * 86400):
            self.assertFalse(first.exists(first.session_key))

    @override_settings(SESSION_SAVE_EVERY_REQUEST=True)
    def test_save_every_request_leaves_the_idle_timeout_to_the_server(self):
        self.log_in()
        commands = []
        with later(15 * 86400), self.tap.calling(commands.append):
            self.assert_sees(ANA, None)
        self.assertEqual(commands, [b"SESSION.GET", b"SESSION.SET"])
        self.visit(lambda request: request.session.set_expiry(-1))
        self.assert_sees(None, None)

    def test_expiry_is_extended_by_set_session(self):
        key = saved(cart=3).session_key
        cloakroom().set_session(key, {"cart": 4})
        with later(15 * 86400):
            self.assertEqual(stored(key), {"cart": 4})

    def test_subclass_can_override_the_session_cookie_age(self):
        class Chosen(SessionStore):
            def get_session_cookie_age(self):
                return self.get("days", 1) * 86400

        key = saved(**{auth.SESSION_KEY: "1"}).session_key
        for days in (2, 90):
            session = Chosen(key)
            session["days"] = days
            session.save()
            self.assertAlmostEqual(session.devices()[0].deadline, timezone.now() + timedelta(days),
                                   delta=timedelta(minutes=2))


class SwitchFromTheDatabase(DjangoCase):
    def old_key(self, engine, keep=False):
        self.policy("tombstone", 0)
        self.configure(TAKE_OVER={"since": timezone.now() - timedelta(1), "keep": keep})
        old = engine.SessionStore()
        old.update({auth.SESSION_KEY: "1", "cart": 3})
        old.save()
        return old.session_key

    def test_take_over_setting_migrates_with_and_without_keep(self):
        for keep in (False, True):
            key = self.old_key(db)
            self.configure(TAKE_OVER={"since": timezone.now(), "keep": keep})
            self.assertEqual((stored(key)["cart"], db.SessionStore().exists(key)), (3, keep))

    def test_migration_happens_only_once_per_session(self):
        for engine, keep in itertools.product((db, cached_db), (False, True)):
            key = self.old_key(engine, keep)
            self.assertTrue(SessionStore().exists(key))
            self.assertEqual(stored(key), {auth.SESSION_KEY: "1", "cart": 3})
            self.assertEqual(bool(engine.SessionStore(key).load()), keep)
            cloakroom().logout(key)
            cache.clear()  # Simulate another process with an empty local cache.
            self.client.flushdb()
            SessionStore().delete("x~" + _markers._id(self._testMethodName, key))
            self.assertEqual((stored(key), engine.SessionStore(key).load()), ({}, {}))

    async def test_migration_works_through_blocking_methods_in_an_async_view(self):
        key = await sync_to_async(self.old_key)(cached_db, keep=True)
        self.assertEqual((stored(key)["cart"], stored("a" * 32)), (3, {}))
        SessionStore(key).flush()
        self.assertEqual(stored(key), {})

    def test_session_can_be_copied_and_pickled(self):
        session = SessionStore(self.old_key(db))
        session["cart"] += 1
        for clone in (copy.deepcopy(session), pickle.loads(pickle.dumps(session))):
            clone.save()
            self.assertEqual(stored(session.session_key)["cart"], 4)

    def test_migration_is_not_repeated_after_a_transaction_rollback(self):
        key = self.old_key(db)
        with transaction.atomic():
            self.assertTrue(stored(key))
            transaction.set_rollback(True)
        cloakroom().logout(key)
        self.client.flushdb()
        self.assertEqual(stored(key), {})

    def test_migration_keeps_the_expiry_time(self):
        key = self.old_key(db)
        db.SessionStore().model.objects.update(expire_date=timezone.now() + timedelta(1))
        self.assertTrue(stored(key))
        with later(2 * 86400):
            self.assertFalse(stored(key))

    def test_logout_also_ends_unmigrated_sessions(self):
        for end in (SessionStore.delete, lambda _: cloakroom().end_all_devices(1)):
            key = self.old_key(cached_db)
            end(SessionStore(key))
            self.assertEqual((stored(key), cached_db.SessionStore(key).load()), ({}, {}))
