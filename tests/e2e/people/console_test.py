"""`cloakroom-cli console`: its guards and its ways to the nodes, by plain HTTP."""

import base64
import http.client
import json
import pathlib
import re
import subprocess
import tempfile
import unittest

import servers
from certificates import TlsCase
from isolation import own_spaces
from slow import slow

DOCS = pathlib.Path(__file__).parents[3] / "docs"
FIREFOX = "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:133.0) Gecko/20100101 Firefox/133.0"
SAFARI = ("Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 "
          "(KHTML, like Gecko) Version/18.1 Mobile/15E148 Safari/604.1")


def support_rules():
    return re.search(r"SETUSER support on >\S+ (.*)", (DOCS / "console.md").read_text())[1].split()


def populate(call):
    """Returns the tokens of Ana's two devices."""
    call("ACL", "SETUSER", "support", "on", ">pw", *support_rules())
    call("ACL", "SETUSER", "admin", "on", ">pw", "+@all", "~*")
    call("SESSION.POLICY", "shop", "SET", "history", "7d", "max-sessions", 900)
    for number, name in enumerate(["Ana", "Bruno", "Chloé"], 1):
        call("USER.CREATE", "shop", number, "FIELDS", 3, "username", name,
             "email", f"{name.lower()}@example.org", "pw", "$argon2id$abc")
    call("FRIEND.ADD", "shop", 1, 2)
    call("FRIEND.ADD", "shop", 1, 3)
    tokens = [call("SESSION.CREATE", "shop", 1, "META", 2, "agent", agent, "ip", f"192.0.2.{i}")[1]
              for i, agent in enumerate([FIREFOX, SAFARI, "Kiosk"], 7)]
    call("SESSION.DESTROY", tokens.pop())
    return tokens


def packed(*words):
    return ".".join(base64.b64encode(word.encode()).decode() for word in words)


def command_line(port, *options, to_nodes=()):
    return [servers.BUILD / "cloakroom-cli", "-p", str(port), *to_nodes, "console", *options]


class Console:
    def __init__(self, case, port, *options, tls=None, to_nodes=(), under=()):
        self.log = pathlib.Path(case.enterContext(tempfile.TemporaryDirectory()), "log")
        process = case.enterContext(subprocess.Popen(
            [*under, *command_line(port, "--listen", "127.0.0.1:0", *options, to_nodes=to_nodes)],
            stdout=subprocess.PIPE, stderr=case.enterContext(self.log.open("w"))))
        case.addCleanup(lambda: case.assertEqual(process.wait(), 0))
        case.addCleanup(process.terminate)
        self.url = process.stdout.readline().split()[-1].decode()
        address = self.url.split("/")[2]
        self.link = (http.client.HTTPSConnection(address, context=tls) if tls
                     else http.client.HTTPConnection(address))
        case.addCleanup(self.link.close)

    def send(self, path, method="POST", body=None, **fields):
        self.link.request(method, path, body, headers={
            name.replace("_", "-"): value for name, value in fields.items()})
        response = self.link.getresponse()
        response.text = response.read().decode()
        return response

    def log_in(self, account, password="pw", **fields):
        return self.send("/api/login", authorization="Account " + packed(account, password),
                         **fields)

    def ask(self, ticket, line, **fields):
        return self.send("/api/any", body=packed(*line.split(" ")), authorization=ticket, **fields)


def single_server(case, *arguments, **options):
    server = case.enterContext(servers.cloakroom(*arguments, **options))
    client = server.connect()
    case.addCleanup(client.close)
    return server.port, client.call


