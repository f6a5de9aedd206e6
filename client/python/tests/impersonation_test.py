"""Tests of impersonation beyond those in tests/stores. current/hijack_test.py has django-hijack."""

import asyncio
import inspect
import itertools
import unittest
from datetime import datetime, timezone
from operator import methodcaller

import flask_login
from clients import ClockCase, example, in_another_request
from django.contrib import auth
from django.contrib.sessions.backends import db
from django.core.exceptions import ImproperlyConfigured
from django.test import Client
from django_site import ANA, BOB, DjangoCase, SessionStore, request_with
from flask import session
from flask_site import FlaskCase, User, who
from starlette.requests import Request
from starlette.responses import Response

from cloakroom import AsyncSessions, AsyncWatcher, Blocked, NoSession, Sessions, UserMismatch
from cloakroom.asgi import SessionMiddleware

SAM = auth.get_user_model().objects.create_user("sam")


class DjangoTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        self.views = {"CLOAKROOM": {}, "auth": auth, "User": auth.get_user_model()}
        exec(example("frameworks/django.md", "Impersonation"), self.views)
        self.configure(**self.views["CLOAKROOM"])
        self.visit(lambda request: auth.login(request, SAM))

    def enter(self, customer=ANA, status=200):
        self.visit(lambda request: self.views["impersonate"](request, customer), status)

    def leave(self, status=200):
        self.visit(self.views["stop_impersonating"], status)

    def test_nested_impersonation_returns_to_the_first_employee(self):
        self.fill_cart()
        self.enter()
        self.enter(BOB)
        self.assert_sees(BOB, None)
        self.assertEqual(self.visit(lambda request: request.session.impersonator), str(SAM.pk))
        self.leave()
        self.assert_sees(SAM, None)
        self.assertEqual((self.acting_as(SAM.pk), self.details(SAM.pk)), ([None], []))

    def test_his_lifetime_applies_on_her_pages(self):
        self.visit(lambda request: request.session.set_expiry(300))
        self.enter()
        self.assertEqual(self.response.cookies["sessionid"]["max-age"], 300)

    def test_what_another_request_stores_meanwhile_does_not_reach_her_pages(self):
        def enter(request):
            bool(request.user)
            in_another_request(SessionStore(self.key).update_all_devices, {"cart": "his"})
            self.views["impersonate"](request, ANA)

        self.visit(enter)
        self.assert_sees(ANA, None)

    def test_key_that_is_set_after_the_login_is_an_error_and_logs_nobody_in(self):
        def enter(request):
            auth.login(request, ANA)
            request.session["impersonator"] = SAM.pk

        with self.assertLogs("django.request") as logs:
            self.visit(enter, 500)
        self.assertIn("Set it before you log the other user in", logs.output[0])
        self.assertEqual(self.room.devices(ANA.pk), [])

    def test_refused_login_on_her_pages_raises_in_the_view(self):
        self.enter()
        self.room.send("SESSION.BLOCK", self.room.namespace, BOB.pk)
        self.visit(lambda request: self.assertRaises(Blocked, auth.login, request, BOB))
        self.assertEqual(self.details(SAM.pk), [("logout", "replaced by a login")])

    def test_his_login_is_a_new_one_only_after_a_password_check(self):
        def log_in(request):
            self.assertTrue(auth.get_user_model().objects.get(pk=user.pk).check_password("new"))
            auth.login(request, user)

        user = auth.get_user_model().objects.create_user("tom", password="new")
        self.visit(lambda request: auth.login(request, user))
        handle = self.session_of(user.pk)["handle"]
        for action, is_same in ((lambda request: auth.login(request, user), True), (log_in, False)):
            self.enter()
            self.visit(action)
            self.assertEqual(self.session_of(user.pk)["handle"] == handle, is_same)

    def test_changing_her_password_on_her_pages_logs_in_nobody(self):
        def change(request):
            request.user.set_password("new")
            request.user.save()
            auth.update_session_auth_hash(request, request.user)

        customer = auth.get_user_model().objects.create_user("eva")
        Client().force_login(customer)
        self.enter(customer)
        self.visit(change)
        self.assert_sees(customer, None)
        self.assertEqual((self.acting_as(SAM.pk), self.room.devices(customer.pk)),
                         ([str(customer.pk)], []))

    def test_both_requests_of_a_double_click_get_the_same_key(self):
        for action in (lambda each: self.views["impersonate"](each, ANA),
                       self.views["stop_impersonating"]):
            requests = [request_with(SessionStore(self.key)) for _ in range(2)]
            for request in requests:
                request.user = auth.get_user(request)
            for request in requests:
                action(request)
                request.session.save()
            key, = {request.session.session_key for request in requests}
            self.browser.cookies["sessionid"] = key
        self.assert_sees(SAM, None)

    def test_impersonation_in_an_old_store_migrates_as_his_device(self):
        old = db.SessionStore()
        auth.login(request_with(old), ANA)
        old["hijack_history"] = [str(BOB.pk)]
        old.save()
        self.configure(TAKE_OVER={"since": datetime.now(timezone.utc)})
        self.browser.cookies["sessionid"] = old.session_key
        self.assert_sees(ANA, None)
        self.assertEqual((self.acting_as(BOB.pk), self.acting_as(ANA.pk)), ([str(ANA.pk)], []))

    def test_key_must_be_free_and_cannot_be_updated(self):
        with self.assertRaisesRegex(ValueError, "reserved"):
            SessionStore(self.key).update_all_devices({"impersonator": 1})
        for key in (True, "", auth.SESSION_KEY):
            self.configure(IMPERSONATOR=key)
            self.assertRaisesRegex(ImproperlyConfigured, "IMPERSONATOR", SessionStore)


