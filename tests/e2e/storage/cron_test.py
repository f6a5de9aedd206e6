#!/usr/bin/env python3
"""Backups as scripts make them of a Redis: BGSAVE and a copy of dump.rdb, or redis-cli --rdb."""

import hashlib
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import unittest

import peers
import servers
from on_disk import InFolder, info, tool, wait_for
from replicas import dump
from resp import Connection
from slow import slow


def fill(client: Connection) -> None:
    draw = random.Random(1)
    client.call("SET", "text", "hello", "PX", 10**9)
    client.call("SET", "long", draw.randbytes(700_000))
    client.call("HSET", "small", "f", 1)
    client.call("HSET", "large", *range(4000))
    client.call("SADD", "numbers", 1, 2, 3)
    client.call("SADD", "members", *(f"m{i}" for i in range(1000)))


def session_name(token: bytes) -> str:
    return "session:" + hashlib.sha256(token).hexdigest()[:32]


class Cron(InFolder):
    def setUp(self) -> None:
        super().setUp()
        self.file = pathlib.Path(self.folder, "dump.rdb")

    def connect(self, server: servers.Server) -> Connection:
        client = self.enterContext(server).connect()
        self.addCleanup(client.close)
        wait_for(lambda: info(client, "loading") == "0")
        return client

    def copied(self, file: pathlib.Path) -> str:
        folder: str = self.enterContext(tempfile.TemporaryDirectory())
        shutil.copy(file, pathlib.Path(folder, "dump.rdb"))
        return folder

    def in_redis(self, file: pathlib.Path) -> Connection:
        return self.connect(servers.redis("--dir", self.copied(file)))

    def restored(self, file: pathlib.Path) -> Connection:
        return self.connect(servers.cloakroom("--restore-revoked", "no", folder=self.copied(file)))

    def background(self, client: Connection, *words: str) -> None:
        client.call(*words)
        wait_for(lambda: info(client, "rdb_bgsave_in_progress") == "0")

    def test_bgsave_finishes_only_when_the_rdb_file_is_complete(self) -> None:
        client = self.start()
        fill(client)
        client.call("MULTI")
        client.call("BGREWRITEAOF")  # an image that is under way does not stand for the file
        client.call("BGSAVE")
        self.background(client, "EXEC")
        self.assertEqual(info(client, "rdb_last_bgsave_status"), "ok")
        self.assertNotIn(b"cloakroom-image", self.file.read_bytes(), "there are only keys")
        self.assertEqual(dump(self.in_redis(self.file)), dump(client))
        self.assertEqual(dump(self.restored(self.file)), dump(client))

    def test_sessions_survive_a_round_trip_through_an_rdb_file(self) -> None:
        client = self.start()
        fill(client)
        client.call("SESSION.POLICY", "web", "SET", "max", 3)
        token, twin = (client.call("SESSION.CREATE", "web", "ana", "FIELDS", 1, "cart", 3)[1]
                       for _ in range(2))
        client.call("SET", session_name(twin), "a key of that name")
        client.call("SAVE")
        self.assertNotIn(token, self.file.read_bytes())
        self.assertEqual(self.in_redis(self.file).call("HGET", session_name(token), "cart"), b"3")
        again = self.restored(self.file)
        self.assertEqual(again.call("DEBUG", "DIGEST"), client.call("DEBUG", "DIGEST"))
        self.assertIn(b"ana", again.call("SESSION.GET", token))
        revoked = self.connect(
            servers.cloakroom("--restore", self.file, "--restore-revoked", "yes"))
        self.assertEqual(revoked.call("GET", "text"), b"hello")
        self.assertIsNone(revoked.call("SESSION.GET", token))

        folder = self.copied(self.file)
        os.truncate(pathlib.Path(folder, "dump.rdb"), self.file.stat().st_size - 1)
        code, said = tool(folder, "--port", servers.free_port())
        self.assertEqual(code, 1, said)
        self.assertEqual(sorted(os.listdir(folder)), ["cloakroom.lock", "dump.rdb"])

    def test_save_renames_an_rdb_file_written_by_redis_instead_of_overwriting_it(self) -> None:
        with servers.redis("--dir", self.folder) as redis:
            theirs = redis.connect()
            theirs.call("SET", "old", 1)
            theirs.call("SAVE")
            theirs.close()
        original = self.file.read_bytes()
        taken = pathlib.Path(self.folder, "dump.rdb.redis")
        taken.write_bytes(b"an earlier one")
        client = self.start("--save", "3600 1")
        self.background(client, "BGREWRITEAOF")
        self.assertEqual(self.file.read_bytes(), original, "nobody has asked for the file")
        wait_for(lambda: "stays unchanged until the first BGSAVE" in self.server.log())
        self.file.chmod(0o640)
        self.background(client, "BGSAVE")
        wait_for(lambda: "dump.rdb is an RDB file written by Redis: renamed to"
                 in self.server.log())
        client.call("SET", "new", 1)
        client = self.restart("--save", "3600 1")
        self.assertEqual(client.call("MGET", "old", "new"), [b"1", b"1"])
        self.background(client, "BGREWRITEAOF")  # each image renews the file
        self.assertEqual(self.in_redis(self.file).call("GET", "new"), b"1")
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o640, "a job may be of another user")
        self.assertEqual({path.name: path.read_bytes() for path in taken.parent.glob("dump.rdb.*")},
                         {"dump.rdb.redis": b"an earlier one", "dump.rdb.redis-2": original})

    def test_bgsave_writes_no_rdb_file_if_dbfilename_is_empty(self) -> None:
        self.background(self.start("--dbfilename", ""), "BGSAVE")
        self.assertFalse(self.file.exists())

    def test_bgsave_reports_an_error_if_the_rdb_file_cannot_be_written(self) -> None:
        client = self.start("--save", "3600 1")
        obstacle = pathlib.Path(self.folder, "dump.rdb.tmp")
        obstacle.mkdir()
        before = client.call("LASTSAVE")
        wait_for(lambda: int(client.call("TIME")[0]) > before)
        self.background(client, "BGSAVE")
        self.assertEqual(info(client, "rdb_last_bgsave_status"), "err")
        self.assertEqual(client.call("LASTSAVE"), before)
        self.assertIn(b"dump.rdb.tmp", client.raw("SAVE"))
        self.assertEqual(client.call("SET", "a", 1), b"OK", "the image is good")
        obstacle.rmdir()
        client.call("SAVE")
        self.assertEqual(info(client, "rdb_last_bgsave_status"), "ok")
        self.assertGreater(client.call("LASTSAVE"), before)

    def test_redis_cli_downloads_an_rdb_file(self) -> None:
        client = self.start()
        fill(client)
        file = pathlib.Path(self.folder, "fetched.rdb")
        subprocess.run(["redis-cli", "-p", str(self.server.port), "--rdb", file], check=True,
                       capture_output=True, timeout=60)
        self.assertEqual(dump(self.in_redis(file)), dump(client))

    @unittest.skipUnless(peers.programs(), "needs Redis 8 or Valkey 9 in CLOAKROOM_PEERS")
    def test_rdb_files_with_hash_field_expiry_load_in_redis_and_valkey(self) -> None:
        client = self.start()
        peers.Load(1, expires=False).write(client, 2000)
        client.call("SELECT", 0)
        fill(client)
        client.call("HSET", "untimed", *range(4000))
        for key, field in (("small", "f"), ("large", 0)):
            client.call("HPEXPIREAT", key, peers.FAR_MS, "FIELDS", 1, field)
        for program in peers.programs():
            dialect = program.name.removesuffix("-server")
            client.call("CONFIG", "SET", "rdb-dialect", dialect)
            subprocess.run([program.with_name(f"{dialect}-cli"), "-p", str(self.server.port),
                            "--rdb", self.file], check=True, capture_output=True, timeout=60)
            theirs = self.connect(peers.start(program, "--dir", self.copied(self.file)))
            self.assertEqual(peers.differences(peers.contents(client), peers.contents(theirs)), {})

    @slow
    def test_sync_sends_a_consistent_snapshot_even_after_another_download_is_aborted(self) -> None:
        client = self.start("--appendonly", "no")
        token = client.call("SESSION.CREATE", "web", "ana")[1]
        client.call("SET", "long", random.Random(1).randbytes(20 << 20))  # more than sockets hold
        digest = client.call("DEBUG", "DIGEST")
        leaves, stays = self.server.connect(), self.server.connect()
        self.assertIn(b"needs REPLCONF capa eof", leaves.raw("SYNC"))
        for each in (leaves, stays):
            each.call("REPLCONF", "capa", "eof")
        leaves.send("SYNC")
        leaves.socket.recv(1)
        stays.send("SYNC")
        leaves.close()
        with stays.socket, stays.socket.makefile("rb") as stream:
            mark = stream.readline().removeprefix(b"$EOF:").strip()
            client.call("FLUSHALL")
            self.file.write_bytes(stream.read().removesuffix(mark))
        self.assertEqual(self.restored(self.file).call("DEBUG", "DIGEST"), digest)
        theirs = self.in_redis(self.file)
        self.assertEqual(theirs.call("HGET", session_name(token), "@user"), b"ana")

    def test_redis_replica_is_refused_with_an_explanation(self) -> None:
        self.start().call("SET", "ours", 1)
        redis = servers.redis()
        theirs = self.connect(redis)
        theirs.call("SET", "theirs", 1)
        theirs.call("REPLICAOF", "127.0.0.1", self.server.port)
        wait_for(lambda: "aborted replication with an error: ERR A Redis cannot be a replica"
                 in redis.log())
        self.assertIn(b"master_link_status:down", theirs.call("INFO", "replication"))
        self.assertEqual(theirs.call("KEYS", "*"), [b"theirs"])


if __name__ == "__main__":
    unittest.main()