class Guards(TlsCase):
    def setUp(self):
        self.port, self.call = single_server(self)
        self.tokens = populate(self.call)

    def test_console_rejects_invalid_options_and_names_them(self):
        for options, fault in [("--listen 0.0.0.0:0", "need TLS"), ("--listen 80", "HOST:PORT"),
                               ("--https-cert a", "--https-key"), ("--allow-host *", "one name"),
                               ("--https-cert /none --https-key /none", "cannot read /none")]:
            done = subprocess.run(command_line(self.port, *options.split()), text=True,
                                  capture_output=True, timeout=60)
            self.assertEqual(done.returncode, 2)
            self.assertIn(fault, done.stderr)

    def test_console_starts_under_a_limit_on_its_address_space_or_says_why_not(self):
        console = Console(self, self.port, under=("prlimit", "--as=600000000"))
        ticket = console.log_in("support").text
        self.assertEqual(json.loads(console.ask(ticket, "USER.COUNT shop").text), [[3]])
        done = subprocess.run(["prlimit", "--as=120000000", *command_line(self.port)], text=True,
                              capture_output=True, timeout=60)
        self.assertEqual(done.returncode, 1)
        self.assertIn("MiB of address space, but its limit is 114 MiB", done.stderr)

    def test_console_rejects_cross_origin_and_unauthenticated_writes(self):
        console = Console(self, self.port)
        ticket, revoke = console.log_in("admin").text, "SESSION.REVOKE shop 1 ALL"
        for fields in [{"host": "other.test"}, {"host": "127.0.0.1.other.test"},
                       {"origin": "http://127.0.0.1:1"}, {"origin": "null"},
                       {"sec_fetch_site": "same-site"}]:
            self.assertEqual(console.ask(ticket, revoke, **fields).status, 403, fields)
        self.assertEqual(console.ask(ticket, revoke, method="GET").status, 405)
        self.assertEqual(console.ask("", revoke).status, 401)
        for line in ["FLUSHALL", "SESSION.CREATE shop 1", "SESSION.REVOKEALL shop", ""]:
            self.assertEqual(console.ask(ticket, line).status, 400, line)
        self.assertEqual(json.loads(console.ask(ticket, revoke).text), [[2]])
        console.send("/api/logout", authorization=ticket)
        self.assertEqual(console.ask(ticket, revoke).status, 401)
        self.assertIn("default-src 'none'",
                      console.send("/", "GET").getheader("Content-Security-Policy"))

    def test_console_protects_and_logs_incident_commands_like_other_writes(self):
        console = Console(self, self.port)
        ticket = console.log_in("admin").text
        writes = {
            "SESSION.REVOKEMATCH shop CURSOR 0 IP 192.0.2.7 AGENT *fox* META 1 ip 192.0.2.7":
                '"shop" CURSOR 0 IP "192.0.2.7" AGENT "*fox*" META 1 "ip" -> 1',
            "SESSION.BLOCK shop 1 FOR 60 REASON ALL": '"shop" "1" FOR 60 REASON ? -> 1',
            "SESSION.UNBLOCK shop 1": '"shop" "1" -> 1',
            "SESSION.POLICY shop SET max 1": '"shop" "SET" "max" "1" -> OK'}
        for line in writes:
            self.assertEqual(console.ask(ticket, line, origin="http://127.0.0.1:1").status, 403)
            self.assertEqual(console.ask("", line).status, 401)
            self.assertEqual(console.send("/api/each", body=packed(*line.split()),
                                          authorization=ticket).status, 400)
            self.assertEqual(console.ask(ticket, line).status, 200)
        for line in ["SESSION.POLICY shop", "SESSION.BLOCKED shop", "SESSION.BLOCK shop "]:
            self.assertEqual(console.ask(ticket, line).status, 200)
        self.assertEqual(re.findall(r": SESSION\.\w+ (.*)", console.log.read_text()),
                         list(writes.values()))

    def test_console_enforces_each_account_acl_on_a_shared_connection(self):
        console = Console(self, self.port)
        admin, support = (console.log_in(each).text for each in ("admin", "support"))
        self.assertIn(packed("$argon2id$abc"), console.ask(admin, "USER.GET shop 1").text)
        self.assertIn(packed("NOPERM"), console.ask(support, "USER.GET shop 1").text)
        self.call("ACL", "SETUSER", "support", "off")
        self.assertEqual(console.ask(support, "SESSION.REVOKE shop 1 ALL").status, 401)
        self.assertIsNotNone(self.call("SESSION.GET", self.tokens[0]))

    def test_console_accepts_a_passwordless_account_only_on_loopback(self):
        self.assertEqual(Console(self, self.port).log_in("default", "").status, 200)
        console = Console(self, self.port, "--behind-proxy", "--allow-host", "Console.test")
        for password in ("", "any"):
            self.assertEqual(console.log_in("default", password).status, 403)
        self.assertEqual(console.log_in("support", host="console.test:443").status, 200)

    def test_console_rate_limits_password_guesses_by_forwarded_address(self):
        console = Console(self, self.port, "--behind-proxy")
        statuses = [console.log_in("admin", password, x_forwarded_for=f"a{i}, 192.0.2.1").status
                    for i, password in enumerate(["wrong", "pw"] * 10)]
        self.assertEqual(statuses[:2], [401, 200])
        self.assertIn(429, statuses)
        self.assertEqual(console.log_in("admin", x_forwarded_for="192.0.2.2").status, 200)

    def test_console_accepts_large_cookies_and_fields_up_to_its_limits(self):
        console = Console(self, self.port)
        ticket, line = console.log_in("admin").text, "USER.SET shop 1 FIELDS 1 bio "
        self.assertEqual(console.ask(ticket, line + "x" * 65000, cookie="c" * 65000).text, "[[2]]")
        for cookie in ("c" * 65536, "c" * 200_000, "c\r\n " + "c" * 70_000):
            self.assertEqual(console.ask(ticket, "INFO", cookie=cookie).status, 400)
        self.assertEqual(console.ask(ticket, line + "x" * 400_000).status, 413)

    def test_console_logs_writes_without_values_or_tokens(self):
        console = Console(self, self.port)
        admin, support = (console.log_in(each).text for each in ("admin", "support"))
        for line in ["USER.GET shop 1", "USER.DELETE  ", 'FRIEND.CLEAR shop a"\nb',
                     "USER.SET shop 1 IFVER 1 DEL 1 email fields 2 pw DEL city Rome",
                     f"SESSION.REVOKE shop 1 ALL EXCEPT {self.tokens[0].decode()}"]:
            console.ask(admin, line)
        console.ask(support, "USER.DELETE shop 1")
        self.assertEqual(console.send("/api/each", body=packed("USER.DELETE", "shop", "1"),
                                      authorization=admin).status, 400)
        self.assertEqual(re.findall(r'"(\w+)" from "127.0.0.1": (.*)', console.log.read_text()), [
            ("admin", r'FRIEND.CLEAR "shop" "a\"\nb" -> 0'),
            ("admin", 'USER.SET "shop" "1" IFVER 1 DEL 1 "email" FIELDS 2 "pw" "city" -> 2'),
            ("admin", 'SESSION.REVOKE "shop" "1" ALL EXCEPT ? -> 1'),
            ("support", 'USER.DELETE "shop" "1" -> NOPERM')])

    def test_console_serves_https(self):
        console = Console(self, self.port, "--https-cert", self.ca.server.cert,
                          "--https-key", self.ca.server.key, tls=self.ca.context(None))
        self.assertRegex(console.url, "^https:")
        self.assertEqual(console.ask(console.log_in("admin").text, "INFO").status, 200)