class FlaskTest(ClockCase, FlaskCase):
    def setUp(self):
        super().setUp()
        self.configure(impersonator="impersonator")
        self.views = {"session": session, "load_user": User, **vars(flask_login)}
        exec(example("frameworks/flask.md", "Impersonation"), self.views)

    def log_in(self, name="sam", **options):
        self.visit(lambda: flask_login.login_user(User(name), **options))

    def enter(self, name="ana"):
        self.visit(lambda: self.views["impersonate"](User(name)))

    def test_remembered_login_stays_remembered_and_stale(self):
        self.log_in(remember=True, fresh=False)
        for step in (self.enter, lambda: self.visit(self.views["stop_impersonating"])):
            step()
            self.assert_cookie_lasts(365)
            self.assertFalse(self.visit(flask_login.login_fresh))
        self.assertEqual((self.visit(who), self.acting_as("sam")), ("sam", [None]))

    def test_no_remember_cookie_is_set_or_deleted_on_her_pages(self):
        def enter():
            session["impersonator"] = who()
            flask_login.logout_user()
            flask_login.login_user(User("ana"), remember=True)

        self.configure(impersonator="impersonator", remember_cookie=True)
        self.app.config["REMEMBER_COOKIE_REFRESH_EACH_REQUEST"] = True
        self.log_in(remember=True)
        cookie = self.cookies["remember_token"]
        self.visit(enter)
        self.assertEqual((self.visit(who), self.acting_as("sam")), ("ana", ["ana"]))
        self.assertEqual(self.cookies["remember_token"], cookie)

    def test_logout_that_also_removes_the_key_holds(self):
        self.log_in()
        self.enter()
        self.visit(lambda: (session.pop("impersonator"), flask_login.logout_user()))
        self.assertEqual((self.visit(who), self.acting_as("sam")), (None, []))

    def test_nothing_but_a_login_makes_it_her_device(self):
        self.log_in()
        self.enter("bob")
        self.visit(lambda: (session.setdefault("impersonator", who()),
                            flask_login.login_user(User("ana"))))
        for action in (flask_login.confirm_login, lambda: session.reauth(),
                       lambda: session.pop("impersonator")):
            self.visit(action)
            self.assertEqual((self.visit(who), self.acting_as("sam"), self.acting_as("ana")),
                             ("ana", ["ana"], []))

    def test_login_that_has_read_the_key_stays_his_without_a_way_back(self):
        reads = (lambda: "impersonator" in session, lambda: session.get("impersonator"),
                 lambda: session["impersonator"], lambda: session.impersonator,
                 lambda: ("impersonator" in session, flask_login.logout_user()))
        for option, read in itertools.product(("impersonator", ("impersonator", str)), reads):
            self.configure(impersonator=option)
            self.log_in()
            self.enter()
            with self.assertLogs("cloakroom") as logs:
                self.visit(lambda: (read(), flask_login.login_user(User("bob"))))
            self.assertIn("without a way back", logs.output[0])
            self.visit(self.views["stop_impersonating"])
            self.assertEqual((self.visit(who), self.acting_as("sam"), self.acting_as("bob")),
                             ("bob", ["bob"], []))

    def test_key_that_is_read_before_the_login_and_assigned_after_it_keeps_the_way_back(self):
        self.configure(impersonator=("impersonator", str))
        self.log_in()
        self.enter()
        self.visit(lambda: (session.get("impersonator"), flask_login.login_user(User("bob")),
                            session.__setitem__("impersonator", "ana")))
        self.visit(self.views["stop_impersonating"])
        self.assertEqual((self.visit(who), self.acting_as("sam")), ("sam", [None]))

    def test_announced_login_is_her_own_even_if_the_key_was_read(self):
        for announce in (lambda: session.begin_login(), lambda: session.clear(),
                         lambda: session.pop("impersonator")):
            self.log_in()
            self.enter()
            self.visit(lambda: (announce(), session.get("impersonator"),
                                flask_login.login_user(User("bob"))))
            self.assertEqual((self.acting_as("sam"), self.acting_as("bob")), ([], [None]))

    def test_logout_holds_after_the_key_was_read(self):
        self.log_in()
        self.enter()
        self.visit(lambda: (session.get("impersonator"), flask_login.logout_user()))
        self.assertEqual((self.visit(who), self.acting_as("sam")), (None, []))
        self.assertIsNone(self.visit(lambda: session.get("impersonator")))

    def test_way_back_from_an_impersonation_in_her_own_login_ends_with_his_revocation(self):
        for is_revoked in (False, True):
            self.configure()
            self.log_in()
            self.enter()
            self.configure(impersonator="impersonator")
            self.assertEqual((self.visit(who), self.acting_as("ana")), ("ana", [None]))
            if is_revoked:
                self.room.send("SESSION.BLOCK", self.room.namespace, "sam")
            self.visit(self.views["stop_impersonating"])
            self.assertEqual(self.status, 403 if is_revoked else 200)
            self.assertEqual((self.visit(who), self.acting_as("ana")),
                             (None if is_revoked else "sam", []))


