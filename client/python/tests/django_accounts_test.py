"""Tests that deactivating or deleting a user ends the logins that Django rejects."""

import contextlib
import gc
import pathlib
import subprocess
import sys
from unittest import mock

import redis
from asgiref.sync import async_to_sync, sync_to_async
from clients import ClockCase
from django_site import DjangoCase, stored  # It sets Django up, which the models below need.
from django.contrib import auth
from django.contrib.auth.backends import BaseBackend, ModelBackend
from django.contrib.sessions.models import Session
from django.core import serializers
from django.db import connection, transaction
from django.db.models import Value, signals
from django.test import Client, TestCase, override_settings
from django.test.utils import CaptureQueriesContext

User = auth.get_user_model()
USUAL = "django.contrib.auth.backends.ModelBackend"
ALLOW_ALL = "django.contrib.auth.backends.AllowAllUsersModelBackend"


class AdmitsStaff(ModelBackend):
    def user_can_authenticate(self, user):
        return user.is_active or user.is_staff


class OwnLookup(BaseBackend):
    def get_user(self, user_id):
        return User.objects.filter(pk=user_id).first()


class StrictLookup(BaseBackend):
    def get_user(self, user_id):
        return User.objects.get(pk=user_id)


class OnlyPermissions:
    pass


def deactivate(user, **options):
    user.is_active = False
    user.save(**options)


class AccountsTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        self.users = 0

    def logged_in(self, backend=USUAL, **fields):
        self.users += 1
        user = User.objects.create_user(f"{self._testMethodName}{self.users}", **fields)
        self.browser = Client(raise_request_exception=False)
        self.browser.force_login(user, backend)
        self.pk = user.pk
        return user

    def assert_ended(self, reason):
        self.assertEqual((self.room.devices(self.pk), self.details(self.pk)),
                         ([], [("revoked", reason)]))

    def assert_stays(self):
        self.assertEqual(len(self.room.devices(self.pk)), 1)

    def test_each_kind_of_save_ends_the_login_for_good(self):
        def load_fixture(user):
            user.is_active = False
            for each in serializers.deserialize("json", serializers.serialize("json", [user])):
                each.save()

        def use_expression(user):
            user.is_active = Value(False)
            user.save()

        def use_text(user):
            user.is_active = "False"
            user.save()

        def change_password_too(user):
            user.set_password("new")
            deactivate(user)

        for change in (deactivate, lambda user: deactivate(user, update_fields=["is_active"]),
                       lambda user: deactivate(User.objects.only("email").get(pk=user.pk)),
                       async_to_sync(sync_to_async(deactivate)), load_fixture, use_expression,
                       use_text, change_password_too):
            change(self.logged_in())
            self.assert_ended("user deactivated")
            User.objects.filter(pk=self.pk).update(is_active=True)
            self.assert_sees(None, None)

    def test_deletion_ends_the_login(self):
        for delete in (User.delete, lambda user: User.objects.filter(pk=user.pk).delete()):
            delete(self.logged_in())
            self.assert_ended("user deleted")
        self.assertFalse(signals.post_delete.has_listeners(Session), "fast deletes must stay")

    def test_unusable_password_ends_the_login_once_it_is_saved(self):
        user = self.logged_in()
        user.set_unusable_password()
        user.refresh_from_db()
        user.save()
        user.set_unusable_password()
        user.save(update_fields=["email"])
        self.assert_stays()
        user.save()
        self.assert_ended("password changed")
        self.browser.force_login(user)
        user.save()
        self.assert_stays()

    def test_only_the_change_itself_sends_a_command(self):
        user = self.logged_in()
        with self.commands() as sent:
            with CaptureQueriesContext(connection) as queries:
                user.save()
                deactivate(user, update_fields=["email"])
                User.objects.create(username=self._testMethodName, is_active=False)
            User.objects.filter(pk=user.pk).update(is_active=False)
            user.save()
        self.assertEqual((sent, len(queries)), ([], 3))
        User.objects.filter(pk=user.pk).update(is_active=True)
        user.save()  # The object is older than its row.
        self.assert_ended("user deactivated")

    def test_only_what_is_committed_counts(self):
        user = self.logged_in()
        for change in (deactivate, User.delete):
            with contextlib.suppress(KeyError), transaction.atomic():
                change(User.objects.get(pk=user.pk))
                raise KeyError
        with transaction.atomic():
            deactivate(user)
            User.objects.filter(pk=user.pk).update(is_active=True)
        with transaction.atomic():
            deactivate(user)
            self.assert_stays()
        self.assert_ended("user deactivated")

    def test_manual_transaction_counts_once_autocommit_is_back(self):
        def change_password(user):
            user.set_password("new")
            user.save()

        for change, reason in ((deactivate, "user deactivated"), (User.delete, "user deleted"),
                               (change_password, "password changed")):
            user = self.logged_in()
            for finish in (transaction.rollback, transaction.commit):
                transaction.set_autocommit(False)
                try:
                    change(User.objects.get(pk=user.pk))
                    self.assert_stays()
                finally:
                    finish()
                    transaction.set_autocommit(True)
            self.assert_ended(reason)

    def test_backend_that_admits_her_keeps_her_login_until_she_is_deleted(self):
        for backend in (ALLOW_ALL, f"{__name__}.AdmitsStaff", f"{__name__}.OwnLookup",
                        f"{__name__}.StrictLookup"):
            with override_settings(AUTHENTICATION_BACKENDS=[backend,
                                                            f"{__name__}.OnlyPermissions"]):
                user = self.logged_in(backend, is_staff=True)
                deactivate(user)
                self.assert_sees(user, None)
                user.delete()
                self.assert_ended("user deleted")

    @override_settings(AUTHENTICATION_BACKENDS=[USUAL, ALLOW_ALL])
    def test_each_session_goes_by_its_own_backend(self):
        user = self.logged_in(ALLOW_ALL)
        Client().force_login(user, USUAL)
        self.visit(lambda request: deactivate(request.user))
        self.assert_sees(user, None)
        self.assertEqual(self.details(user.pk), [("revoked", "user deactivated")])

    @override_settings(SESSION_SAVE_EVERY_REQUEST=True)
    def test_request_that_ends_its_own_login_keeps_its_response_and_its_changes(self):
        for change in (deactivate, lambda user: user.delete()):
            self.logged_in()
            self.fill_cart()
            self.visit(transaction.atomic(lambda request: (
                change(request.user), request.session.update({"farewell": 1}))))
            self.assertEqual(stored(self.key), {"farewell": 1})

    def test_outage_only_warns(self):
        user = self.logged_in()
        with self.outage(0, executed=False), self.assertLogs("cloakroom", "WARNING"):
            deactivate(user)
        self.assert_sees(None, None)

    def crowd(self, count):
        """Returns new users, of whom the first and the last are logged in."""
        first = self.logged_in()
        User.objects.bulk_create(User(username=f"{first.username}-{n}") for n in range(count - 2))
        self.logged_in()
        return User.objects.filter(pk__gte=first.pk).order_by("pk")

    def test_users_of_a_commit_share_queries_and_round_trips(self):
        def lock(user):
            user.set_unusable_password()
            user.save()

        for change, reason, count, batches, reads in (
                (lambda users: users.delete(), "user deleted", 1100, 3, 3),
                (lambda users: [*map(transaction.atomic(deactivate), users)], "user deactivated",
                 20, 1, 1),
                (lambda users: [*map(lock, users)], "password changed", 20, 1, 0)):
            users = self.crowd(count)
            with contextlib.ExitStack() as commit, transaction.atomic():
                change(users)
                queries = commit.enter_context(CaptureQueriesContext(connection))
                sent = commit.enter_context(self.commands())
                trips = commit.enter_context(mock.patch.object(
                    self.client.connection_pool, "release",
                    wraps=self.client.connection_pool.release))
            selects = [each for each in queries if each["sql"].startswith("SELECT")]
            self.assertEqual((len(sent), trips.call_count, len(selects)), (count, batches, reads))
            self.assert_ended(reason)

    def test_savepoint_that_is_rolled_back_counts_for_nothing(self):
        users = [self.logged_in() for _ in range(5)]
        ids = [each.pk for each in users]
        User.objects.filter(pk__in=ids).update(is_active=False)  # The backend rejects them all.
        gc.disable()
        self.addCleanup(gc.enable)
        with transaction.atomic():
            for number, user in enumerate(users):
                with contextlib.suppress(KeyError), transaction.atomic():
                    user.delete()
                    if number % 2 == 0:
                        raise KeyError
        self.assertEqual([len(self.room.devices(id)) for id in ids], [1, 0, 1, 0, 1])

    def test_captured_hooks_leave_earlier_changes_alone(self):
        other, user = self.logged_in(), self.logged_in()
        with transaction.atomic():
            deactivate(other)
            with TestCase.captureOnCommitCallbacks(execute=True):
                user.delete()
            self.assert_ended("user deleted")
            self.assertEqual(len(self.room.devices(other.pk)), 1)

    def test_request_that_deletes_itself_among_others_goes_on(self):
        users = self.crowd(3)
        first = users[0].pk
        self.visit(lambda request: (request.user.pk, users.delete(),
                                    request.session.update({"farewell": 1})))
        self.assertEqual((stored(self.key), self.room.devices(first)), ({"farewell": 1}, []))

    def test_failure_for_one_user_spares_no_other(self):
        users, replies = self.crowd(4), iter([b"-TRYAGAIN moving\r\n", b"-ERR no\r\n"])
        first = users[0].pk
        with (self.tap.calling(lambda _: next(replies, None)),
              self.assertLogs("cloakroom", "WARNING") as logs):
            users.delete()
        self.assertEqual((len(logs.output), self.room.devices(first)), (1, []))
        self.assert_ended("user deleted")

    def test_commit_tries_an_unreachable_server_only_once(self):
        for error in (redis.TimeoutError, redis.ConnectionError):
            users = self.crowd(600)
            with (mock.patch.object(redis.Connection, "send_packed_command",
                                    side_effect=error) as send,
                  self.assertLogs("cloakroom", "WARNING") as logs):
                users.delete()
            self.assertEqual((send.call_count, len(logs.output), users.count()), (1, 1, 0))
        self.logged_in().delete()
        self.assert_ended("user deleted")

    def test_custom_models_and_a_second_database(self):
        site = pathlib.Path(__file__).with_name("custom_user_site.py")
        for kind in ("field", "property"):
            subprocess.run([sys.executable, "-B", site, str(self.port), kind], check=True)
