"""Tests the option `impersonator` with a function, for plugins that set their key after the login.
current/django_plugins_test.py has django-loginas."""

import unittest
from datetime import datetime, timezone

import flask_login
from clients import ClockCase
from django.contrib import auth
from django.contrib.sessions.backends import db
from django.core.exceptions import ImproperlyConfigured
from django.test import Client
from django_site import ANA, BOB, DjangoCase, SessionStore, request_with
from flask import session
from flask_site import FlaskCase, User, who

from cloakroom import Blocked, Sessions

SAM = auth.get_user_model().objects.create_user("supporter")


def employee_in(value):
    return value["employee"]


class DjangoTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        self.configure(IMPERSONATOR=("support", f"{__name__}.employee_in"))
        self.visit(lambda request: auth.login(request, SAM))

    def enter(self, customer=ANA, value=None, status=200):
        def view(request):
            employee = request.user.pk
            auth.login(request, customer)
            request.session["support"] = value or {"employee": employee}

        self.visit(view, status)

    def keys(self):
        return set(SessionStore(self.key).keys())

    def test_session_stays_his_device_with_his_lifetime_and_without_his_data(self):
        self.policy("max", 1, "on-limit", "reject")
        Client().force_login(ANA)
        self.visit(lambda request: (request.session.set_expiry(300), request.session.update(
            {"cart": 3})))
        handle = self.session_of(SAM.pk)["handle"]
        for customer in (ANA, ANA, BOB):
            old_key = self.key
            self.enter(customer)
            self.assertEqual(self.response.cookies["sessionid"]["max-age"], 300)
            self.assert_sees(customer, None)
            self.assertEqual(self.acting_as(SAM.pk), [str(customer.pk)])
            self.assertEqual(SessionStore(self.key)["support"], {"employee": SAM.pk})
            self.assertFalse(SessionStore().exists(old_key))
        self.visit(lambda request: auth.login(request, SAM))
        self.assertEqual((self.session_of(SAM.pk)["handle"], self.acting_as(SAM.pk)),
                         (handle, [None]))

    def test_login_without_the_key_is_hers_and_removes_it(self):
        for customer in (ANA, BOB):
            self.browser.force_login(SAM)
            self.enter()
            self.visit(lambda request: auth.login(request, customer))
            self.assertEqual((self.acting_as(SAM.pk), self.acting_as(customer.pk)), ([], [None]))
            self.assertNotIn("support", self.keys())

    def test_key_in_his_own_session_makes_no_later_login_a_switch(self):
        self.enter(SAM)
        self.log_in()
        self.assertEqual((self.acting_as(SAM.pk), self.acting_as(ANA.pk)), ([], [None]))
        self.assertNotIn("support", self.keys())

    def test_deferred_login_keeps_its_announced_key_and_what_the_view_sets(self):
        def log_in(request):
            auth.login(request, ANA)
            request.session.set_expiry(700)
            request.session["cart"] = 1
            return request.session.session_key

        self.assertEqual(self.visit(log_in), self.key)
        self.assertEqual(self.response.cookies["sessionid"]["max-age"], 700)
        self.assert_sees(ANA, 1)

    def test_device_call_or_reauth_stores_a_deferred_login(self):
        for user, call in ((ANA, "devices"), (BOB, "reauth")):
            self.assertEqual(self.visit(lambda request: (
                auth.login(request, user), getattr(request.session, call)(),
                self.acting_as(user.pk))[-1]), [None])
            self.assert_sees(user, None)

    def test_only_a_login_over_another_user_is_refused_after_the_view(self):
        self.room.send("SESSION.BLOCK", self.room.namespace, ANA.pk)
        with self.assertLogs("django.request"):
            self.log_in(403)
        self.assert_sees(None, None)
        self.visit(lambda request: self.assertRaises(Blocked, auth.login, request, ANA))

    def test_function_that_fails_or_names_another_leaves_his_session_as_it_was(self):
        self.fill_cart()
        for value in ({"raises": 1}, {"employee": [SAM.pk]}, {"employee": True},
                      {"employee": BOB.pk}):
            with self.assertLogs("django.request"):
                self.enter(value=value, status=500)
            self.assert_sees(SAM, 3)
            self.assertEqual((self.acting_as(SAM.pk), self.acting_as(ANA.pk)), ([None], []))

    def test_function_that_names_nobody_gives_a_login_with_no_way_back(self):
        self.enter(value={"employee": None})
        self.assertEqual((self.acting_as(SAM.pk), self.acting_as(ANA.pk)), ([], [None]))
        self.assertNotIn("support", self.keys())

    def test_function_is_not_asked_again_on_her_pages(self):
        self.enter()
        self.configure(IMPERSONATOR=("support", lambda value: 1 / 0))
        self.fill_cart()
        self.assertEqual(self.acting_as(SAM.pk), [str(ANA.pk)])
        self.log_in()
        self.assertNotIn("support", self.keys())

    def test_old_session_migrates_as_his_device_unless_the_function_fails(self):
        self.configure(IMPERSONATOR=("support", employee_in),
                       TAKE_OVER={"since": datetime.now(timezone.utc)})
        for value, user in (({"employee": BOB.pk}, ANA), ({"raises": 1}, None)):
            old = db.SessionStore()
            auth.login(request_with(old), ANA)
            old["support"] = value
            old.save()
            self.browser.cookies["sessionid"] = old.session_key
            self.assert_sees(user, None)
        self.assertEqual((self.acting_as(BOB.pk), self.acting_as(ANA.pk)), ([str(ANA.pk)], []))

    def test_bad_option_names_itself(self):
        async def later(value):
            return value

        for option in (employee_in, ("support",), ("support", None), ("support", "no.such"),
                       (employee_in, "support"), ("", employee_in), ("support", later),
                       (auth.SESSION_KEY, employee_in)):
            self.configure(IMPERSONATOR=option)
            self.assertRaisesRegex(ImproperlyConfigured, "IMPERSONATOR", SessionStore)


