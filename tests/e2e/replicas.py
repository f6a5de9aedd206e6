"""Primaries and replicas as real processes, and links between them that can be cut."""

import contextlib
import pathlib
import random
import socket
import threading
import time
import unittest

import servers
from holdings import value_of
from on_disk import wait_for
from resp import ReplyError

QUIET = ("--save", "")


def info(client, section="replication"):
    text = client.call("INFO", section).decode()
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


def dump(client):
    """All keys, with their values and deadlines."""
    state = {}
    cursor = b"0"
    while True:
        cursor, keys = client.call("SCAN", cursor, "COUNT", 1000)
        for key in keys:
            kind = client.call("TYPE", key)
            state[key] = (kind, value_of(client, kind, key), client.call("PEXPIRETIME", key))
        if cursor == b"0":
            return state


def wait_delayed_on_disk(server, text):
    """Until a delayed replica has written the record that holds `text`, and so all before it.
    INFO counts a record as received earlier than that."""
    wait_for(lambda: any(text in file.read_bytes()
                         for file in pathlib.Path(server.folder, "delayed").glob("*.wal")))


def shut(end):
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)


class Relay:
    """A port that carries bytes to another, until it is stalled or cut."""

    def __init__(self, to_port):
        self.to_port = to_port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.open = True
        self.passes = threading.Event()
        self.passes.set()
        self.slow = False  # then it carries some 100 KB a second each way
        self.pairs = []
        self.lock = threading.Lock()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            with self.lock:
                far = socket.socket()
                if not self.open or far.connect_ex(("127.0.0.1", self.to_port)) != 0:
                    near.close()
                    far.close()
                    continue
                self.pairs.append((near, far))
            for source, sink in ((near, far), (far, near)):
                threading.Thread(target=self.carry, args=(source, sink), daemon=True).start()

    def carry(self, source, sink):
        try:
            while data := source.recv(1000 if self.slow else 1 << 16):
                self.passes.wait()
                if self.slow:
                    time.sleep(0.01)
                sink.sendall(data)
        except OSError:
            pass
        for end in (source, sink):
            shut(end)

    def stall(self):
        """Nothing passes, and neither side is told; as with a cable that was pulled."""
        self.passes.clear()

    def cut(self):
        with self.lock:
            self.open = False
            for pair in self.pairs:
                for end in pair:
                    shut(end)
        self.passes.set()

    def mend(self):
        with self.lock:
            self.open = True

    def close(self):
        self.cut()
        self.listener.close()
        for pair in self.pairs:
            for end in pair:
                end.close()


class ReplicaCase(unittest.TestCase):
    def start(self, *arguments, folder=None, port=None):
        server = servers.cloakroom(*QUIET, *arguments, folder=folder, port=port)
        self.addCleanup(server.__exit__)
        wait_for(lambda: "Ready to accept connections" in server.log())  # it listens while it loads
        client = server.connect()
        self.addCleanup(client.close)
        return server, client

    def follow(self, client, port):
        client.call("REPLICAOF", "127.0.0.1", port)

    def wait_level(self, primary, *replicas):
        """Until every replica has what the primary has now."""
        wanted = info(primary)
        newest = int(wanted["master_repl_offset"])
        for replica in replicas:
            def level():
                state = info(replica)
                return (state["role"] == "slave" and state["master_link_status"] == "up"
                        and state["master_replid"] == wanted["master_replid"]
                        and int(state["slave_repl_offset"]) >= newest)
            wait_for(level)

    def write(self, client, seed, count=2000):
        draw = random.Random(seed)
        for number in range(count):
            key = f"k{draw.randrange(300)}"
            kind = draw.randrange(11)
            if kind == 0:
                client.send("SET", key, "v" * draw.randrange(200), "PX",
                            draw.randrange(600_000, 10_000_000))
            elif kind == 1:
                client.send("HSET", "h" + key, draw.randrange(20), number)
            elif kind == 2:
                client.send("SADD", "s" + key, draw.randrange(50))
            elif kind == 3:
                client.send("DEL", key)
            elif kind == 4:
                client.send("APPEND", "a" + key, "xyz")
            elif kind == 5:
                client.send("INCR", "n" + key)
            elif kind == 6:
                client.send("EXPIRE", "h" + key, draw.randrange(1000, 9000))
            elif kind == 7:
                client.send(*draw.choice((
                    ("RPUSH", "queue", *range(number % 9 + 1)), ("LPUSH", "l" + key, number),
                    ("LMOVE", "queue", "l" + key, "LEFT", "RIGHT"), ("LREM", "queue", -1, 3),
                    ("LINSERT", "queue", "AFTER", 5, key), ("LTRIM", "l" + key, 1, -1))))
            elif kind in (8, 9):
                client.send(*draw.choice((
                    ("ZINCRBY", "ranking", "0.1", key), ("ZADD", "ranking", number, number),
                    ("ZADD", "z" + key, number, number % 5), ("ZPOPMAX", "ranking"))))
            else:
                client.send("SET", key, number)
        for _ in range(count):
            client.read()

    def assert_equal(self, one, other):
        self.assertEqual(dump(one), dump(other))

    @staticmethod
    def port_of(client):
        return client.socket.getpeername()[1]

    @staticmethod
    def refused(client, *words):
        try:
            client.call(*words)
            return False
        except ReplyError:
            return True