class WaysToNodes(TlsCase):
    def assert_reaches(self, console, server):
        login = console.log_in("default", "")
        self.assertEqual(login.status, 200, login.text)
        [[info]] = json.loads(console.ask(login.text, "INFO server").text)
        self.assertIn(f"process_id:{server.process.pid}\r", base64.b64decode(info).decode())

    def test_console_connects_to_the_server_through_a_unix_socket(self):
        path = self.folder / "socket"
        server = self.enterContext(servers.cloakroom("--unixsocket", path))
        self.assert_reaches(Console(self, servers.free_port(), to_nodes=["-s", path]), server)

    def test_console_connects_to_the_server_over_tls(self):
        server = self.start()
        console = Console(self, server.port, to_nodes=self.ca.cli_options())
        self.assert_reaches(console, server)
        self.assertEqual(console.log_in("client").status, 401)
        wary = Console(self, server.port, to_nodes=self.stranger.cli_options(self.ca.client))
        self.assertIn("certificate", wary.log_in("default", "").text)

    @slow
    def test_console_reads_users_of_all_shards_over_tls(self):
        """With TLS the console reaches nodes at cluster-client-port, which answers MOVED."""
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text("s" * 32)
        first, second = (
            self.start("--cluster-enabled", "yes", "--cluster-secret-file", secret,
                       "--cluster-replicas", 0, "--cluster-port", servers.free_port(),
                       "--cluster-client-port", servers.free_port(), "--appendonly", "yes")
            for _ in range(2))
        for words in (["create"], ["add", f"127.0.0.1:{second.port}"]):
            subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(first.port),
                            *self.ca.cli_options(), "cluster", *words],
                           stdout=subprocess.DEVNULL, check=True, timeout=120)
        client = first.connect()
        self.addCleanup(client.close)
        populate(client.call)
        redirecting = int(client.call("CONFIG", "GET", "cluster-client-port")[1])
        query = ",".join(packed("USER.GET", "shop", user) for user in "123")
        for port in (first.port, redirecting):
            console = Console(self, port, to_nodes=self.ca.cli_options())
            rows = console.send("/api/any?" + query, authorization=console.log_in("admin").text)
            self.assertEqual(rows.text.count(packed("$argon2id$abc")), 3, rows.text)
        for user in range(40):
            client.call("SESSION.CREATE", "wiki", user)
        ticket, cursor, sessions = console.log_in("admin").text, None, []
        while cursor != "0":
            line = f"SESSION.SCAN wiki ALL CURSOR {cursor or 0}"
            [[[cursor, step]]] = json.loads(console.ask(ticket, line).text)
            cursor = base64.b64decode(cursor).decode()
            sessions += step
        self.assertEqual(len(sessions), 40)

    def test_console_falls_back_to_the_second_address_of_a_host_name(self):
        port, hosts = servers.free_port(), self.folder / "hosts"
        hosts.write_text("127.0.0.1 store.test\n127.0.0.2 store.test\n")
        # With --fork, unshare would not pass SIGTERM on.
        under = [*(word for word in own_spaces("--mount") if word != "--fork"), "sh", "-ec",
                 'mount --bind "$0" /etc/hosts; RESOLV_MULTI=on exec "$@"', hosts]
        first, second = (self.enterContext(servers.cloakroom("--bind", host, host=host, port=port))
                         for host in ("127.0.0.1", "127.0.0.2"))
        console = Console(self, port, to_nodes=["-h", "store.test"], under=under)
        self.assertEqual(console.log_in("default", "").status, 200)
        first.stop()
        self.assert_reaches(console, second)


if __name__ == "__main__":
    unittest.main()
