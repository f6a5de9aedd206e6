#!/usr/bin/env python3
"""What a released server has stored is there, whole, in today's: see tests/released."""

import contextlib
import hashlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
from collections.abc import Iterator
from typing import Any

import servers
from clusters import Node, ShardsCase, is_level
from on_disk import info, wait_for
from resp import Connection
from slow import slow

RELEASED = servers.ROOT / "tests" / "released"
USERS = [f"user{number}" for number in range(7)]
ANSWERS = {"data.tgz": "answers.json", "cluster.tgz": "cluster.json", "backup.tgz": "backup.json"}


def plain(value: Any) -> Any:
    """A reply as JSON has it; what it says of the present moment is left out."""
    if isinstance(value, bytes):
        long = len(value) > 1000
        return "sha256 " + hashlib.sha256(value).hexdigest() if long else value.decode("latin-1")
    if isinstance(value, list):
        return [plain(each) for each in value]
    if isinstance(value, dict):
        derived = [b"name"] if b"handle" in value else []
        return {plain(name): plain(each) for name, each in value.items()
                if name not in (b"reauth", b"at", b"reused", *derived)}
    return value


def questions(client: Connection, tokens: list[str]) -> list[list[str]]:
    """All that can be asked: of keys by their type, of sessions by their owners and tokens."""
    asked = [["SESSION.POLICY", "web"], ["SESSION.POLICY", "default"]]
    asked += [["SESSION.POLICY", "forum"], ["SESSION.POLICY", "app"], ["ACL", "USERS"]]
    asked += [["SESSION.RESUME", "app", secret.decode(), "PEEK"]
              for secret in client.call("LRANGE", "secrets", 0, -1)]
    asked += [["SESSION.GET", token, "NOTOUCH"] for token in tokens]
    asked += [["SESSION.LIST", "web", user, "COUNT", "100"] for user in USERS]
    asked += [["SESSION.ENDED", "web", user] for user in USERS]
    asked += [["SESSION.BLOCKED", "web", "USER", "eve"], ["SESSION.LIST", "wiki", "ana"]]
    asked += [["SESSION.LIST", "desk", "stays"], ["SESSION.ENDED", "desk", "gone"]]
    for number in map(str, range(1, 26)):
        asked += [[name, "web", number] for name in ("USER.GET", "FRIEND.LIST", "FRIEND.COUNT")]
        asked += [["USER.ID", "web", "unique:phone", f"+49{number}"]]
    reads = {b"string": ["GET"], b"hash": ["HGETALL"], b"set": ["SMEMBERS"],
             b"list": ["LRANGE", "0", "-1"], b"zset": ["ZRANGE", "0", "-1", "WITHSCORES"],
             b"stream": ["XRANGE", "-", "+"]}
    for db in range(16):
        client.call("SELECT", db)
        keys = sorted(client.call("KEYS", "*"))
        asked += [["SELECT", str(db)]] if keys else []
        for key in keys:
            name = key.decode("latin-1")
            read, *options = reads[client.call("TYPE", key)]
            asked += [[read, name, *options], ["PEXPIRETIME", name]]
            if name == "timed":
                asked += [["HPEXPIRETIME", name, "FIELDS", "2", "code", "stays"]]
            if read == "XRANGE":  # the last id and the counters outlive deleted entries
                asked += [["XINFO", "STREAM", name], ["XINFO", "GROUPS", name]]
            if name == "events":
                asked += [["XPENDING", name, "workers"]]
    return asked


def answer(client: Connection, words: list[str]) -> Any:
    reply = plain(client.call(*(word.encode("latin-1") for word in words)))
    if words[:2] == ["XINFO", "STREAM"]:  # the radix figures describe the memory, not the data
        return {name: value for name, value in reply.items() if not name.startswith("radix")}
    return sorted(reply) if words[0] == "SMEMBERS" else reply


def start_cluster(folder: str, running: contextlib.ExitStack) -> Node:
    """Starts the nodes of two shards, all at new addresses, as the manual says."""
    nodes: list[Node] = []
    for directory in sorted(pathlib.Path(folder).iterdir()):
        node = Node()
        shutil.rmtree(node.folder)
        node.folder = str(directory)
        join = ["--cluster-join", f"{nodes[0].host}:{nodes[0].link_port}"] if nodes else []
        node.start("--save", "", *join)
        running.enter_context(node.server)
        nodes.append(node)
    wait_for(lambda: is_level(nodes[0], 2))
    return nodes[0]


@contextlib.contextmanager
def serve(data: pathlib.Path) -> Iterator[Connection]:
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as running:
        with tarfile.open(data) as archive:
            archive.extractall(folder)
        if data.name == "cluster.tgz":
            client = start_cluster(folder, running).connect()
        elif data.name == "backup.tgz":
            server = running.enter_context(servers.cloakroom("--save", ""))
            subprocess.run([*servers.EMULATOR, servers.BUILD / "cloakroom-cli", "-p",
                            str(server.port), "backup", "restore", folder, "--with-sessions"],
                           check=True)
            client = server.connect()
        else:
            client = running.enter_context(servers.cloakroom("--save", "", folder=folder)).connect()
        running.callback(client.close)
        wait_for(lambda: info(client, "loading") == "0")
        client.call("HELLO", 3)
        yield client


