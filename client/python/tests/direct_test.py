"""What a blocking client keeps, although the calls use its connections directly."""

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

    def test_a_tracer_sees_each_command(self):
        room, seen, original = self.room(), [], redis.Redis.execute_command

        def traced(client, name, *words, **options):
            seen.append(name)
            return original(client, name, *words, **options)

        with mock.patch.object(redis.Redis, "execute_command", traced):
            token = room.login("ana")
        with mock.patch.object(room.client, "execute_command", traced.__get__(room.client)):
            room.logout(token)
        self.assertEqual(seen, ["SESSION.CREATE", "SESSION.DESTROY"])

    def test_a_client_with_one_connection_opens_no_other(self):
        room = self.room(single_connection_client=True, max_connections=1)
        self.assertEqual(room.get_session(room.login("ana")).user, "ana")

    def test_a_read_is_retried_as_the_client_says(self):
        room = self.room(retry=Retry(NoBackoff(), 1), retry_on_error=[redis.ConnectionError])
        token = room.login("ana")
        with self.tap.spoiling(Fault.DROPPED, 0, 0) as plan:
            self.assertEqual(room.get_session(token).user, "ana")
        self.assertTrue(plan.struck.is_set())

    def test_the_reply_to_an_interrupted_call_reaches_nobody(self):
        room = self.room()
        ana, bob = room.login("ana"), room.login("bob")
        with mock.patch.object(redis.Connection, "can_read", return_value=False):  # it is late
            with mock.patch.object(redis.Connection, "read_response",
                                   side_effect=KeyboardInterrupt):
                self.assertRaises(KeyboardInterrupt, room.get_session, ana)
            self.assertEqual(room.get_session(bob).user, "bob")

    def test_a_refused_argument_returns_the_connection_to_the_pool(self):
        room = self.room(max_connections=1)
        for user in (None, True):
            self.assertRaises(redis.DataError, room.login, user)
        self.assertEqual(room.get_session(room.login(7)).user, "7")
