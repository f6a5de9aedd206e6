#!/usr/bin/env python3
"""Copying out to the real redis-server with cloakroom-cli, while clients write, connections break
and servers are killed. In the end both servers hold the same keys and sessions."""

import contextlib
import hashlib
import pathlib
import random
import shutil
import subprocess
import tempfile
import threading
import unittest

from migration import follow_test
import servers
from on_disk import SERVER, info, kill, wait_for
from replicas import Relay
from resp import Connection, encode
from slow import slow

CLI = str(servers.BUILD / "cloakroom-cli")
TOKENS = [f"a-token-of-an-application-{number}" for number in range(200)]


def cli(server, *words):
    """Runs cloakroom-cli copy-out; returns its exit code and all it printed."""
    done = subprocess.run([CLI, "-p", str(server.port), "copy-out", *map(str, words)],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120)
    return done.returncode, done.stdout.decode()


def status(client):
    flat = client.call("COPYOUT", "STATUS")
    return {name.decode(): value.decode() if isinstance(value, bytes) else value
            for name, value in zip(flat[::2], flat[1::2])}


def place(token):
    """The key under which a Redis holds the session of `token`."""
    return b"session:" + hashlib.sha256(token.encode()).hexdigest()[:32].encode()


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def sessions(client):
    """{key: (deadline, hash)}, as a Redis should have them."""
    found = {}
    for token in TOKENS:
        flat = client.call("SESSION.GET", token, "NOTOUCH")
        if flat is None:
            continue
        session = pairs(flat)
        hashed = {b"@" + name: b"%d" % value if isinstance(value, int) else value
                  for name, value in session.items()
                  if name in (b"ns", b"user", b"handle", b"version", b"created", b"seen",
                              b"auth_at", b"abs")}
        hashed |= {b"@meta:" + name: value for name, value in pairs(session[b"meta"]).items()}
        hashed |= pairs(session[b"fields"])
        found[0, place(token)] = ("hash", session[b"deadline"], hashed)
    return found


def random_command(rng):
    """Keys as in follow_test, and sessions. Databases change places too seldom to matter there."""
    token, user = rng.choice(TOKENS), f"u{rng.randrange(20)}"
    if rng.randrange(2) == 0:
        while True:
            command = follow_test.random_command(rng)
            if command[0] not in ("EVAL", "SWAPDB"):
                return command
    return rng.choice((
        ("SESSION.PUT", "web", token, user, "IDLE", rng.choice((1, 1000)), "META", 1, "agent", "x",
         "FIELDS", 2, "cart", rng.randrange(9), "lang", "pt"),
        ("SESSION.SET", token, "DEL", 1, "cart", "FIELDS", 1, "n", rng.randrange(9)),
        ("SESSION.GET", token), ("SESSION.TOUCH", token, "IDLE", 500), ("SESSION.GET", token),
        ("SESSION.DESTROY", token), ("SESSION.REVOKE", "web", user, "ALL")))


class Writer:
    """Writes in pipelines and transactions, through restarts of the server, until it is stopped."""

    def __init__(self, port):
        self._port = port
        self._rng = random.Random(11)
        self._stop = False
        self.rounds = 0
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self):
        while not self._stop:
            with contextlib.suppress(OSError, EOFError):
                with contextlib.closing(Connection(self._port)) as connection:
                    while not self._stop:
                        self._write(connection)

    def _write(self, connection):
        commands = [random_command(self._rng) for _ in range(50)]
        if self.rounds % 5 == 0:
            commands = [("MULTI",), *commands, ("EXEC",)]
        connection.send_bytes(b"".join(map(encode, commands)))
        for _ in commands:
            connection.read_raw()
        self.rounds += 1

    def more(self, rounds):
        begun = self.rounds
        wait_for(lambda: self.rounds > begun + rounds)

    def stop(self):
        self._stop = True
        self._thread.join()