class ReleasedTest(unittest.TestCase):
    maxDiff = 2000

    def test_data_written_by_each_earlier_release_loads_completely(self) -> None:
        stored = sorted(RELEASED.glob("*/*.tgz"))
        self.assertTrue(stored)
        for data in stored:
            with self.subTest(str(data.relative_to(RELEASED))), serve(data) as client:
                self.compare(client, json.loads(data.with_name(ANSWERS[data.name]).read_text()))

    def compare(self, client: Connection, answers: list) -> None:
        for words, stored in answers:
            found = answer(client, words)
            if isinstance(stored, dict) and isinstance(found, dict):  # a later one may know more
                found = {name: value for name, value in found.items() if name in stored}
            self.assertEqual(found, stored, words)


class StoredPolicy(ShardsCase):
    """A new node begins with today's default policy, which must not replace the stored one."""

    OLD = {"idle": 1800, "anon-idle": 600, "anon-abs": 86400, "history": 0}
    NEW = {"idle": 86400, "anon-idle": 86400, "anon-abs": 30 * 86400, "history": 7 * 86400}

    def unpack(self, name: str) -> str:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        with tarfile.open(RELEASED / "e37c607a" / name) as archive:
            archive.extractall(folder)
        return folder

    def serve(self, *arguments: Any, folder: str | None = None) -> servers.Server:
        server = self.enterContext(servers.cloakroom(*arguments, folder=folder))
        with contextlib.closing(server.connect()) as client:
            wait_for(lambda: info(client, "loading") == "0")
        return server

    def new_node(self) -> Node:
        self.addCleanup(self.end, node := Node())
        return node

    def check(self, server: Node | servers.Server, expected: dict[str, int]) -> None:
        """A cluster replies with an error if its shards disagree."""
        with contextlib.closing(server.connect()) as client:
            client.call("HELLO", 3)
            policy = plain(client.call("SESSION.POLICY", "unused"))
        self.assertEqual({name: policy[name] for name in expected}, expected)

    def test_new_replica_and_restored_server_keep_it_until_the_changelogs_command(self) -> None:
        self.check(self.serve(), self.NEW)
        folder = self.unpack("data.tgz")
        upgraded = self.serve(folder=folder)
        client = self.enterContext(contextlib.closing(upgraded.connect()))
        replica = self.serve("--replicaof", "127.0.0.1", upgraded.port)
        with contextlib.closing(replica.connect()) as follower:
            wait_for(lambda: b"master_link_status:up" in follower.call("INFO", "replication"))
        client.call("BACKUP", "old.img")
        restored = self.serve("--restore", f"{folder}/backups/old.img")
        for server in upgraded, replica, restored:
            self.check(server, self.OLD)
        changelog = (servers.ROOT / "CHANGELOG.md").read_text("utf-8")
        command, = re.findall(r"(?m)^ +cloakroom-cli (SESSION.POLICY default SET idle .*)",
                              changelog)
        client.call(*command.split())
        self.check(upgraded, self.NEW)

    @slow
    def test_new_shard_keeps_it(self) -> None:
        first = start_cluster(self.unpack("cluster.tgz"), self.enterContext(contextlib.ExitStack()))
        self.add(first, added := [self.new_node(), self.new_node()])
        wait_for(lambda: all(is_level(node, 3) for node in (first, *added)))
        self.check(added[0], self.OLD)

    @slow
    def test_recovered_cluster_keeps_it(self) -> None:
        node = self.new_node()
        node.start("--recover-from", *map(str, pathlib.Path(self.unpack("cluster.tgz")).iterdir()))
        wait_for(lambda: is_level(node, 1))
        self.check(node, self.OLD)

    @slow
    def test_backup_that_is_restored_into_a_new_cluster_keeps_it(self) -> None:
        node, _ = self.grow(2, 0)
        self.check(node, self.NEW)
        subprocess.run([*servers.EMULATOR, servers.BUILD / "cloakroom-cli", "-p", str(node.port),
                        "backup", "restore", self.unpack("backup.tgz")], check=True)
        self.check(node, self.OLD)


def record(program: str, data: str, release: str, tokens: list[str]) -> None:
    """Writes down what `program`, a released server, answers from `data`."""
    servers.BUILD = pathlib.Path(program).resolve().parent
    to = pathlib.Path(release) / pathlib.Path(data).name
    to.parent.mkdir(parents=True, exist_ok=True)
    if pathlib.Path(data).resolve() != to.resolve():
        shutil.copy(data, to)
    with serve(to) as client:
        answers = [[words, answer(client, words)] for words in questions(client, tokens)]
    lines = ",\n".join(json.dumps(each) for each in answers)
    to.with_name(ANSWERS[to.name]).write_text(f"[\n{lines}\n]\n")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--record"]:
        record(*sys.argv[2:5], sys.argv[5:])
    else:
        unittest.main()
