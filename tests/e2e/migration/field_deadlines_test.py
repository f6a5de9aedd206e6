#!/usr/bin/env python3
"""Deadlines of hash fields: on disk, on replicas, in dump files, and beside Redis 8.

The comparisons with Redis 8 and Valkey 9 run if CLOAKROOM_PEERS names them; see peers.py.
"""

import os
import pathlib
import random
import tempfile
import typing
import unittest

import peers
import servers
from migration.copy_out_test import status
from on_disk import InFolder, tool, wait_for
from peers import FAR_MS, Command, contents, send_all
from resp import Connection, ReplyError

SEEDS = int(os.environ.get("CLOAKROOM_TEST_SEEDS", 1))


def fill(client: Connection) -> peers.Contents:
    """Stores a small, a wide and a large hash. Returns what the server holds."""
    many = [f"f{i}" for i in range(2000)]
    for command in [
            ("HSET", "small", "user", "ana", "csrf", "t0ken"),
            ("HPEXPIREAT", "small", FAR_MS, "FIELDS", 1, "csrf"),
            ("PEXPIREAT", "small", FAR_MS + 5),
            ("HSETEX", "wide", "PXAT", FAR_MS + 1, "FIELDS", 1, "page", "x" * 1000),
            ("HSET", "large", *(word for name in many for word in (name, "v" * 50))),
            ("HPEXPIREAT", "large", FAR_MS + 2, "FIELDS", 1000, *many[::2]),
            ("HPERSIST", "large", "FIELDS", 1, "f0")]:
        client.call(*command)
    held = contents(client)
    assert held["0 small"] == ["hash", FAR_MS + 5, [["csrf", "t0ken", FAR_MS], ["user", "ana", -1]]]
    client.call("SELECT", 0)
    return held


class OnOurServers(InFolder):
    def test_field_ttls_survive_a_crash_and_reach_a_replica(self) -> None:
        held = fill(self.start())
        client = self.restart()
        self.assertEqual(contents(client), held, "from the log")
        client.call("SAVE")
        client = self.restart()
        self.assertEqual(contents(client), held, "from an image")
        with servers.cloakroom("--replicaof", f"127.0.0.1 {self.server.port}") as replica:
            copy = replica.connect()
            self.addCleanup(copy.close)
            wait_for(lambda: b"master_link_status:up" in copy.call("INFO", "replication"))
            client.call("HSETEX", "codes", "PX", 1, "FIELDS", 1, "sms", "123456")
            client.call("HSETEX", "later", "PXAT", FAR_MS, "FIELDS", 1, "f", "v")
            self.assertEqual(client.call("WAIT", 1, 30_000), 1)
            wait_for(lambda: b"expired_subkeys:1\r" in copy.call("INFO", "stats"))
            self.assertEqual(contents(copy), contents(client))
            self.assertEqual(copy.call("DEBUG", "DIGEST"), client.call("DEBUG", "DIGEST"))

    def test_field_expiry_publishes_an_event_without_a_read(self) -> None:
        client = self.start("--notify-keyspace-events", "Khg")
        listener = self.server.connect()
        self.addCleanup(listener.close)
        listener.call("SUBSCRIBE", "__keyspace@0__:h")
        client.call("HSETEX", "h", "PX", 20, "FIELDS", 1, "code", "123456")
        self.assertEqual([listener.read()[2] for _ in range(4)],
                         [b"hset", b"hexpire", b"hexpired", b"del"])
        self.assertEqual(client.call("DBSIZE"), 0)

    def test_copy_out_never_drops_field_ttls_for_an_older_redis(self) -> None:
        servers.need_model()
        client = self.start()
        with servers.redis() as old:
            client.call("COPYOUT", "START", f"redis://127.0.0.1:{old.port}")
            client.call("HSETEX", "h", "PXAT", FAR_MS, "FIELDS", 1, "code", "123456")
            wait_for(lambda: "use Redis 7.4 or Valkey 9" in str(status(client)))
            other = old.connect()
            self.addCleanup(other.close)
            self.assertEqual(other.call("EXISTS", "h"), 0)


