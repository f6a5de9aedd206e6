#!/usr/bin/env python3
"""`cloakroom-cli table` imports, exports, repairs and drops users and friendships, on one server
and over shards."""

import csv
import io
import json
import os
import pathlib
import pty
import shutil
import subprocess
import tempfile
import unittest

import certificates
import servers
from clusters import ShardsCase, shard_of
from on_disk import kill, wait_for
from resp import Connection
from slow import slow

ID_MAX = 2**53 - 1


def users_csv(count: int) -> str:
    return "id,email,username\n" + "".join(f"{i},u{i}@example.org,user{i}\n"
                                           for i in range(1, count + 1))


class TableCase(unittest.TestCase):
    """Base class whose `options` connect the tool to the same server as `client`."""
    options: list[str]
    client: Connection

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def command(self, *words: str) -> list[str]:
        return [str(servers.BUILD / "cloakroom-cli"), *self.options, "table", *words]

    def table(self, *words: str, code: int = 0, typed: str = "") -> str:
        """Runs the tool, and returns all that it has printed."""
        done = subprocess.run(self.command(*words), cwd=self.folder, input=typed, timeout=300,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8")
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def load(self, kind: str, text: str, *words: str, code: int = 0, ns: str = "web") -> str:
        (self.folder / "in.csv").write_text(text, encoding="utf-8")
        return self.table("import", kind, ns, "in.csv", *words, code=code)

    def exported(self, kind: str, *words: str, ns: str = "web") -> list[str]:
        self.table("export", kind, ns, "out", *words)
        return sorted((self.folder / "out").read_text(encoding="utf-8").split("\n")[:-1])

    def user(self, user: int | str) -> dict[str, str] | None:
        reply = self.client.call("USER.GET", "web", user)
        return reply and {name.decode(): value.decode()
                          for name, value in zip(reply[5][::2], reply[5][1::2])}

    def begin_import(self, count: int, *words: str) -> subprocess.Popen:
        """Starts an import, and returns once the first users have been stored."""
        (self.folder / "in.csv").write_text(users_csv(count), encoding="utf-8")
        tool = subprocess.Popen(self.command("import", "users", "web", "in.csv", *words),
                                cwd=self.folder, stdout=subprocess.DEVNULL)
        self.addCleanup(tool.wait)
        self.addCleanup(tool.kill)
        while self.user(1) is None:
            self.assertIn(tool.poll(), (None, 0))
        return tool

    def check_killed_import(self, count: int) -> None:
        tool = self.begin_import(count)
        tool.kill()
        tool.wait()
        self.assertIn(f"imported {count} users", self.table("import", "users", "web", "in.csv"))
        self.assertEqual(len(self.exported("users")), count)
        self.assertEqual(self.client.call("USER.FIND", "web", "username", f"user{count}")[1],
                         str(count).encode())
        self.assertGreater(self.client.call("ID.NEXT", "web"), count)

    def check_round_trip_and_drop(self) -> None:
        odd = b"\xff\x00\"\\\r\n"
        self.client.call("USER.CREATE", "web", odd, "FIELDS", 3, "id", "", odd, odd, "Up", "é")
        self.client.call("USER.CREATE", "web", "1.2E+15", "FIELDS", 0)
        self.client.call("FRIEND.ADD", "web", odd, 1, "ASK", "SINCE", 5)
        self.load("friends", "a,b\n" + "".join(f"1,{i}\n" for i in range(2, 2500)))
        for kind, words in (("users", ()), ("friends", ()), ("friends", ("--rows", "2")),
                            ("users", ("--csv",)), ("friends", ("--csv",))):
            rows = self.exported(kind, *words)
            self.assertEqual(len(rows), len(set(rows)))
            self.table("import", kind, "copy", "out")
            self.assertEqual(self.exported(kind, *words, ns="copy"), rows)
            self.table("drop", kind, "copy", code=1, typed="n\n")
            self.assertEqual(self.exported(kind, *words, ns="copy"), rows)
            self.table("drop", kind, "copy", typed="y\n")
            self.assertEqual(self.exported(kind, ns="copy"), [])
        self.assertEqual(len(self.exported("friends")), 2499)
        self.table("import", "users", "copy", "-", typed="\n".join(self.exported("users")))
        self.assertEqual(self.client.call("USER.GET", "copy", odd)[5],
                         [b"Up", "é".encode(), b"id", b"", odd, odd])


class OneServer(TableCase):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "data").mkdir()
        self.start()

    def start(self, port: int | None = None) -> None:
        self.server = servers.cloakroom(folder=str(self.folder / "data"), port=port)
        self.addCleanup(self.server.stop)
        self.client = self.server.connect()
        self.addCleanup(self.client.close)
        self.options = ["-p", str(self.server.port)]

    @slow
    def test_import_can_be_rerun_after_being_killed(self) -> None:
        self.check_killed_import(100_000)

    @slow
    def test_import_survives_a_server_restart(self) -> None:
        tool = self.begin_import(100_000)
        kill(self.server)
        self.start(self.server.port)
        self.assertEqual(tool.wait(), 0)
        self.assertEqual(len(self.exported("users")), 100_000)

    def test_export_and_import_preserve_all_data(self) -> None:
        self.check_round_trip_and_drop()

    def test_import_accepts_rejected_rows_after_correction(self) -> None:
        said = self.load("users", 'ID;Email;Bio\n1;a@x.org;\n2;A@x.org;"two\nlines"\n'
                         "1,2E+15;c@x.org;C:\\new\n1;d@x.org;\n", code=1)
        for place in ("line 3, column 2 (email)", "line 5, column 1 (id)", "line 6, column 1 (id)"):
            self.assertIn(f"in.csv: {place}", said)
        refused = (self.folder / "in.csv.refused").read_text(encoding="utf-8")
        self.load("users", refused.replace("A@", "b@").replace(',"1,2E+15"', ",3")
                  .replace(",1,d@", ",4,d@"))
        self.assertEqual([self.user(i) for i in (2, 3, 4)],
                         [{"email": "b@x.org", "bio": "two\nlines"},
                          {"email": "c@x.org", "bio": "C:\\new"}, {"email": "d@x.org"}])
        self.assertFalse((self.folder / "in.csv.refused").exists())

    def test_dry_run_changes_no_file(self) -> None:
        self.load("users", "id\n1.0\n", code=1)
        refused = (self.folder / "in.csv.refused").read_bytes()
        for row, code in (("1", 0), ("2.0", 1)):
            self.assertNotIn(".refused", self.load("users", f"id\n{row}\n", "--dry-run", code=code))
            self.assertEqual((self.folder / "in.csv.refused").read_bytes(), refused)

    def test_import_never_overwrites_its_input_with_rejected_rows(self) -> None:
        (self.folder / "link").symlink_to("in.csv")
        for path in ("./in.csv", "link"):
            self.assertIn("overwrite",
                          self.load("users", "id\n1\n2.0\n", "--refused", path, code=1))
            self.assertEqual((self.folder / "in.csv").read_text(), "id\n1\n2.0\n")
        self.assertIsNone(self.user(1))

    def test_tsv_import_infers_quoting_from_the_column_count(self) -> None:
        self.load("users", 'id\tusername\tbio\n1\tann\t"l1\nl2"\n2\tbo\t\\N\n')
        self.assertEqual([self.user(1)["bio"], self.user(2)], ["l1\nl2", {"username": "bo"}])
        self.load("users", 'id\tbio\n3\t"l1\\\nl2"\n4\t\\N\n')  # MySQL escapes line breaks this way
        self.assertEqual(self.user(3), {"bio": '"l1\nl2"'})

    def test_import_treats_null_as_missing_only_among_quoted_cells(self) -> None:
        self.load("users", '"id","username"\n"1",NULL\n"2",NULL\n"3","NULL"')
        self.assertIn("--null NULL", self.load("users", 'id,name\n4,NULL\n5,"a, b"\n'))
        self.assertEqual([self.user(i) for i in (2, 3, 4)],
                         [{}, {"username": "NULL"}, {"name": "NULL"}])

    def test_import_rejects_a_row_with_an_unterminated_quote(self) -> None:
        for words in ((), ("--escapes", "yes")):
            said = self.load("users", 'id,email,bio\n1,a@x,"x"\n2,b@x,"cut off', *words, code=1)
            self.assertIn("line 3, column 3 (bio): its quote is not closed", said)
            self.assertEqual([self.user(1)["bio"], self.user(2)], ["x", None])

    def test_json_import_keeps_numbers_as_written(self) -> None:
        fields = {"a": "1.10", "b": "12345678901234567890123", "c": r'[-0,"\"5",{"7":1E2}]'}
        self.load("users", '{"id":9' + "".join(f',"{k}":{v}' for k, v in fields.items()) + "}")
        self.assertEqual(self.user(9), fields)
        self.assertIn("not one JSON object", self.load("users", '{"id":1,"a":1.2.3}', code=1))

    def test_import_does_not_read_a_small_number_as_a_timestamp(self) -> None:
        text = "a,b,since\n1,2,20240131\n1,3,2024\n1,4,20241331\n"
        self.assertIn("refused 2 rows", self.load("friends", text, code=1))
        self.assertEqual(json.loads(self.exported("friends")[0])["since"][:10], "2024-01-31")
        self.load("friends", text, "--time-unit", "s", ns="other")

    def test_import_notes_fields_that_are_not_unique(self) -> None:
        for text, note in (("id,name\n1,a\n", "no column is a unique field"),
                           ("id,E-Mail,username\n1,a,b\n", r"\(e-mail\) .* name it email"),
                           ('{"id":1,"User Name":"a"}', r"\(user name\) .* name it username"),
                           ("id,Email\n1,a\n",
                            "^in.csv: columns: id -> id, Email -> email\n1 row can be read")):
            self.assertRegex(self.load("users", text, "--dry-run"), note)

    def test_import_prints_a_server_error_with_a_single_full_stop(self) -> None:
        self.client.call("CONFIG", "SET", "maxmemory", 1)
        self.assertIn("'maxmemory'. The import", self.load("users", "id\nana\n", code=1))

    def test_import_update_changes_only_the_columns_in_the_file(self) -> None:
        self.load("users", "id,a,b,c\n1,x,y,z\n")
        for _ in range(2):
            said = self.load("users", "id,a,b\n1,new,\n2,p,q\n1,last,\n2,p,q\n", "--update", code=1)
            self.assertRegex(said, "line 4, column 1 .* an earlier line(.|\n)*refused 1 row")
            self.assertEqual(self.user(1), {"a": "new", "c": "z"})
            self.assertEqual(self.client.call("USER.GET", "web", 1)[3], 2)

    @slow
    def test_import_does_not_deadlock_on_large_requests_and_replies(self) -> None:
        for letter in "ab":
            self.load("users", "id,v\n" + "".join(f"{i},{letter * 60_000}\n" for i in range(600)),
                      "--update", "--retry-timeout", "0")

    def test_encoding_of_an_import_cannot_garble_its_refused_rows(self) -> None:
        (self.folder / "in.csv").write_text("id,username\n,Żaneta,surplus\n", encoding="cp1250")
        for source, message in ("in.csv", b"in.csv.refused"), ("in.csv.refused", b"--encoding"):
            done = subprocess.run(
                self.command("import", "users", "web", source, "--encoding", "WINDOWS-1250"),
                cwd=self.folder, capture_output=True, timeout=300)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(message, done.stdout + done.stderr)
        self.assertIn("Żaneta", (self.folder / "in.csv.refused").read_text("utf-8-sig"))

    def test_import_writes_nothing_until_it_is_told_the_encoding(self) -> None:
        text = users_csv(10_000) + "0,l@example.org,Łukasz Żółć\n"
        (self.folder / "in.csv").write_text(text, encoding="cp1250")
        for source in ("in.csv", "-"):
            done = subprocess.run(self.command("import", "users", "web", source), cwd=self.folder,
                                  input=text.encode("cp1250"), capture_output=True, timeout=300)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, b"line 10002 is not UTF-8.*pass --encoding")
        self.assertEqual(self.client.call("USER.COUNT", "web"), 0)
        self.assertEqual(self.client.call("ID.NEXT", "web"), 1)
        self.assertEqual(list(self.folder.glob("*.refused*")), [])
        subprocess.run(self.command("import", "users", "web", "-", "--encoding", "windows-1250"),
                       input=text.encode("cp1250"), capture_output=True, timeout=300, check=True)
        self.assertEqual(self.client.call("USER.COUNT", "web"), 10_001)
        self.assertEqual(self.user(0), {"email": "l@example.org", "username": "Łukasz Żółć"})

    def test_removed_option_names_its_successor(self) -> None:
        for words in (["table", "check", "users", "web", "--patience", "5"],
                      ["table", "import", "users", "web", "-", "--patience"],
                      ["copy-in", "--patience=5", f"127.0.0.1:{self.server.port}"]):
            done = subprocess.run([*self.command()[:-1], *words], stdin=subprocess.DEVNULL,
                                  capture_output=True, timeout=300)
            self.assertEqual(done.returncode, 2)
            self.assertIn(b"--patience was removed: use --retry-timeout", done.stderr)

    def test_import_advances_the_id_sequence_past_numeric_ids(self) -> None:
        self.load("users", f"id\nana\n007\n{ID_MAX + 1}\n")
        self.assertEqual(self.client.call("ID.NEXT", "web"), 1)
        self.load("users", "id\n41\n")
        self.assertEqual(self.client.call("ID.NEXT", "web"), 42)
        for _ in range(2):
            self.load("users", f"id\n{ID_MAX}\n")

    def test_import_does_not_turn_two_rows_of_a_friend_request_into_a_friendship(self) -> None:
        said = self.load("friends", "a,b,state\n1,2,sent\n2,1,received\n1,3,pending\n3,1,pending\n"
                         "1,4,friends\n4,1,friends\n", code=1)
        self.assertRegex(said, "line 5, column 3(.|\n)*refused 1 row")
        self.assertEqual(self.client.call("FRIEND.CHECK", "web", 1, 2, 3, 4),
                         [b"sent", b"sent", b"friends"])

    def test_import_does_not_turn_requests_without_a_state_into_friendships(self) -> None:
        text = "id,sender_id,receiver_id\n7,1,2\n"
        self.assertIn("--default-state", self.load("friends", text, code=1))
        self.load("friends", text, "--default-state", "sent")
        self.assertEqual(self.client.call("FRIEND.CHECK", "web", 1, 2), [b"sent"])
        self.assertIn("as accepted friendships", self.load("friends", "a,b\n1,3\n"))

    def test_import_rejects_a_row_with_shifted_columns_until_corrected(self) -> None:
        self.load("users", "id,name,bio\n1,a,,\n2,b,c,,\n1,x,,\n", code=1)
        refused = (self.folder / "in.csv.refused").read_text(encoding="utf-8")
        self.load("users", refused.replace(",1,x", ",3,x"), code=1)
        self.assertEqual([self.user(2), self.user(3)], [None, {"name": "x"}])

    def test_export_escapes_control_characters_only_on_a_terminal(self) -> None:
        value = "é\x1b[2J\x7f\x9b\u202e"
        self.client.call("USER.CREATE", "web", 1, "FIELDS", 1, "v", value)
        self.assertIn(value, self.table("export", "users", "web", "--csv"))
        for words, shown in (((), r"é\u001b[2J\u007f\u009b\u202e"),
                             (("--csv",), r"é\x1b[2J\x7f\xc2\x9b\xe2\x80\xae")):
            screen, terminal = pty.openpty()
            self.addCleanup(os.close, terminal)
            subprocess.run(self.command("export", "users", "web", *words), stdout=terminal,
                           stderr=subprocess.DEVNULL, timeout=300, check=True)
            with open(screen, encoding="utf-8") as lines:
                self.assertIn(shown, next(line for line in lines if "é" in line))

    def test_import_stops_at_an_ambiguous_date_before_writing(self) -> None:
        text = "a,b,since\n1,2,2024-01-01\n1,3,07/01/2024\n"
        self.assertIn("in.csv: line 3, column 3 (since)", self.load("friends", text, code=1))
        self.assertEqual(self.exported("friends"), [])
        self.load("friends", text, "--dates", "month-first")
        self.assertEqual(json.loads(self.exported("friends")[1])["since"][:10], "2024-07-01")

    def test_csv_export_escapes_spreadsheet_formulas(self) -> None:
        self.client.call("USER.CREATE", "web", "@1", "FIELDS", 3, "=a", "=1+1", "b", "-5",
                         "c", "x;=2")
        self.table("export", "users", "web", "out", "--csv")
        text = (self.folder / "out").read_text(encoding="utf-8-sig")
        self.assertEqual(list(csv.reader(io.StringIO(text))),
                         [["id", "'=a", "b", "c", "#cloakroom"],
                          ["'@1", "'=1+1", "-5", "x;'=2", ""]])

    @slow
    def test_csv_round_trip_preserves_values_as_text(self) -> None:
        texts = [b"\xff", b"\0", "", " ", "'", "''=", "-", "-5", "+1", 'a;"=1', "a\n@b", "a;'b",
                 "a\t-b", "\r", "id", "ID", "field:id", "#refused", "#cloakroom", "NULL", "\\N",
                 "a\\", "1.0", "base64:QQ== ", "firstName", "primary_email_address", '"q"', "a@b"]
        for i, text in enumerate(texts):
            for j, (user, name, value) in enumerate(((text or 1, "f", "v"), (1, text or "f", "v"),
                                                     (1, "f", text))):
                with self.subTest(user=user, name=name, value=value):
                    ns = f"{i}.{j}"
                    self.client.call("USER.CREATE", ns, user, "FIELDS", 1, name, value)
                    sheet = "\n".join(self.exported("users", "--csv", ns=ns))
                    self.assertNotRegex(sheet, r'[;\t\n][ "]*[-+=@]')
                    self.table("import", "users", ns + "copy", "out")
                    self.assertEqual(self.client.call("USER.GET", ns + "copy", user)[5],
                                     self.client.call("USER.GET", ns, user)[5])

    def test_export_of_an_ordinary_table_has_no_escape_marker(self) -> None:
        self.load("users", users_csv(1))
        self.table("export", "users", "web", "out", "--csv")
        self.assertEqual((self.folder / "out").read_text(encoding="utf-8-sig"), users_csv(1))

    def test_import_of_an_old_export_changes_no_user_by_default(self) -> None:
        text = "\ufeffid,lastName,tel\n1,'t Hart,'+1\n"
        self.load("users", text, "--old-export", "yes")
        self.assertIn("--old-export", self.load("users", text, "--update", code=1))
        self.assertEqual(self.user(1), {"lastName": "'t Hart", "tel": "+1"})
        self.load("users", text, "--update", "--old-export", "no")
        for other in (text[1:], text.replace("\n", "\r\n")):
            self.load("users", other, "--update")
        self.assertEqual(self.user(1), {"lastName": "'t Hart", "lastname": "'t Hart", "tel": "'+1"})

    def test_import_keeps_the_column_mapping_for_rejected_rows(self) -> None:
        self.load("users", "id,email\n1,taken\n")
        words = ("--map", "m=email", "--map", "x=-")
        for text in ("id,m,x,t,#cloakroom\np|2,taken,x,'+1,\n",
                     "user_id,m,x,t\n'p|2,'taken,'x,'+1\n",
                     json.dumps([{"id": "p|2", "m": "taken", "x": 0, "t": "+1"}], indent=2)):
            self.load("users", text, *words, code=1)
            refused = (self.folder / "in.csv.refused").read_text(encoding="utf-8")
            self.load("users", refused.replace("taken", "free"), *words)
            self.assertEqual(self.user("p|2"), {"email": "free", "t": "+1"})
            self.client.call("USER.DELETE", "web", "p|2")

    def test_dry_run_finds_the_duplicates_that_the_server_rejects(self) -> None:
        users = json.dumps([{"id": user, "email": email} for user, email in
                            ((1, "Straße"), (2, "STRASSE"), (1, "b"), (3, "b"), (3, "b"),
                             (4, "x" * 1025), (5, "\u0378"))])
        for words in (("--dry-run",), ()):
            self.assertIn("refused 4 rows", self.load("users", users, *words, code=1))
            self.assertIn("refused 1 row", self.load(
                "friends", "a,b,state\n1,2,sent\n2,1,received\n2,1,sent\n", *words, code=1))

    def test_table_tool_reports_an_option_that_has_no_effect(self) -> None:
        for words in (("--zone", "UTC"), ("--quotes", "no"), ("--refused", "x", "--dry-run"),
                      ("--columns", "id"), ("--null", "NULL")):
            self.assertIn(f"{words[0]} has no effect", self.load("users", '{"id":1}', *words))

    @unittest.skipUnless(shutil.which("sqlite3"), "needs sqlite3")
    def test_import_reads_the_same_rows_from_each_sqlite_export_format(self) -> None:
        query = """select 1 as ID, 'a@x.org' as Email, '"Jö" C:\\new, x' as name
                   union all select 2, null, ' Bo '"""
        for mode in (["-csv"], ["-tabs"], ["-json"], []):
            with self.subTest(mode):
                self.load("users", subprocess.check_output(
                    ["sqlite3", "-header", *mode, ":memory:", query], encoding="utf-8"))
                self.assertEqual([self.user(1), self.user(2)],
                                 [{"email": "a@x.org", "name": '"Jö" C:\\new, x'},
                                  {"name": " Bo "}])
                self.table("drop", "users", "web", "--yes")

    @slow
    def test_table_tool_uses_the_connection_options(self) -> None:
        authority = certificates.Authority(self.folder / "tls")
        port = servers.free_port()
        self.enterContext(servers.cloakroom("--tls-port", port, *authority.server_options(),
                                            "--tls-auth-clients", "no", "--requirepass", "secret"))
        self.options = ["-p", str(port), *authority.cli_options()]
        self.assertIn("NOAUTH", self.load("users", users_csv(1), code=1))
        self.options += ["-a", "secret"]
        self.load("users", users_csv(10_000))
        self.assertEqual(len(self.exported("users")), 10_000)


