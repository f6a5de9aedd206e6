#!/usr/bin/env python3
"""A promoted replica stays a primary across restarts, until the operator makes it follow again."""

import pathlib
import re
import tempfile
import unittest

import servers
from on_disk import kill, wait_for
from replicas import ReplicaCase, info
from resp import ReplyError, send_all

PROMOTE = ("REPLICAOF", "NO", "ONE")
KEEPS_NOTHING = ("--appendonly", "no", "--save", "")


class PromotionTest(ReplicaCase):
    def setUp(self):
        self.old, self.primary = self.start()
        self.line = f"replicaof 127.0.0.1 {self.old.port}\n"
        self.option = ("--replicaof", f"127.0.0.1 {self.old.port}")
        self.begin("")

    def begin(self, text):
        """Makes a new directory, with `text` as the configuration file."""
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.file = pathlib.Path(self.folder, "cloakroom.conf")
        self.file.write_text(text)
        self.server = None

    def restart(self, *arguments, loaded=True):
        if self.server is not None:
            kill(self.server)
        port = servers.free_port()
        command = [str(servers.BUILD / "cloakroom-server"), str(self.file), "--port", str(port),
                   *map(str, arguments)]
        self.server = self.enterContext(servers.Server(command, port, self.folder, False))
        if loaded:
            wait_for(lambda: "Ready to accept connections" in self.server.log())
        client = self.server.connect()
        self.addCleanup(client.close)
        return client

    def promoted(self, *arguments, command=PROMOTE):
        client = self.restart(*arguments)
        wait_for(lambda: info(client)["master_link_status"] == "up")
        self.assertEqual(client.call(*command), b"OK")
        return client

    def assert_stays_primary(self, *arguments):
        for _ in range(2):
            client = self.restart(*arguments)
            self.assertEqual(info(client)["role"], "master")
        return client

    def test_an_ended_session_stays_ended(self):
        ended = self.primary.call("SESSION.CREATE", "web", "ana")[1]
        for text, arguments, command in ((self.line, (), PROMOTE),
                                         ("", self.option, ("SLAVEOF", "no", "one")),
                                         (self.line, (), ("PROMOTE", "ALL"))):
            with self.subTest(command):
                self.begin(text)
                client = self.promoted(*arguments, command=command)
                self.assertEqual(client.call("SESSION.DESTROY", ended), 1)
                later = client.call("SESSION.CREATE", "web", "bob")[1]
                client = self.assert_stays_primary(*arguments)
                self.assertIsNone(client.call("SESSION.GET", ended))
                self.assertIn(b"bob", client.call("SESSION.GET", later))

    def test_an_option_that_was_corrected_before_the_promotion_is_overridden_too(self):
        client = self.restart("--replicaof", f"127.0.0.1 {servers.free_port()}")
        client.call("REPLICAOF", "127.0.0.1", self.old.port)
        wait_for(lambda: info(client)["master_link_status"] == "up")
        client.call(*PROMOTE)
        self.assert_stays_primary(*self.option)

    def test_a_crash_just_after_the_first_sync_and_promotion_keeps_the_data(self):
        send_all(self.primary, [("SET", number, "%01000d" % number) for number in range(20_000)])
        self.promoted(*self.option)
        self.assertEqual(self.assert_stays_primary(*self.option).call("DBSIZE"), 20_000)

    def test_a_delayed_replica_keeps_out_what_it_has_skipped(self):
        arguments = (*self.option, "--replica-apply-delay", 3600)
        self.primary.call("SET", "a", 1)
        client = self.restart(*arguments)
        self.wait_level(self.primary, client)
        self.primary.call("FLUSHALL")
        wait_for(lambda: "flushes a database" in self.server.log())
        client.call("PROMOTE", "UNTIL", "FLUSH")
        self.assertEqual(self.assert_stays_primary(*arguments).call("GET", "a"), b"1")

    def test_a_migration_from_redis_is_not_repeated(self):
        redis = self.enterContext(servers.redis("--repl-diskless-sync-delay", 0))
        self.begin(f"replicaof 127.0.0.1 {redis.port}\n")
        self.promoted().call("SET", "a", 1)
        self.assertEqual(self.assert_stays_primary().call("GET", "a"), b"1")

    def test_the_command_in_the_log_makes_it_follow_for_good(self):
        self.promoted(*self.option)
        self.assertIn("To make it follow again", self.server.log())
        client = self.assert_stays_primary(*self.option)
        client.call(*re.search("To make it follow again, run (.*?),", self.server.log())[1].split())
        self.wait_level(self.primary, client)
        self.wait_level(self.primary, self.restart(*self.option))

    def test_an_option_that_is_changed_later_makes_it_follow(self):
        self.promoted(*self.option)
        other_server, other = self.start()
        self.wait_level(other, self.restart("--replicaof", f"127.0.0.1 {other_server.port}"))
        self.begin(self.line)
        self.promoted().call("CONFIG", "REWRITE")
        self.assert_stays_primary()
        self.assertNotIn("follow again", self.server.log())
        self.file.write_text(self.line)
        self.wait_level(self.primary, self.restart())

    def test_a_start_without_the_option_keeps_the_promotion(self):
        self.promoted(*self.option).call("SET", "own", 1)
        self.assert_stays_primary()
        self.assertEqual(self.assert_stays_primary(*self.option).call("GET", "own"), b"1")

    def test_config_rewrite_does_not_hand_the_role_back_to_the_command_line(self):
        for text in ("", self.line):
            self.begin(text)
            self.promoted(*self.option).call("CONFIG", "REWRITE")
            self.assert_stays_primary(*self.option)

    def test_a_line_that_was_written_after_the_start_is_overridden_too(self):
        client = self.restart()
        pathlib.Path(self.folder, "role.conf").write_text(self.line)
        self.file.write_text("include role.conf\n")
        self.follow(client, self.old.port)
        self.wait_level(self.primary, client)
        client.call(*PROMOTE)
        self.assert_stays_primary()

    def test_going_back_in_time_keeps_the_role(self):
        client = self.promoted(*self.option)
        client.call("SET", "a", 1)
        until = info(client)["master_repl_offset"]
        client.call("SET", "a", 2)
        client = self.restart(*self.option, "--recover-until", until)
        self.assertEqual(info(client)["role"], "master")
        self.assertEqual(self.assert_stays_primary(*self.option).call("GET", "a"), b"1")

    def test_it_is_a_primary_while_it_loads_and_can_be_told_to_follow(self):
        client = self.promoted(*self.option)
        client.call("EVAL", "for i = 1, 500000 do redis.call('SET', i, i) end", 0)
        client = self.restart(*self.option, loaded=False)
        self.assertEqual(info(client)["role"], "master")
        self.follow(client, self.old.port)
        self.wait_level(self.primary, client)
        self.wait_level(self.primary, self.restart(*self.option))

    def test_a_promotion_that_cannot_be_saved_is_refused(self):
        client = self.restart(*self.option)
        self.wait_level(self.primary, client)
        obstacle = pathlib.Path(self.folder, "replication.state.now.tmp")
        obstacle.mkdir()
        pathlib.Path(self.folder, "replication.state").unlink()  # or its spare would be used
        with self.assertRaisesRegex(ReplyError, "replication.state"):
            client.call(*PROMOTE)
        self.primary.call("SET", "a", 1)
        self.wait_level(self.primary, client)
        obstacle.rmdir()
        client.call(*PROMOTE)
        self.assert_stays_primary(*self.option)

    def test_a_server_without_persistence_keeps_its_role_if_it_can(self):
        arguments = (*self.option, *KEEPS_NOTHING)
        self.promoted(*arguments)
        self.assert_stays_primary(*arguments)
        self.begin("")
        pathlib.Path(self.folder, "replication.state.now.tmp").mkdir()
        self.assertEqual(self.promoted(*arguments).call("SET", "a", 1), b"OK")
        self.assertIn("a restart makes this node a replica again", self.server.log())


if __name__ == "__main__":
    unittest.main()
