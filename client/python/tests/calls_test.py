"""Tests the typed calls, with each kind of client of the installed redis-py."""

import asyncio
import inspect
import unittest
from datetime import datetime, timezone

import clients
import redis
import servers

import cloakroom
from cloakroom import AsyncCloakroom, Cloakroom, Friend, FriendCounts, Page, Session


class Calls:
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(servers.cloakroom("--appendonly", "no", "--save", ""))

    def setUp(self):
        client, self.asynchronous = self.kind.connect(self.server.port), self.kind.asynchronous
        calls = AsyncCloakroom if self.asynchronous else Cloakroom
        self.room = calls(client, self._testMethodName)
        self.loop = self.enterContext(asyncio.Runner())
        self.addCleanup(lambda: self.result(client.connection_pool.disconnect()))

    def result(self, returned):
        self.assertEqual(inspect.iscoroutine(returned), self.asynchronous)
        return self.loop.run(returned) if self.asynchronous else returned

    def call(self, name, *args, **kwargs):
        return self.result(getattr(self.room, name)(*args, **kwargs))

    def refusal(self, kind, *args, **kwargs):
        with self.assertRaises(kind) as raised:
            self.call(*args, **kwargs)
        return raised.exception

    def pages(self, *args, **kwargs):
        page = self.call(*args, **kwargs)
        rest = [] if page.cursor is None else self.pages(*args, **kwargs | {"cursor": page.cursor})
        return page.items + rest

    def test_id_calls_return_sequence_numbers_blocks_and_uuids(self):
        self.assertEqual([self.call("next_id"), self.call("next_id", above=9)], [1, 10])
        self.assertEqual(self.call("id_block", 3), range(11, 14))
        self.assertEqual([self.call("id_block", 2, "b"), self.call("next_id", "b")],
                         [range(1, 3), 3])
        uuids = [self.call("uuid"), *self.call("uuids", 2)]
        self.assertEqual([each.version for each in sorted(set(uuids))], [7, 7, 7])

    def test_user_calls_create_find_and_change_records(self):
        self.call("create_user", 1, {"email": "Straße@example.org", "age": 30, "key": b"\xff\0"})
        user = self.call("find_user", "email", "STRASSE@example.org")
        self.assertEqual((user.id, user.version, user.fields["email"], user.fields["age"]),
                         ("1", 1, "Straße@example.org", "30"))
        self.assertEqual(user.fields["key"].encode(errors="surrogateescape"), b"\xff\0")
        self.assertEqual(self.call("set_user", 1, {"age": 31}, delete=["key"], if_version=1), 2)
        self.assertEqual(self.call("get_user", 1, fields=["age", "key"]).fields, {"age": "31"})
        self.assertEqual(self.call("get_user", 1, fields=[]).fields, {})
        self.call("repair_user", 1)
        for number in range(2, 30):
            self.call("create_user", number, {})
        self.assertEqual({each.id for each in self.pages("scan_users", count=3)},
                         set(map(str, range(1, 30))))
        self.assertEqual(self.call("count_users"), 29)
        self.assertEqual({each.id for each in self.pages("scan_users", match={"id": "?7"})},
                         {"17", "27"})
        self.assertEqual([self.call("delete_user", 1), self.call("delete_user", 1)], [True, False])
        self.assertIsNone(self.call("get_user", 1))
        self.assertIsNone(self.call("find_user", "email", "straße@example.org"))
        self.refusal(cloakroom.Revoked, "login", 1, auth_at=user.at)

    def test_decode_responses_still_applies_to_the_application_commands(self):
        self.call("send", "SET", "key", "é")
        self.assertIsNone(self.call("get_user", 1))
        self.assertEqual(self.result(self.room.client.get("key")),
                         "é" if self.kind.decode else "é".encode())

    def test_server_errors_become_typed_exceptions_with_details(self):
        self.call("create_user", "ana maria", {"email": "a@b"})
        taken = self.refusal(cloakroom.Taken, "create_user", 2, {"email": "A@B"})
        self.assertEqual((taken.field, taken.holder), ("email", "ana maria"))
        self.refusal(cloakroom.Exists, "create_user", "ana maria", {"a": "b"})
        conflict = self.refusal(cloakroom.VersionConflict, "set_user", "ana maria", {"a": "b"},
                                if_version=7)
        self.assertEqual(conflict.version, 1)
        self.refusal(cloakroom.NoUser, "set_user", 2, {"a": "b"})
        self.refusal(cloakroom.TooBig, "create_user", 2, {"a": "b" * 70000})
        self.refusal(redis.ResponseError, "add_friend", 1, 1)
        self.refusal(TypeError, "get_user", 1, fields="email")
        self.call("send", "SESSION.POLICY", self.room.namespace, "SET", "max", 1,
                  "on-limit", "reject")
        self.call("login", 1)
        self.assertEqual(self.refusal(cloakroom.SessionLimit, "login", 1).limit, 1)
        self.call("send", "SESSION.BLOCK", self.room.namespace, 1)
        self.refusal(cloakroom.Blocked, "login", 1)

    def test_friend_calls_manage_friendships_and_requests(self):
        since = datetime(2020, 1, 2, 3, 4, 5, 678000, timezone.utc)
        self.assertEqual(self.call("add_friend", 1, 2, since=since), "friends")
        self.assertEqual(self.call("add_friend", 1, 3, ask=True), "sent")
        self.assertIsNone(self.call("add_friend", 3, 1, nx=True))
        self.assertEqual(self.call("check_friends", 1, 2, 3, 4), ["friends", "sent", "none"])
        self.assertEqual(self.call("check_friends", 1), [])
        self.assertEqual(self.call("list_friends", 2), Page([Friend("1", since)], None))
        self.assertEqual(self.call("list_friends", 3, "received").items[0].id, "1")
        self.call("add_friend", 1, 4)
        self.assertEqual([each.id for each in self.pages("list_friends", 1, count=1)], ["4", "2"])
        self.assertEqual(self.call("count_friends", 1), FriendCounts(2, 1, 0))
        self.assertEqual(set(self.pages("scan_friends", count=1)), set("1234"))
        self.call("repair_friends", 1, 2)
        self.assertEqual([self.call("remove_friend", 3, 1), self.call("remove_friend", 3, 1)],
                         ["received", None])
        self.call("clear_friends", 1)
        self.assertEqual(self.call("count_friends", 2), FriendCounts(0, 0, 0))

    def test_session_calls_log_in_update_and_log_out(self):
        token = self.call("login", "zoë", {"cart": 3, "lang": "pt"})
        self.assertEqual(self.call("set_session", token, {"cart": "é"}, delete=["lang"]), 2)
        self.assertEqual(self.call("get_session", token), Session("zoë", 2, {"cart": "é"}))
        self.refusal(cloakroom.VersionConflict, "set_session", token, {"a": 1}, if_version=1)
        self.assertEqual([self.call("logout", token), self.call("logout", token)], [True, False])
        self.assertIsNone(self.call("get_session", token))
        self.refusal(cloakroom.NoSession, "set_session", token, {"a": 1})

    def test_device_calls_list_and_end_sessions(self):
        self.call("send", "SESSION.POLICY", self.room.namespace, "SET", "history", 60)
        tokens = [self.call("login", 1, meta={"agent": number}) for number in range(103)]
        devices = {each.meta["agent"]: each for each in self.call("devices", 1, tokens[0])}
        self.assertEqual(len(devices), 103, "more than a page")
        self.assertEqual([agent for agent, each in devices.items() if each.current], ["0"])
        self.assertFalse(self.call("end_device", 2, devices["1"].handle))
        self.assertTrue(self.call("end_device", 1, devices["1"].handle))
        ended = self.call("why_ended", tokens[1])
        self.assertEqual((ended.reason, ended.user, ended.handle, ended.meta, ended.created),
                         ("revoked", "1", devices["1"].handle, {"agent": "1"},
                          devices["1"].created))
        self.assertEqual(self.call("ended_devices", 1), [ended])
        self.assertIsNone(self.call("why_ended", tokens[0]))
        self.assertEqual(self.call("end_all_devices", 1, keep=tokens[0]), 101)
        self.assertEqual(self.call("end_all_devices", 1), 1)


for kind in clients.KINDS:
    globals()[str(kind)] = type(str(kind), (Calls, unittest.TestCase), {"kind": kind})
