"""Tests the page that follows a double click, in the cases that tests/stores cannot reach."""

import hashlib
import pickle
import unittest

import asgi_test
import flask
import flask_login
from clients import StoreCase, in_another_request
from django.conf import settings
from django.contrib import auth
from django.http import HttpResponse
from django.middleware.csrf import get_token
from django.test import Client, override_settings
from django_site import ANA, DjangoCase
from flask_site import FlaskCase, User
from redis.crc import key_slot

from cloakroom import NoSession, Sessions
from cloakroom.django import cloakroom

PAGE = {"accept": "text/html"}


class CoreTest(StoreCase, unittest.TestCase):
    def setUp(self):
        super().setUp()
        self.sessions = Sessions(self.client, self._testMethodName, secret="of the tests",
                                 bearer=True)
        visitor = self.open(None)
        visitor.data["cart"] = 3
        self.old = visitor.commit().value
        name = f"{self._testMethodName}\0{self.old}".encode()
        self.marker = f"~login:{hashlib.sha256(name).hexdigest()}{{{self.old}}}"

    def open(self, cookie, header=PAGE.get):
        return in_another_request(
            lambda: self.sessions.open(cookie, form=("POST", "/login"), header=header))

    def starts_session(self, tab):
        tab.data["csrf"] = "token"
        return tab.commit() is not None

    def has_marker(self):
        try:
            self.sessions.cloakroom.send("SESSION.PUT", self._testMethodName, self.marker, "", "XX")
        except NoSession:
            return True
        return False

    def test_only_a_page_that_reads_after_the_login_starts_a_session(self):
        early = self.open(self.old)
        self.open(self.old).login("ana")
        early.renew()  # Its session is gone, so this would store a copy.
        tabs = early, self.open(self.old, header=None), self.open(self.old)
        self.assertEqual(list(map(self.starts_session, tabs)), [False, False, True])

    def test_page_starts_a_session_after_a_logout_and_login_in_one_request(self):
        owner = self.open(self.old)
        owner.logout()
        owner.login("ana")
        self.assertTrue(self.starts_session(self.open(self.old)))

    def test_marker_is_in_the_visitors_slot_so_that_no_login_waits_for_another_shard(self):
        self.open(self.old).login("ana")
        self.assertTrue(self.has_marker())
        self.assertEqual(key_slot(self.marker.encode()), key_slot(self.old.encode()))

    def test_marker_takes_one_round_trip(self):
        with self.tap.recording() as exchanges:
            self.open(self.old).login("ana")
        self.assertEqual([each.words[0] for each in exchanges if each.is_pipelined],
                         [b"SESSION.PUT"])

    def test_visitors_renewal_leaves_no_marker(self):
        self.open(self.old).renew()
        self.assertFalse(self.starts_session(self.open(self.old)))

    def test_bearer_login_leaves_no_marker(self):
        self.open(None, {"authorization": f"Bearer {self.old}"}.get).login("ana")
        self.assertFalse(self.has_marker())

    def test_cookie_cannot_open_or_end_the_marker(self):
        self.open(self.old).login("ana")
        session = self.open(self.marker)
        self.assertIsNone(session.id)
        session.logout()
        self.assertTrue(self.has_marker())

    def test_login_succeeds_if_its_marker_is_refused(self):
        self.addCleanup(self.client.execute_command, "ACL", "SETUSER", "default", "+@all")
        self.client.execute_command("ACL", "SETUSER", "default", "-session.put")
        owner = self.open(self.old)
        owner.login("ana")
        self.client.execute_command("ACL", "SETUSER", "default", "+@all")
        self.assertEqual((self.open(owner.commit().value).user, self.has_marker()), ("ana", False))


class FlaskTest(FlaskCase):
    def page_starts_session_after(self, login):
        old = dict(self.cookies)
        self.visit(login)
        new, self.cookies = self.cookies, old
        self.visit(lambda: flask.flash("Please log in"))
        self.cookies = new
        return bool(self.sent)

    def test_automatic_login_leaves_no_marker(self):
        self.visit(lambda: flask.flash("Welcome"))
        self.assertFalse(self.page_starts_session_after(
            lambda: flask_login.login_user(User("ana"), fresh=False)))

    def test_only_the_first_login_that_the_server_cannot_see_leaves_a_marker(self):
        self.configure(user="account")
        self.visit(lambda: flask.flash("Welcome"))
        self.assertTrue(self.page_starts_session_after(lambda: flask_login.login_user(User("ana"))))
        self.assertFalse(self.page_starts_session_after(flask_login.confirm_login))


class AsgiTest(asgi_test.AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_only_the_first_login_by_the_user_key_leaves_a_marker(self):
        await self.visit(lambda session: session.clear() or session.update(cart=3))
        for user, starts_session in (("ana", True), ("bob", False)):
            old = self.cookie
            await self.visit(lambda session: session.update(user=user))
            new, self.jar["session"] = self.cookie, old
            await self.visit(lambda session: session.update(csrf="token"))
            self.assertEqual(self.cookie != old, starts_session, user)
            self.jar["session"] = new


class DjangoTest(DjangoCase):
    def test_form_after_a_double_click_works(self):
        def log_in(request):
            auth.login(request, ANA)
            return HttpResponse()

        def form():
            page = browser.get("/", view=lambda request: HttpResponse(get_token(request)))
            return {"csrfmiddlewaretoken": page.content.decode()}

        self.enterContext(override_settings(CSRF_USE_SESSIONS=True, MIDDLEWARE=[
            *settings.MIDDLEWARE, "django.middleware.csrf.CsrfViewMiddleware"]))
        browser = Client(enforce_csrf_checks=True)
        fields = form()
        old = browser.cookies["sessionid"].value
        browser.post("/", fields, view=log_in)
        browser.cookies["sessionid"] = old  # The browser has discarded the first reply.
        with self.assertLogs("django.security.csrf"):
            self.assertEqual(browser.post("/", fields, view=log_in).status_code, 403)
        self.assertEqual(browser.post("/", form(), view=log_in).status_code, 200)

    def test_duplicate_joins_with_what_it_has_set_before_its_login(self):
        def log_in(request):
            request.session["next"] = "/cart"
            auth.login(request, ANA)

        self.fill_cart()
        old = self.key
        self.log_in()
        new, self.browser.cookies["sessionid"] = self.key, old
        self.visit(log_in)
        self.assertEqual((self.key, len(cloakroom().devices(ANA.pk))), (new, 1))
        self.assertEqual(self.visit(lambda request: request.session["next"]), "/cart")
        self.assert_sees(ANA, 3)

    def test_pickled_session_has_no_request_headers(self):
        self.browser.defaults["HTTP_AUTHORIZATION"] = "Basic c2VjcmV0"
        self.assertNotIn(b"c2VjcmV0", self.visit(lambda request: pickle.dumps(request.session)))
