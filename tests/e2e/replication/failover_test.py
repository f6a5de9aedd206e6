#!/usr/bin/env python3
"""FAILOVER with real processes: clients write on while the role of the primary goes round, replicas
are stopped and killed meanwhile, and no answered write is lost."""

import shutil
import signal
import tempfile
import threading
import unittest

import servers
from on_disk import kill, wait_for
from replicas import ReplicaCase, info
from resp import Connection, ReplyError
from slow import slow


class Writer(threading.Thread):
    """Counts in one key, wherever the primary is. Each answer must be one more than the last."""

    def __init__(self, key, ports):
        super().__init__(daemon=True)
        self.key = key
        self.ports = ports
        self.goes_on = True
        self.count = 0
        self.moves = 0
        self.problem = None

    def run(self):
        try:
            at = 0
            client = Connection(self.ports[at])
            while self.goes_on:
                try:
                    count = client.call("INCR", self.key)
                except ReplyError as error:
                    if not str(error).startswith("READONLY"):
                        raise
                    client.close()
                    at = (at + 1) % len(self.ports)
                    client = Connection(self.ports[at])
                    self.moves += 1
                    continue
                if count != self.count + 1:
                    raise AssertionError(f"{self.key} was {self.count}, and then {count}")
                self.count = count
            client.close()
        except Exception as problem:  # for the thread that looks after us
            self.problem = problem


