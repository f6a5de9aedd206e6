"""Tests replaced ids and forms that are sent twice, in the cases that tests/stores cannot reach."""

import unittest
from unittest import mock

import asgi_test
import flask
import flask_login
import redis
from clients import Shards, StoreCase, begun_earlier, in_another_request
from django.conf import settings
from django.contrib import auth
from django.http import HttpResponse
from django.middleware.csrf import get_token
from django.test import Client, override_settings
from django_site import ANA, BOB, DjangoCase
from flask_site import FlaskCase, User, who

from cloakroom import NoSession, Revoked, Sessions, _clock
from cloakroom._login import Login
from cloakroom.django import cloakroom


class CoreTest(StoreCase, unittest.TestCase):
    def setUp(self):
        super().setUp()
        self.sessions = Sessions(self.client, self._testMethodName, secret="of the tests")
        self.room = self.sessions.cloakroom
        self.policy("on-reuse", "revoke")

    def open(self, cookie, path="/login"):
        return in_another_request(lambda: self.sessions.open(cookie, form=("POST", path)))

    def cookie(self, user=None):
        session = self.open(None)
        session.data["cart"] = 3
        if user:
            session.login(user)
        return session.commit().value

    def revoke(self):
        in_another_request(self.room.end_all_devices, "ana")

    def test_duplicate_merges_its_changes(self):
        old = self.cookie()
        first, second = self.open(old), self.open(old)
        for number, each in enumerate((first, second)):
            each.data[f"key{number}"] = 1
            each.login("ana")
        self.assertEqual(first.commit(), second.commit())
        self.assertEqual(self.open(first.id).data, {"cart": 3, "key0": 1, "key1": 1})

    def test_logins_are_no_duplicates_with_another_path(self):
        for secret in ("of the tests", None):
            self.sessions = Sessions(self.client, self._testMethodName, secret=secret)
            old = self.cookie()
            logins = self.open(old), self.open(old, "/other")
            for each in logins:
                each.login("ana")
            self.assertNotEqual(logins[0].id, logins[1].id)
            self.assertEqual([self.open(each.id).user for each in logins], ["ana"] * 2)

    def test_login_after_a_logout_in_the_same_request_replaces_the_id(self):
        for user, overlaps in ((None, False), (None, True), ("ana", False), ("bob", True)):
            self.revoke()
            old = self.cookie(user)
            early = self.open(old) if overlaps else None
            logins = []
            for each in (self.open(old), early):
                logins.append(each := each or self.open(old))
                each.logout()
                each.login("ana")
            tab = self.open(old, "/")
            tab.data["flash"] = "Please log in"
            self.assertEqual((tab.commit(), logins[0].id, len(self.room.devices("ana"))),
                             (None, logins[1].id, 1), (user, overlaps))

    def test_login_with_a_superseded_id_replaces_that_id(self):
        old = self.cookie("ana")
        duplicates = self.open(old), self.open(old)
        self.open(old).renew()
        for each in duplicates:
            each.reauth()
        tab = self.open(old, "/")
        tab.data["flash"] = "Please log in"
        self.assertEqual((tab.commit(), duplicates[0].id, len(self.room.devices("ana"))),
                         (None, duplicates[1].id, 1))

    def test_derived_id_is_never_issued_again(self):
        self.policy("tombstone", 0)
        for user in (None, "bob"):
            old = self.cookie(user)
            first, slow = self.open(old), self.open(old)
            first.login("ana")
            self.room.logout(first.id)
            slow.login("ana")
            self.assertNotEqual(slow.id, first.id)

    def test_duplicate_that_began_before_a_revocation_is_refused(self):
        old = self.cookie()
        with begun_earlier():
            thief = self.open(old)
        self.revoke()
        owner = self.open(old)
        owner.login("ana", auth_at=self.client.time()[0] * 1000 + 1001)
        with self.assertLogs("cloakroom"), self.assertRaisesRegex(Revoked, "begin_login"):
            thief.login("ana")
        self.assertIsNone(thief.commit())

    def test_duplicate_is_not_refused_by_the_first_requests_revocation(self):
        for user, old in (("ana", self.cookie("ana")), ("bob", self.cookie())):
            with begun_earlier():
                first = self.open(old)
            second = self.open(old)
            first.login(user)
            first.end_other_devices()
            second.login(user)
            self.assertEqual(first.id, second.id)

    def test_interleaved_password_changes_leave_one_device(self):
        old = self.cookie("ana")
        with begun_earlier():
            duplicates = self.open(old), self.open(old)
            duplicates[0].end_other_devices()
        duplicates[1].end_other_devices()
        for each in duplicates:
            each.reauth()
        self.assertEqual((duplicates[0].id, len(self.room.devices("ana"))), (duplicates[1].id, 1))

    def test_password_change_ends_a_thief_who_logs_in_with_the_same_cookie(self):
        old = self.cookie("ana")
        owner, thief = self.open(old, "/password"), self.open(old)
        thief.login("ana")
        owner.end_other_devices()
        owner.reauth()
        self.assertEqual([self.open(each.id).user for each in (owner, thief)], ["ana", None])

    def test_reauth_needs_a_session(self):
        self.assertRaises(NoSession, self.open(None).reauth)
        old = self.cookie()
        owner = self.open(old)
        self.open(old).renew()
        self.assertRaises(NoSession, owner.reauth)

    def test_reauth_cannot_undo_a_logout(self):
        def end_device(other):
            self.room.end_device("ana", other.devices()[0].handle)

        for end in (end_device, lambda other: other.logout(), lambda other: self.revoke(),
                    lambda other: other.logout(keep_data=True)):
            for earlier_call in ("devices", "renew", "reauth"):
                old = self.cookie("ana")
                slow, other = self.open(old, "/factor"), self.open(old)
                getattr(other, earlier_call)()
                end(other)
                slow.end_other_devices()  # This exempts a login from earlier revocations.
                self.assertRaises(NoSession, slow.reauth)
                self.assertEqual(self.room.devices("ana"), [])

    def test_superseded_id_learns_nothing_from_increment_or_a_login(self):
        owner = self.open(self.cookie("ana"))
        owner.data["factor"] = False
        owner.save()
        thief = self.open(owner.id)
        owner.data.update(code=123456, factor=True)
        owner.renew()
        self.assertEqual(thief.increment("code", 0), 0)
        thief.login("ana")
        self.assertEqual(self.open(thief.id).data, {"cart": 3, "factor": False, "code": 0})

    def test_socket_that_opens_with_a_superseded_id_writes_nothing(self):
        old = self.cookie("ana")
        (owner := self.open(old)).renew()
        socket = self.sessions.open(old, can_set_cookie=False)
        socket.data["payee"] = "thief"
        self.assertRaises(RuntimeError, socket.save)
        self.assertEqual((socket.user, self.open(owner.id).data), (None, {"cart": 3}))

    def test_duplicates_and_placeholders_work_across_shards(self):
        client = self.enterContext(redis.Redis("127.0.0.1", self.enterContext(Shards()).port))
        self.sessions = Sessions(client, "shop", secret="of the tests")
        for user in map(str, range(12)):
            old = self.cookie()
            duplicates = self.open(old), self.open(old)
            for each in duplicates:
                if int(user) % 2:
                    each.logout()
                each.login(user)
            self.assertEqual((duplicates[0].id, len(duplicates[0].devices())),
                             (duplicates[1].id, 1))


