"""Django-specific tests. The cases that all stores share are in tests/stores."""

import pickle
import queue
import time
import unittest
from datetime import timedelta

import django
from clients import later
from django.contrib import auth
from django.contrib.sessions.backends import cache
from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse
from django.test import RequestFactory, override_settings
from django.utils import timezone
from django_site import ANA, BOB, DjangoCase, request_with, saved, stored
from redis.crc import key_slot

from cloakroom import Blocked, SessionLimit, Watcher
from cloakroom._replies import named
from cloakroom.django import SessionMiddleware, SessionStore, cloakroom


class Pickles:
    dumps, loads = staticmethod(pickle.dumps), staticmethod(pickle.loads)


class DjangoTest(DjangoCase):
    def test_session_keys_behave_as_in_other_engines(self):
        session = saved(cart=[1, "é"], none=None, flag=True, digits="7")
        old = session.session_key
        self.assertEqual(stored(old), {"cart": [1, "é"], "none": None, "flag": True, "digits": "7"})
        with self.assertRaises(CreateError):
            SessionStore(old).save(must_create=True)
        session.cycle_key()
        self.assertEqual((session.exists(old), session.exists(session.session_key)), (False, True))
        cleared = SessionStore(session.session_key)
        cleared.clear()
        cleared.save()
        self.assertEqual((cleared.session_key, stored(session.session_key)),
                         (session.session_key, {}))
        late = SessionStore(session.session_key)
        late.get("cart")
        session.flush()
        self.assertIsNone(session.session_key)
        with self.assertRaises(UpdateError):
            late.save()

    def test_new_keys_have_djangos_form_and_older_ones_stay_valid(self) -> None:
        keys = [saved(cart=3).session_key]
        self.browser.cookies["sessionid"] = older = named(cloakroom().send(
            "SESSION.ANON", self._testMethodName, "FIELDS", 1, "cart", 3))["token"].decode()
        self.assert_sees(None, 3)
        for action in (lambda request: auth.login(request, ANA),
                       lambda request: request.session.cycle_key(),
                       lambda request: request.session.reauth(),
                       lambda request: auth.login(request, BOB)):
            self.visit(action)
            keys.append(self.key)
        self.assertEqual((len(older), len(set(keys))), (35, 5))
        self.assertRegex(" ".join(keys), r"^([a-z0-9]{32}( |$)){5}$")
        self.assertEqual([key_slot(key.encode()) for key in keys[1:]],
                         [key_slot(b"%d" % user.pk) for user in (ANA, ANA, ANA, BOB)])

    @override_settings(SESSION_COOKIE_AGE=1000)
    def test_watch_ends_when_the_session_expires_without_a_save(self):
        watcher, ended = Watcher(check_every=0.02), queue.Queue()
        sessions = [SessionStore(saved(**{auth.SESSION_KEY: "1"}).session_key) for _ in range(3)]
        watches = [watcher.watch(each, lambda reason, n=n: ended.put((n, reason)))
                   for n, each in enumerate(sessions)]
        self.policy("on-reuse", "revoke")
        with later(800):
            sessions[0].cycle_key()
            sessions[0].save()
            watches[1].touch()
            self.assertTrue(stored(sessions[2].session_key))
        self.assertEqual([each.meta for each in sessions[0].devices()], [{}] * 3)
        for seconds, numbers in ((1200, [2]), (2000, [0, 1])):
            with later(seconds):
                self.assertEqual({ended.get(timeout=30) for _ in numbers},
                                 {(n, "ended") for n in numbers})

    def test_unknown_cookie_never_becomes_a_session_key(self):
        for cookie in ("a" * 8, "a" * 32, "a" * 4000, "é \0 {x} \udcff" * 4):
            session = SessionStore(cookie)
            self.assertIsNone(session.why_ended())
            session["cart"] = 3
            session.save()
            self.assertNotEqual(session.session_key, cookie)
            SessionStore(cookie).flush()

    def test_set_expiry_with_a_datetime_sets_the_absolute_timeout(self):
        for data in ({}, {auth.SESSION_KEY: "1"}):
            session, end = saved(cart=3, **data), timezone.now() + timedelta(days=1)
            began = time.monotonic()
            session.set_expiry(end)
            session.save()
            self.assertEqual(SessionStore(session.session_key).get_expiry_date(), end)
            self.assertAlmostEqual(self.absolute_end(session), end.timestamp(),
                                   delta=2 + time.monotonic() - began)
            session.set_expiry(None)
            session.save()
            self.assertGreater(self.absolute_end(session), time.time() + 13 * 86400)
            session.set_expiry(timedelta(seconds=-1))
            session.save()
            self.assertEqual(stored(session.session_key), {})

    def absolute_end(self, session):
        return named(cloakroom().send("SESSION.GET", session.session_key, "NODATA"))["abs"] / 1000

    def test_user_key_is_ignored_in_an_anonymous_session(self):
        key = saved(cart=3).session_key
        cloakroom().set_session(key, {auth.SESSION_KEY: '"1"', "junk": "{"})
        with self.assertLogs("cloakroom"):
            self.assertEqual(stored(key), {"cart": 3})

    def test_user_setting_accepts_a_function(self):
        self.configure(USER=lambda data: data.get("account", {}).get("id"))
        self.assertEqual(cloakroom().get_session(saved(account={"id": 7}).session_key).user, "7")

    @override_settings(SESSION_SERIALIZER=f"{__name__}.Pickles")
    def test_custom_serializer_works_with_increment(self):
        key = saved(tags={"a", "b"}, count=1).session_key
        self.assertEqual(SessionStore(key).increment("count", 2), 3)
        self.assertEqual(stored(key), {"tags": {"a", "b"}, "count": 3})

    def test_session_store_has_the_attributes_of_the_base_class(self):
        ours = SessionStore("a key of the cookie")
        for name, value in vars(SessionBase("a key of the cookie")).items():
            self.assertEqual(getattr(ours, name), value)

    def test_save_detects_an_equal_number_of_another_type(self):
        key = saved(number=0).session_key
        for value in (False, 0.0, -0.0, 0, "0"):
            session = SessionStore(key)
            session["number"] = value
            session.save()
            self.assertEqual(repr(stored(key)), repr({"number": value}))

    def test_logout_with_a_replaced_token_ends_the_session(self):
        session = saved(**{auth.SESSION_KEY: "1"})
        request = request_with(SessionStore(session.session_key))
        session.cycle_key()
        session.save()
        request.user = auth.get_user(request)
        self.assertEqual((request.user.pk, len(cloakroom().devices(1))), (None, 1))
        auth.logout(request)
        self.assertEqual(cloakroom().devices(1), [])

    def test_hand_written_login_records_device_metadata(self):
        self.configure(USER="account")
        self.browser.defaults["HTTP_USER_AGENT"] = "Phone"
        self.visit(lambda request: (request.session.update({"account": 1}), saved(account=2)))
        self.configure(USER="account", META=lambda request: {"path": request.path})
        self.visit(lambda request: request.session.update({"account": 3}))
        self.assertEqual([each.meta for user in (2, 3) for each in cloakroom().devices(user)],
                         [{}, {"path": "/"}])
        self.browser.cookies.clear()
        self.configure(USER="account")
        self.fill_cart()
        self.visit(lambda request: request.session.update({"account": 4}))
        self.assertEqual([each.meta for each in cloakroom().devices(4)],
                         [{"agent": "Phone", "ip": "127.0.0.1"}])

    def test_middleware_records_device_metadata_for_any_login(self):
        self.configure(META=lambda request: {"path": request.path})

        def view(request):
            request.session[auth.SESSION_KEY] = "1"
            return HttpResponse()

        SessionMiddleware(view)(RequestFactory().get("/door"))
        self.assertEqual([each.meta for each in cloakroom().devices(1)], [{"path": "/door"}])

    def test_flash_message_can_be_saved_after_ending_the_current_device(self):
        for end in (lambda own: own.end_all_devices(),
                    lambda own: own.end_device(own.devices()[0].handle)):
            session = saved(**{auth.SESSION_KEY: "1"})
            self.assertTrue(end(session))
            session["flash"] = "bye"
            session.save()
            self.assertEqual(stored(session.session_key), {"flash": "bye"})

    def test_rejected_login_keeps_the_anonymous_session(self):
        cloakroom().send("SESSION.POLICY", self._testMethodName, "SET", "max", 1,
                         "on-limit", "reject")
        cloakroom().login(1)
        request, user = request_with(saved(cart=3)), auth.get_user_model()(pk=1)
        request.user = None
        with self.assertRaises(SessionLimit):
            auth.login(request, user)
        self.assertEqual((request.user.pk, dict(request.session.items())), (None, {"cart": 3}))

    def test_blocked_login_removes_the_user_key_from_the_session(self):
        cloakroom().send("SESSION.BLOCK", self._testMethodName, 1)
        session = saved(cart=3)
        session[auth.SESSION_KEY] = "1"
        self.assertRaises(Blocked, session.save)
        self.assertEqual(dict(session.items()), {"cart": 3})

    def test_migration_respects_the_cache_prefix_and_compressor(self):
        self.enterContext(override_settings(CACHES={"default": {
            "BACKEND": "django_redis.cache.RedisCache", "KEY_PREFIX": "site",
            "LOCATION": f"redis://127.0.0.1:{self.port}",
            "OPTIONS": {"COMPRESSOR": "django_redis.compressors.zlib.ZlibCompressor"}}}))
        old = cache.SessionStore()
        old.update({auth.SESSION_KEY: "1", "cart": "3" * 100})
        old.set_expiry(timedelta(days=40))
        old["odd"] = {"no", "JSON"}
        old.save()
        del old["odd"]
        self.configure(CLIENT=None, TAKE_OVER={"since": timezone.now()})
        with self.assertLogs("cloakroom"):
            self.assertEqual(stored(old.session_key), dict(old.items()))
        self.assertFalse(old.exists(old.session_key))
        self.assertAlmostEqual(cloakroom().devices(1)[0].deadline, old.get_expiry_date(),
                               delta=timedelta(seconds=3))

    def test_invalid_settings_are_named_in_the_error(self):
        for option, message in (("NAMESPAEC", "NAMESPAEC"), ("SWITCHED_AT", '"since" of TAKE_OVER'),
                                ("KEEP_OLD", '"keep" of TAKE_OVER'), ("keep_old", "of TAKE_OVER")):
            self.configure(**{option: None})
            with self.subTest(option), self.assertRaisesRegex(ImproperlyConfigured, message):
                SessionStore()

    async def test_async_device_methods_list_and_end_sessions(self):
        session, other = (saved(**{auth.SESSION_KEY: "1"}) for _ in range(2))
        await session.acycle_key()
        self.assertEqual(await session.aincrement("count"), 1)
        self.assertEqual(sorted(each.current for each in await session.adevices()), [False, True])
        self.assertEqual(await session.aend_other_devices(), 1)
        await session.aflush()
        self.assertEqual((stored(other.session_key), cloakroom().devices(1)), ({}, []))

    @unittest.skipIf(django.VERSION < (5, 1), "sessions have no async methods yet")
    async def test_async_login_replaces_the_session_key(self):
        session = SessionStore()
        await session.aset("cart", 3)
        await session.asave()
        old = session.session_key
        request = request_with(SessionStore(old))
        await auth.alogin(request, auth.get_user_model()(pk=1))
        self.assertFalse(await session.aexists(old))
        self.assertEqual(await SessionStore(request.session.session_key).aget("cart"), 3)
        device, = await request.session.adevices()
        self.assertEqual((device.current, device.meta["agent"]), (True, "Phone"))
        await auth.alogout(request)
        self.assertEqual(cloakroom().devices(1), [])
