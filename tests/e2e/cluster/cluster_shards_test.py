"""Clusters of several shards: any node answers for all of them, and slots move under load."""

import collections
import random
import subprocess
import threading
import typing
import unittest

from clusters import Node, ShardsCase, is_level, is_whole, shard_of
from on_disk import wait_for
from resp import Connection, ReplyError, encode
from slow import slow


class Site(threading.Thread):
    """A client of one node. It notes every error, and every value that is not the last it wrote."""

    def __init__(self, node: Node, name: str) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.label = name
        self.faults: collections.Counter[str] = collections.Counter()
        self.done = 0
        self.ends = threading.Event()

    def run(self) -> None:
        client = self.node.connect()
        draw = random.Random(self.label)
        written: dict[str, bytes] = {}
        tokens: list[tuple[bytes, str]] = []
        while not self.ends.is_set():
            key = f"{self.label}:{draw.randrange(500)}"
            try:
                self.use(client, draw, key, written, tokens)
            except ReplyError as error:
                self.faults[str(error)] += 1
            self.done += 1
        client.close()

    def use(self, client: Connection, draw: random.Random, key: str, written: dict[str, bytes],
            tokens: list[tuple[bytes, str]]) -> None:
        choice = draw.random()
        if choice < 0.4:
            value = b"%d" % self.done
            client.call("SET", key, value)
            written[key] = value
        elif choice < 0.8:
            found = client.call("GET", key)
            if found != written.get(key):
                self.faults[f"{key} is {found!r}, not {written.get(key)!r}"] += 1
        elif choice < 0.9 or not tokens:
            visitor = client.call("SESSION.ANON", "web", "FIELDS", 1, "cart", key)[1]
            user = f"user of {key}"
            tokens.append((client.call("SESSION.ROTATE", visitor, "USER", user)[1], user))
        else:
            token, user = draw.choice(tokens)
            session = client.call("SESSION.GET", token)
            if session is None or user.encode() not in session:
                self.faults[f"the session of {user} is {session!r}"] += 1

    def end(self) -> collections.Counter[str]:
        self.ends.set()
        self.join()
        return self.faults