class FlaskTest(FlaskCase):
    def with_cookies(self, cookies, action):
        self.cookies = dict(cookies)
        return self.visit(action)

    def test_login_after_clear_is_safe_from_duplicates_and_late_requests(self):
        def log_in():
            flask.session.clear()
            flask.session["_user_id"] = "ana"

        self.visit(lambda: flask.flash("Please log in"))
        old, keys = dict(self.cookies), set()
        for _ in range(2):
            self.with_cookies(old, log_in)
            keys.add(self.cookies["session"])
        self.headers = {"Accept": "application/json"}
        self.with_cookies(old, lambda: flask.flash("Please log in"))
        self.assertEqual((self.sent, len(keys), len(self.room.devices("ana"))), ([], 1, 1))

    def test_remember_cookie_neither_joins_nor_overwrites_a_login(self):
        self.configure(remember_cookie=True)
        self.visit(lambda: flask_login.login_user(User("ana"), remember=True))
        old = dict(self.cookies)
        new = self.visit(lambda: (flask_login.confirm_login(), flask.session.sid))[1]
        self.assertEqual((self.with_cookies(old, who), self.sent), (None, []))
        self.with_cookies(old, lambda: flask_login.login_user(User("ana"), fresh=False))
        self.assertNotEqual(self.cookies["session"], new)

    def test_login_that_the_server_cannot_see_works_with_a_replaced_id(self):
        self.configure(user="account")
        self.visit(lambda: flask.flash("Please log in"))
        old = dict(self.cookies)
        for _ in range(2):
            self.with_cookies(old, lambda: flask_login.login_user(User("ana")))
            self.assertEqual(self.visit(who), "ana")


