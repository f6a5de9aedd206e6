#!/usr/bin/env python3
"""The token of a login: nobody has it but who was told, and the key that makes it lies in one file
alone."""

import pathlib
import shutil
import signal
import stat
import unittest

import servers
from sessions.login_test import as_map
from on_disk import InFolder, kill, wait_for
from replicas import ReplicaCase, info
from resp import Connection, ReplyError

OTHER_KEY = "A new one was generated"


def ask_for_replicas(client: Connection, timeout_ms: int = 50) -> None:
    client.call("SESSION.POLICY", "web", "SET", "ack", "replicas 1", "ack-timeout-ms", timeout_ms)


def live(client: Connection) -> int:
    return as_map(client.call("SESSION.STATS", "web"))[b"live"]


def visitor(client: Connection) -> bytes:
    return as_map(client.call("SESSION.ANON", "web"))[b"token"]


class UndeliveredLogins(InFolder):
    def test_session_create_that_fails_with_noreplicas_leaves_no_session(self) -> None:
        client = self.start()
        ask_for_replicas(client)
        with self.assertRaisesRegex(ReplyError, "^NOREPLICAS .* then ended"):
            client.call("SESSION.CREATE", "web", "ana")
        client = self.restart()
        self.assertEqual(live(client), 0)

    def test_old_token_can_retry_and_log_out_after_an_unacknowledged_login(self) -> None:
        client = self.start()
        token = visitor(client)
        client.call("SESSION.POLICY", "web", "SET", "on-reuse", "revoke")
        ask_for_replicas(client)
        with self.assertRaises(ReplyError):
            client.call("SESSION.ROTATE", token, "USER", "ana")
        client.call("SESSION.POLICY", "web", "SET", "ack", "server")
        self.assertIsNone(client.call("SESSION.GET", token))
        with self.assertRaisesRegex(ReplyError, "^NOSESSION"):
            client.call("SESSION.ROTATE", token, "USER", "ana", "NS", "blog")
        made = as_map(client.call("SESSION.ROTATE", token, "USER", "ana"))
        self.assertIsNotNone(client.call("SESSION.GET", made[b"token"], "NS", "web"))
        self.assertEqual(client.call("SESSION.DESTROY", token), 1, "who logs out is logged out")
        self.assertEqual(live(client), 0)

    def test_unacknowledged_login_can_be_retried_after_a_crash(self) -> None:
        client = self.start()
        token = visitor(client)
        ask_for_replicas(client)
        for _ in range(2):
            with self.assertRaisesRegex(ReplyError, "^NOREPLICAS .* repeating the ROTATE"):
                client.call("SESSION.ROTATE", token, "USER", "ana")
            client = self.restart()
        client.call("SESSION.POLICY", "web", "SET", "ack", "server")
        made = [as_map(client.call("SESSION.ROTATE", token, "USER", "ana")) for _ in range(2)]
        self.assertEqual(made[0][b"token"], made[1][b"token"])
        session = as_map(client.call("SESSION.GET", made[0][b"token"]))
        self.assertEqual(session[b"user"], b"ana")
        self.assertEqual(as_map(client.call("SESSION.STATS", "web"))[b"reuse"], 0)


class KeyOfLogins(InFolder):
    def key(self) -> pathlib.Path:
        return pathlib.Path(self.folder, "login.key")

    def test_login_key_is_stored_only_in_its_own_file(self) -> None:
        client = self.start("--backup-dir", "backups")
        self.assertEqual(stat.S_IMODE(self.key().stat().st_mode), 0o600)
        secret = self.key().read_bytes()[12:44]
        client.call("SESSION.ROTATE", visitor(client), "USER", "ana")
        client.call("SAVE")
        client.call("BACKUP", "all.img")
        self.assertEqual(self.server.stop(), 0)
        held = [path for path in pathlib.Path(self.folder).rglob("*")
                if path.is_file() and secret in path.read_bytes()]
        self.assertEqual(held, [self.key()])

    def undelivered_login(self) -> bytes:
        """The token of a visitor whose login ended in NOREPLICAS; the server is gone."""
        client = self.start()
        token = visitor(client)
        ask_for_replicas(client)
        with self.assertRaises(ReplyError):
            client.call("SESSION.ROTATE", token, "USER", "ana")
        kill(self.server)
        return token

    def expect_spent(self, token: bytes) -> None:
        """No session is lost, and no token is told that leads nowhere."""
        client = self.start()
        self.assertEqual(live(client), 1)
        with self.assertRaisesRegex(ReplyError, "^NOSESSION"):
            client.call("SESSION.ROTATE", token, "USER", "ana")
        wait_for(lambda: OTHER_KEY in self.server.log())
        self.assertEqual(len(self.key().read_bytes()), 48)

    def test_sessions_survive_the_loss_of_the_login_key_file(self) -> None:
        token = self.undelivered_login()
        self.key().unlink()
        self.expect_spent(token)

    def test_sessions_survive_a_corrupt_login_key_file(self) -> None:
        token = self.undelivered_login()
        self.key().write_bytes(self.key().read_bytes()[:-1])
        self.expect_spent(token)

    def test_login_key_file_is_readable_only_by_its_owner(self) -> None:
        self.start()
        kill(self.server)
        self.key().chmod(0o644)
        self.start()
        self.assertEqual(stat.S_IMODE(self.key().stat().st_mode), 0o600)

    def test_login_key_file_is_not_written_without_persistence(self) -> None:
        client = self.start("--appendonly", "no", "--save", "")
        self.assertFalse(self.key().exists())
        made = as_map(client.call("SESSION.ROTATE", visitor(client), "USER", "ana"))
        self.assertIsNotNone(client.call("SESSION.GET", made[b"token"]))
        client.call("CONFIG", "SET", "appendonly", "yes")
        self.assertTrue(self.key().exists())
        self.assertNotIn(OTHER_KEY, self.server.log())


