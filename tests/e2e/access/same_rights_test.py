"""For each command of the registry, a user with narrow rights gets the same answer on every path,
and learns nothing of other keys and namespaces."""

import contextlib
import re
import typing
import unittest

from clusters import Node, ShardsCase, is_level, nodes_of
from on_disk import wait_for
from resp import Connection, decode

NARROW = ("~mine*", "&mine*", "ns:mine", "+@all", "-@admin", "-flushall", "-flushdb", "-swapdb")
SECRET = b"secret"  # in each name and value that the user does not know
CALL = "return redis.pcall(unpack(ARGV))"
DENIED = re.compile(rb"-NOPERM|-ERR The user executing the script can't")
# Nobody may do these on that path.
NO_SUCH_PATH = re.compile(rb"not allowed (from script|inside)|inside MULTI|can not be nested|"
                          rb"CROSSSLOT This command spans|-EXECABORT")
Words = list[typing.Any]


def pairs(flat: list[typing.Any]) -> dict[bytes, typing.Any]:
    return dict(zip(flat[::2], flat[1::2]))


def words_of(argument: dict[bytes, typing.Any], names: dict[bytes, typing.Any]) -> Words:
    """The least that fits an argument of COMMAND DOCS."""
    if b"optional" in argument.get(b"flags", []):
        return []
    words = [argument[b"token"]] if b"token" in argument else []
    parts = [pairs(each) for each in argument.get(b"arguments", [])]
    kind = argument[b"type"]
    if kind in (b"oneof", b"block"):
        return words + [word for part in parts[:1 if kind == b"oneof" else None]
                        for word in words_of(part, names)]
    if kind == b"pure-token":
        return words
    return words + [names[b"key"] if kind == b"key" else names.get(argument[b"name"], 1)]


def all_commands(admin: Connection, names: dict[bytes, typing.Any]) -> list[Words]:
    commands = []
    for name, flat in pairs(admin.call("COMMAND", "DOCS")).items():
        subcommands = pairs(pairs(flat).get(b"subcommands", []))
        for full_name, docs in (subcommands or {name: flat}).items():
            commands.append([*full_name.split(b"|"),
                             *(word for each in pairs(docs).get(b"arguments", [])
                               for word in words_of(pairs(each), names))])
    return commands