class AsgiTest(asgi_test.AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_login_by_the_user_key_works_with_a_replaced_id(self):
        await self.visit(lambda session: session.clear() or session.update(cart=3))
        old = self.cookie
        for _ in range(2):
            self.jar["session"] = old
            await self.visit(lambda session: session.update(user="ana"))
            self.assertEqual(self.sees(self.cookie)[1].get("user"), "ana")


def automatic_login(get_response):
    def middleware(request):
        auth.login(request, ANA)
        return get_response(request)
    return middleware


class DjangoFormTest(DjangoCase):
    """Django's own form has a CSRF cookie, but no session."""

    def setUp(self):
        super().setUp()
        self.enterContext(override_settings(MIDDLEWARE=[
            *settings.MIDDLEWARE, "django.middleware.csrf.CsrfViewMiddleware"]))
        self.form = self.show_form()

    def show_form(self):
        page = Client().get("/", view=lambda request: HttpResponse(get_token(request)))
        return page.cookies["csrftoken"].value, page.content.decode()

    def submit(self, form=None, before=lambda: None, key=None):
        def log_in(request):
            before()
            auth.login(request, ANA)
            return HttpResponse()

        tab = Client(enforce_csrf_checks=True)
        tab.cookies["csrftoken"], field = form or self.form
        if key:
            tab.cookies["sessionid"] = key
        response = in_another_request(
            lambda: tab.post("/", {"csrfmiddlewaretoken": field}, view=log_in))
        return getattr(response.cookies.get("sessionid"), "value", response.status_code)

    def devices(self):
        return len(cloakroom().devices(ANA.pk))

    def test_double_click_makes_one_device(self):
        for key in (None, "x" * 32):  # The second browser has the cookie of an ended session.
            cloakroom().end_all_devices(ANA.pk)
            form = self.show_form()
            first = self.submit(form, key=key)
            with mock.patch.object(_clock, "advanced_s", 9):
                self.assertEqual((self.submit(form, key=key), self.devices()), (first, 1))

    def test_duplicate_can_finish_just_before_the_session_is_stored(self):
        def overtaken(*args, **options):
            with mock.patch.object(Login, "_start_new_session", start):
                keys.append(self.submit())
            return start(*args, **options)

        start = Login._start_new_session
        keys = []
        with (mock.patch.object(Login, "_start_new_session", overtaken),
              mock.patch.object(_clock, "now", return_value=_clock.now())):
            self.assertEqual(([self.submit()], self.devices()), (keys, 1))

    def test_duplicate_can_overtake_a_login_that_has_ended_another_users_session(self):
        def overtaken(*args):
            keys.append(self.submit(key=bobs))
            return rotate(*args)

        self.visit(lambda request: auth.login(request, BOB))
        bobs = self.key
        rotate = Login._rotate_placeholder
        keys = []
        with (mock.patch.object(Login, "_rotate_placeholder", overtaken),
              mock.patch.object(_clock, "now", return_value=_clock.now())):
            self.assertEqual(([self.submit(key=bobs)], self.devices()), (keys, 1))

    def test_double_click_over_another_users_session_makes_one_device(self):
        self.visit(lambda request: auth.login(request, BOB))
        keys = {self.submit(key=self.key) for _ in range(2)}
        self.assertEqual((len(keys), self.devices(), cloakroom().devices(BOB.pk)), (1, 1, []))

    def test_other_browsers_and_scripts_get_devices_of_their_own(self):
        constant = "a" * 32, "a" * 32
        keys = {self.submit(form) for form in (self.form, self.show_form(), constant, constant)}
        self.assertEqual((len(keys), self.devices()), (4, 4))

    def test_id_is_never_issued_again(self):
        first = self.submit()
        cloakroom().end_all_devices(ANA.pk)
        second = self.submit()
        with mock.patch.object(_clock, "advanced_s", 20):
            self.assertEqual((len({first, second, self.submit()}), self.devices()), (3, 2))

    def test_duplicate_that_began_before_a_revocation_is_refused(self):
        def reset_and_log_in():
            in_another_request(cloakroom().end_all_devices, ANA.pk)
            self.submit()

        with self.assertLogs("cloakroom"), self.assertLogs("django.request"):
            self.assertEqual((self.submit(before=reset_and_log_in), self.devices()), (403, 1))


class DjangoTest(DjangoCase):
    def in_tab(self, key, action, accept="text/html"):
        """Sends a request from another tab, and returns the key that its response sets."""
        tab = Client(raise_request_exception=False, HTTP_ACCEPT=accept)
        tab.cookies["sessionid"] = key
        response = in_another_request(
            lambda: tab.get("/", view=lambda request: action(request) or HttpResponse()))
        return getattr(response.cookies.get("sessionid"), "value", None)

    def test_duplicate_can_finish_between_the_two_steps_of_the_first_login(self):
        """A login has two steps if the view or a subclass replaces the key itself."""
        def first(request):
            def second(duplicate):
                duplicate.session.get("cart")
                request.session.cycle_key()
                auth.login(duplicate, ANA)

            request.session.get("cart")
            keys.append(self.in_tab(self.key, second))
            request.session.cycle_key = lambda: None  # That step of the login is done.
            auth.login(request, ANA)

        self.fill_cart()
        keys = []
        self.visit(first)
        self.assertEqual((keys, len(cloakroom().devices(ANA.pk))), ([self.key], 1))
        self.assert_sees(ANA, 3)

    def test_late_background_request_gets_a_key_but_no_cookie(self):
        def create(request):
            request.session.create()
            self.assertTrue(request.session.session_key)

        for user in (ANA, BOB):
            self.fill_cart()
            old = self.key
            self.visit(lambda request: auth.login(request, user))
            for saves_always in (False, True):
                with override_settings(SESSION_SAVE_EVERY_REQUEST=saves_always):
                    self.assertEqual([self.in_tab(old, each, "application/json") for each in (
                        create, auth.logout, lambda request: request.session.get("cart"))],
                        [None] * 3)

    def test_server_error_in_a_duplicate_leaves_the_first_login(self):
        self.fill_cart()
        old = self.key
        self.log_in()
        self.assertIsNone(self.in_tab(
            old, lambda request: auth.login(request, ANA) or HttpResponse(status=500)))
        self.assert_sees(ANA, 3)

    def test_login_by_a_middleware_is_no_duplicate(self):
        self.fill_cart()
        old = self.key
        self.log_in()
        with override_settings(MIDDLEWARE=[*settings.MIDDLEWARE, f"{__name__}.automatic_login"]):
            self.assertNotIn(self.in_tab(old, lambda request: None), (None, self.key))
