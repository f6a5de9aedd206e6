"""Scripts and key events in a cluster of several shards: one server at `port`, a Redis Cluster at
`cluster-client-port`."""

import hashlib
import itertools
import select
import signal
import unittest

import servers
from clusters import Node, ShardsCase, is_level, is_whole, nodes_of
from on_disk import wait_for
from resp import Connection, ReplyError, encode
from slow import slow

EVENTS = "notify-keyspace-events"
KEYS = [f"key:{number}" for number in range(24)]  # some are in each shard
NUMBERS = itertools.count(1)


def new_script(size=0):
    """A text that no server knows, its hash, and what it returns."""
    number = next(NUMBERS)
    text = f"redis.call('GET', KEYS[1]) return {number} --" + "-" * size
    return text, hashlib.sha1(text.encode()).hexdigest(), number


def pipeline(client, commands):
    client.send_bytes(b"".join(map(encode, commands)))
    return [client.read() for _ in commands]


def events_of(node):
    return node.call("CONFIG", "GET", EVENTS)[1]


class ScriptsCase(ShardsCase):
    def aware(self, node):
        client = Connection(node.client_port, timeout=20)
        self.addCleanup(client.close)
        return client

    def keys_of(self, primary):
        client = self.aware(primary)
        return [key for key in KEYS if not client.raw("GET", key).startswith(b"-MOVED")]

    def assert_known(self, node, sha, number):
        self.assertEqual({node.insist("EVALSHA", sha, 1, key) for key in KEYS}, {number})


