"""Tests that a new password closes the sockets of all devices, and logs the other devices out."""

import asyncio

from asgiref.sync import sync_to_async
from django.contrib import auth
from django.contrib.auth.hashers import make_password
from django.db import transaction
from django.test import Client, override_settings
from django_site import DjangoCase, SessionStore

from cloakroom import AsyncWatcher
from cloakroom.django import cloakroom


def change(user):
    user.set_password("new")
    user.save()


class Passwords(DjangoCase):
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
