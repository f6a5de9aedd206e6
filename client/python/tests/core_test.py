"""Tests the public core, blocking and with asyncio."""

import asyncio
import json
import pickle
import threading
import types
import unittest

import redis.asyncio
from clients import StoreCase, later

from cloakroom import CookieNotSendable, NoSession, SessionLimit
from cloakroom.core import AsyncSessions, Cookie, Sessions


class CoreTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        super().setUp()
        self.sessions = Sessions(self.client, self._testMethodName, max_age=1000)
        self.room = self.sessions.cloakroom
        session = self.sessions.open(None)
        session.data["cart"] = [1]
        session.login("ana")
        self.cookie = session.commit().value
        self.session = self.sessions.open(self.cookie)

    def sees(self, cookie):
        session = self.sessions.open(cookie)
        return session.user, session.data

    def test_session_user_comes_from_the_server_and_not_from_the_data(self):
        self.assertEqual(self.sees(self.room.login(7)), ("7", {}))
        self.session.data = {"user": "bob", "\0user": "bob"}
        self.assertIsNone(self.session.commit())
        self.assertEqual(self.sees(self.cookie), ("ana", {"user": "bob"}))

    def test_commit_saves_a_nested_change(self):
        self.session.data["cart"].append(2)
        self.session.commit()
        self.assertEqual(self.sees(self.cookie), ("ana", {"cart": [1, 2]}))

    def test_save_detects_an_equal_value_of_another_type(self):
        for value in (True, 1.0, 1, "1"):
            self.session.data["cart"][0] = value
            self.session.save()
            self.assertEqual(repr(self.sees(self.cookie)[1]), repr({"cart": [value]}))

    def test_commit_can_restore_the_value_from_before_an_increment(self):
        self.session.data["count"] = 1
        self.session.increment("count")
        self.session.data["count"] = 1
        self.session.commit()
        self.assertEqual(self.sees(self.cookie)[1]["count"], 1)

    def test_pickle_serializer_stores_a_recursive_value(self):
        sessions = Sessions(self.client, self._testMethodName, serializer=pickle)
        session, tree = sessions.open(None), []
        tree += [tree, tree]
        session.data["tree"] = tree
        tree = sessions.open(session.commit().value).data["tree"]
        self.assertIs(tree[1], tree)

    def test_only_changed_values_are_written(self):
        class Cart(list):
            lock = None

        def loads(field):
            cart = Cart(json.loads(field))
            cart.lock = threading.Lock()  # A lock cannot be pickled.
            return cart

        for serializer in (json, types.SimpleNamespace(dumps=json.dumps, loads=loads)):
            self.room.set_session(self.cookie, {"cart": "[ 1 ]", "seen": "[ 1 ]"})
            sessions = Sessions(self.client, self._testMethodName, serializer=serializer)
            session = sessions.open(self.cookie)
            session.data["seen"].append(2)
            session.commit()
            fields = self.room.get_session(self.cookie).fields
            self.assertEqual((fields["cart"], fields["seen"]), ("[ 1 ]", "[1, 2]"))

    # Joined with commas, these fields would be a JSON array of the right length.
    def test_malformed_fields_do_not_affect_their_neighbors(self):
        token = self.room.login("bob", {"a": '0,"admin",[0', "role": '"guest"', "z": "0]"})
        with self.assertLogs("cloakroom"):
            self.assertEqual(self.sees(token), ("bob", {"role": "guest"}))

    def test_unknown_cookie_is_never_adopted_as_the_session_id(self):
        for cookie in ("", "~", "x" * 35, "x" * 5000, "ä\0 "):
            session = self.sessions.open(cookie)
            session.data["cart"] = 1
            self.assertNotEqual(session.commit().value, cookie)

    def test_login_as_another_user_inherits_no_data(self):
        self.session.login("bob", max_age=50)
        self.assertEqual(self.session.commit(), Cookie(self.session.id, 50))
        self.assertEqual(self.sees(self.session.id), ("bob", {}))
        self.assertEqual(self.sees(self.cookie), (None, {}))

    def test_rejected_login_saves_no_changes_under_the_old_cookie(self):
        self.policy("max", 1, "on-limit", "reject")
        visitor = self.sessions.open(None)
        visitor.increment("count")
        visitor.data["role"] = "admin"
        self.assertRaises(SessionLimit, visitor.login, "ana")
        self.assertEqual(self.sees(visitor.commit().value), (None, {"count": 1}))

    def test_renew_and_login_raise_after_the_commit(self):
        self.session.commit()
        self.assertRaises(CookieNotSendable, self.session.renew)
        self.assertRaises(CookieNotSendable, self.session.login, "bob")
        self.assertEqual(self.sees(self.cookie), ("ana", {"cart": [1]}))

    def test_save_raises_after_a_concurrent_logout(self):
        self.room.logout(self.cookie)
        self.session.data["cart"] = 2
        self.assertRaises(NoSession, self.session.save)
        self.assertRaises(NoSession, self.session.commit)
        with later(20):
            self.assertIsNone(self.session.commit())

    def test_lifetime_is_that_of_the_cookie_or_else_of_the_policy(self):
        self.policy("idle", 900, "abs", 7200)
        for options, cookie_age in (({}, 14 * 86400), ({"max_age": None}, None)):
            sessions = Sessions(self.client, self._testMethodName, **options)
            session = sessions.open(None)
            for max_age in (None, 5000, None):
                session.login("bob", max_age=max_age)
                session.data["age"] = max_age
                session.save()
                session.renew()
                device, = session.devices()
                self.assertEqual(round((device.deadline - device.seen).total_seconds()),
                                 max_age or cookie_age or 900)
            for each in [sessions.open(session.id) for _ in range(2)]:
                each.logout(keep_data=True)
            self.assertEqual(session.commit().max_age, cookie_age)

    def test_cookie_is_extended_unless_its_id_was_replaced(self):
        with later(20):
            self.assertEqual(self.sessions.open(self.cookie).commit(), Cookie(self.cookie, 1000))
            self.assertIsNone(self.sessions.open(self.cookie).commit())
            self.sessions.open(self.cookie).renew()
            self.assertIsNone(self.session.commit())

    def test_login_and_sessions_reject_invalid_arguments(self):
        for user in ("", None, True, {"id": 1}):
            self.assertRaises(ValueError, self.session.login, user)
        self.assertRaises(ValueError, self.session.login, "ana", max_age=0)
        self.assertRaises(TypeError, Sessions, redis.asyncio.Redis(port=self.port), "shop")

    async def test_nested_change_during_a_save_is_stored_by_the_next_save(self):
        session = await AsyncSessions(self.client, self._testMethodName).open(self.cookie)
        session.data["cart"].append(2)
        with self.tap.calling(lambda _: session.data["cart"].append(3)):
            await session.save()
        await session.commit()
        self.assertEqual(self.sees(self.cookie), ("ana", session.data))
        self.assertIn(3, session.data["cart"])

    async def test_concurrent_async_calls_run_in_order(self):
        session = await AsyncSessions(self.client, self._testMethodName).open(None)
        await asyncio.gather(session.increment("n"), session.login("bob"), session.increment("n"))
        self.assertEqual(self.sees((await session.commit()).value), ("bob", {"n": 2}))