class ShardsTest(ShardsCase):
    def test_multi_key_commands_cover_all_shards_from_any_node(self) -> None:
        nodes = self.grow(3, 0)
        first, second, third = (self.connect(node) for node in nodes)
        names = [f"key:{i}" for i in range(300)]
        first.call("MSET", *(word for name in names for word in (name, name.upper())))
        self.assertEqual(second.call("MGET", *names, "none"),
                         [name.upper().encode() for name in names] + [None])
        for client in (first, second, third):
            self.assertEqual(client.call("DBSIZE"), 300)
            self.assertEqual(client.call("EXISTS", *names, "none"), 300)
            self.assertEqual(sorted(client.call("KEYS", "*")), sorted(n.encode() for n in names))
            self.assertEqual(self.scanned(client), {name.encode() for name in names})
        self.assertEqual(third.call("DEL", *names[:100]), 100)
        self.assertEqual(third.call("UNLINK", *names[50:110]), 10)
        self.assertEqual(second.call("TOUCH", *names), 190)
        self.assertEqual(first.call("FLUSHALL"), b"OK")
        self.assertEqual(second.call("DBSIZE"), 0)

    @staticmethod
    def scanned(client: Connection) -> set[bytes]:
        found: set[bytes] = set()
        cursor = 0
        while True:
            reply = client.call("SCAN", cursor, "COUNT", 50)
            found.update(reply[1])
            cursor = int(reply[0])
            if cursor == 0:
                return found
            if cursor >= 1 << 53:
                raise AssertionError(f"cursor {cursor} is no double")

    @slow
    def test_cross_shard_pipeline_replies_arrive_in_request_order(self) -> None:
        nodes = self.grow(3, 0)
        client = self.connect(nodes[0])
        names = [f"key:{i}" for i in range(30)]
        client.call("MSET", *(word for name in names for word in (name, name)))
        requests: list[tuple[str, ...]] = []
        wanted: list[typing.Any] = []
        for i, name in enumerate(names):
            requests += [("GET", name), ("MGET", *names[:i]), ("PUBLISH", "nobody", "x"), ("PING",)]
            wanted += [name.encode(), [each.encode() for each in names[:i]], 0, b"PONG"]
        requests = [each for each in requests if each != ("MGET",)]
        wanted = [each for each in wanted if each != []]
        for _ in range(20):
            client.send_bytes(b"".join(encode(words) for words in requests))
            self.assertEqual([client.read() for _ in wanted], wanted)
        with self.assertRaisesRegex(ReplyError, "wrong number of arguments"):
            client.call("MSET", "key:1", "x", "key:2")

    @slow
    def test_replica_reads_forward_keys_of_other_shards(self) -> None:
        nodes = self.grow(4, 1)
        names = [f"key:{i}" for i in range(50)]
        nodes[0].call("MSET", *(word for name in names for word in (name, name)))
        for node in nodes:
            node.call("CONFIG", "SET", "replica-reads", "yes")
            client = self.connect(node)
            for name in names:
                wait_for(lambda: client.call("GET", name) == name.encode())
            self.assertEqual(client.call("MGET", *names), [name.encode() for name in names])
            self.assertEqual(client.call("DBSIZE"), 50)

    @slow
    def test_logins_succeed_while_a_replica_is_down(self) -> None:
        nodes = self.grow(4, 1)
        replica = next(node for node in nodes for each in node.status()["nodes"]
                       if each["port"] == node.port and each["role"] == "replica")
        replica.kill()
        client = self.connect(next(node for node in nodes if node is not replica))
        for i in range(20):
            visitor = client.call("SESSION.ANON", "web")[1]
            token = client.call("SESSION.ROTATE", visitor, "USER", f"user {i}")[1]
            self.assertIsNotNone(client.call("SESSION.GET", token))

    def test_transaction_keys_must_be_in_one_slot(self) -> None:
        nodes = self.grow(2, 0)
        client = self.connect(nodes[0])
        client.call("MULTI")
        client.call("SET", "{a}1", 1)
        client.call("INCR", "{a}1")
        self.assertEqual(client.call("EXEC"), [b"OK", 2])
        client.call("MULTI")
        client.call("SET", "a", 1)
        client.call("SET", "b", 1)
        with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
            client.call("EXEC")
        with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
            client.call("MSETNX", "a", 1, "b", 1)
        client.call("MULTI")
        client.call("RENAME", "{a}1", "b")
        with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
            client.call("EXEC")
        self.assertIsNone(client.call("GET", "a"))
        owners = {slot: entry[2][1] for entry in client.call("CLUSTER", "SLOTS")
                  for slot in range(entry[0], entry[1] + 1)}
        here, elsewhere = {owners[client.call("CLUSTER", "KEYSLOT", key)]: key
                           for key in range(100)}.values()
        for node in nodes:  # a null would have the client try again for ever
            watcher = self.connect(node)
            for words in (("WATCH", here), ("MULTI",), ("GET", elsewhere)):
                watcher.call(*words)
            with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
                watcher.call("EXEC")
        client.call("WATCH", "{a}1")
        client.call("MULTI")
        client.call("GET", "{a}1")
        self.assertEqual(client.call("EXEC"), [b"2"])

    def test_publish_reaches_subscribers_on_every_node(self) -> None:
        nodes = self.grow(4, 1)
        listeners = [self.connect(node) for node in nodes]
        for listener in listeners:
            listener.call("SUBSCRIBE", "news")
        for i, node in enumerate(nodes):
            node.call("PUBLISH", "news", f"from {i}")
            for listener in listeners:
                self.assertEqual(listener.read(), [b"message", b"news", f"from {i}".encode()])

    @slow
    def test_transactions_and_scripts_publish_to_every_node(self) -> None:
        nodes = self.grow(4, 1)
        listeners = [self.connect(node) for node in nodes]
        for listener in listeners:
            listener.call("SUBSCRIBE", "news")
        client = self.connect(nodes[0])

        def is_heard() -> bool:
            """Whether each primary has heard of each subscriber."""
            client.call("EVAL", "return redis.call('PUBLISH', 'news', 'probe')", 0)
            client.call("PUBLISH", "news", "end")
            heard = [self.until_end(listener) for listener in listeners]
            return all(each == [b"probe"] for each in heard)
        wait_for(is_heard)
        client.call("MULTI")
        client.call("SET", "a", 1)
        client.call("PUBLISH", "news", "from exec")
        client.call("EXEC")
        # A plain PUBLISH takes another way, so it can overtake this message, and a probe too.
        client.call("EVAL", "return redis.call('PUBLISH', 'news', 'end')", 1, "a")
        for listener in listeners:
            self.assertEqual([each for each in self.until_end(listener) if each != b"probe"],
                             [b"from exec"])

    @staticmethod
    def until_end(listener: Connection) -> list[bytes]:
        heard: list[bytes] = []
        while True:
            message = listener.read()[2]
            if message == b"end":
                return heard
            heard.append(message)

    def test_keyspace_events_reach_subscribers_on_every_node(self) -> None:
        nodes = self.grow(4, 1)
        listeners = [self.connect(node) for node in nodes]
        for node, listener in zip(nodes, listeners):
            node.call("CONFIG", "SET", "notify-keyspace-events", "KEA")
            listener.call("PSUBSCRIBE", "__keyevent@0__:*")
        # Each primary must have heard of each subscriber.
        names = [f"key:{i}" for i in range(20)]
        probe = 0

        def is_heard() -> bool:
            nonlocal probe
            probe += 1
            for name in names:
                nodes[0].call("SET", f"{{{name}}}{probe}", 1)
            nodes[0].call("PUBLISH", "__keyevent@0__:end", probe)
            heard = [self.heard_until(listener, str(probe).encode()) for listener in listeners]
            return all(len(each) == len(names) for each in heard)
        wait_for(is_heard)
        nodes[1].call("DEL", *(f"{{{name}}}{probe}" for name in names))
        nodes[1].call("SET", "short", 1, "PX", 1)
        wanted = {(b"__keyevent@0__:del", f"{{{name}}}{probe}".encode()) for name in names}
        wanted |= {(b"__keyevent@0__:set", b"short"), (b"__keyevent@0__:expire", b"short"),
                   (b"__keyevent@0__:expired", b"short")}
        for listener in listeners:
            heard = [tuple(listener.read()[2:]) for _ in wanted]
            self.assertEqual(set(heard), wanted)

    @staticmethod
    def heard_until(listener: Connection, end: bytes) -> list[bytes]:
        heard: list[bytes] = []
        while True:
            message = listener.read()
            if message[2] == b"__keyevent@0__:end":
                if message[3] == end:
                    return heard
            elif message[2] == b"__keyevent@0__:set" and message[3].endswith(b"}" + end):
                heard.append(message[3])

    def test_session_list_and_revoke_cover_sessions_on_all_shards(self) -> None:
        """SESSION.PUT leaves a session where its token puts it."""
        nodes = self.grow(3, 0)
        clients = [self.connect(node) for node in nodes]
        tokens = [f"token-of-another-framework-{i}" for i in range(12)]
        for i, token in enumerate(tokens):
            clients[i % 3].call("SESSION.PUT", "web", token, "ana")
        for client in clients:
            cursor, sessions = client.call("SESSION.LIST", "web", "ana")
            self.assertEqual((cursor, len(sessions)), (b"0", 12))
        seen = []
        cursor = b"0"
        while True:
            cursor, sessions = clients[0].call("SESSION.LIST", "web", "ana", "CURSOR", cursor,
                                               "COUNT", 5)
            seen += [session[1] for session in sessions]
            if cursor == b"0":
                break
        self.assertEqual(len(set(seen)), 12)
        self.assertEqual(clients[1].call("SESSION.REVOKE", "web", "ana", "ALL"), 12)
        for token in tokens:
            self.assertIsNone(clients[2].call("SESSION.GET", token))

    def test_script_keys_must_be_in_one_slot(self) -> None:
        client = self.connect(self.grow(2, 0)[0])
        both = "redis.call('SET', KEYS[1], 1) return redis.call('GET', ARGV[1])"
        self.assertEqual(client.call("EVAL", both, 1, "{a}1", "{a}1"), b"1")
        for i in range(8):  # whichever shard has them
            with self.assertRaisesRegex(ReplyError, "Script attempted to access"):
                client.call("EVAL", both, 1, f"key:{i}", f"other:{i}")
        self.assertEqual(client.call("EVAL", "return 7", 0), 7)
        with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
            client.call("EVAL", "return redis.call('DBSIZE')", 0)
        with self.assertRaisesRegex(ReplyError, "SWAPDB is not allowed"):
            client.call("SWAPDB", 0, 1)

    @slow
    def test_shards_can_be_added_and_removed_under_load(self) -> None:
        nodes = self.grow(4, 1)
        sites = [Site(node, f"site {i}") for i, node in enumerate(nodes)]
        for site in sites:
            site.start()
        more = [Node() for _ in range(2)]
        for node in more:
            self.addCleanup(self.end, node)
        self.add(nodes[0], more)
        wait_for(lambda: is_level(nodes[0], 3))
        for node in more:
            nodes[0].call("CLUSTER", "FORGET", node.call("CLUSTER", "MYID"))
        wait_for(lambda: is_level(nodes[0], 2))
        for site in sites:
            wait_for(lambda: site.done > 100)
            self.assertEqual(site.end(), {})

    @slow
    def test_shard_can_be_added_while_all_keys_are_being_overwritten(self) -> None:
        first = self.grow(1, 0)[0]
        load = subprocess.Popen(["redis-benchmark", "-p", str(first.port), "-c", "10", "-P", "16",
                                 "-r", "50000", "-n", "2000000000", "-t", "set", "-q"],
                                stdout=subprocess.DEVNULL)
        self.addCleanup(load.wait)
        self.addCleanup(load.kill)
        wait_for(lambda: first.call("DBSIZE") == 50000)
        second = Node()
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2), 120)
        self.assertIsNone(load.poll(), "it ends at the first error")
        self.assertEqual(first.call("DBSIZE"), 50000)

    @slow
    def test_shard_recovers_after_both_of_its_nodes_crash(self) -> None:
        self.needs_failover = True
        nodes = self.grow(4, 1)
        wait_for(lambda: is_whole(nodes[0], 4))
        votes = [each["shard"] for each in nodes[0].status()["nodes"] if each["voter"]]
        nodes = sorted(nodes, key=lambda node: -votes.count(shard_of(node)))  # the quorum survives
        names = [f"key:{i}" for i in range(200)]
        nodes[0].call("MSET", *(word for name in names for word in (name, name)))
        status = nodes[0].status()
        here = next(each["shard"] for each in status["nodes"] if each["id"] == status["self"])
        lost = [node for node in nodes
                if any(each["port"] == node.port and each["shard"] != here
                       for each in status["nodes"])]
        self.assertEqual(len(lost), 2)
        dead = {node.client_port for node in lost}
        owners = {slot: entry[2][1] for entry in nodes[0].call("CLUSTER", "SLOTS")
                  for slot in range(entry[0], entry[1] + 1)}
        is_dead = {name: owners[nodes[0].call("CLUSTER", "KEYSLOT", name)] in dead
                   for name in names}
        kept = next(name for name in names if not is_dead[name])
        gone = next(name for name in names if is_dead[name])
        visitors = [f"{{{kept}}}visitor-number-{number}" for number in range(3)]
        for visitor in visitors:
            nodes[0].call("SESSION.PUT", "web", visitor, "")
        for node in lost:
            node.kill()
        logins = self.connect(nodes[0])
        logins.send_bytes(b"".join(encode(("SESSION.ROTATE", each, "USER", gone))
                                   for each in visitors))
        with self.assertRaisesRegex(ReplyError, "PARTIAL|CLUSTERDOWN"):
            nodes[0].call("DBSIZE")
        self.assertEqual(self.answer(nodes[0], kept), kept.encode())
        self.assertRegex(self.answer(nodes[0], gone), "^CLUSTERDOWN")
        # Only the first login of the pipeline waits for the dead shard.
        self.assertEqual(["nothing was changed" in str(logins.read()) for _ in visitors],
                         [False, True, True])
        errors = nodes[0].call("INFO", "errorstats").split()
        self.assertLessEqual({b"errorstat_CLUSTERDOWN:count=1", b"errorstat_PARTIAL:count=1"},
                             set(errors))
        name = next(each["id"] for each in status["nodes"] if each["port"] == lost[0].port)
        with self.assertRaisesRegex(ReplyError, "cluster abandon"):
            nodes[0].call("CLUSTER", "FORGET", name)
        for node in lost:
            node.start()
        wait_for(lambda: is_level(nodes[0], 2)
                 and all(shard["primary"] for shard in nodes[0].status()["shards"]))
        self.assertEqual(nodes[0].call("DBSIZE"), 200)
        self.assertEqual(nodes[0].call("MGET", *names), [name.encode() for name in names])

    @slow
    def test_drained_shard_can_be_stopped_and_a_dead_shard_can_be_abandoned(self) -> None:
        self.needs_failover = True
        nodes = self.grow(3, 0)
        client = self.connect(nodes[0])
        names = [f"key:{i}" for i in range(300)]
        client.call("MSET", *(word for name in names for word in (name, name)))
        status = nodes[0].status()
        shards = {each["port"]: each["shard"] for each in status["nodes"]}
        client.call("CLUSTER", "REWEIGH", shards[nodes[1].port], 0)
        wait_for(lambda: nodes[0].status()["slots_to_move"] == 0)
        nodes[1].server.stop()
        self.assertEqual(client.call("DBSIZE"), 300)
        nodes[1].start()
        client.call("CLUSTER", "REWEIGH", shards[nodes[1].port], 1)
        wait_for(lambda: is_level(nodes[0], 3))
        with self.assertRaisesRegex(ReplyError, "is reachable"):
            client.call("CLUSTER", "ABANDON", shards[nodes[2].port])
        nodes[2].kill()

        def is_given_up() -> bool:
            try:
                return client.call("CLUSTER", "ABANDON", shards[nodes[2].port]) == b"OK"
            except ReplyError as error:
                self.assertIn("is reachable", str(error))
                return False
        wait_for(is_given_up)
        wait_for(lambda: nodes[0].status()["slots_to_move"] == 0)
        left = client.call("DBSIZE")
        self.assertGreater(left, 100)
        self.assertEqual(client.call("EXISTS", *names), left)
        client.call("MSET", *(word for name in names for word in (name, name)))
        self.assertEqual(client.call("DBSIZE"), 300)

    @staticmethod
    def answer(node: Node, name: str) -> typing.Any:
        try:
            return node.call("GET", name)
        except ReplyError as error:
            return str(error)


if __name__ == "__main__":
    unittest.main()