class SameRightsTest(ShardsCase):
    def setUp(self) -> None:
        """Two shards. At the last node, the user `default` is narrow too."""
        self.nodes = [Node() for _ in range(4)]
        for node in self.nodes:
            self.addCleanup(self.end, node)
        first = self.nodes[0]
        first.start()
        self.create_cluster(first)
        self.add(first, self.nodes[1:3])
        self.nodes[3].start("--cluster-join", f"{first.host}:{first.link_port}",
                            "--user", "default", "on", "nopass", *NARROW)
        wait_for(lambda: is_level(first, 2))
        self.admin = self.connect(first)
        self.admin.call("ACL", "SETUSER", "admin", "on", ">pw", "~*", "&*", "+@all")
        self.admin.call("ACL", "SETUSER", "narrow", "on", ">pw", *NARROW)
        for node in self.nodes:
            wait_for(lambda: self.connect(node).raw("AUTH", "narrow", "pw") == b"+OK\r\n")
        self.admin.call("AUTH", "admin", "pw")  # the last node may be a primary
        self.admin.call("SESSION.POLICY", "default", "SET", "on-reuse", "revoke")

    def answers(self, words: Words, routed_by: typing.Any) -> dict[str, bytes]:
        """The reply on each path. Each has a connection of its own, which the command may spoil."""
        replies = {}
        for number, node in enumerate(self.nodes):
            login = ("AUTH", "narrow", "pw") if number < 3 else ("PING",)
            for path in ("direct", "repeated", "readonly", "multi", "script"):
                with contextlib.closing(node.connect()) as client:
                    client.call(*login)
                    if path == "readonly":
                        client.call("READONLY")
                    if path == "multi":
                        client.call("MULTI")
                    reply = client.raw(*(("EVAL", CALL, 1, routed_by) if path == "script" else ()),
                                       *words)
                    if reply == b"+QUEUED\r\n":
                        reply = client.raw("EXEC").removeprefix(b"*1\r\n")
                if not NO_SUCH_PATH.search(reply):
                    replies[f"{path} at node {number}"] = reply
        return replies

    def key_in_slot_of(self, name: bytes) -> str:
        """A key of the narrow user, with which a script runs where `name` is."""
        return "mine{%s}" % name.decode()

    def test_acl_checks_of_every_command_are_the_same_on_every_execution_path(self) -> None:
        token = self.admin.call("SESSION.CREATE", "other", "secret user",
                                "FIELDS", 1, "a", SECRET)[1]
        self.admin.call("SESSION.CREATE", "secret-namespace", "ana")
        self.admin.call("MSET", "other", SECRET, "mine", "own", "{other}secret", 1, SECRET, 1)
        self.assertEqual(self.admin.call("WAIT", 1, 10_000), 1)
        for node in self.nodes[:3]:
            self.connect(node).call("SUBSCRIBE", SECRET)
        slot = self.admin.call("CLUSTER", "KEYSLOT", "other")
        foreign = {b"key": "other", b"ns": "other", b"token": token, b"channel": "other",
                   b"shardchannel": "other", b"user": "other", b"pattern": "*", b"cursor": 0,
                   b"slot": slot, b"count": 100, b"script": "return 1"}
        commands = all_commands(self.admin, foreign)
        self.assertGreater(len(commands), 250)
        denied = 0
        for words in [*commands, ["info", "everything"], ["scan", 0, "COUNT", 100_000]]:
            with self.subTest(words):
                is_denied = self.admin.raw("ACL", "DRYRUN", "narrow", *words).startswith(b"$")
                denied += is_denied
                names_token = token in words
                key = self.key_in_slot_of(token if names_token else b"other")
                replies = self.answers(words, key)
                for path, reply in replies.items():
                    self.assertEqual(bool(DENIED.match(reply)), is_denied, (path, reply[:200]))
                    is_help = words[-1] in (b"help", b"session.help")
                    if words[0] not in (b"command", b"acl") and not is_help:
                        self.assertNotIn(SECRET, reply.replace(b"session.secret", b""), path)
                if names_token and not is_denied:
                    unknown = [b"x" * len(token) if word == token else word for word in words]
                    self.assertEqual(set(replies.values()),
                                     {self.log_in(self.nodes[0]).raw(*unknown)})
        self.assertGreater(denied, 120)
        self.assertEqual(self.admin.call("MGET", "other", SECRET), [SECRET, b"1"])
        self.assertEqual(pairs(self.admin.call("SESSION.GET", token))[b"version"], 1)

    def log_in(self, node: Node) -> Connection:
        client = self.connect(node)
        client.call("AUTH", "narrow", "pw")
        return client

    def test_key_listings_show_only_keys_that_the_acl_allows(self) -> None:
        self.admin.call("MSET", *(word for i in range(2000) for word in (f"{{t}}{i}", 1)))
        self.admin.call("SET", "mine{t}", 1)
        slot = self.admin.call("CLUSTER", "KEYSLOT", "t")
        shard = next(shard for shard in (0, 1)
                     if self.count_in(nodes_of(self.nodes, shard)[0], slot))
        client = self.log_in(nodes_of(self.nodes, shard)[0])
        self.assertEqual(client.call("KEYS", "*"), [b"mine{t}"])
        self.assertEqual(client.call("RANDOMKEY"), b"mine{t}")
        self.assertEqual(client.call("CLUSTER", "GETKEYSINSLOT", slot, 10), [b"mine{t}"])
        self.admin.call("SESSION.CREATE", "secret", "t")
        self.admin.call("ACL", "SETUSER", "narrow", "-keys", "-scan", "resetnamespaces")
        wait_for(lambda: client.raw("CLUSTER", "GETKEYSINSLOT", slot, 10).startswith(b"-NOPERM"))
        self.assertNotIn(SECRET, client.call("INFO", "sessions"))

    @staticmethod
    def count_in(node: Node, slot: int) -> int:
        return int(node.call("CLUSTER", "COUNTKEYSINSLOT", slot))

    def test_cross_shard_login_cannot_be_retried_from_another_namespace(self) -> None:
        for number in range(12):
            visitor = self.admin.call("SESSION.ANON", "other")[1]
            login = ["SESSION.ROTATE", visitor, "USER", f"user {number}"]
            token = self.admin.call(*login)[1]
            for path, reply in self.answers(login, self.key_in_slot_of(visitor)).items():
                self.assertRegex(reply, b"^-NOSESSION", path)
            self.assertRegex(self.admin.raw(*login, "NS", "mine"), b"^-NOSESSION")
            self.assert_reuse_has_arrived(number)
            self.assertIsNotNone(self.admin.call("SESSION.GET", token), "that was no reuse")

    def assert_reuse_has_arrived(self, number: int) -> None:
        """The user's own old token does end its session, in whichever shard."""
        own = self.log_in(self.nodes[0])
        visitor = own.call("SESSION.ANON", "mine")[1]
        token = own.call("SESSION.ROTATE", visitor, "USER", f"user {number}")[1]
        self.assertIsNone(own.call("SESSION.GET", visitor))
        wait_for(lambda: decode(own.raw("SESSION.GET", token)) is None)


if __name__ == "__main__":
    unittest.main()
