#!/usr/bin/env python3
"""cloakroom-cli as people and scripts use it: on a terminal, and through pipes."""

import contextlib
import json
import os
import pathlib
import pty
import re
import select
import shutil
import subprocess
import tempfile
import termios
import unittest

import certificates
import servers
from device_keys import DeviceKey
from slow import slow

CLI = str(servers.BUILD / "cloakroom-cli")
WAIT_S = 60
FIREFOX = "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:128.0) Gecko/20100101 Firefox/128.0"
DATE = r"20\d\d-\d\d-\d\d \d\d:\d\d:\d\d JST"
CTRL_C, CTRL_D, UP = "\x03", "\x04", "\x1b[A"


class Terminal:
    """The tool on a pseudo-terminal that controls it, so that Ctrl-C is a signal."""

    def __init__(self, command, environment):
        self.file, inner = pty.openpty()
        termios.tcsetwinsize(inner, (50, 200))
        self.process = subprocess.Popen(["setsid", "--ctty", *command], env=environment,
                                        stdin=inner, stdout=inner, stderr=inner)
        os.close(inner)
        self.unread = b""

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.file)

    def type(self, keys, until=r"\n127\.0\.0\.1:\S+> "):
        """Returns what is printed up to `until`, by default the next prompt."""
        os.write(self.file, keys.encode())
        while not (found := re.search(until.encode(), self.unread)):
            assert select.select([self.file], [], [], WAIT_S)[0], (until, self.unread)
            self.unread += os.read(self.file, 1 << 16).replace(b"\r", b"")
        printed, self.unread = self.unread[:found.end()], self.unread[found.end():]
        return printed.decode()