class TwoShardsTest(ScriptsCase):
    """Two shards with a replica each, which no test harms."""

    @classmethod
    def setUpClass(cls):
        former = ShardsCase()
        cls.addClassCleanup(former.doCleanups)
        cls.nodes = former.grow(4, 1)
        shards = [nodes_of(cls.nodes, each["id"]) for each in cls.nodes[0].status()["shards"]]
        cls.primaries, cls.replicas = zip(*shards)

    def setUp(self):
        self.nodes[0].call("FLUSHALL")

    def test_evalsha_works_on_every_node_right_after_a_script_is_loaded(self):
        for sender, caller in itertools.product(self.nodes[:2], self.nodes):
            for way in range(6):
                text, sha, number = new_script()
                once = [("EVAL", text, 1, "a"), ("EVAL_RO", text, 1, "b"), ("SCRIPT", "LOAD", text)]
                commands = [*([each] for each in once), [("MULTI",), once[0], ("EXEC",)],
                            [("EVAL", text, 0)], [once[2]]][way]
                pipeline(self.aware(sender) if way > 3 else self.connect(sender), commands)
                self.assert_known(caller, sha, number)
                self.assertEqual(caller.call("SCRIPT", "EXISTS", sha.upper(), "0" * 40), [1, 0])

    @slow
    def test_evalsha_can_follow_eval_in_one_pipeline(self):
        """More scripts than are shared at once, so the later ones must be searched."""
        for node in self.primaries[0], self.replicas[0]:
            client = self.connect(node)
            for _ in range(400):
                text, sha, number = new_script()
                calls = [("EVALSHA", sha, 1, key) for key in KEYS[:4]]
                self.assertEqual(pipeline(client, [("EVAL", text, 1, "a"), *calls]), [number] * 5)

    def test_transaction_waits_until_its_script_reaches_the_shard(self):
        """The text is larger than a message, so it takes a while to reach the other shard."""
        client = self.connect(self.replicas[0])
        keys = [self.keys_of(node)[0] for node in self.primaries]
        for first, second in keys, reversed(keys):
            text, sha, number = new_script(3 << 20)
            replies = pipeline(client, [
                ("EVAL", text, 1, first), ("MULTI",), ("EVALSHA", sha, 1, second),
                ("EVALSHA", "0" * 40, 1, second), ("EXEC",)])
            self.assertEqual(replies[-1][0], number)
            self.assertRegex(str(replies[-1][1]), "^NOSCRIPT")

    def test_split_transaction_shares_its_script_with_all_shards(self):
        self.nodes[0].call("CLUSTER", "SET", "MULTI", "SPLIT")
        for node in self.nodes * 10:
            text, sha, number = new_script()
            calls = [("EVAL", text, 1, "a"), *(("EVALSHA", sha, 1, key) for key in KEYS)]
            replies = pipeline(self.connect(node), [("MULTI",), *calls, ("EXEC",)])
            self.assertEqual(replies[-1], [number] * len(calls))

    @slow
    def test_script_flush_reaches_all_nodes_and_keeps_scripts_loaded_afterwards(self):
        for node in self.nodes * 3:
            (old, old_sha, _), (new, new_sha, number) = new_script(), new_script()
            self.nodes[0].call("SCRIPT", "LOAD", old)
            pipeline(self.connect(node), [("SCRIPT", "FLUSH"), ("EVAL", new, 1, "a")])
            for each in self.nodes:
                found = self.aware(each).call("SCRIPT", "EXISTS", old_sha, new_sha)
                self.assertEqual(found, [0, 1])
            self.assert_known(node, new_sha, number)

    def test_script_can_list_the_keys_of_its_own_hash_tag(self):
        script = "return redis.call('KEYS', ARGV[1])"
        for key in ("{jobs}:a", "{jobs}:b", "{mail}:a"):
            self.nodes[0].call("SET", key, 1)
        for node in self.nodes:
            self.assertEqual(sorted(node.call("EVAL", script, 1, "{jobs}", "{jobs}:*")),
                             [b"{jobs}:a", b"{jobs}:b"])
            for pattern in ("*{jobs}*", "{job?}*", "{jobs*", "{}*", "{mail}*"):
                with self.assertRaisesRegex(ReplyError, "CROSSSLOT|non local key|the same slot"):
                    node.call("EVAL", script, 1, "{jobs}", pattern)

    def test_keyless_script_can_scan_and_delete_the_keys_of_its_shard(self):
        by_keys = """local found = redis.call('KEYS', ARGV[1])
                     for _, key in ipairs(found) do redis.call('DEL', key) end return #found"""
        by_scan = """local cursor, count = '0', 0
                     repeat local step = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 7)
                       for _, key in ipairs(step[2]) do count = count + redis.call('DEL', key) end
                       cursor = step[1]
                     until cursor == '0' return count"""
        client = self.connect(self.nodes[0])
        client.call("SET", "other", 1)
        for script in by_keys, by_scan:
            pipeline(client, [("SET", f"cache:{number}", 1) for number in range(300)])
            for node in self.nodes:
                with self.assertRaisesRegex(ReplyError, "^CROSSSLOT"):
                    node.call("EVAL", script, 0, "cache:*")
            counts = [self.aware(one).call("EVAL", script, 0, "cache:*") for one in self.primaries]
            self.assertEqual((sum(counts), 0 in counts), (300, False))
            self.assertEqual(client.call("KEYS", "*"), [b"other"])

    @slow
    def test_scripts_can_access_the_same_slots_as_in_redis_cluster(self):
        servers.need_model()
        ours = self.aware(self.primaries[0])
        own, foreign = self.keys_of(self.primaries[0])[:2], self.keys_of(self.primaries[1])[0]
        with servers.redis("--cluster-enabled", "yes", "--cluster-port", servers.free_port(),
                           "--cluster-require-full-coverage", "no") as redis:
            theirs = redis.connect()
            self.addCleanup(theirs.close)
            theirs.call("CLUSTER", "ADDSLOTS", *(ours.call("CLUSTER", "KEYSLOT", k) for k in own))
            wait_for(lambda: b"cluster_state:ok" in theirs.call("CLUSTER", "INFO"))
            for line, body, keys in itertools.product(
                    ("", "#!lua\n", "#!lua flags=allow-cross-slot-keys\n"),
                    ("redis.call('SET', ARGV[1], 1) return redis.call('INCR', ARGV[2])",
                     "return redis.call('DEL', ARGV[1], ARGV[2])",
                     "return redis.call('RENAME', ARGV[1], ARGV[2])",
                     "return redis.call('GET', ARGV[3])", "return #redis.call('KEYS', '*')",
                     "return redis.call('DBSIZE')",
                     "return redis.call('SCAN', 0, 'MATCH', '-')[2]"),
                    ((0,), (1, own[0]))):
                words = ("EVAL", line + body, *keys, *own, foreign)
                replies = [client.raw(*words) for client in (ours, theirs)]
                self.assertEqual(*(b"-" if each[:1] == b"-" else each for each in replies), words)

    def await_relays(self):
        """A node tells the other primaries of its subscribers only after it has answered them."""
        for sender, receiver in itertools.permutations(self.primaries):
            key, probe = self.keys_of(sender)[0], self.connect(receiver)
            probe.call("SUBSCRIBE", key)
            wait_for(lambda: sender.call("EVAL", "redis.call('PUBLISH', KEYS[1], '')", 1, key)
                     or select.select([probe.socket], [], [], 0)[0])

    def hear(self, listeners, channel="__keyevent@0__:set"):
        """What each gets of a write to all KEYS, and of a message from a script in each shard."""
        self.await_relays()
        client = self.connect(self.nodes[0])
        pipeline(client, [("SET", key, 1) for key in KEYS])
        for key in KEYS:
            client.call("EVAL", "return redis.call('PUBLISH', ARGV[1], '')", 1, key, channel)
        heard = []
        for listener in listeners:
            keys = []
            while keys.count("") < len(KEYS):
                keys.append(listener.read()[2].decode())
            heard.append(sorted(filter(None, keys)))
        return heard

    def test_cluster_set_events_selects_keyspace_events_of_all_shards_or_the_local_one(self):
        plain, aware = [list(map(way, self.primaries)) for way in (self.connect, self.aware)]
        for listener in plain + aware:
            listener.call("SUBSCRIBE", "__keyevent@0__:set")
        self.replicas[0].call("CONFIG", "SET", EVENTS, "E$")
        self.assertEqual([events_of(node) for node in self.nodes], [b"$E"] * 4)
        self.assertEqual(self.hear(plain + aware), [sorted(KEYS)] * 4)
        self.nodes[0].call("CLUSTER", "SET", "EVENTS", "OWN")
        heard = self.hear(plain + aware)
        self.assertEqual(heard[:2], [sorted(KEYS)] * 2)
        for keys, node in zip(heard[2:], self.primaries):
            self.assertEqual(keys, sorted(map(bytes.decode, self.aware(node).call("KEYS", "*"))))

    def test_new_key_notification_flag_reaches_all_nodes(self):
        self.replicas[0].call("CONFIG", "SET", EVENTS, "AE")
        self.replicas[0].call("CONFIG", "SET", EVENTS, "AEn")
        self.replicas[0].call("DEL", *KEYS)
        listeners = list(map(self.connect, self.primaries))
        for listener in listeners:
            listener.call("SUBSCRIBE", "__keyevent@0__:new")
        self.assertEqual(self.hear(listeners, "__keyevent@0__:new"), [sorted(KEYS)] * 2)

    def test_notify_keyspace_events_can_be_set_by_many_clients_at_once(self):
        clients = [self.connect(node) for node in [*self.nodes, *[self.nodes[1]] * 100]]
        for client in clients:
            client.send("CONFIG", "SET", EVENTS, "Egx")
        self.assertEqual({client.read() for client in clients}, {b"OK"})
        self.assertEqual([events_of(node) for node in self.nodes], [b"gxE"] * 4)

    def test_notify_keyspace_events_can_be_set_with_other_options_or_in_a_transaction(self):
        first, second = self.nodes[:2]
        first.call("CONFIG", "SET", EVENTS, "Kh", "slowlog-max-len", 7)
        with self.assertRaisesRegex(ReplyError, "slowlog-max-len"):
            first.call("CONFIG", "SET", EVENTS, "Kg", "slowlog-max-len", "many")
        self.assertEqual([events_of(node) for node in self.nodes], [b"hK"] * 4)
        self.assertEqual(second.call("CONFIG", "GET", "slowlog-max-len")[1], b"128")
        replies = pipeline(self.connect(second), [("MULTI",), ("CONFIG", "SET", EVENTS, ""),
                                                  ("CONFIG", "GET", EVENTS), ("EXEC",)])
        self.assertEqual(replies[-1], [b"OK", [EVENTS.encode(), b""]])
        wait_for(lambda: all(events_of(node) == b"" for node in self.nodes))


