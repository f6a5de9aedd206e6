#!/usr/bin/env python3
"""The audit log, and the administrative commands in the server's log."""

import collections
import itertools
import json
import os
import pathlib
import resource
import unittest

from clusters import ShardsCase, is_level
from on_disk import InFolder, wait_for
from replicas import info
from resp import Connection, send_all
from slow import slow

MARKS = (f"mark{number}" for number in itertools.count())


def lines_of(client: Connection, folder: str, name: str = "audit.log") -> list[dict[str, str]]:
    """All lines so far. A command that is audited marks the end."""
    client.call("CONFIG", "SET", "masterauth", "", "hz", 10)
    client.raw("ACL", "DELUSER", mark := next(MARKS))
    path = pathlib.Path(folder, name)
    wait_for(lambda: path.exists() and mark.encode() in path.read_bytes())
    lines = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    return [line for line in lines if "DELUSER mark" not in line.get("command", "")]


def brief(line: dict[str, str]) -> str:
    keys = ("event", "user", "address", "reason", "account")
    return " ".join(line[key] for key in keys if line[key])


class OneServer(InFolder):
    def test_audit_log_records_the_cause_of_each_session_event(self) -> None:
        client = self.start("--audit-log", "audit.log")
        client.call("SESSION.POLICY", "web", "SET", "on-reuse", "revoke")
        client.call("ACL", "SETUSER", "app", "on", ">app-secret", "+@all", "~*")
        client.call("AUTH", "app", "app-secret")
        tokens = [client.call("SESSION.ANON", "web", "FIELDS", 1, "card", "card-secret")[1]]
        for options in (("USER", "ana", "META", 1, "ip", "10.0.0.1"), ("REAUTH",), ()):
            tokens.append(client.call("SESSION.ROTATE", tokens[-1], *options)[1])
        client.raw("SESSION.CREATE", "web", "ana", "MAX", 1, "REJECT", "META", 1, "ip", "10.0.0.2")
        client.call("SESSION.GET", tokens[-2])
        client.call("EVAL", "return redis.call('SESSION.CREATE', 'web', 'bob')", 0)
        client.call("SESSION.BLOCK", "web", "bob", "REASON", "spam")
        client.raw("SESSION.CREATE", "web", "bob")
        client.call("SESSION.UNBLOCK", "web", "bob")
        client.call("SESSION.CREATE", "web", "eve", "IDLE", 1)
        wait_for(lambda: "expired=1" in client.call("INFO", "sessions").decode())
        lines = [line for line in lines_of(client, self.folder) if line["event"] != "admin"]
        self.assertEqual(list(map(brief, lines)), [
            "login ana 10.0.0.1 app", "reauth ana 10.0.0.1 app",
            "login_refused ana 10.0.0.2 sesslimit app", "reuse ana 10.0.0.1 app",
            "end ana 10.0.0.1 reuse app", "login bob app", "end bob blocked app",
            "block bob spam app", "login_refused bob blocked app", "unblock bob app",
            "login eve app", "end eve idle"])
        address = client.call("CLIENT", "INFO").split()[1].removeprefix(b"addr=").decode()
        self.assertEqual({line["client"] for line in lines[:-1]}, {address})
        written = pathlib.Path(self.folder, "audit.log").read_text("utf-8") + self.server.log()
        for secret in ("secret", *(token.decode() for token in tokens)):
            self.assertNotIn(secret, written)
        client = self.restart("--audit-log", "audit.log")
        self.assertEqual(sum(line["event"] == "login" for line in lines_of(client, self.folder)), 3)

    def test_audit_log_records_logins_refused_for_lack_of_memory(self) -> None:
        client = self.start("--audit-log", "audit.log")
        anonymous = client.call("SESSION.ANON", "web")[1]
        queued = self.server.connect()
        self.addCleanup(queued.close)
        queued.call("MULTI")
        queued.call("SESSION.CREATE", "web", "exec")
        client.call("CONFIG", "SET", "maxmemory", 1)
        for login in (("SESSION.CREATE", "web", "create"), ("SESSION.PUT", "web", 32 * "a", "put"),
                      ("SESSION.ROTATE", anonymous, "USER", "rotate"), ("SESSION.ANON", "web"),
                      ("SESSION.SAVE", "web", "id", "USER", "save"),
                      ("EVAL", "return redis.call('SESSION.CREATE', 'web', 'script')", 0)):
            self.assertIn(b"OOM", client.raw(*login))
        self.assertIn(b"OOM", queued.raw("EXEC"))
        self.assertEqual(
            [brief(line) for line in lines_of(client, self.folder) if line["namespace"] == "web"],
            [f"login_refused {user} oom default"
             for user in ("create", "put", "rotate", "save", "script", "exec")])

    def test_audit_log_records_block_durations_erasures_exports_and_rollbacks(self) -> None:
        client = self.start("--audit-log", "audit.log", "--log-keep", "1d")
        for command in ("SET a 1", "SESSION.BLOCK web ana", "SESSION.BLOCK web ana FOR 60",
                        "USER.DELETE web ana", "FRIEND.CLEAR web ana", "USER.SCAN web"):
            client.call(*command.split())
        lines_of(client, self.folder)
        client = self.restart("--audit-log", "audit.log", "--recover-until", "1")
        self.assertEqual([f"{line['event']} {line.get('duration') or line['command']}"
                          for line in lines_of(client, self.folder) if "CONFIG" not in str(line)], [
            "block permanent", "block 60s", "erase USER.DELETE", "erase FRIEND.CLEAR",
            "admin USER.SCAN web", "rollback --recover-until 1"])
        wait_for(lambda: "blocked since then can log in again" in self.server.log())

    def test_audit_log_escapes_special_characters_in_user_names(self) -> None:
        client = self.start("--audit-log", "audit.log")
        users = ['a"b\\c', "a\nb\r\x1b[2J\x00\x7f", "é\u0085\u009b\u2028\u2029€"]
        for user in (*users, b"\xff\xc2"):
            client.call("SESSION.BLOCK", "web", user)
        lines = lines_of(client, self.folder)
        self.assertEqual([line["user"] for line in lines[:3]], users)
        self.assertEqual(lines[3]["user_hex"], "ffc2")
        self.assertNotRegex(self.server.log(), "[^ -~\n]")

    def test_admin_commands_appear_in_the_server_log_without_an_audit_log(self) -> None:
        client = self.start()
        client.call("ACL", "SETUSER", "oncall", "on", ">secret", "+@all", "~*")
        client.call("AUTH", "oncall", "secret")
        commands = {"ACL SETUSER extra on >secret +get": "ACL SETUSER extra on >(redacted) +get",
                    "ACL SETUSER x secret":
                        "ACL SETUSER (redacted) (redacted), with the result: err",
                    "CONFIG SET cluster-key secret":
                        "CONFIG SET cluster-key (redacted), with the result: err",
                    "CONFIG SET requirepass secret": "CONFIG SET requirepass (redacted)"}
        for command in ("SESSION.POLICY web SET history 0", "SESSION.REVOKEALL web", "FLUSHALL",
                        "SESSION.REVOKEMATCH web IP 10.0.0.1", "SESSION.BLOCK web ana", "SAVE"):
            commands[command] = command
        for command in ("SESSION.POLICY web", "CONFIG GET port", "ACL LIST", *commands):
            client.raw(*command.split())
        wait_for(lambda: " ran SAVE\n" in self.server.log())
        said = [line.split(" ran ")[1] for line in self.server.log().splitlines()
                if "Account oncall at 127.0.0.1:" in line]
        self.assertEqual(said, list(commands.values()))
        self.assertRegex(client.raw("CONFIG", "SET", "audit-log", "x"), b"^-ERR.*immutable")

    def test_audit_log_survives_log_rotation_and_terminates_a_partial_line(self) -> None:
        path = pathlib.Path(self.folder, "audit.log")
        path.write_text("{}")
        client = self.start("--audit-log", "audit.log")
        self.assertEqual(len(lines_of(client, self.folder)), 2)
        for rotate in (lambda: path.rename(f"{path}.1"), lambda: os.truncate(path, 0)):
            rotate()
            client.call("SESSION.CREATE", "web", "ana")
            self.assertEqual([line["event"] for line in lines_of(client, self.folder)],
                             ["login", "admin"])

    def test_audit_log_drops_whole_lines_on_a_full_disk_and_reports_it(self) -> None:
        client = self.start("--audit-log", "audit.log", "--appendonly", "no", "--save", "")
        pid = int(info(client, "server")["process_id"])
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (10_000, resource.RLIM_INFINITY))
        # In one write to the file. A second one would lose the notice of the first loss too.
        send_all(client, [("MULTI",), *500 * [("SESSION.CREATE", "web", "ana")], ("EXEC",)])
        wait_for(lambda: b"audit log has dropped" in client.call("INFO", "warnings"))
        resource.prlimit(pid, resource.RLIMIT_FSIZE, 2 * (resource.RLIM_INFINITY,))
        events = collections.Counter(line["event"] for line in lines_of(client, self.folder))
        self.assertEqual(events["login"] + int(info(client, "stats")["audit_dropped_lines"]), 500)
        self.assertEqual(events["dropped"], 1)

    @slow
    def test_stalled_audit_log_does_not_block_logins(self) -> None:
        os.mkfifo(pathlib.Path(self.folder, "pipe"))
        client = self.start("--audit-log", "pipe")
        wait_for(lambda: send_all(client, 2000 * [("SESSION.CREATE", "web", 1000 * "a")])
                 and info(client, "stats")["audit_dropped_lines"] != "0")

    def test_startup_fails_if_the_audit_log_cannot_be_opened(self) -> None:
        with self.assertRaisesRegex(RuntimeError, "audit-log: cannot open no/such"):
            self.start("--audit-log", "no/such")


