"""SESSION.READ and SESSION.UPDATE, on one server and in scattered namespaces of three shards."""

import itertools
import json
import pathlib
import select
import unittest

import servers
from clusters import shared_shards
from holdings import named
from moving_slots import MovesCase
from on_disk import InFolder
from resp import send_all
from slow import slow

NUMBERS = itertools.count()
DEMOTE = ("FIELDS", 1, "role", "guest")


def new_id():
    return f"application-made-id-{next(NUMBERS):06}"


class Sessions:
    ns = "web"

    def log_in(self, count, user="ana"):
        ids = [new_id() for _ in range(count)]
        send_all(self.client, [("SESSION.PUT", self.ns, each, user, "FIELDS", 2, "role", "admin",
                                "cart", 3) for each in ids])
        return ids

    def get(self, token):
        return named(self.client.call("SESSION.GET", token, "NOTOUCH"))

    def roles(self, ids):
        return {named(self.get(each)[b"fields"]).get(b"role") for each in ids}

    def update(self, *options, user="ana"):
        return self.client.raw("SESSION.UPDATE", self.ns, user, *options).decode().strip()


class Cases(Sessions):
    def setUp(self):
        self.ns = f"ns{next(NUMBERS)}"
        self.client = self.server.connect()
        self.addCleanup(self.client.close)

    def test_session_update_all_changes_the_sessions_of_one_user_without_extending_them(self):
        self.client.call("SESSION.POLICY", self.ns, "SET", "quantum-ms", 0)
        ids, others = self.log_in(9), self.log_in(2, "bob")
        before = [self.get(each) for each in ids]
        self.assertEqual(self.update("ALL", "DEL", 1, "cart", "META", 1, "a", "b", *DEMOTE), ":9")
        for each, old in zip(ids, before):
            read = named(self.client.call("SESSION.READ", self.ns, "ana", old[b"handle"]))
            self.assertEqual(read, self.get(each))
            self.assertGreater(read.pop(b"version"), old.pop(b"version"))
            self.assertEqual(read, {**old, b"fields": [b"role", b"guest"], b"meta": [b"a", b"b"]})
        self.assertEqual(self.roles(others), {b"admin"})

    def test_session_update_by_handle_works_after_rotation_and_checks_the_version(self):
        for old in self.log_in(6):
            handle = self.get(old)[b"handle"]
            self.client.call("SESSION.ROTATE", old, "TO", renewed := new_id())
            self.assertEqual(self.roles([renewed]), {b"admin"})
            self.assertEqual(self.update("HANDLE", handle, "IFVER", 1, *DEMOTE), ":1")
            self.assertEqual(self.update("HANDLE", handle, "IFVER", 1, *DEMOTE), "-VERCONFLICT 2")
            self.assertEqual(self.roles([renewed]), {b"guest"})

    def test_session_read_and_update_ignore_ended_sessions_and_those_of_other_users(self):
        ids = self.log_in(2)
        ended, live = (self.get(each)[b"handle"] for each in ids)
        self.client.call("SESSION.DESTROY", ids[0])
        for user, handle in [("ana", ended), ("bob", live), ("ana", "nonsense"), ("ana", ids[1])]:
            self.assertEqual(self.update("HANDLE", handle, *DEMOTE, user=user), ":0")
            self.assertIsNone(self.client.call("SESSION.READ", self.ns, user, handle))
        self.assertIsNone(self.client.call("SESSION.READ", "other", "ana", live))

    def test_session_update_all_includes_sessions_that_are_rotated_concurrently(self):
        ids = self.log_in(2000)
        updater = self.server.connect()
        self.addCleanup(updater.close)
        updater.send("SESSION.UPDATE", self.ns, "ana", "ALL", *DEMOTE)
        for index in range(200):
            if not select.select([updater.socket], [], [], 0)[0]:
                ids[index] = self.client.call("SESSION.ROTATE", ids[index], "TO", new_id())[1]
        self.assertEqual(updater.read(), 2000)
        self.assertEqual(self.roles(ids), {b"guest"})
        self.assertEqual(self.update("ALL", "DEL", 1, "absent"), ":2000")

    def test_session_update_explains_invalid_arguments(self):
        ids = self.log_in(1)
        self.client.call("SESSION.POLICY", self.ns, "SET", "max-bytes", 100)
        for options, error in [(DEMOTE, "ERR ALL or HANDLE is required"),
                               (("ALL", "HANDLE", "x"), "ERR ALL and HANDLE"),
                               (("ALL", "IFVER", 1), "ERR IFVER needs HANDLE"),
                               (("ALL", "IDLE", 5), "ERR unknown option 'IDLE'"),
                               (("ALL", "FIELDS", 1, "role", "x" * 100), "TOOBIG 100")]:
            self.assertRegex(self.update(*options), "^-" + error)
        self.assertEqual(self.roles(ids), {b"admin"})