class Shards(TableCase, ShardsCase):
    needs_failover = True

    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.grow(3, 0)
        self.client = self.connect(self.nodes[0])
        self.options = ["-p", str(self.nodes[0].port)]

    @slow
    def test_import_export_and_drop_work_across_shards(self) -> None:
        self.check_killed_import(5000)
        self.check_round_trip_and_drop()

    @slow
    def test_import_survives_a_shard_restart(self) -> None:
        tool = self.begin_import(5000)
        self.nodes[2].kill()
        self.nodes[2].start()
        self.assertEqual(tool.wait(), 0)
        self.assertEqual(len(self.exported("users")), 5000)

    @slow
    def test_table_tool_names_the_right_port_when_redirected(self) -> None:
        self.load("users", users_csv(50))
        self.options = ["-p", str(self.nodes[0].client_port)]
        self.assertIn("use the main port", self.load("users", users_csv(50), code=1))

    def finds(self, user: str) -> bool:
        return self.client.call("USER.FIND", "web", "email", f"u{user}@example.org") is not None

    def test_table_check_repairs_inconsistencies_after_a_lost_shard(self) -> None:
        self.load("users", users_csv(200))
        self.load("friends", "a,b\n" + "".join(f"{i},{i + 1}\n" for i in range(1, 200)))
        lost = shard_of(self.nodes[2])
        self.nodes[2].kill()
        wait_for(lambda: subprocess.run(self.nodes[0].cli("abandon", lost), check=False,
                                        capture_output=True).returncode == 0)
        wait_for(lambda: self.nodes[0].status()["slots_to_move"] == 0)
        left = [json.loads(line)["id"] for line in self.exported("users")]
        hidden = [user for user in left if not self.finds(user)]
        self.assertTrue(hidden)
        self.client.call("USER.CREATE", "web", "new", "FIELDS", 1,
                         "email", f"u{hidden[0]}@example.org")

        self.assertIn(f"user {hidden[0]} has the same email as user new",
                      self.table("check", "users", "web", code=1))
        self.assertTrue(all(map(self.finds, left)))
        self.assertGreater(self.client.call("ID.NEXT", "web"), max(map(int, left)))

        def one_sided() -> set[tuple[str, str]]:
            rows = {(row["user_id"], row["friend_id"])
                    for row in map(json.loads, self.exported("friends", "--rows", "2"))}
            return rows - {(b, a) for a, b in rows}
        self.assertTrue(one_sided())
        self.table("check", "friends", "web")
        self.assertEqual(one_sided(), set())


if __name__ == "__main__":
    unittest.main()