class CliCase(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(servers.cloakroom())
        self.call = self.enterContext(contextlib.closing(self.server.connect())).call
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {"HOME": str(self.home), "TERM": "xterm", "TZ": "JST-9"}
        self.tool = [CLI, "-p", str(self.server.port)]

    def cli(self, *words, lines="", code=0):
        done = subprocess.run([*self.tool, *words], input=lines, encoding="utf-8", timeout=WAIT_S,
                              capture_output=True, env=self.environment)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def terminal(self, *words):
        return self.enterContext(
            contextlib.closing(Terminal([*self.tool, *words], self.environment)))

    def prompt(self, *words):
        terminal = self.terminal(*words)
        terminal.type("")
        return terminal

    def log_in(self, agent=FIREFOX):
        reply = self.call("SESSION.CREATE", "web", "ana", "META", 2, "agent", agent, "ip", "::1")
        return reply[1].decode(), reply[3].decode()


class PipeTest(CliCase):
    def test_cli_prints_maps_as_flat_lists_by_default(self):
        self.call("HSET", "h", "f", "1")
        self.assertEqual(self.cli("hgetall", "h"), "f\n1\n")
        self.assertEqual(self.cli("--no-raw", "hgetall", "h"), '1) "f"\n2) "1"\n')
        self.assertEqual(self.cli("--no-raw", "-3", "hgetall", "h"), '1# "f" => "1"\n')
        self.assertEqual(self.cli("--json", "hgetall", "h"), '{"f":"1"}\n')
        self.assertIn("WRONGTYPE", json.loads(self.cli("--json", "get", "h", code=1))["error"])
        self.assertIn("session.get", json.loads(self.cli("--json", "command", "docs")))

    def test_cli_shutdown_succeeds_without_a_reply(self):
        self.assertIn("syntax error", self.cli("shutdown", "later", code=1))
        self.assertEqual(self.cli("shutdown"), "")
        self.assertEqual(self.server.process.wait(WAIT_S), 0)

    def test_cli_runs_all_piped_commands_on_one_connection(self):
        lines = "\ufeffselect 1\r\n\n # it's a note\nmulti\nset k 'a b'\nexec\nget k"
        self.assertEqual(self.cli(lines=lines), "OK\nOK\nQUEUED\nOK\na b\n")
        self.assertRegex(self.cli(lines="nope\nping\nquit\nping", code=1), r"\AERR.*\nPONG\n\Z")
        for protocol in ("-2", "-3"):
            self.assertEqual(self.cli(protocol, lines="unsubscribe a b\nping").split(),
                             "unsubscribe a 0 unsubscribe b 0 PONG".split())

    def test_cli_does_not_commit_a_piped_transaction_with_a_syntax_error(self):
        self.assertIn("line 3: a quote", self.cli(lines="multi\nincr k\nset j 'a\nexec", code=1))
        self.assertIn("no EXEC", self.cli(lines="multi\nincr k", code=1))
        self.assertIsNone(self.call("GET", "k"))

    def test_cli_url_selects_the_server_account_and_database(self):
        self.call("ACL", "SETUSER", "bob", "on", ">s3@me", "+@all")
        self.tool = [CLI, "-u", f"redis://bob:s3%40me@127.0.0.1:{self.server.port}/2"]
        self.assertRegex(self.cli("client", "info"), " db=2 .* user=bob ")
        self.assertIn(" db=3 ", self.cli("-n", "3", "client", "info"))
        self.assertIn("requires --tls", self.cli("--insecure", "ping", code=2))
        self.tool[-1] += "x"
        self.assertNotIn("s3", self.cli("ping", code=2))

    def test_cli_cluster_status_works_the_same_when_piped(self):
        self.assertEqual(self.cli(lines="cluster status", code=1),
                         self.cli("cluster", "status", code=1))
        self.assertIn("--json is for", self.cli("--json", "cluster", "secret", code=2))

    def test_cli_subscribe_prints_messages_until_the_server_stops(self):
        tool = self.enterContext(subprocess.Popen([*self.tool, "--json", "subscribe", "a"],
                                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(tool.kill)
        self.assertEqual(tool.stdout.readline(), b'["subscribe","a",1]\n')
        self.call("PUBLISH", "a", "rain")
        self.assertEqual(tool.stdout.readline(), b'["message","a","rain"]\n')
        self.server.stop()
        self.assertEqual(tool.wait(WAIT_S), 1)

    @slow
    def test_cli_help_contains_no_argument_parser_jargon(self):
        pages = [[]]
        for page in pages:
            tool = [CLI] if "ring" in page else self.tool
            text = subprocess.check_output([*tool, *page, "--help"], text=True)
            text = re.sub("SOURCE=FIELD|NAME=VALUE", "", text)  # users do type this "="
            self.assertNotRegex(text, r"\b(TEXT|U?INT|FLOAT|REQUIRED|POSITIVE|SUBCOMMAND)\b|[{}]"
                                      r"|Needs:|Excludes:|Positionals|\w=\w| in \[")
            commands = text.partition("its own --help:\n")[2].partition("\n\n")[0]
            pages += [[*page, name] for name in re.findall(r"(?m)^  (\S+)", commands)]
        self.assertIn(["table", "import"], pages)

    def test_cli_help_comes_from_the_server_and_falls_back_to_built_in_text(self):
        self.assertIn("user <ALL | HANDLE n handle [handle ...]> [EXCEPT token |\n",
                      self.cli("help", "session.revoke"))
        self.assertIn("HGETALL key\n", self.cli("help", "@hash"))
        self.cli("help", "geoadd", code=1)
        self.call("ACL", "SETUSER", "default", "-command")
        self.assertIn("CONFIG SET parameter", self.cli("help", "config"))
        self.tool[-1] = str(self.enterContext(servers.redis()).port)
        self.assertIn("XLEN key\n", self.cli("help", "xlen"))


class SessionsTest(CliCase):
    def test_cli_lists_and_revokes_sessions_and_shows_their_history(self):
        self.call("SESSION.POLICY", "web", "SET", "history", 0)
        self.assertIn("SET history", self.cli("sessions", "ended", "web", "ana"))
        self.call("SESSION.POLICY", "web", "SET", "history", "1d", "idle", "5d")
        (token, handle), (_, other) = self.log_in(), self.log_in("\x1b[2J\nx")
        table = self.cli("sessions", "list", "web", "ana")
        self.assertRegex(table, rf"{handle}  Firefox on Windows  ::1 +{DATE} .* in 5 days\n")
        self.assertIn(r"\x1b[2J\x0ax", table)
        for wrong in ("", "--" + "A" * 14, "-" + "A" * 15):
            self.cli("sessions", "revoke", "web", "ana", "--handle", wrong, code=1)
        self.assertRegex(self.cli("sessions", "revoke", "web", "ana", "--handle", other),
                         rf"use\n{other} .*\nEnded 1 session of ana in web")
        self.assertRegex(self.cli("sessions", "ended", "web", "ana"),
                         rf"why\n{other} .* revoked by default\n\Z")
        self.call("ACL", "SETUSER", "default", "-session.list")
        self.assertIn("NOPERM", self.cli("sessions", "list", "web", "ana", code=1))
        self.assertEqual(self.cli("--json", "sessions", "revoke", "web", "ana"), '{"revoked":1}\n')
        self.assertIsNone(self.call("SESSION.GET", token))
        self.cli("sessions", "revoke", "web", code=2)

    def test_cli_session_lists_show_device_bindings_and_recent_addresses(self):
        def listed(*words):
            return {each["handle"]: (each["bound"], list(each["addresses"].items()))
                    for each in json.loads(self.cli("--json", "sessions", *words))}

        self.call("SESSION.POLICY", "web", "SET", "history", "1d")
        (token, handle), (_, plain) = self.log_in(), self.log_in()
        _, binding, _, challenge = self.call("SESSION.BIND", token)
        self.call("SESSION.PROVE", "web", binding, "PROOF", DeviceKey().register(challenge))
        self.call("SESSION.GET", token, "FROM", "192.0.2.9")
        uses = max(self.call("SESSION.LIST", "web", "ana")[1], key=len)
        _, moved, _, began = uses[uses.index(b"addresses") + 1]
        self.assertRegex(self.prompt().type("session.list web ana\n"), f'"192.0.2.9" => {DATE}')
        rows = rf"{handle} .*\n +bound\n +used from +192\.0\.2\.9 +\w.*\n +used from +::1 +\w.*\n"
        for words in (("list", "web", "ana"), ("list", "web"), ("ended", "web", "ana")):
            if "ended" in words:
                self.call("SESSION.REVOKE", "web", "ana", "ALL")
            table = self.cli("sessions", *words)
            self.assertRegex(table, rows)
            self.assertEqual(table.count(" bound\n"), 1)
            self.assertEqual(listed(*words),
                             {handle: (1, [("192.0.2.9", moved), ("::1", began)]), plain: (0, [])})

    def test_cli_sessions_list_fetches_all_pages(self):
        self.cli(lines="SESSION.CREATE web ana META 1 ip ::1\n" * 1001)
        listed = json.loads(self.cli("sessions", "list", "web", "ana", "--json"))
        self.assertEqual([each["meta"] for each in listed], [{"ip": "::1"}] * 1001)


class UsersTest(CliCase):
    def test_cli_lists_searches_and_shows_users(self):
        self.call("USER.CREATE", "web", 10, "FIELDS", 2, "email", "Ana@x", "pw", "s3same")
        self.call("USER.CREATE", "web", 9, "FIELDS", 1, "name", "B*\u202eo\u2067")
        self.assertRegex(self.cli("users", "list", "web"),
                         r"\n9 .* B\*\\xe2\\x80\\xaeo\\xe2\\x81\\xa7\n10 +Ana@x .*\n2 users in web")
        self.assertIn("1 of 2 users", self.cli("users", "list", "web", "--search", "*"))
        self.assertIn("1 of 2 users", self.cli("users", "list", "web", "--limit", "1"))
        self.assertEqual(json.loads(self.cli("users", "list", "web", "--search", "NA", "--json")),
                         [{"id": "10", "version": 1, "fields": {"email": "Ana@x"}}])
        self.assertRegex(self.cli("users", "show", "web", "ana@X"), r"pw +\(redacted\)")
        self.assertIn("s3same", self.cli("users", "show", "web", "10", "--reveal"))
        self.cli("users", "show", "web", "11", code=1)

    def test_cli_users_erase_can_be_rerun_after_a_partial_failure(self):
        self.call("SESSION.POLICY", "web", "SET", "history", "1d")
        self.call("USER.CREATE", "web", "ana", "FIELDS", 1, "email", "ana@x")
        self.call("SESSION.DESTROY", self.log_in()[0])
        token, _ = self.log_in()
        self.cli(lines="".join(f"FRIEND.ADD web {each} ana ASK\n" for each in range(1001)))
        self.assertIn("give the id", self.cli("users", "erase", "web", "ana@x", "--yes", code=1))
        erase = "users", "erase", "web", "ana", "--yes"
        self.call("ACL", "SETUSER", "default", "-friend.clear")
        self.assertIn("friendships may remain", self.cli(*erase, code=1))
        self.call("ACL", "SETUSER", "default", "+friend.clear")
        self.cli(*erase)
        self.assertEqual([self.call("USER.COUNT", "web"), self.call("SESSION.GET", token),
                          self.call("SESSION.ENDED", "web", "ana"),
                          self.call("FRIEND.SCAN", "web")], [0, None, [], [b"0", []]])


class TerminalTest(CliCase):
    def test_cli_prints_a_session_as_a_map_with_readable_dates(self):
        printed = self.terminal("session.get", self.log_in("José")[0]).type("", "fields")
        self.assertRegex(printed, rf'"abs" => {DATE}, in 30 days')
        self.assertIn('"agent" => "José"', printed)

    def test_cli_prompt_supports_line_editing_and_tab_completion(self):
        prompt = self.prompt()
        prompt.type("set dropped 1" + CTRL_C)
        self.assertIn("\nOK\n", prompt.type("set k é keep\t\n"))
        self.assertEqual(self.call("MGET", "k", "dropped"), ["é".encode(), None])
        prompt.type("multi\n", r"\(TX\)> ")
        prompt.type("STRL\t\t", r"\nSTRLEN key\n[^>]*> ")
        prompt.type("k\n")
        self.assertIn("\n1) (integer) 2\n127", prompt.type("exec\n"))
        self.assertIn("no sessions", prompt.type("sessions li\tweb ana\n"))
        prompt.type(CTRL_D, "")
        self.assertEqual(prompt.process.wait(WAIT_S), 0)

    def test_cli_history_is_saved_without_secrets(self):
        history = self.home / ".cloakroom_history"
        prompt = self.prompt()
        for line in ("incr n", "auht s3same", "auth 's3same", " echo s3same", "auth s3same",
                     f"session.get {self.log_in()[0]}"):
            prompt.type(line + "\n")
        self.assertIn("was not saved", prompt.type(UP + "\n"))
        self.assertEqual(history.read_text(), "incr n\nauth (redacted)\nsession.get (redacted)\n")
        self.assertEqual(history.stat().st_mode & 0o777, 0o600)
        history.write_text("ping\n" * 2000 + "incr n\n")
        self.assertIn("(integer) 2", self.prompt().type(UP + "\n"))
        self.assertEqual(history.read_text().count("\n"), 1000)

    def test_cli_history_redacts_device_binding_secrets(self):
        lines = ["session.get % DEVICE % FROM ::1", "session.bind %",
                 "session.prove web % PROOF % FOR 60"]
        prompt = self.prompt()
        for line in lines:
            prompt.type(line.replace("%", "s3same") + "\n")
        self.assertEqual((self.home / ".cloakroom_history").read_text().splitlines(),
                         [line.replace("%", "(redacted)") for line in lines])

    def test_cli_keeps_its_account_database_and_protocol_after_ctrl_c(self):
        self.call("CONFIG", "SET", "requirepass", "s3same")
        prompt = self.prompt()
        for line in ("auth s3same", "auth wrong", "multi", "select 2", "hset h f 1", "exec"):
            prompt.type(line + "\n")
        self.assertIn('1# "f" => "1"', prompt.type("hgetall h\n"))
        prompt.type("subscribe a\n", "integer")
        self.call("PUBLISH", "a", "rain")
        prompt.type("", "rain")
        self.assertIn("[2]> ", prompt.type(CTRL_C))
        self.assertIn('1# "f" => "1"', prompt.type("hgetall h\n"))

    def test_cli_reconnects_but_discards_an_open_transaction(self):
        prompt = self.prompt()
        for first, expected in (("ping", "(integer) 1"), ("multi", "MULTI was discarded")):
            prompt.type(first + "\n")
            self.server.stop()
            self.server = self.enterContext(servers.cloakroom(port=self.server.port))
            self.assertIn(expected, prompt.type("incr n\n"))
        self.assertIn("(nil)", prompt.type("get n\n"))


class LocalClusterTest(unittest.TestCase):
    def test_cluster_local_reports_the_signal_that_killed_a_node(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = folder / "cloakroom-server"  # the tool starts the one beside it
        server.write_text('#!/bin/sh\necho ready >"$4/cloakroom.log"\nkill -9 $$\n')
        server.chmod(0o755)
        port = str(servers.free_port() // 2)  # leaves room for a node's other ports; none is used
        done = subprocess.run(
            [shutil.copy(CLI, folder), "-p", port, "cluster", "local", "--nodes", "1", "--port",
             port], capture_output=True, text=True, timeout=WAIT_S)
        self.assertEqual(done.stderr, f"the node at port {port} has ended: signal 9 (Killed)\n")


class TlsTest(CliCase, certificates.TlsCase):
    def test_cli_prompt_works_over_tls(self):
        self.tool = [CLI, "-u", f"rediss://127.0.0.1:{self.start().port}"]
        prompt = self.prompt(*(word for word in self.ca.cli_options() if word != "--tls"))
        prompt.type("monitor\n", "OK")
        prompt.type(CTRL_C)
        self.assertIn("PONG", prompt.type("ping\n"))


if __name__ == "__main__":
    unittest.main()