class OtherNodes(ReplicaCase):
    def test_promoted_replica_refuses_a_login_retry_instead_of_returning_a_bad_token(self) -> None:
        server, primary = self.start()
        _, replica = self.start()
        token = visitor(primary)
        ask_for_replicas(primary)
        with self.assertRaises(ReplyError):
            primary.call("SESSION.ROTATE", token, "USER", "ana")
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        kill(server)
        replica.call("REPLICAOF", "NO", "ONE")
        replica.call("SESSION.POLICY", "web", "SET", "ack", "server")
        self.assertEqual(live(replica), 1)
        with self.assertRaisesRegex(ReplyError, "^NOSESSION"):
            replica.call("SESSION.ROTATE", token, "USER", "ana")

    def test_failover_ends_sessions_whose_tokens_were_never_delivered(self) -> None:
        server, primary = self.start()
        other_server, other = self.start()
        self.follow(other, server.port)
        self.wait_level(primary, other)
        token = as_map(primary.call("SESSION.CREATE", "web", "ana"))[b"token"]
        anonymous = visitor(primary)
        primary.call("SESSION.POLICY", "web", "SET", "ack", "replicas 2", "ack-timeout-ms", 0)
        clients = [server.connect() for _ in range(4)]
        for client in clients:
            self.addCleanup(client.close)
        clients[0].send("SESSION.CREATE", "web", "bob")
        clients[1].send("SESSION.ROTATE", token)
        clients[2].send("SESSION.CREATE", "web", "eve")
        clients[3].send("SESSION.ROTATE", anonymous, "USER", "dan")
        wait_for(lambda: live(primary) == 4 and
                 all(primary.call("SESSION.GET", old) is None for old in (token, anonymous)))
        clients[2].close()
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        self.assertRegex(str(clients[0].read()), "^NOREPLICAS .* ended, .* 1 of 2 .* a failover")
        self.assertRegex(str(clients[1].read()), "^NOREPLICAS .* the ROTATE .* a failover")
        self.assertRegex(str(clients[3].read()), "^NOREPLICAS The session has ended.* a failover")
        wait_for(lambda: info(primary)["role"] == "slave" and info(other)["role"] == "master")
        other.call("SESSION.POLICY", "web", "SET", "ack", "server")
        self.assertEqual(live(other), 1)
        made = as_map(other.call("SESSION.ROTATE", token))
        self.assertEqual(as_map(other.call("SESSION.GET", made[b"token"]))[b"user"], b"ana")

    def test_failover_waits_for_logins_in_flight(self) -> None:
        server, primary = self.start()
        other_server, other = self.start()
        self.follow(other, server.port)
        self.wait_level(primary, other)
        ask_for_replicas(primary, 60_000)
        other_server.process.send_signal(signal.SIGSTOP)
        try:
            client = server.connect()
            self.addCleanup(client.close)
            client.send("SESSION.CREATE", "web", "ana")
            wait_for(lambda: live(primary) == 1)
            self.assertEqual(primary.call("FAILOVER"), b"OK")
        finally:
            other_server.process.send_signal(signal.SIGCONT)
        made = as_map(client.read())
        wait_for(lambda: info(other)["role"] == "master")
        self.assertIsNotNone(other.call("SESSION.GET", made[b"token"]))

    def test_new_token_cannot_be_derived_from_the_old_token_and_stolen_data_files(self) -> None:
        """Who has both has all but the key; the server itself would work out the rest for them."""
        server, client = self.start()
        token = visitor(client)
        ask_for_replicas(client)
        with self.assertRaises(ReplyError):
            client.call("SESSION.ROTATE", token, "USER", "ana")
        folder = f"{server.folder}/stolen"
        shutil.copytree(server.folder, folder,
                        ignore=shutil.ignore_patterns("login.key", "cloakroom.lock", "stolen"))
        with servers.cloakroom("--save", "", folder=folder) as thief:
            stolen = thief.connect()
            self.addCleanup(stolen.close)
            wait_for(lambda: info(stolen, "persistence")["loading"] == "0")
            self.assertEqual(live(stolen), 1)
            with self.assertRaisesRegex(ReplyError, "^NOSESSION"):
                stolen.call("SESSION.ROTATE", token, "USER", "ana")


if __name__ == "__main__":
    unittest.main()