class OneServer(Cases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(servers.cloakroom())

    def test_session_update_checks_the_quota_for_all_sessions_together(self):
        ids = self.log_in(10)
        self.log_in(30, "")

        def stats():
            return named(self.client.call("SESSION.STATS", self.ns))

        quota = stats()[b"bytes"]
        self.client.call("SESSION.POLICY", self.ns, "SET", "max-memory", quota)
        self.assertRegex(self.update("ALL", "FIELDS", 1, "role", "x" * (quota // 10)), "^-QUOTA")
        self.assertEqual((self.roles(ids), stats()[b"anonymous"]), ({b"admin"}, 30))
        self.assertEqual(self.update("ALL", "FIELDS", 1, "role", "x" * (quota // 20)), ":10")
        self.assertLessEqual(stats()[b"bytes"], quota)

    def test_session_update_in_a_script_changes_all_sessions_or_none(self):
        script = "return redis.call('SESSION.UPDATE', ARGV[1], 'ana', 'ALL', 'DEL', 1, 'role')"
        ids = self.log_in(512)
        self.assertEqual(self.client.call("EVAL", script, 0, self.ns), 512)
        self.assertEqual(self.roles(ids), {None})
        ids = self.log_in(20)
        self.assertIn(b"at most 512 sessions", self.client.raw("EVAL", script, 0, self.ns))
        self.assertEqual(self.roles(ids), {b"admin"})

    def test_session_read_and_update_need_an_explicit_acl_rule_in_restricted_accounts(self):
        both = "+session.read +session.update"
        allowed = ["+@all ~*", f"{both} -@dangerous ns:web", f"+@all {both} ns:web"]
        denied = ["+@session ns:*", "+@read +@write ~*", "+@slow +@fast ~* -acl", "+@all ns:web",
                  "+@all -@dangerous ~* &*", "+@all -session.get ~*", f"{both} ns:other",
                  f"{both} -@session +@session ns:web"]
        for rules in allowed + denied:
            words = rules.split()
            for _ in range(2):  # the second time as the account is stored
                self.client.call("ACL", "SETUSER", "app", "reset", *words)
                for command in ("SESSION.READ", "SESSION.UPDATE"):
                    verdict = self.client.raw("ACL", "DRYRUN", "app", command, "web", "ana", "ALL")
                    self.assertEqual(verdict == b"+OK\r\n", rules in allowed, (rules, verdict))
                words = self.client.call("ACL", "LIST")[0].split()[2:]


class Logs(Sessions, InFolder):
    def test_session_update_is_audited_per_session_without_logging_values(self):
        with servers.cloakroom("--audit-log", "audit.log", "--slowlog-log-slower-than", 0,
                               folder=self.folder) as server:
            self.client = server.connect()
            self.addCleanup(self.client.close)
            handles = [self.get(each)[b"handle"].decode() for each in self.log_in(600)]
            self.update("HANDLE", handles[0], "IFVER", 7, *DEMOTE)
            self.update("ALL", *DEMOTE)
            slowlog = self.client.raw("SLOWLOG", "GET").decode()
        audit = pathlib.Path(self.folder, "audit.log").read_text()
        self.assertCountEqual(
            [(line["user"], line["handle"], line["account"])
             for line in map(json.loads, audit.splitlines()) if line["event"] == "update"],
            [("ana", handle, "default") for handle in handles])
        self.assertEqual(slowlog.count("SESSION.UPDATE"), 2)
        self.assertNotIn("guest", audit + slowlog + server.log())


@slow
class ThreeShards(Cases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = shared_shards(3)[0]


@slow
class MigratingSlots(Sessions, MovesCase):
    def test_session_update_reaches_sessions_already_copied_by_a_slot_migration(self):
        ids = self.log_in(100)
        self.begin_move()
        self.assertEqual(self.update("ALL", *DEMOTE), ":100")
        self.end_move()
        self.assertEqual(self.roles(ids), {b"guest"})


if __name__ == "__main__":
    unittest.main()
