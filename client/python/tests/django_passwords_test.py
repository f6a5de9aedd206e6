"""Tests what a new password does to other devices, their sockets, and logins that are under way."""

import asyncio
import contextvars
import pickle
import unittest
from unittest import mock

import django
from asgiref.sync import async_to_sync, sync_to_async
from clients import begun_earlier, in_another_request
from django.contrib import auth
from django.contrib.auth.hashers import MD5PasswordHasher, make_password
from django.db import transaction
from django.http import HttpResponse
from django.test import Client, override_settings
from django_site import DjangoCase, SessionStore

from cloakroom import AsyncWatcher, Revoked, _clock
from cloakroom.django import cloakroom


def change(user):
    user.set_password("new")
    user.save()


class NewerHasher(MD5PasswordHasher):
    algorithm = "newer"


class PasswordCase(DjangoCase):
    def setUp(self):
        super().setUp()
        self.enterContext(override_settings(
            PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"]))
        self.user = auth.get_user_model().objects.create_user(self._testMethodName, password="old")
        self.other = Client()
        for browser in (self.browser, self.other):
            browser.force_login(self.user)

    def devices(self):
        return len(cloakroom().devices(self.user.pk))


class Passwords(PasswordCase):
    async def reasons_after(self, action, check_every=3600):
        """Runs `action`, and returns the close reason for each of the two devices' sockets."""
        watcher, reasons = AsyncWatcher(check_every=check_every), [asyncio.Queue(), asyncio.Queue()]
        for browser, queue in zip((self.browser, self.other), reasons):
            session = SessionStore(browser.cookies["sessionid"].value)
            session._core.can_send_cookie = False
            await watcher.watch(session, queue.put)
        await sync_to_async(action)()
        return [await asyncio.wait_for(queue.get(), 30) for queue in reasons]

    async def test_password_change_keeps_the_current_device_logged_in(self):
        def view(request):
            with transaction.atomic():
                change(request.user)
                auth.update_session_auth_hash(request, request.user)

        self.assertEqual(await self.reasons_after(lambda: self.visit(view)), ["reauth", "ended"])
        await sync_to_async(self.assert_sees)(self.user, None)
        self.assertEqual(self.devices(), 1)

    async def test_password_reset_ends_all_devices(self):
        self.assertEqual(await self.reasons_after(lambda: change(self.user)), ["ended"] * 2)
        self.assertEqual(self.devices(), 0)

    async def test_password_change_without_a_signal_closes_sockets(self):
        def update():
            type(self.user).objects.filter(pk=self.user.pk).update(password=make_password("new"))

        self.assertEqual(await self.reasons_after(update, 0.05), ["ended"] * 2)
        self.assertEqual(self.devices(), 0)

    async def test_deactivating_a_user_closes_their_sockets(self):
        users = type(self.user).objects.filter(pk=self.user.pk)
        self.assertEqual(await self.reasons_after(lambda: users.update(is_active=False), 0.05),
                         ["ended"] * 2)

    def test_saving_a_user_without_a_committed_new_password_ends_no_session(self):
        self.user.save()
        with transaction.atomic():
            change(self.user)
            transaction.set_rollback(True)
        self.assertEqual(self.devices(), 2)

    def test_password_form_that_is_sent_twice_keeps_the_later_hash(self):
        """The first request saves its password first, but finishes last."""
        def first(request):
            def second(duplicate):
                duplicate.user.pk
                context.run(change_and_stay, request)
                change_and_stay(duplicate)
                return HttpResponse()

            request.user.pk
            context = contextvars.copy_context()
            in_another_request(lambda: self.other.get("/", view=second))

        def change_and_stay(request):
            change(request.user)
            auth.update_session_auth_hash(request, request.user)

        self.other.cookies["sessionid"] = self.key
        self.visit(first)
        self.assertEqual((self.other.cookies["sessionid"].value, self.devices()), (self.key, 1))
        self.assert_sees(self.user, None)


class LoginAge(PasswordCase):
    """Another service logs the user out everywhere while a request runs."""

    def fetch(self):
        return type(self.user).objects.get(pk=self.user.pk)

    def reset(self):
        in_another_request(cloakroom().end_all_devices, self.user.pk)

    def is_refused(self, find_user):
        """Logs the user in, in a request that appears to be a minute old."""
        def view(request):
            try:
                auth.login(request, find_user())
            except Revoked:
                return True
            return False

        self.browser = Client()
        with begun_earlier():
            return self.visit(view)

    def test_login_succeeds_if_the_hash_is_read_or_saved_after_the_reset(self):
        def refreshed():
            user = self.fetch()
            self.reset()
            user.refresh_from_db()
            return user.check_password("old") and user

        def saved():
            with transaction.atomic():
                self.reset()
                change(user := self.fetch())
                transaction.set_rollback(True)  # So no revocation of this request follows.
            return user

        def authenticated():
            self.fetch()
            self.reset()
            return auth.authenticate(username=self.user.username, password="old")

        for find_user in (refreshed, saved, authenticated):
            self.assertFalse(self.is_refused(find_user), find_user.__name__)

    @unittest.skipUnless(django.VERSION >= (5, 2), "needs Django's async authentication")
    def test_async_login_counts_from_the_read_of_the_hash(self):
        async def check(is_read_first):
            query = type(self.user).objects.filter(pk=self.user.pk)
            user = await query.aget()
            await sync_to_async(self.reset)()
            if is_read_first:
                return await user.acheck_password("old") and user
            return await auth.aauthenticate(username=user.username, password="old")

        with self.early_queries():
            self.assertTrue(self.is_refused(lambda: async_to_sync(check)(True)))
        self.assertFalse(self.is_refused(lambda: async_to_sync(check)(False)))

    def early_queries(self):
        """Makes the first query appear half a minute old, and no later one."""
        shifts = iter([30])
        return mock.patch("cloakroom.django._visit.monotonic",
                          lambda: _clock.monotonic() - next(shifts, 0))

    def test_login_is_refused_if_the_hash_was_read_before_the_reset(self):
        def checked_late(meanwhile):
            user = self.fetch()
            self.reset()
            meanwhile()
            self.assertTrue(user.check_password("old"))
            return self.fetch()

        def cached():
            self.reset()
            return pickle.loads(pickle.dumps(self.user)).check_password("old") and self.fetch()

        def rehash():
            self.enterContext(override_settings(PASSWORD_HASHERS=[
                f"{__name__}.NewerHasher", "django.contrib.auth.hashers.MD5PasswordHasher"]))

        for meanwhile in (self.fetch, lambda: self.fetch().check_password("wrong"), rehash):
            with self.early_queries():
                self.assertTrue(self.is_refused(lambda: checked_late(meanwhile)))
        self.assertTrue(self.fetch().password.startswith("newer$"))
        self.assertTrue(self.is_refused(cached))

    def test_pickled_session_holds_neither_the_request_nor_a_hash(self):
        pickled = self.visit(lambda request: request.user.pk and pickle.dumps(request.session))
        self.assertNotIn(self.user.password.encode(), pickled)