class CopyOutTest(unittest.TestCase):
    maxDiff = 2000

    def redis(self, *options):
        server = servers.redis(*options)
        self.addCleanup(server.__exit__)
        return server, self.connected(server)

    def cloakroom(self, *options, folder=None):
        server = servers.cloakroom("--save", "", *options, folder=folder)
        self.addCleanup(server.__exit__)
        return server, self.connected(server)

    def configured(self, folder, port):
        """Our server with a config file, which it may rewrite."""
        path = pathlib.Path(folder, "cloakroom.conf")
        if not path.exists():
            path.write_text(f'port {port}\nsave ""\n')
        server = servers.Server([SERVER, str(path)], port, folder, False)
        self.addCleanup(server.stop)
        client = self.connected(server)
        wait_for(lambda: info(client, "loading") == "0")
        return server, client

    def connected(self, server):
        client = server.connect()
        self.addCleanup(client.close)
        return client

    def compare(self, client, copy):
        expected = follow_test.lasting(lambda: follow_test.contents(client) | sessions(client))
        found = follow_test.lasting(lambda: follow_test.contents(copy))
        self.assertGreater(len(expected), 100)
        self.assertEqual(sorted(found), sorted(expected))
        for key, value in expected.items():
            if key[1].startswith(b"session:"):  # SESSION.GET does not tell these
                for column in (b"@idle", b"@slot"):
                    found[key][2].pop(column)
            self.assertEqual(found[key][::2], value[::2], key)
            # The Redis is told what time is left, which it counts from when it hears that.
            self.assertAlmostEqual(found[key][1], value[1], delta=60_000, msg=key)

    @slow
    def test_under_load_the_copy_is_complete_when_writes_stop(self):
        redis, copy = self.redis()
        folder = tempfile.mkdtemp(prefix="cloakroom-test-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        server, client = self.configured(folder, servers.free_port())
        follow_test.fill(client)
        relay = Relay(redis.port)
        self.addCleanup(relay.close)
        url = f"redis://127.0.0.1:{relay.port}"
        writer = Writer(server.port)
        self.addCleanup(writer.stop)
        writer.more(20)
        self.assertEqual(cli(server, url, "--wait"), (0, "OK\nOK\n"))
        writer.more(50)
        for _ in range(3):
            relay.cut()
            writer.more(20)
            relay.mend()
            wait_for(lambda: status(client)["state"] == "following")
            writer.more(20)
        self.assertEqual(status(client)["copies"], 1, "it went on where it stood")

        # What the config file keeps goes on after a restart, though the Redis is away at first.
        client.call("CONFIG", "REWRITE")
        relay.cut()
        kill(server)
        again, client = self.configured(folder, server.port)
        wait_for(lambda: status(client)["state"] == "paused")
        relay.mend()
        client.call("COPYOUT", "WAIT")
        writer.more(50)

        # The clients move to the Redis. Nobody writes any more, and the remaining changes arrive.
        client.call("CLIENT", "PAUSE", 100000, "WRITE")
        self.assertEqual(cli(again, "--stop"), (0, "OK\n"))
        self.compare(client, copy)
        client.call("CLIENT", "UNPAUSE")
        writer.stop()
        self.assertIn("state    stopped\n", cli(again, "--status")[1])
        client.call("CONFIG", "REWRITE")
        again.stop()
        _, client = self.configured(folder, server.port)
        self.assertEqual(status(client)["state"], "none")

    @slow
    def test_what_the_redis_refuses_waits(self):
        redis, copy = self.redis()
        server, client = self.cloakroom()
        client.call("SET", "k", "v")
        self.assertEqual(cli(server, f"redis://127.0.0.1:{redis.port}", "--wait")[0], 0)
        for name, refuse, allow, word in (
                ("memory", ("CONFIG", "SET", "maxmemory", 1), ("CONFIG", "SET", "maxmemory", 0),
                 "OOM"),
                ("replica", ("REPLICAOF", "127.0.0.1", 1), ("REPLICAOF", "NO", "ONE"), "READONLY")):
            with self.subTest(name):
                copy.call(*refuse)
                client.call("SET", name, "v")
                # Each new attempt clears the error for a moment.
                error = wait_for(lambda: (now := status(client))["state"] == "paused"
                                 and now["error"])
                self.assertEqual(error.split()[0], word)
                copy.call(*allow)
                wait_for(lambda: copy.call("GET", name) == b"v")
                wait_for(lambda: status(client)["state"] == "following")
        self.assertEqual(status(client)["copies"], 1)

    def test_nothing_there_is_lost_silently(self):
        redis, copy = self.redis("--requirepass", "se cret")
        copy.call("AUTH", "se cret")
        copy.call("SET", "precious", "v")
        server, client = self.cloakroom()
        client.call("SET", "k", "v")
        code, text = cli(server, f"redis://127.0.0.1:{redis.port}")
        self.assertEqual((code, "NOAUTH" in text), (1, True))
        code, text = cli(server, f"redis://:wrong@127.0.0.1:{redis.port}")
        self.assertEqual((code, "WRONGPASS" in text), (1, True))
        url = f"redis://default:se%20cret@127.0.0.1:{redis.port}"
        code, text = cli(server, url)
        self.assertEqual((code, "it holds 1 keys that were not copied from" in text), (1, True))
        self.assertEqual(copy.call("GET", "precious"), b"v")
        self.assertEqual(cli(server, url, "--replace", "--wait")[0], 0)
        self.assertEqual(copy.call("GET", "precious"), None)
        self.assertEqual(copy.call("GET", "k"), b"v")
        self.assertIn("copy_out:target=127.0.0.1:", client.call("INFO", "replication").decode())
        self.assertNotIn("cret", server.log())
        code, text = cli(server, url)
        self.assertEqual((code, "is in progress" in text), (1, True))

    def test_a_redis_that_comes_back_empty_gets_all_anew(self):
        redis, copy = self.redis()
        server, client = self.cloakroom()
        follow_test.fill(client)
        self.assertEqual(cli(server, f"redis://127.0.0.1:{redis.port}", "--wait")[0], 0)
        copy.call("FLUSHALL")
        copy.call("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
        wait_for(lambda: status(client)["copies"] == 2 and status(client)["state"] == "following")
        self.assertEqual(cli(server, "--stop")[0], 0)
        self.compare(client, copy)


if __name__ == "__main__":
    unittest.main()
