"""Tests that a blocking client's features still work when calls use its connections directly."""

import unittest
from unittest import mock

import redis
from clients import Fault, StoreCase
from redis.backoff import NoBackoff
from redis.retry import Retry

from cloakroom import Cloakroom


class DirectTest(StoreCase, unittest.TestCase):
    def room(self, **options):
        client = self.enterContext(redis.Redis("127.0.0.1", self.tap.port, **options))
        return Cloakroom(client, self._testMethodName)

    def test_tracer_on_execute_command_sees_each_command(self):
        room, seen, original = self.room(), [], redis.Redis.execute_command

        def traced(client, name, *words, **options):
            seen.append(name)
            return original(client, name, *words, **options)

        with mock.patch.object(redis.Redis, "execute_command", traced):
            token = room.login("ana")
        with mock.patch.object(room.client, "execute_command", traced.__get__(room.client)):
            room.logout(token)
        self.assertEqual(seen, ["SESSION.CREATE", "SESSION.DESTROY"])

    def test_single_connection_client_opens_no_other_connection(self):
        room = self.room(single_connection_client=True, max_connections=1)
        self.assertEqual(room.get_session(room.login("ana")).user, "ana")

    def test_read_survives_a_lost_reply_with_a_retrying_client(self):
        room = self.room(retry=Retry(NoBackoff(), 1), retry_on_error=[redis.ConnectionError])
        token = room.login("ana")
        with self.tap.spoiling(Fault.DROPPED, 0, 0) as plan:
            self.assertEqual(room.get_session(token).user, "ana")
        self.assertTrue(plan.struck.is_set())

    def test_reply_to_an_interrupted_call_never_reaches_the_next_call(self):
        room = self.room()
        ana, bob = room.login("ana"), room.login("bob")
        # Simulate a reply that has not arrived yet.
        with mock.patch.object(redis.Connection, "can_read", return_value=False):
            with mock.patch.object(redis.Connection, "read_response",
                                   side_effect=KeyboardInterrupt):
                self.assertRaises(KeyboardInterrupt, room.get_session, ana)
            self.assertEqual(room.get_session(bob).user, "bob")

    def test_invalid_argument_does_not_leak_a_pooled_connection(self):
        room = self.room(max_connections=1)
        for user in (None, True):
            self.assertRaises(redis.DataError, room.login, user)
        self.assertEqual(room.get_session(room.login(7)).user, "7")