class Cluster(ShardsCase):
    @slow
    def test_audit_log_records_each_cluster_event_once_with_the_original_client(self) -> None:
        nodes = self.grow(4, 1, "--audit-log", "audit.log")
        expected: collections.Counter[tuple[str, str]] = collections.Counter()
        for number, node in enumerate(nodes):
            client = self.connect(node)
            address = client.call("CLIENT", "INFO").split()[1].removeprefix(b"addr=").decode()
            client.call("SESSION.POLICY", "web", "SET", "max", 2)
            for each in range(8):
                client.call("SESSION.PUT", "web", f"application-made-id-{number}-{each}", "ana")
                client.call("SESSION.ROTATE", client.call("SESSION.ANON", "web")[1], "USER", "ana")
            client.call("SESSION.BLOCK", "web", "ana")
            client.raw("SESSION.ROTATE", client.call("SESSION.ANON", "web")[1], "USER", "ana")
            client.call("SESSION.UNBLOCK", "web", "ana")
            client.call("SESSION.REVOKEMATCH", "web", "IP", "10.0.0.1")
            client.call("ACL", "SETUSER", "extra", f"~{number}")
            client.call("FLUSHALL")
            counts = {"login": 16, "end": 16, "block": 1, "login_refused": 1, "unblock": 1,
                      "admin": 4}
            expected.update({(address, event): count for event, count in counts.items()})
        clients = {address for address, _ in expected}
        lines = [line for node in nodes for line in lines_of(self.connect(node), node.folder)
                 if line["event"] != "admin" or line["client"] in clients]
        self.assertEqual(collections.Counter((line["client"], line["event"]) for line in lines),
                         expected)

    @slow
    def test_audit_log_records_a_block_once_after_shrinking_to_one_shard(self) -> None:
        nodes = self.grow(2, 0, "--audit-log", "audit.log")
        for number in range(12):
            nodes[0].insist("SESSION.PUT", "web", f"application-made-id-{number:06}", "ana")
        nodes[0].call("CLUSTER", "SET", "SHARDS", 1)
        wait_for(lambda: all(is_level(node, 1) for node in nodes))
        nodes[1].call("SESSION.BLOCK", "web", "bob")
        lines = [line for node in nodes for line in lines_of(self.connect(node), node.folder)]
        self.assertEqual([line["event"] for line in lines if line.get("user") == "bob"], ["block"])


if __name__ == "__main__":
    unittest.main()
