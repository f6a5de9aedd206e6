"""Tests the Django engine with django-hijack, which logs the customer in before it sets its key."""

import asyncio

from clients import ClockCase
from django.contrib import auth
from django.test import Client, override_settings
from django.urls import include, path
from django_site import ANA, BOB, DjangoCase, SessionStore, request_with, urlpatterns

SAM = auth.get_user_model().objects.create_superuser("hijacker")


class Urls:
    urlpatterns = [*urlpatterns, path("hijack/", include("hijack.urls"))]


class HijackTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        self.enterContext(override_settings(
            ROOT_URLCONF=Urls, HIJACK_PERMISSION_CHECK=f"{__name__}.anybody"))
        self.configure(LABEL="username")
        self.browser.force_login(SAM)

    def acquire(self, customer=ANA):
        self.assertEqual(self.browser.post("/hijack/acquire/", {"user_pk": customer.pk}).url,
                         "/accounts/profile/")

    def release(self):
        return self.browser.post("/hijack/release/").status_code

    def test_session_stays_his_device_and_his_login(self):
        def login():
            session = self.session_of(SAM.pk)
            return (session["handle"], session["auth_at"] - session["created"],
                    session["abs"] - session["created"], self.labels(SAM.pk))

        self.policy("max", 1, "on-limit", "reject")
        self.visit(lambda request: request.session.set_expiry(900))
        Client().force_login(ANA)
        self.room.send("SESSION.BLOCK", self.room.namespace, BOB.pk)
        before = login()
        for step, user in ((self.acquire, ANA), (lambda: self.acquire(BOB), BOB),
                           (self.release, ANA), (self.release, SAM)):
            old_key = self.key
            self.advance(60)
            step()
            self.assert_sees(user, None)
            self.assertEqual((login(), SessionStore().exists(old_key)), (before, False))
            self.assertEqual(self.acting_as(SAM.pk), [None if user is SAM else str(user.pk)])
        self.assertEqual((self.acting_as(ANA.pk), self.details(SAM.pk)), ([None], []))

    def test_his_revocation_ends_it_and_the_way_back(self):
        self.acquire()
        self.room.end_all_devices(SAM.pk)
        with self.assertLogs("django.request"):
            self.assertEqual(self.release(), 403)
        self.assert_sees(None, None)

    def test_her_own_login_ends_it_and_the_way_back(self):
        for log_in in (auth.login, lambda *args: asyncio.run(auth.alogin(*args))):
            self.browser.force_login(SAM)
            self.acquire()
            self.visit(lambda request: log_in(request, ANA))
            with self.assertLogs("django.request"):
                self.assertEqual((self.release(), self.acting_as(SAM.pk)), (403, []))

    def test_async_login_can_leave(self):
        self.acquire()
        session = SessionStore(self.key)
        asyncio.run(auth.alogin(request_with(session), SAM))
        self.assertEqual((self.acting_as(SAM.pk), self.details(SAM.pk)), ([None], []))

    def test_way_back_from_an_impersonation_in_her_own_login_ends_with_his_revocation(self):
        for is_revoked in (False, True):
            self.browser.force_login(ANA)
            self.visit(lambda request: request.session.update({"hijack_history": [str(SAM.pk)]}))
            self.advance(1)
            if is_revoked:
                self.room.send("SESSION.REVOKE", self.room.namespace, SAM.pk, "ALL")
                self.advance(1)
                self.enterContext(self.assertLogs())
            self.assertEqual(self.release(), 400 if is_revoked else 302)
            self.assert_sees(None if is_revoked else SAM, None)


def anybody(hijacker, hijacked):
    return True