def draw_command(rng: random.Random, may_be_wrong: bool) -> Command:
    """A command whose reply does not depend on the clock. Some have a wrong or a missing word."""
    def one(*choices: typing.Any) -> typing.Any:
        return rng.choice(choices)

    key, names = one("h", "h", "g", "text"), rng.choices("abcd", k=rng.randint(1, 3))
    fields = ("FIELDS", len(names), *names)
    pairs = [word for name in names for word in (name, one(1, 2, "x"))]
    at = one(0, 1, *range(FAR_MS, FAR_MS + 3000, 500))
    rule = one((), (), ("NX",), ("xx",), ("GT",), ("LT",))
    expiry = one((), ("PXAT", at), ("EXAT", at // 1000), ("EX", 0), ("px", 0))
    words = list(one(
        ("HSET", key, *pairs), ("HSET", key, *pairs), ("HINCRBY", key, names[0], 1),
        ("HINCRBYFLOAT", key, names[0], "0.5"), ("HSETNX", key, *pairs[:2]), ("HDEL", key, *names),
        ("HPEXPIREAT", key, at, *rule, *fields), ("HEXPIREAT", key, at // 1000, *rule, *fields),
        (one("HEXPIRE", "HPEXPIRE"), key, 0, *rule, *fields), ("HPERSIST", key, *fields),
        (one("HEXPIRETIME", "HPEXPIRETIME"), key, *fields), ("HGETDEL", key, *fields),
        ("HGETEX", key, *one(expiry, expiry, ("PERSIST",)), *fields), ("HLEN", key),
        ("HSETEX", key, *one((), ("FNX",), ("FXX",)), *one(expiry, expiry, ("KEEPTTL",)),
         *fields[:2], *pairs), ("COPY", "h", "g", "REPLACE")))
    if may_be_wrong and "FIELDS" in words and rng.random() < 0.2:
        place = rng.randrange(2, len(words))
        words[place:place + 1] = one([], [0], [-1], ["what"], [2 ** 46], [2 ** 63 - 1])
    return tuple(words)


def shown(replies: list[typing.Any]) -> list[typing.Any]:
    return [str(reply) if isinstance(reply, ReplyError) else reply for reply in replies]


@unittest.skipUnless(peers.programs(), "needs Redis 8 or Valkey 9 in CLOAKROOM_PEERS")
class BesideTheirs(InFolder):
    def connect(self, server: servers.Server) -> Connection:
        client = server.connect()
        self.addCleanup(client.close)
        return client

    def play(self, server: servers.Server, commands: list[Command]) -> list[typing.Any]:
        """The reply to each command, with the events that it has caused."""
        client = self.connect(server)
        send_all(client, [("HELLO", 3), ("FLUSHALL",), ("SET", "text", 1),
                          ("CONFIG", "SET", "notify-keyspace-events", "KAn")])
        listener = self.connect(server)
        listener.call("PSUBSCRIBE", "*")
        replies = send_all(client, [each for command in commands
                                    for each in (command, ("PUBLISH", "end", "end"))])[::2]
        return [(command, reply, list(iter(lambda: listener.read()[3], b"end")))
                for command, reply in zip(commands, shown(replies))]

    def test_field_ttl_replies_and_events_match_redis(self) -> None:
        self.start()
        for program in peers.programs():
            if program.name != "redis-server":
                continue
            with peers.start(program) as redis:
                # Later Redis versions word the same errors differently.
                has_our_errors = b"redis_version:8.0." in self.connect(redis).call("INFO")
                for seed in range(SEEDS):
                    rng = random.Random(seed)
                    commands = [draw_command(rng, has_our_errors) for _ in range(5000)]
                    for ours, theirs in zip(self.play(self.server, commands),
                                            self.play(redis, commands)):
                        self.assertEqual(ours, theirs, f"{program}, seed {seed}")

    def test_field_ttls_move_to_and_from_redis_in_dumps_and_rdb_files(self) -> None:
        for program in peers.programs():
            dialect = ("--rdb-dialect", program.name.split("-")[0])
            with self.subTest(program), tempfile.TemporaryDirectory() as folder:
                client = self.start(*dialect, folder=folder)
                held = fill(client)
                payloads = {key: client.call("DUMP", key) for key in client.call("KEYS", "*")}
                self.server.stop()
                path = pathlib.Path(folder, "back.rdb")
                self.assertEqual(tool(folder, *dialect, "--export-rdb", path)[0], 0)
                with peers.start(program, "--dir", folder, "--dbfilename", path.name) as theirs, \
                        servers.cloakroom() as ours:
                    peer, back = self.connect(theirs), self.connect(ours)
                    wait_for(lambda: b"\nloading:0" in peer.call("INFO"))
                    self.assertEqual(contents(peer), held, "from the file")
                    peer.call("SELECT", 0)
                    for key, payload in payloads.items():
                        until = max(peer.call("PEXPIRETIME", key), 0)
                        peer.call("RESTORE", key, until, payload, "REPLACE", "ABSTTL")
                        back.call("RESTORE", key, until, peer.call("DUMP", key), "ABSTTL")
                    self.assertEqual(contents(back), held, "by DUMP and RESTORE")


if __name__ == "__main__":
    unittest.main()
