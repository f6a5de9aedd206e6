"""ID.*, USER.* and FRIEND.* on one server: what they answer, and what keeps their rows."""

import pathlib
import shutil
import tempfile
import time
import unittest
import urllib.request
import uuid

import servers
from holdings import call_all, named
from on_disk import InFolder, wait_for
from replicas import info
from resp import Connection, ReplyError
from slow import slow
from table_rows import Tables, figures, holder, pages

# One of each command, in an order in which all succeed.
COMMANDS = [line.split() for line in (
    "ID.NEXT web", "ID.BLOCK web 2", "ID.UUID", "USER.CREATE web 1 FIELDS 1 email a@b",
    "USER.GET web 1", "USER.FIND web email a@b", "USER.SET web 1 FIELDS 1 a b", "USER.SCAN web",
    "USER.REPAIR web 1", "USER.DELETE web 1", "FRIEND.ADD web 1 2", "FRIEND.CHECK web 1 2",
    "FRIEND.LIST web 1", "FRIEND.COUNT web 1", "FRIEND.SCAN web", "FRIEND.REPAIR web 1 2",
    "FRIEND.REMOVE web 1 2", "FRIEND.CLEAR web 1", "USER.ID web email a@b", "USER.COUNT web")]


class TablesCase(InFolder):
    client: Connection

    def expect(self, *steps: tuple[str, object]) -> None:
        """Sends each line. Its reply must be the value, or an error that matches the str."""
        for line, wanted in steps:
            self.client.send(*(word.strip("'") for word in line.split()))
            reply = self.client.read()
            if isinstance(wanted, str):
                self.assertIsInstance(reply, ReplyError, line[:80])
                self.assertRegex(str(reply), "^" + wanted, line[:80])
            else:
                self.assertEqual(reply, wanted, line[:80])