class FlaskTest(ClockCase, FlaskCase):
    def setUp(self):
        super().setUp()
        self.configure(impersonator=("support", employee_in), remember_cookie=True)
        self.log_in("sam", fresh=False)

    def log_in(self, name, **options):
        self.visit(lambda: flask_login.login_user(User(name), **options))

    def enter(self, value=None):
        def view():
            employee = who()
            flask_login.login_user(User("ana"), remember=True)
            session["support"] = value or {"employee": employee}

        self.visit(view)

    def test_key_may_be_set_and_removed_after_the_login(self):
        self.advance(60)
        before = self.session_of("sam")
        self.enter()
        self.assertEqual((self.visit(who), self.acting_as("sam")), ("ana", ["ana"]))
        self.assertNotIn("remember_token", self.cookies)
        self.visit(lambda: (flask_login.login_user(User("sam")), session.pop("support")))
        self.assertEqual((self.visit(who), self.acting_as("sam")), ("sam", [None]))
        self.assertEqual(self.session_of("sam")["auth_at"], before["auth_at"])
        self.assertFalse(self.visit(flask_login.login_fresh))

    def test_login_or_logout_removes_the_key(self):
        for name in ("ana", "sam", "bob", None):
            self.log_in("sam")
            self.enter()
            self.log_in(name) if name else self.visit(flask_login.logout_user)
            self.assertEqual(self.visit(lambda: (who(), session.get("support"))), (name, None))
            self.assertEqual(self.acting_as("sam"), [None] if name == "sam" else [])

    def test_deferred_login_can_be_remembered_or_undone(self):
        self.configure(impersonator=("support", employee_in))
        self.log_in("ana", remember=True)
        self.assert_cookie_lasts(365)
        self.visit(lambda: (flask_login.login_user(User("bob")), flask_login.logout_user()))
        self.assertEqual((self.visit(who), self.acting_as("ana"), self.acting_as("bob")),
                         (None, [], []))

    def test_only_a_login_over_another_user_is_refused_after_the_view(self):
        self.room.send("SESSION.BLOCK", self.room.namespace, "ana")
        with self.assertLogs("cloakroom"):
            self.log_in("ana", remember=True)
        self.assertEqual((self.status, self.found), (403, True))
        self.assertNotIn("remember_token", self.cookies)
        self.cookies.clear()
        self.visit(lambda: self.assertRaises(Blocked, flask_login.login_user, User("ana")))

    def test_function_that_fails_leaves_his_session_as_it_was(self):
        self.app.testing = False
        self.enter({"raises": 1})
        self.assertEqual((self.status, self.visit(who), self.acting_as("ana")), (500, "sam", []))

    def test_value_that_needs_a_function_names_the_option(self):
        self.configure(impersonator="support")
        self.assertRaisesRegex(TypeError, "option impersonator", self.enter, {"employee": "sam"})


class CoreTest(ClockCase, unittest.TestCase):
    def test_function_finds_the_employee(self):
        sessions = Sessions(self.client, self.room.namespace, user="user",
                            impersonator=("support", employee_in))
        opened = sessions.open(None)
        for data, acting_as in (({"user": "sam"}, [None]),
                                ({"user": "ana", "support": {"employee": "sam"}}, ["ana"]),
                                ({"user": "sam", "support": {"employee": None}}, [None])):
            opened.data.update(data)
            opened = sessions.open(opened.commit().value)
            self.assertEqual(self.acting_as("sam"), acting_as)
        self.assertEqual(opened.data, {"user": "sam"})