class ChangesTest(ScriptsCase):
    needs_failover = True

    @slow
    def test_scripts_and_notification_settings_survive_restarts_resharding_and_failover(self):
        nodes = self.form(3)
        (sent, sent_sha, sent_number), (loaded, loaded_sha, number) = new_script(), new_script()
        nodes[1].call("EVAL", sent, 1, "a")
        nodes[1].call("SCRIPT", "LOAD", loaded)
        nodes[2].call("CONFIG", "SET", EVENTS, "Egx")
        for node in nodes:
            node.server.stop()
            node.start(f"--{EVENTS}", "KA")
            self.assertEqual(events_of(node), b"gxE")
            wait_for(lambda: is_whole(node, 3))
        nodes.append(Node())
        self.addCleanup(self.end, nodes[3])
        self.add(nodes[0], nodes[3:])
        nodes[0].call("CLUSTER", "SET", "SHARDS", 0)
        wait_for(lambda: is_level(nodes[0], 2))
        self.assertEqual(events_of(nodes[3]), b"gxE")
        self.assert_known(nodes[3], sent_sha, sent_number)
        self.assert_known(nodes[3], loaded_sha, number)

        primary, replica = nodes_of(nodes, 0)
        text, sha, number = new_script()
        self.aware(primary).raw("EVAL", text, 0)
        primary.kill()
        self.assert_known(replica, sha, number)

    @slow
    def test_unreachable_node_neither_blocks_script_flush_nor_restores_old_scripts(self):
        nodes = self.grow(3, 0)
        first, _, last = nodes
        old, old_sha, _ = new_script()
        first.call("SCRIPT", "LOAD", old)
        last.server.process.send_signal(signal.SIGSTOP)
        try:
            client = self.aware(first)
            key = self.keys_of(first)[0]
            text, sha, number = new_script()
            client.call("SCRIPT", "FLUSH")
            self.assertEqual(first.call("EVAL", text, 1, key), number)
            with self.assertRaisesRegex(ReplyError, "^NOSCRIPT"):
                first.call("EVALSHA", old_sha, 1, key)
            first.call("CONFIG", "SET", EVENTS, "Ex")
        finally:
            last.server.process.send_signal(signal.SIGCONT)
        wait_for(lambda: self.aware(last).call("SCRIPT", "EXISTS", old_sha, sha) == [0, 1])
        wait_for(lambda: events_of(last) == b"xE" and is_level(first, 3))
        self.assertEqual(client.call("SCRIPT", "EXISTS", old_sha, sha), [0, 1])

        for node in nodes[1:]:
            node.kill()
        wait_for(lambda: all(each["silent_ms"] > 2000 for each in first.status()["nodes"]
                             if each["port"] != first.port))
        self.assertEqual(first.call("CONFIG", "SET", EVENTS, "xE"), b"OK")
        with self.assertRaisesRegex(ReplyError, "whole cluster, and only 1 of 3 voters"):
            first.call("CONFIG", "SET", "slowlog-max-len", 7, EVENTS, "KA")
        self.assertEqual(events_of(first), b"xE")
        self.assertEqual(first.call("CONFIG", "GET", "slowlog-max-len")[1], b"128")

    def test_cluster_create_adopts_the_notification_settings_of_the_first_node(self):
        first, second = Node(), Node()
        for node in first, second:
            self.addCleanup(self.end, node)
        first.start()
        first.call("CONFIG", "SET", EVENTS, "Ex")
        first.call("CLUSTER", "CREATE")
        self.add(first, [second])
        wait_for(lambda: events_of(second) == b"xE")


if __name__ == "__main__":
    unittest.main()
