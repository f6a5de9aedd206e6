"""Connections get past dead addresses and dead nodes."""

import contextlib
import socket
import subprocess
import unittest

import servers
from certificates import TlsCase
from on_disk import kill, wait_for
from replicas import info
from slow import slow

PRELOAD = ("env", f"LD_PRELOAD={servers.BUILD / 'two_addresses.so'}")


class ServersCase(unittest.TestCase):
    def start(self, *arguments, **options):
        server = servers.cloakroom(*arguments, **options)
        self.addCleanup(server.stop)
        return server, self.enterContext(contextlib.closing(server.connect()))


class DeadFirstAddressTest(ServersCase):
    def setUp(self):
        self.port = self.start("--bind", "127.0.0.1")[0].port
        self.first = ("127.0.0.2", self.port)

    def check(self, *options):
        command = [*PRELOAD, servers.BUILD / "cloakroom-cli", "-h", "two.test", "-p", self.port]
        self.assertIn(b"PONG", subprocess.check_output([*map(str, command), "PING"], timeout=60))
        _, replica = self.start("--replicaof", "two.test", self.port, *options, under=PRELOAD)
        wait_for(lambda: info(replica).get("master_link_status") == "up")

    def test_connect_tries_the_next_address_if_the_first_refuses(self):
        self.check()

    def test_connect_tries_the_next_address_if_the_first_drops_packets(self):
        with socket.create_server(self.first, backlog=0), socket.create_connection(self.first):
            self.check()

    @slow
    def test_connect_tries_the_next_address_if_the_first_never_responds(self):
        with socket.create_server(self.first):
            self.check("--repl-timeout", 2)


class ReconnectingClientTest(ServersCase):
    def setUp(self):
        self.nodes, self.admins = zip(*(self.start() for _ in range(2)))
        for number, admin in enumerate(self.admins):
            admin.call("SELECT", 1)
            admin.call("SET", "node", number)
            admin.call("CONFIG", "SET", "requirepass", "secret")
        self.tool = self.enterContext(subprocess.Popen(
            [servers.BUILD / "link_tool", *(str(node.port) for node in self.nodes)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assertEqual(self.call("SELECT 1"), "OK")
        self.assertEqual(self.call("GET node"), "0")

    def call(self, line, meanwhile=lambda: None):
        print(line, file=self.tool.stdin, flush=True)
        meanwhile()
        return self.tool.stdout.readline().strip()

    def test_client_restores_its_account_and_database_after_reconnecting(self):
        kill(self.nodes[0])
        self.assertEqual(self.call("SET node new GET"), "1")
        kill(self.nodes[1])
        self.assertIn("cannot connect", self.call("GET node"))

    def test_client_retries_a_write_on_the_next_server_if_it_reaches_a_replica(self):
        self.admins[0].call("REPLICAOF", "127.0.0.1", servers.free_port())
        self.assertEqual(self.call("SET node new GET"), "1")

    def test_client_restores_hello_authentication_after_reconnecting(self):
        for admin in self.admins:
            admin.call("ACL", "SETUSER", "app", "on", ">word", "+@all")
        self.call("HELLO 2 SETNAME auth AUTH app word")
        kill(self.nodes[0])
        self.assertEqual(self.call("ACL WHOAMI"), "app")

    @slow
    def test_client_retries_a_timed_out_read_on_the_next_server(self):
        self.admins[0].call("CLIENT", "PAUSE", 600_000)
        self.assertEqual(self.call("GET node"), "1")
        kill(self.nodes[0])

    def test_client_does_not_retry_a_write_whose_reply_was_lost(self):
        def kill_when_blocked():
            wait_for(lambda: info(self.admins[0], "clients")["blocked_clients"] == "1")
            kill(self.nodes[0])
        self.admins[1].call("RPUSH", "jobs", "kept")
        self.assertIn("connection lost", self.call("BLPOP jobs 0", kill_when_blocked))
        self.assertEqual(self.call("LPOP jobs"), "kept")

    def test_client_does_not_continue_a_transaction_on_a_new_connection(self):
        self.call("WATCH node")
        kill(self.nodes[0])
        for line in ("GET node", "MULTI", "SET node new", "EXEC"):
            self.assertIn("connection lost", self.call(line))
        self.assertEqual(self.call("GET node"), "1")


class ReconnectingOverTlsTest(TlsCase):
    def test_client_repeats_the_tls_handshake_and_auth_after_reconnecting(self):
        nodes = [self.start("--requirepass", "secret", "--tls-auth-clients", "no") for _ in "ab"]
        with subprocess.Popen(["env", f"LINK_CA_FILE={self.ca.cert}",
                               servers.BUILD / "link_tool", *(str(node.port) for node in nodes)],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tool:
            for node in nodes:
                print("SET key value NX", file=tool.stdin, flush=True)
                self.assertEqual(tool.stdout.readline(), "OK\n")
                node.stop()


if __name__ == "__main__":
    unittest.main()