class CoreTest(ClockCase, unittest.IsolatedAsyncioTestCase):
    def sessions(self, **options):
        return Sessions(self.client, self.room.namespace, **options)

    async def test_endpoints_of_the_manual_enter_and_leave(self):
        class App:
            def post(self, *_, **__):
                return lambda endpoint: endpoint

        views = {"app": App(), "Request": Request}
        exec(example("frameworks/fastapi.md", "Impersonation"), views)
        opened = await AsyncSessions(self.client, self.room.namespace).open(None)
        request = Request({"type": "http", "session": opened})
        with self.assertRaises(NoSession):
            await views["impersonate"](request, "ana")
        await opened.login("sam")
        for customer in ("bob", "ana"):
            await views["impersonate"](request, customer)
            self.assertEqual((opened.user, opened.impersonator), (customer, "sam"))
        await views["stop_impersonating"](request)
        self.assertEqual((opened.user, opened.impersonator), ("sam", None))

    async def test_asgi_login_that_has_read_the_key_stays_his_unless_it_is_announced(self):
        async def visit(*steps):
            async def endpoint(scope, receive, send):
                for step in steps:
                    if inspect.isawaitable(result := step(scope["session"])):
                        await result
                await Response()(scope, receive, send)

            async def send(message):
                for name, value in message.get("headers", ()):
                    if name == b"set-cookie":
                        headers[:] = [(b"cookie", value.partition(b";")[0])]

            app = SessionMiddleware(endpoint, self.client, self.room.namespace, user="user",
                                    impersonator="by")
            await app({"type": "http", "method": "GET", "path": "/", "headers": headers[:]},
                      None, send)

        def put(**data):
            return lambda opened: opened.update(data)

        def read(opened):
            return "by" in opened

        for steps, expected in (((read, put(user="bob")), ["bob"]), ((put(user="bob"),), []),
                                ((read, methodcaller("begin_login"), put(user="bob")), []),
                                ((read, methodcaller("clear"), put(user="bob")), []),
                                ((read, put(user="bob"), methodcaller("reauth")), [])):
            headers = []
            await visit(put(user="sam"))
            await visit(put(user="ana", by="sam"))
            await visit(*steps)
            self.assertEqual(self.acting_as("sam"), expected)
            await visit(lambda opened: self.assertEqual(opened, {"user": "bob"}),
                        methodcaller("logout"))

    def test_key_tells_a_switch_from_a_login_where_the_data_names_the_user(self):
        sessions = self.sessions(user="user", impersonator="by")
        cookie = None
        for data, expected in (({"user": {"id": "sam"}}, ("sam", None)),
                               ({"user": {"id": "ana"}, "by": {"id": "sam"}}, ("ana", "sam")),
                               ({"user": {"id": "bob"}}, ("bob", None))):
            opened = sessions.open(cookie)
            opened.data.update(data)
            cookie = opened.commit().value
            opened = sessions.open(cookie)
            self.assertEqual((opened.user, opened.impersonator), expected)
        self.assertNotIn("by", opened.data)
        opened.data.update(user={"id": "ana"}, by="sam")
        self.assertRaises(UserMismatch, opened.save)
        self.assertRaisesRegex(RuntimeError, "option impersonator", opened.impersonate, "ana")
        with self.assertRaisesRegex(ValueError, "needs the option user"):
            self.sessions(impersonator="by")

    def test_update_for_him_leaves_her_profile(self):
        for user in ("user", lambda data: data["user"]):
            sessions = self.sessions(user=user, impersonator="by")
            opened = sessions.open(None)
            for data in ({"user": {"id": "sam"}, "role": 1}, {"user": {"id": "ana"}, "by": "sam"}):
                opened.data.update(data)
                opened.save()
            sessions.cloakroom.update_all_devices("sam", {"user": {"id": "sam"}, "role": 2})
            for each in (opened, sessions.open(opened.id)):
                self.assertEqual(each.data, {"user": {"id": "ana"}, "by": "sam"})

    def test_typed_call_for_her_cannot_spare_his_session_and_ends_hers(self):
        page = self.sessions().open(None)
        page.login("sam")
        page.impersonate("ana")
        self.room.login("ana")
        self.assertEqual((self.room.end_all_devices("ana", keep=page.id), self.acting_as("sam")),
                         (1, ["ana"]))

    async def test_socket_on_her_pages_closes_when_he_leaves(self):
        sessions, reasons = self.sessions(), asyncio.Queue()
        page = sessions.open(None)
        page.login("sam")
        page.impersonate("ana")
        socket = sessions.open(page.id, can_set_cookie=False)
        await AsyncWatcher(check_every=0.01).watch(socket, reasons.put)
        page.stop_impersonating()
        self.assertEqual(await asyncio.wait_for(reasons.get(), 30), "reauth")