class CommandsTest(TablesCase):
    def setUp(self) -> None:
        super().setUp()
        self.client = self.start("--appendonly", "no", "--save", "")

    def test_user_scan_finds_all_matches_among_very_long_names(self) -> None:
        names = ["a" + "\u0301" * 15000 + "\u0316" * 15000, "\ufdfa" * 20000, "x" * 60000] * 2
        for user, name in enumerate(names):
            self.client.call("USER.CREATE", "web", user, "FIELDS", 2, "city", "Ulm",
                             "name", name + ("ANA" if user % 2 else ""))
        cursor, users, examined = self.client.call(
            "USER.SCAN", "web", "MATCH", "name", "*b?b*", "MATCH", "city", "bonn",
            "MATCH", "name", "*an?", "NOCASE", "WITHSCANNED", "FIELDS", 1, "city")
        self.assertEqual((cursor, examined), (b"0", 6))
        self.assertEqual(sorted(int(user[1]) for user in users), [1, 3, 5])

    def test_id_sequence_counts_up_and_stops_at_its_maximum(self) -> None:
        end = 2**53 - 1
        self.expect(("ID.NEXT a", 1), ("ID.NEXT a", 2), ("ID.NEXT {b}", 1),
                    ("ID.BLOCK a 10", [3, 12]), ("ID.NEXT a ABOVE 5", 13),
                    ("ID.NEXT a ABOVE 100", 101), ("ID.BLOCK c 1000000", [1, 1000000]),
                    ("ID.BLOCK a 0", "ERR"), ("ID.BLOCK a 1000001", "ERR"), ("ID.BLOCK a x", "ERR"),
                    ("ID.NEXT a ABOVE -1", "ERR"), ("ID.NEXT a ABOVE", "ERR"),
                    (f"ID.NEXT a ABOVE {2**63 - 1}", "ERR"), ("ID.NEXT ''", "ERR seq"),
                    ("ID.NEXT a", 102), (f"ID.NEXT a ABOVE {end - 2}", end - 1),
                    ("ID.BLOCK a 2", "ERR .* 1 values left"), ("ID.NEXT a", end),
                    ("ID.NEXT a", "ERR the sequence ends"))

    def test_id_uuid_returns_increasing_version_7_uuids(self) -> None:
        made = [self.client.call("ID.UUID"), *self.client.call("ID.UUID", "COUNT", 10000),
                *self.client.call("ID.UUID", "COUNT", 1)]
        self.assertEqual((len(made), made), (10002, sorted(set(made))))
        for text in (made[0].decode(), made[-1].decode()):
            parsed = uuid.UUID(text)
            self.assertEqual((str(parsed), parsed.version), (text, 7))
            self.assertAlmostEqual((parsed.int >> 80) / 1000, time.time(), delta=600)
        self.expect(("ID.UUID COUNT 0", "ERR"), ("ID.UUID COUNT 10001", "ERR"))

    def test_user_records_can_be_created_updated_and_deleted(self) -> None:
        self.expect(("USER.GET web 7", None), ("USER.SET web 7 FIELDS 1 a b", "NOUSER"),
                    ("USER.REPAIR web 7", "NOUSER"), ("USER.DELETE web 7", 0),
                    ("USER.CREATE web 7 FIELDS 2 pw x email a@b", b"OK"),
                    ("USER.CREATE web 7 FIELDS 2 email a@b pw x", b"OK"),
                    ("USER.CREATE web 7 FIELDS 1 email a@b", "EXISTS"), ("USER.GET blog 7", None),
                    ("USER.CREATE web 8 FIELDS 2 username ben email a@b", "TAKEN email 7$"),
                    ("USER.GET web 8", None), ("USER.FIND web username ben", None),
                    ("USER.CREATE blog 8 FIELDS 1 email a@b", b"OK"),
                    ("USER.CREATE web 8 FIELDS 1 username ben", b"OK"),
                    ("USER.SET web 7 IFVER 2 FIELDS 1 pw y", "VERCONFLICT 1$"),
                    ("USER.SET web 7 DEL 1 pw FIELDS 2 email c@d username ben",
                     "TAKEN username 8$"), ("USER.FIND web email c@d", None),
                    ("USER.SET web 7 IFVER 1 DEL 1 pw FIELDS 2 email c@d city Rome", 2),
                    ("USER.CREATE web 7 FIELDS 2 email c@d city Rome", "EXISTS"),
                    ("USER.FIND web email a@b", None), ("USER.REPAIR web 7", b"OK"),
                    ("USER.ID web email C@D", b"7"), ("USER.ID web email a@b", None),
                    ("USER.ID web id 7", b"7"), ("USER.ID web id 70", None),
                    ("USER.ID web city Rome", "ERR the field is not unique"),
                    ("USER.FIND web city Rome", "ERR the field is not unique"),
                    ("USER.SET web 8 FIELDS 1 email a@b", 2), ("USER.SET web 8 DEL 1 username", 3),
                    ("USER.FIND web username ben", None))
        row = [b"id", b"7", b"version", 2, b"fields", [b"city", b"Rome", b"email", b"c@d"]]
        self.assertEqual(self.client.call("USER.GET", "web", 7)[:-1], [*row, b"at"])
        self.assertEqual(self.client.call("USER.FIND", "web", "email", "c@d")[:6], row)
        self.assertEqual(self.client.call("USER.GET", "web", 7, "FIELDS", 2, "pw", "city")[5],
                         [b"city", b"Rome"])
        self.expect(("USER.DELETE web 8", 1), ("USER.DELETE web 8", 0),
                    ("USER.FIND web email a@b", None), ("USER.SCAN web", [b"0", [row]]),
                    ("USER.SCAN web FIELDS 1 pw", [b"0", [[*row[:5], []]]]),
                    ("USER.SET web 7 FIELDS 1 email a@b", 3))
        self.assertEqual(figures(self.client)["unique_index_entries"], 2)

    def test_user_and_friend_commands_enforce_limits_and_reject_bad_arguments(self) -> None:
        def unique(count: int) -> str:
            return f"FIELDS {count} " + " ".join(f"unique:{i} v" for i in range(count))

        self.expect((f"USER.CREATE web 1 FIELDS 1 f {'x' * 65536}", "TOOBIG 65536"),
                    (f"USER.CREATE web 1 FIELDS 1 f {'x' * 65535}", b"OK"),
                    ("USER.SET web 1 FIELDS 1 g ''", "TOOBIG"),
                    (f"USER.CREATE web 2 FIELDS 1 email {'x' * 1025}", "ERR .*1024"),
                    (f"USER.CREATE web 2 FIELDS 1 email {'x' * 1024}", b"OK"),
                    (f"USER.CREATE web 3 {unique(9)}", "ERR .*at most 8"),
                    (f"USER.CREATE web 3 {unique(8)}", b"OK"),
                    ("USER.CREATE web 4 FIELDS 1 email ''", b"OK"),
                    ("USER.CREATE web 5 FIELDS 1 email ''", b"OK"),
                    ("USER.FIND web email ''", None))
        self.expect(*((line, "ERR") for line in (
            "USER.CREATE web 6", "USER.CREATE web 6 FIELDS 2 a b", "USER.CREATE web 6 FIELDS 0 a",
            "USER.CREATE web '' FIELDS 1 a b", "USER.CREATE '' 6 FIELDS 1 a b", "USER.GET web 1 X",
            f"USER.GET web {'x' * 5000}", "USER.SET web 1 IFVER x", "USER.SCAN web CURSOR x",
            "USER.SCAN web CURSOR -1", "USER.SCAN web COUNT 0", "FRIEND.ADD web 1 1",
            "FRIEND.REMOVE web 1 1", "FRIEND.REPAIR web 1 1", "FRIEND.ADD web 1 ''",
            "FRIEND.ADD web 1 2 SINCE x", "FRIEND.ADD web 1 2 SINCE -1", "FRIEND.ADD web 1 2 X",
            "FRIEND.CHECK web 1", "FRIEND.LIST web 1 STATE none", "FRIEND.LIST web 1 CURSOR x",
            "FRIEND.LIST web 1 COUNT 0", "FRIEND.SCAN web CURSOR x")))

    def test_email_and_username_are_case_folded_but_other_unique_fields_are_not(self) -> None:
        same = (("J\u00d6RG", "j\u00f6rg"), ("Ren\u00e9", "RENE\u0301"), ("Stra\u00dfe", "STRASSE"),
                (" ana ", "\uff21na"), ("\ufb01n", "fin\u00a0"), ("e\u00adve", "EVE"))
        for user, (given, typed) in enumerate(same):
            self.client.call("USER.CREATE", "web", user, "FIELDS", 3, "email", given,
                             "unique:x", given, "username", given)
            for field in ("email", "username"):
                found = named(self.client.call("USER.FIND", "web", field, typed))
                self.assertEqual(named(found[b"fields"])[field.encode()], given.encode())
                with self.assertRaisesRegex(ReplyError, f"^TAKEN {field} {user}$"):
                    self.client.call("USER.CREATE", "web", "other", "FIELDS", 1, field, typed)
            self.assertIsNone(holder(self.client, "web", "unique:x", typed))
            self.client.call("USER.SET", "web", user, "FIELDS", 1, "email", typed)
            self.assertEqual(holder(self.client, "web", "email", given), b"%d" % user)
        self.assertIsNone(holder(self.client, "web", "email", "jorg"))
        self.expect(("USER.CREATE web a FIELDS 1 email \udcff", "ERR .*UTF-8"),
                    ("USER.FIND web username \U000e0fff\U00050000", "ERR .*not assigned"),
                    ("USER.CREATE web a FIELDS 1 unique:x \udcff", b"OK"))

    def test_namespace_is_listed_only_while_it_has_users_or_friendships(self) -> None:
        self.expect(("USER.CREATE a 1 FIELDS 0", b"OK"), ("USER.CREATE a 1 FIELDS 0", b"OK"),
                    ("USER.SET a 1 FIELDS 1 x " + "y" * 5000, 2), ("USER.SET a 1 DEL 1 x", 3),
                    ("FRIEND.ADD b 1 2", b"friends"), ("FLUSHALL", b"OK"), ("USER.COUNT a", 1),
                    ("USER.COUNT b", 0), ("SESSION.NAMESPACES", [b"a", b"b", b"default"]),
                    ("USER.DELETE a 1", 1), ("FRIEND.CLEAR b 1", 0), ("USER.COUNT a", 0),
                    ("SESSION.NAMESPACES", [b"default"]))

    def test_user_scan_patterns_are_case_folded_like_the_fields_they_match(self) -> None:
        for user, email, name in ((1, " JÖRG@Straße.de", "Jörg"), (2, "a*b@x", ""),
                                  (3, "aab@x", b"A\xff")):
            self.client.call("USER.CREATE", "web", user, "FIELDS", 2, "email", email, "name", name)
        for clause, ids in {
                "email jo\u0308rg@STRASSE*": b"1", "email j?rg*": b"1", "email j[ÄÖ]r*": b"1",
                "email a*b@x": b"23", "email a＊b*": b"2", r"email \A\*b*": b"2",
                "email [A-C]*": b"23", "name jörg": b"", "name JÖRG NOCASE": b"1",
                "name a* NOCASE": b"3", "name *": b"123", "city *": b"",
                "name Jö* MATCH id 3 FIELDS 0": b"13"}.items():
            found = pages(self.client, "USER.SCAN", "web", "MATCH", *clause.split())
            self.assertEqual(b"".join(sorted(user[1] for user in found)), ids, clause)
        self.expect(("USER.SCAN web MATCH email", "ERR MATCH needs"),
                    ("USER.SCAN web" + " MATCH a b" * 9, "ERR .*at most 8"),
                    ("USER.SCAN web MATCH a " + "b" * 1025, "ERR .*at most 1024"))

    def test_user_scan_examines_a_bounded_number_of_rows_per_call(self) -> None:
        call_all(self.client, [("USER.CREATE", "web", each, "FIELDS", 0) for each in range(1000)])
        cursor, users, seen = self.client.call("USER.SCAN", "web", "MATCH", "a", "b", "WITHSCANNED")
        self.assertEqual((cursor != b"0", users, 100 <= seen < 200), (True, [], True))

    def test_login_fails_if_sessions_were_revoked_after_the_user_lookup(self) -> None:
        for user, ends in enumerate((("USER.DELETE",), ("SESSION.REVOKE", "ALL"))):
            self.client.call("USER.CREATE", "web", user, "FIELDS", 1, "email", user)
            at = named(self.client.call("USER.FIND", "web", "email", user))[b"at"]
            token = self.client.call("SESSION.CREATE", "web", user, "AUTHAT", at)[1]
            self.client.call(ends[0], "web", user, *ends[1:])
            self.assertIsNone(self.client.call("SESSION.GET", token))
            self.expect((f"SESSION.CREATE web {user} AUTHAT {at}", "REVOKED"))

    def test_friendship_state_is_consistent_for_both_users(self) -> None:
        for a, b in (("9", "10"), ("b", "a")):  # the home is that of the first, then the second
            self.expect(*((line.replace("A B", f"web {a} {b}").replace("B A", f"web {b} {a}"), to)
                          for line, to in (
                ("FRIEND.REMOVE A B", None), ("FRIEND.ADD A B ASK", b"sent"),
                ("FRIEND.ADD A B ASK", None), ("FRIEND.ADD B A NX", None),
                ("FRIEND.CHECK A B x", [b"sent", b"none"]), ("FRIEND.CHECK B A", [b"received"]),
                ("FRIEND.REMOVE B A", b"received"), ("FRIEND.CHECK A B", [b"none"]),
                ("FRIEND.ADD A B ASK NX", b"sent"), ("FRIEND.REMOVE A B", b"sent"),
                ("FRIEND.ADD A B ASK", b"sent"), ("FRIEND.ADD B A ASK", b"friends"),
                ("FRIEND.ADD A B", None), ("FRIEND.ADD A B ASK", None),
                ("FRIEND.REPAIR B A", b"OK"), ("FRIEND.CHECK A B", [b"friends"]),
                ("FRIEND.REMOVE A B", b"friends"), ("FRIEND.CHECK B A", [b"none"]))))
        self.assertEqual(set(figures(self.client).values()), {0})

    def test_friend_lists_are_sorted_newest_first_and_cleared_in_batches(self) -> None:
        call_all(self.client, [("FRIEND.ADD", "web", "ana", f"{i:04}", "SINCE", 1 + i // 3)
                               for i in range(1200)])
        self.assertEqual(pages(self.client, "FRIEND.LIST", "web", "ana", "COUNT", 50),
                         [[b"%04d" % i, 1 + i // 3] for i in reversed(range(1200))])
        self.expect(("FRIEND.ADD web ana ben ASK SINCE 5", b"sent"),
                    ("FRIEND.LIST web ana STATE sent", [b"0", [[b"ben", 5]]]),
                    ("FRIEND.LIST web ben STATE RECEIVED", [b"0", [[b"ana", 5]]]),
                    ("FRIEND.LIST web ben", [b"0", []]), ("FRIEND.LIST blog ana", [b"0", []]),
                    ("USER.DELETE web ana", 0), ("FRIEND.ADD web cy ana ASK", b"sent"),
                    ("FRIEND.COUNT web ana", [b"friends", 1200, b"sent", 1, b"received", 1]))
        (_, since), = pages(self.client, "FRIEND.LIST", "web", "cy", "STATE", "sent")
        self.assertAlmostEqual(since / 1000, time.time(), delta=600)
        self.assertEqual(len(set(pages(self.client, "FRIEND.SCAN", "web"))), 1203)
        self.expect(("FRIEND.CLEAR web ana", 202), ("FRIEND.CLEAR web ana", 0),
                    ("FRIEND.CLEAR web ana", 0))
        self.assertEqual(pages(self.client, "FRIEND.SCAN", "web"), [])

    def test_user_and_friend_commands_return_maps_in_resp3(self) -> None:
        self.client.call("HELLO", 3)
        self.client.call("USER.CREATE", "web", 7, "FIELDS", 1, "email", "a@b")
        row = {b"id": b"7", b"version": 1, b"fields": {b"email": b"a@b"}}
        found = self.client.call("USER.FIND", "web", "email", "a@b")
        self.assertEqual(found, {**row, b"at": found[b"at"]})
        self.expect(("USER.SCAN web", [b"0", [row]]),
                    ("FRIEND.COUNT web 7", {b"friends": 0, b"sent": 0, b"received": 0}))
        self.assertEqual(self.client.raw("USER.GET", "web", 8), b"_\r\n")

    def test_table_commands_are_rejected_in_transactions_and_scripts(self) -> None:
        for words in COMMANDS:
            self.expect(("MULTI", b"OK"), (" ".join(words), "ERR .*transaction"),
                        ("EXEC", "EXECABORT"),
                        ("EVAL return(redis.call(unpack(ARGV))) 0 " + " ".join(words),
                         "ERR .*not allowed from script"))

    def test_table_commands_respect_acl_categories_and_namespaces(self) -> None:
        def allowed(*rules: str) -> set[str]:
            self.client.call("ACL", "SETUSER", "app", "reset", "on", "nopass", *rules)
            app = self.server.connect()
            self.addCleanup(app.close)
            app.call("AUTH", "app", "any")
            return {words[0] for words in COMMANDS if not app.raw(*words).startswith(b"-NOPERM")}

        names = {words[0] for words in COMMANDS}
        for family in ("id", "user", "friend"):
            self.assertEqual(allowed("ns:web", "+@" + family),
                             {name for name in names if name.startswith(family.upper())})
        self.assertEqual(names - allowed("ns:w*", "+@all", "-@dangerous"),
                         {"USER.SCAN", "USER.REPAIR", "FRIEND.SCAN", "FRIEND.REPAIR"})
        self.assertEqual(allowed("ns:blog", "~*", "+@all"), {"ID.UUID"})
        self.assertEqual(allowed("ns:web", "~*", "+@session"), set())

    def test_monitor_and_slowlog_hide_user_field_values(self) -> None:
        monitor = self.server.connect()
        self.addCleanup(monitor.close)
        self.client.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        monitor.call("MONITOR")
        for line in ("USER.CREATE web 1 FIELDS 2 email secret pw secret",
                     "USER.FIND web email secret FIELDS 1 pw", "USER.SET web 1 FIELDS 2 pw secret",
                     "USER.SET web 1 IFVER 1 DEL 1 email FIELDS 1 pw secret",
                     "USER.SCAN web COUNT 5 MATCH email secret",
                     "COMMAND GETKEYS USER.SET web 1 FIELDS 1 pw secret",
                     "COMMAND GETKEYSANDFLAGS USR.FIND web email secret",
                     "USER.SET web 1 pw secret", "USER.CREATE web 2 FIELD 1 pw secret"):
            self.client.raw(*line.split())
            shown = monitor.read() + self.client.raw("SLOWLOG", "GET", 1)
            self.assertEqual(shown.count(line.split()[0].encode()), 2, shown)
            self.assertNotIn(b"secret", shown)
            self.client.call("PING")
            while b"PING" not in monitor.read():
                pass


class KeepingTest(TablesCase):
    def test_table_rows_are_invisible_to_key_commands_and_survive_flushall(self) -> None:
        self.client = self.start("--notify-keyspace-events", "KEA")
        listener = self.server.connect()
        self.addCleanup(listener.close)
        listener.call("PSUBSCRIBE", "__key*")
        tables = Tables(self.client, "web")
        self.expect(("KEYS *", []), ("DBSIZE", 0), ("RANDOMKEY", None), ("SCAN 0", [b"0", []]),
                    (f"SELECT {2**31}", "ERR"), ("FLUSHDB", b"OK"), ("FLUSHALL", b"OK"),
                    ("SET first 1", b"OK"))
        self.assertEqual(listener.read()[2], b"__keyspace@0__:first")
        self.assertEqual(list(info(self.client, "keyspace")), ["db0"])
        tables.check(self.client)

    def test_maxmemory_rejects_new_table_rows_and_never_evicts_existing_ones(self) -> None:
        self.client = self.start("--maxmemory-policy", "allkeys-lru")
        tables = Tables(self.client, "web")
        self.expect(("SET key 1", b"OK"), ("CONFIG SET maxmemory 1", b"OK"),
                    ("USER.CREATE web x FIELDS 1 a b", "OOM"), ("FRIEND.ADD web x y", "OOM"),
                    ("USER.SET web 1 FIELDS 1 a b", "OOM"), ("ID.NEXT web", "OOM"), ("DBSIZE", 0))
        tables.check(self.client, writes=False)
        self.expect(("FRIEND.REMOVE web 1 2", b"friends"), ("FRIEND.CLEAR web 1", 0),
                    ("USER.DELETE web 1", 1))

    def test_tables_are_restored_from_the_log_snapshots_backups_and_rdb_files(self) -> None:
        tables = Tables(self.start(), "web")
        client = self.restart()
        tables.check(client)
        client.call("SET", "key", 1)
        client.call("SAVE")
        client.call("BACKUP", "a.img")
        later = Tables(client, "blog")
        client = self.restart()
        tables.check(client)
        later.check(client)
        self.server.stop()
        with tempfile.TemporaryDirectory() as other:
            tables.check(self.start("--restore", f"{self.folder}/backups/a.img", folder=other))
            self.server.stop()
        with tempfile.TemporaryDirectory() as other:
            shutil.copy(pathlib.Path(self.folder, "dump.rdb"), other)
            with servers.redis("--dir", other) as redis:
                client = redis.connect()
                self.addCleanup(client.close)
                wait_for(lambda: info(client, "persistence")["loading"] == "0")
                keyspace = info(client, "keyspace")
                self.assertEqual(list(keyspace), ["db0"])
                self.assertRegex(keyspace["db0"], "^keys=1,expires=0,")
            tables.check(self.start(folder=other))
            self.server.stop()

    @slow
    def test_table_rows_are_replicated_whether_or_not_they_are_compressed(self) -> None:
        primary = self.start("--pack-after", 1)
        copied = Tables(primary, "web", 1000)
        wait_for(lambda: int(info(primary, "memory")["packed_entries"]) >= 1000)
        replica = self.enterContext(servers.cloakroom("--replicaof", "127.0.0.1", self.server.port))
        self.client = replica.connect()
        self.addCleanup(self.client.close)
        wait_for(lambda: info(self.client)["master_link_status"] == "up")
        followed = Tables(primary, "blog")
        wait_for(lambda: figures(self.client) == figures(primary))
        self.assertEqual(self.client.call("DEBUG", "DIGEST"), primary.call("DEBUG", "DIGEST"))
        for tables in (copied, followed):
            tables.check(self.client, writes=False)
        self.expect(("ID.NEXT web", "READONLY"), ("USER.DELETE web 1", "READONLY"),
                    ("FRIEND.ADD web a b", "READONLY"), ("REPLICAOF NO ONE", b"OK"),
                    ("ID.NEXT web", 1001))
        self.assertEqual(primary.call("USER.SET", "web", 1, "DEL", 1, "email"), 2)
        self.assertEqual(primary.call("USER.GET", "web", 1)[5], copied.fields(b"1")[2:])

    def test_info_and_metrics_report_table_row_counts(self) -> None:
        port = servers.free_port()
        client = self.start("--admin-port", port)
        Tables(client, "web")
        counts = {"users": 20, "unique_index_entries": 20, "friend_lists": 60, "outbox_entries": 0,
                  "sequences": 1, "blocked_users": 0}
        self.assertEqual(figures(client), counts)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
            text = page.read().decode()
        for name, count in counts.items():
            self.assertIn(f"\ncloakroom_table_{name} {count}\n", text)


if __name__ == "__main__":
    unittest.main()
