"""The public core, blocking and with asyncio."""

import asyncio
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

    def test_the_user_comes_from_the_server_and_from_no_key(self):
        self.assertEqual(self.sees(self.room.login(7)), ("7", {}))
        self.session.data = {"user": "bob", "\0user": "bob"}
        self.assertIsNone(self.session.commit())
        self.assertEqual(self.sees(self.cookie), ("ana", {"user": "bob"}))

    def test_a_nested_change_is_saved(self):
        self.session.data["cart"].append(2)
        self.session.commit()
        self.assertEqual(self.sees(self.cookie), ("ana", {"cart": [1, 2]}))

    def test_an_unknown_cookie_is_never_adopted(self):
        for cookie in ("", "~", "x" * 35, "x" * 5000, "ä\0 "):
            session = self.sessions.open(cookie)
            session.data["cart"] = 1
            self.assertNotEqual(session.commit().value, cookie)

    def test_another_user_inherits_nothing(self):
        self.session.login("bob", max_age=50)
        self.assertEqual(self.session.commit(), Cookie(self.session.id, 50))
        self.assertEqual(self.sees(self.session.id), ("bob", {}))
        self.assertEqual(self.sees(self.cookie), (None, {}))

    def test_a_refused_login_gives_the_old_cookie_nothing(self):
        self.policy("max", 1, "on-limit", "reject")
        visitor = self.sessions.open(None)
        visitor.increment("count")
        visitor.data["role"] = "admin"
        self.assertRaises(SessionLimit, visitor.login, "ana")
        self.assertEqual(self.sees(visitor.commit().value), (None, {"count": 1}))

    def test_no_id_is_replaced_after_the_commit(self):
        self.session.commit()
        self.assertRaises(CookieNotSendable, self.session.renew)
        self.assertRaises(CookieNotSendable, self.session.login, "bob")
        self.assertEqual(self.sees(self.cookie), ("ana", {"cart": [1]}))

    def test_save_reports_a_logout_that_came_first(self):
        self.room.logout(self.cookie)
        self.session.data["cart"] = 2
        self.assertRaises(NoSession, self.session.save)
        self.assertRaises(NoSession, self.session.commit)
        with later(20):
            self.assertIsNone(self.session.commit())

    def test_without_max_age_the_policy_sets_the_lifetime(self):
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
                                 max_age or 900)
            for each in [sessions.open(session.id) for _ in range(2)]:
                each.logout(keep_data=True)
            self.assertEqual(session.commit().max_age, cookie_age)

    def test_a_cookie_is_prolonged_unless_it_was_replaced(self):
        with later(20):
            self.assertEqual(self.sessions.open(self.cookie).commit(), Cookie(self.cookie, 1000))
            self.assertIsNone(self.sessions.open(self.cookie).commit())
            self.sessions.open(self.cookie).renew()
            self.assertIsNone(self.session.commit())

    def test_wrong_arguments_are_refused(self):
        for user in ("", None, True, {"id": 1}):
            self.assertRaises(ValueError, self.session.login, user)
        self.assertRaises(ValueError, self.session.login, "ana", max_age=0)
        self.assertRaises(TypeError, Sessions, redis.asyncio.Redis(port=self.port), "shop")

    async def test_concurrent_calls_run_in_turn(self):
        session = await AsyncSessions(self.client, self._testMethodName).open(None)
        await asyncio.gather(session.increment("n"), session.login("bob"), session.increment("n"))
        self.assertEqual(self.sees((await session.commit()).value), ("bob", {"n": 2}))