class FailoverTest(ReplicaCase):
    def pair(self, *arguments):
        server, primary = self.start(*arguments)
        other_server, other = self.start(*arguments)
        self.follow(other, server.port)
        self.wait_level(primary, other)
        return server, primary, other_server, other

    @staticmethod
    def state(client):
        return info(client)["master_failover_state"]

    def ended(self, client, role):
        state = info(client)
        return state["master_failover_state"] == "no-failover" and state["role"] == role

    @slow
    def test_writers_lose_nothing_while_the_role_goes_round(self):
        servers = [self.start() for _ in range(3)]
        for _, client in servers[1:]:
            self.follow(client, servers[0][0].port)
        self.wait_level(servers[0][1], servers[1][1], servers[2][1])
        ports = [server.port for server, _ in servers]
        writers = [Writer(f"w{number}", ports) for number in range(4)]
        for writer in writers:
            writer.start()
        at = 0
        full_before = sum(int(info(client, "stats")["sync_full"]) for _, client in servers)
        for _ in range(9):
            done = [writer.count for writer in writers]
            wait_for(lambda: all(writer.problem or writer.count > before + 20
                                 for writer, before in zip(writers, done)))
            to = (at + 1) % len(servers)
            primary = servers[at][1]
            # It follows, perhaps by way of another, once the last move has come to it.
            self.follow_directly(servers[to][1], ports[at])
            wait_for(lambda: not self.refused(primary, "FAILOVER", "TO", "127.0.0.1", ports[to]))
            wait_for(lambda: self.ended(primary, "slave"))
            self.assertEqual(info(servers[to][1])["role"], "master")
            at = to
        wait_for(lambda: all(writer.problem or writer.moves >= 9 for writer in writers))
        for writer in writers:
            writer.goes_on = False
            writer.join()
            self.assertIsNone(writer.problem)
        primary = servers[at][1]
        others = [client for _, client in servers if client is not primary]
        self.wait_level(primary, *others)
        for writer in writers:
            self.assertEqual(primary.call("GET", writer.key), b"%d" % writer.count)
        for other in others:
            self.assert_equal(primary, other)
        full_after = sum(int(info(client, "stats")["sync_full"]) for _, client in servers)
        self.assertEqual(full_after, full_before, "who hands over goes on where it stands")

    def follow_directly(self, client, port):
        wait_for(lambda: info(client).get("master_link_status") == "up")
        if int(info(client)["master_port"]) != port:
            self.follow(client, port)

    def test_a_replica_that_does_not_catch_up(self):
        _, primary, other_server, other = self.pair()
        writer = Connection(self.port_of(primary))
        self.addCleanup(writer.close)
        other_server.process.send_signal(signal.SIGSTOP)
        try:
            primary.call("SET", "a", 1)
            self.assertEqual(primary.call("FAILOVER"), b"OK")
            self.assertEqual(self.state(primary), "waiting-for-sync")
            writer.send("SET", "a", 2)
            self.assertEqual(primary.call("GET", "a"), b"1", "reads go on, writes wait")
            with self.assertRaisesRegex(ReplyError, "not allowed while failing over"):
                primary.call("REPLICAOF", "NO", "ONE")
            self.assertEqual(primary.call("FAILOVER", "ABORT"), b"OK")
            self.assertEqual(writer.read(), b"OK")
            self.assertEqual(primary.call("FAILOVER", "TIMEOUT", 200), b"OK")
            self.assertEqual(writer.call("SET", "a", 3), b"OK", "it gives up by itself")
            self.assertTrue(self.ended(primary, "master"))
        finally:
            other_server.process.send_signal(signal.SIGCONT)
        self.wait_level(primary, other)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        self.assertEqual(other.call("GET", "a"), b"3")

    @slow
    def test_a_replica_that_does_not_answer(self):
        _, primary, other_server, other = self.pair()
        primary.call("SET", "a", 1)
        wait_for(lambda: primary.call("WAIT", 1, 100) == 1)
        other_server.process.send_signal(signal.SIGSTOP)
        try:
            self.assertEqual(primary.call("FAILOVER"), b"OK")
            self.assertEqual(primary.call("SET", "a", 2), b"OK", "it gives up by itself")
            self.assertTrue(self.ended(primary, "master"))
        finally:
            other_server.process.send_signal(signal.SIGCONT)
        self.wait_level(primary, other)
        self.assertEqual(info(other)["role"], "slave")

    def test_a_replica_that_is_killed(self):
        _, primary, other_server, _ = self.pair()
        other_server.process.send_signal(signal.SIGSTOP)
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        self.assertEqual(self.state(primary), "waiting-for-sync")
        kill(other_server)
        self.assertEqual(primary.call("SET", "a", 2), b"OK")
        self.assertTrue(self.ended(primary, "master"))

    def test_a_replica_that_does_not_let_the_primary_in(self):
        server, primary = self.start()
        other_server, other = self.start("--requirepass", "other")
        other.call("AUTH", "other")
        self.follow(other, server.port)
        self.wait_level(primary, other)
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("WAIT", 1, 0), 1)  # the replica has told its password's mark
        for user, password, reason in (("", "", "masterauth is not set"),
                                       ("", "wrong", "masterauth is not the replica's password")):
            primary.call("CONFIG", "SET", "masteruser", user, "masterauth", password)
            for target in ((), ("TO", "127.0.0.1", other_server.port)):
                self.assertIn(reason, primary.raw("FAILOVER", *target).decode())
        other.call("CONFIG", "SET", "requirepass", "")
        primary.call("CONFIG", "SET", "masterauth", "other")
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("WAIT", 1, 0), 1)
        self.assertIn(b"the replica has no password", primary.raw("FAILOVER"))
        self.assertTrue(self.ended(primary, "master"))
        other.call("CONFIG", "SET", "requirepass", "other")
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("WAIT", 1, 0), 1)
        self.wait_level(primary, other)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        self.assertEqual(info(primary)["master_port"], str(other_server.port))
        other.call("SET", "a", 2)
        self.wait_level(other, primary)

    def test_a_replica_that_lets_the_primary_in_is_chosen(self):
        server, primary = self.start()
        _, locked = self.start("--requirepass", "other")
        locked.call("AUTH", "other")
        _, other = self.start()
        for replica in (locked, other):
            self.follow(replica, server.port)
            self.wait_level(primary, replica)
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("WAIT", 2, 0), 2)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))

    def doubtful(self, *arguments):
        """A primary that was killed when it had just asked its replica, and has come back."""
        server, primary, other_server, other = self.pair(*arguments)
        self.write(primary, 1)
        wait_for(lambda: primary.call("WAIT", 1, 100) == 1)
        other_server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(other_server.process.send_signal, signal.SIGCONT)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.state(primary) == "failover-in-progress")
        kill(server)
        server, primary = self.start(*arguments, folder=server.folder)
        self.assertEqual(info(primary)["role"], "slave")
        self.assertEqual(self.state(primary), "failover-in-progress")
        with self.assertRaisesRegex(ReplyError, "^READONLY"):
            primary.call("SET", "a", 1)
        self.assertIn(f"127.0.0.1:{other_server.port} was asked to take over", server.log())
        return server, primary, other_server, other

    @slow
    def test_a_primary_that_is_killed_when_it_has_asked(self):
        for arguments in ((), ("--appendonly", "no")):
            _, primary, other_server, other = self.doubtful(*arguments)
            other_server.process.send_signal(signal.SIGCONT)
            wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
            self.assertGreater(other.call("DBSIZE"), 100)
            other.call("SET", "a", 2)
            self.wait_level(other, primary)
            self.assert_equal(other, primary)

    def test_a_primary_without_a_log_that_is_killed_when_it_has_asked_regains_its_sessions(self):
        no_log = ("--appendonly", "no")
        server, primary, other_server, other = self.pair(*no_log)
        token = primary.call("SESSION.CREATE", "web", "ana")[1]
        primary.call("SAVE")
        wait_for(lambda: primary.call("WAIT", 1, 100) == 1)
        other_server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(other_server.process.send_signal, signal.SIGCONT)
        primary.call("FAILOVER")
        wait_for(lambda: self.state(primary) == "failover-in-progress")
        kill(server)
        _, primary = self.start(*no_log, folder=server.folder)
        other_server.process.send_signal(signal.SIGCONT)
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        self.wait_level(other, primary)
        self.assertIsNotNone(primary.call("SESSION.GET", token))

    def test_a_person_may_decide_who_the_primary_is(self):
        for words in (("FAILOVER", "ABORT"), ("REPLICAOF", "NO", "ONE")):
            server, primary, _, _ = self.doubtful()
            self.assertEqual(primary.call(*words), b"OK")
            self.assertEqual(primary.call("SET", "a", 1), b"OK")
            kill(server)
            _, primary = self.start(folder=server.folder)
            self.assertEqual(primary.call("SET", "a", 2), b"OK", "nothing is left of it")
        _, primary, _, _ = self.doubtful()
        third_server, third = self.start()
        self.assertEqual(primary.call("REPLICAOF", "127.0.0.1", third_server.port), b"OK")
        self.wait_level(third, primary)
        self.assertTrue(self.ended(primary, "slave"))

    def test_the_new_roles_outlast_a_restart(self):
        server, primary = self.start()
        follows = ("--replicaof", f"127.0.0.1 {server.port}")
        other_server, other = self.start(*follows)
        self.wait_level(primary, other)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        other.call("SET", "a", 1)
        for one in (server, other_server):
            kill(one)
        server, primary = self.start(folder=server.folder, port=server.port)
        other_server, other = self.start(*follows, folder=other_server.folder,
                                         port=other_server.port)
        self.assertEqual(other.call("SET", "b", 2), b"OK")
        self.wait_level(other, primary)
        self.assertEqual(primary.call("MGET", "a", "b"), [b"1", b"2"])
        self.assertEqual(primary.call("CONFIG", "GET", "replicaof")[1],
                         f"127.0.0.1 {other_server.port}".encode())
        self.assertEqual(other.call("CONFIG", "GET", "replicaof")[1], b"")
        # Until a person says otherwise: now, or in the configuration.
        self.assertEqual(primary.call("REPLICAOF", "NO", "ONE"), b"OK")
        for one in (server, other_server):
            kill(one)
        _, primary = self.start(folder=server.folder, port=server.port)
        self.assertEqual(info(primary)["role"], "master")
        _, other = self.start("--replicaof", f"localhost {server.port}", folder=other_server.folder)
        self.wait_level(primary, other)

    def test_a_dump_file_from_before_gives_no_role(self):
        """A server without persistence loads the dump at each start, and still follows."""
        with servers.redis() as redis:
            theirs = redis.connect()
            theirs.call("SET", "old", 1)
            theirs.call("SAVE")
            theirs.close()
            folder = tempfile.mkdtemp(prefix="cloakroom-failover-")
            self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
            shutil.copy(f"{redis.folder}/dump.rdb", folder)
        keeps_nothing = ("--appendonly", "no", "--save", "")
        server, primary = self.start(*keeps_nothing, folder=folder)
        _, other = self.start(*keeps_nothing)
        self.follow(other, server.port)
        self.wait_level(primary, other)
        self.assertEqual(primary.call("FAILOVER"), b"OK")
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        other.call("DEL", "old")
        kill(server)
        _, primary = self.start(*keeps_nothing, folder=folder)
        self.wait_level(other, primary)
        self.assertEqual(info(primary)["role"], "slave")
        self.assertIsNone(primary.call("GET", "old"))

    def test_by_force_the_last_records_may_be_missing(self):
        server, primary, other_server, other = self.pair()
        other_server.process.send_signal(signal.SIGSTOP)
        primary.call("SET", "a", 1)
        self.assertEqual(primary.call("FAILOVER", "TO", "127.0.0.1", other_server.port, "FORCE",
                                      "TIMEOUT", 100), b"OK")
        wait_for(lambda: self.state(primary) == "failover-in-progress")
        other_server.process.send_signal(signal.SIGCONT)
        wait_for(lambda: self.ended(primary, "slave") and self.ended(other, "master"))
        self.wait_level(other, primary)
        self.assert_equal(other, primary)
        self.assertIn("Failover: ", server.log())


if __name__ == "__main__":
    unittest.main()
