#!/usr/bin/env python3
"""`cloakroom-cli cluster ...`: what it asks of which node, what it prints, and how it ends.
Stand-ins play the nodes, except for `apply` and `shrink`."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

import fake_node
import servers
from clusters import ClusterCase, Node
from on_disk import wait_for
from resp import ReplyError
from slow import slow

CLI = servers.BUILD / "cloakroom-cli"
OTHER = "00000000000000b2000000000000000000000000"
WAIT_S = 60


def run(*words, port=None):
    """The exit code of the tool, what it printed, and its errors."""
    server = [] if port is None else ["-p", str(port)]
    done = subprocess.run([CLI, *server, "cluster", *map(str, words)], timeout=WAIT_S, text=True,
                          capture_output=True, check=False)
    return done.returncode, done.stdout, done.stderr


def free_ports(count):
    """The first of `count` free ports in a row, which have room for a cluster's other ports."""
    while True:
        first = servers.free_port() % 50000
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
            for port in range(first, first + count):
                stack.enter_context(socket.socket()).bind(("127.0.0.1", port))
            if first > 1024:
                return first


def is_running(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


class ToolTest(unittest.TestCase):
    def node(self):
        node = fake_node.FakeNode()
        threading.Thread(target=node.serve_forever, daemon=True).start()
        self.addCleanup(node.server_close)
        self.addCleanup(node.shutdown)
        return node

    def member(self, silent_ms=5):
        """A node with a replica, which has been silent for so long."""
        node = self.node()
        node.status.update(cluster="c7", version=3, warnings=["mind the gap"],
                           shards=[{"id": 0, "epoch": 1, "primary": fake_node.ID}])
        node.status["nodes"][0].update(role="primary", voter=True, in_step=True)
        node.status["nodes"].append({"id": OTHER, "host": "10.0.0.2", "port": 6379,
                                     "cluster_port": 16379, "role": "replica", "voter": True,
                                     "in_step": True, "silent_ms": silent_ms, "newest": 4})
        return node

    def test_create_founds_a_cluster(self):
        node = self.node()
        code, printed, _ = run("create", port=node.port)
        self.assertEqual((code, node.asked), (0, ["CLUSTER CREATE"]))
        self.assertIn("founded cluster 00000000000000c7", printed)
        node.error = "it belongs to one"
        self.assertEqual(run("create", port=node.port),
                         (1, "", "cloakroom-cli cluster: ERR it belongs to one\n"))

    def test_status_is_a_table_or_json(self):
        node = self.member()
        code, printed, _ = run("status", port=node.port)
        self.assertEqual(code, 0)
        self.assertRegex(
            printed, r"\n10\.0\.0\.2:6379 +00000000000000b2 +replica +- +yes +yes +5 ms")
        self.assertIn("warning: mind the gap\n", printed)
        code, printed, _ = run("status", "--json", port=node.port)
        self.assertEqual((code, json.loads(printed)), (0, node.status))

    def test_add_tells_the_new_node_where_the_cluster_is(self):
        member, new = self.member(), self.node()
        address = f"127.0.0.1:{new.port}"
        self.assertEqual(run("add", address, port=member.port),
                         (0, f"{address} has joined the cluster\n", ""))
        self.assertEqual(
            (member.asked, new.asked),
            ([], [f"CLUSTER MEET 127.0.0.1 {member.port} {member.port + 10000}"]))
        code, _, error = run("add", address, port=self.node().port)
        self.assertEqual(code, 1)
        self.assertIn("create one with cluster create", error)
        self.assertEqual(run("add", "127.0.0.1", port=member.port)[0], 2)

    def test_add_refuses_a_node_that_is_too_old(self):
        member, old = self.member(), self.node()
        old.version = "0.6.0"
        code, _, error = run("add", f"127.0.0.1:{old.port}", port=member.port)
        self.assertEqual((code, old.asked), (1, []))
        self.assertIn("runs version 0.6.0. This needs Cloakroom 0.7.0 or later", error)

    @slow
    def test_add_waits_for_the_replica_of_a_new_shard_but_not_forever(self):
        for change in ({"in_step": True}, {"silent_ms": 60000}, {}):
            member, new = self.member(), self.node()
            member.status["shards"].append({"id": 1, "slots": 0})
            member.status["nodes"][1].update(shard=1, in_step=False)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                tool = pool.submit(run, "add", f"127.0.0.1:{new.port}", port=member.port)
                wait_for(lambda: member.reports > 12 or tool.done())
                self.assertGreater(member.reports, 12)
                member.status["nodes"][1].update(change)
                code, _, error = tool.result()
            self.assertEqual((code, "a shard has no slots" in error), (0, not change))

    def test_a_dead_node_is_forgotten_and_a_live_one_removed(self):
        for silent_ms, right, wrong in ((5, "remove", "forget"), (60000, "forget", "remove")):
            with self.subTest(silent_ms):
                node = self.member(silent_ms)
                code, _, error = run(wrong, "10.0.0.2:6379", port=node.port)
                self.assertEqual((code, node.asked), (1, []))
                self.assertIn(f"use cluster {right}", error)
                code, printed, _ = run(right, "10.0.0.2:6379", port=node.port)
                self.assertEqual((code, node.asked), (0, [f"CLUSTER FORGET {OTHER}"]))
                self.assertEqual(printed, "10.0.0.2:6379 is no longer in the cluster\n")
        # Nobody knows whether a node is alive that was never heard.
        for command in ("remove", "forget"):
            node = self.member(None)
            self.assertEqual(run(command, "10.0.0.2:6379", port=node.port)[0], 0)
            self.assertEqual(node.asked, [f"CLUSTER FORGET {OTHER}"])
        code, _, error = run("remove", fake_node.ID, port=node.port)
        self.assertEqual(code, 1)
        self.assertIn("connect to another one", error)
        self.assertEqual(run("remove", "10.0.0.3:6379", port=node.port)[0], 2)

    @slow
    def test_it_says_what_it_waits_for_and_why_it_is_refused(self):
        node = self.member(60000)
        node.status["slots_to_move"] = 12
        node.may_answer.clear()
        self.addCleanup(node.may_answer.set)
        with subprocess.Popen([CLI, "-p", str(node.port), "cluster", "forget", "10.0.0.2:6379"],
                              stderr=subprocess.PIPE, text=True) as tool:
            said = tool.stderr.readline() + tool.stderr.readline()
            node.error = "it has the last copy"
            node.may_answer.set()
            self.assertIn("ERR it has the last copy", tool.stderr.read())
        self.assertRegex(said, r"^waiting for .*FORGET.*: 12 slots left\nwarning: mind the gap\n")
        self.assertEqual(tool.returncode, 1)

    def test_failover_chooses_a_replica_that_has_everything(self):
        node = self.member()
        for words in (["failover"], ["failover", "00000000000000B2"]):
            self.assertEqual(run(*words, port=node.port), (0, "10.0.0.2:6379 is the primary\n", ""))
        self.assertEqual(node.asked, [f"CLUSTER FAILOVER TO {OTHER}"] * 2)
        node.status["nodes"][1]["in_step"] = False
        code, _, error = run("failover", port=node.port)
        self.assertEqual(code, 1)
        self.assertIn("no replica is in sync", error)

    def test_a_secret_is_random(self):
        secrets = {run("secret")[1] for _ in range(3)}
        self.assertEqual(len(secrets), 3)
        for secret in secrets:
            self.assertRegex(secret, r"\A[A-Za-z0-9_-]{43}\n\Z")

    def test_wrong_arguments_and_dead_servers_are_errors(self):
        self.assertEqual(run()[0], 2)
        self.assertEqual(run("add")[0], 2)
        self.assertEqual(run("status", "--yaml")[0], 2)
        code, _, error = run("status", port=servers.free_port())
        self.assertEqual(code, 1)
        self.assertIn("cannot connect", error)
        code, printed, _ = run("--help")
        self.assertEqual(code, 0)
        for name in ("create", "status", "add", "remove", "failover", "forget", "secret", "local"):
            self.assertIn(f"\n  {name} ", printed)
            self.assertEqual(run(name, "--help")[0], 0, name)

    def test_other_words_are_a_command_for_the_server(self):
        node = self.node()
        self.assertEqual(run("info", port=node.port)[:2], (0, "OK\n"))
        self.assertEqual(node.asked, ["cluster info"])


class ServerTest(unittest.TestCase):
    """The secret that the tool prints is one that the server takes."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = pathlib.Path(folder.name, "secret")
        self.file.write_text(run("secret")[1])
        self.file.chmod(0o600)

    def test_a_new_secret_is_checked_before_it_counts(self):
        with servers.cloakroom("--cluster-enabled", "yes", "--cluster-secret-file", self.file,
                               port=free_ports(1)) as server:
            with contextlib.closing(server.connect()) as client:
                change = ("CONFIG", "SET", "cluster-secret-file", str(self.file))
                self.assertEqual(client.call(*change), b"OK")
                self.file.write_text("hunter2")
                with self.assertRaisesRegex(ReplyError, "a secret of 7 characters in line 1"):
                    client.call(*change)
                self.assertEqual(client.call("CONFIG", "SET", "timeout", 7), b"OK")

    def test_a_server_does_not_start_with_a_bad_one(self):
        self.file.chmod(0o644)
        done = subprocess.run([servers.BUILD / "cloakroom-server", "--port", str(free_ports(1)),
                               "--cluster-enabled", "yes", "--cluster-secret-file", self.file],
                              timeout=WAIT_S, capture_output=True, text=True, check=False,
                              cwd=self.file.parent)
        self.assertEqual(done.returncode, 1)
        self.assertIn("is open to all users of this machine", done.stderr)


class ApplyTest(ClusterCase):
    def start(self, node):
        node.start("--cluster-join", f"127.0.0.1:{self.nodes[0].link_port}", "--maxmemory", "20mb")

    def begin(self, verb, count, *options):
        tool = subprocess.Popen(
            [CLI, "cluster", verb, *options, *(f"127.0.0.1:{n.port}" for n in self.nodes[:count])],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.enterContext(tool)
        self.addCleanup(tool.kill)
        return tool

    def finish(self, tool, code=0):
        printed = tool.communicate(timeout=4 * WAIT_S)[0]
        self.assertEqual(tool.returncode, code, printed)
        return printed

    def size(self):
        status = self.nodes[0].status()
        return len(status["nodes"]), len(status["shards"])

    def test_a_cluster_follows_the_list_of_its_nodes(self):
        self.nodes = first, *_, last = [Node() for _ in range(4)]
        for node in self.nodes:
            self.addCleanup(self.end, node)
        for node in self.nodes[:3]:
            self.start(node)
        # The node that does not answer might have the data of a cluster.
        tool = self.begin("apply", 4, "--role", "master")
        self.assertIn(f"127.0.0.1:{last.port} does not answer", tool.stdout.readline())
        self.assertIsNone(first.status()["cluster"])
        self.start(last)
        self.assertIn("the cluster has 2 shards", self.finish(tool))
        self.assertEqual({node.info("role") for node in self.nodes}, {"master"})
        keys = [f"key:{number}" for number in range(100)]
        for key in keys:
            first.call("SET", key, key)

        self.assertIn("its size stays", self.finish(self.begin("apply", 3)))
        large = [f"large:{number}" for number in range(400)]  # too much for one shard
        for key in large:
            first.call("SET", key, os.urandom(50_000))
        self.assertIn("maxmemory", self.finish(self.begin("shrink", 3), 1))
        self.assertEqual(self.size(), (4, 2))
        first.call("DEL", *large)
        self.finish(self.begin("shrink", 3))
        self.assertEqual(self.size(), (3, 1))

        # A removed node returns with its old directory, and another one with an empty one.
        wait_for(lambda: "was removed" in str(last.status()["warnings"]))
        tool = self.begin("apply", 4)
        last.server.process.wait(WAIT_S)
        self.nodes[1].server.stop()
        shutil.rmtree(self.nodes[1].folder)
        os.mkdir(self.nodes[1].folder)
        last.server.stop()
        for node in (self.nodes[1], last):
            self.start(node)
        self.assertIn(f"at 127.0.0.1:{self.nodes[1].port} is forgotten", self.finish(tool))
        self.assertEqual(self.size(), (4, 2))
        self.assertEqual(last.call("MGET", *keys), [key.encode() for key in keys])

    def test_one_node_more_than_applied_is_a_replacement(self):
        self.nodes = first, _, old, new = [Node() for _ in range(4)]
        for node in self.nodes:
            self.addCleanup(self.end, node)
        for node in self.nodes[:3]:
            self.start(node)
        self.finish(self.begin("apply", 3))
        self.start(new)
        wait_for(lambda: "takes it for a replacement" in str(first.status()["warnings"]))
        first.manage("remove", f"127.0.0.1:{old.port}")
        self.assertEqual(self.size(), (3, 1))

    def test_wrong_lists_are_refused(self):
        for words, why in ((["127.0.0.1:1"], "too few"), (["127.0.0.1:1"] * 2, "listed twice"),
                           (["127.0.0.1:x", "127.0.0.1:1"], "not an address"),
                           (["--role", "boss", "127.0.0.1:1", "127.0.0.1:2"], "--role")):
            with self.subTest(words):
                code, _, error = run("apply", *words)
                self.assertEqual(code, 2)
                self.assertIn(why, error)


class LocalTest(unittest.TestCase):
    """The tool starts the server that is beside it, so a stand-in can take its place."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cloakroom-local-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        shutil.copy(CLI, self.folder)
        server = self.folder / "cloakroom-server"
        server.write_text(f"#!/bin/sh\nexec {sys.executable} -B {fake_node.__file__} \"$@\"\n")
        server.chmod(0o755)
        (self.folder / "tmp").mkdir()
        self.port = free_ports(3)

    def start(self, *arguments):
        tool = subprocess.Popen(
            [self.folder / "cloakroom-cli", "cluster", "local", "--port", str(self.port),
             *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env={**os.environ, "TMPDIR": str(self.folder / "tmp")})
        self.addCleanup(tool.communicate)
        self.addCleanup(tool.kill)
        return tool

    def wait_until_up(self, tool):
        """What the tool has printed when the cluster runs, and where its data is."""
        printed = ""
        while (found := re.search(r"data is in (.*)\n", printed)) is None:
            line = tool.stdout.readline()
            if not line:
                self.fail(f"it ended: {printed}{tool.stderr.read()}")
            printed += line
        return printed, pathlib.Path(found[1])

    def test_a_cluster_runs_until_ctrl_c(self):
        tool = self.start()
        printed, data = self.wait_until_up(tool)
        ports = range(self.port, self.port + 3)
        for port in ports:
            self.assertIn(f"  127.0.0.1:{port}\n", printed)
        self.assertEqual([(data / str(port) / "asked").read_text() for port in ports],
                         ["CLUSTER CREATE\n",
                          *[f"CLUSTER MEET 127.0.0.1 {self.port} {self.port + 10000}\n"] * 2])
        pids = [int((data / str(port) / "pid").read_text()) for port in ports]
        self.assertTrue(all(map(is_running, pids)))
        tool.send_signal(signal.SIGINT)
        self.assertEqual(tool.wait(WAIT_S), 0)
        self.assertFalse(any(map(is_running, pids)))
        self.assertFalse(data.exists())
        self.assertIn(f"cloakroom-cli -p {self.port} cluster status", tool.stdout.read())

    def test_data_in_a_given_directory_stays(self):
        tool = self.start("--nodes", 1, "--dir", self.folder / "mine")
        self.assertEqual(self.wait_until_up(tool)[1], self.folder / "mine")
        tool.send_signal(signal.SIGTERM)
        self.assertEqual(tool.wait(WAIT_S), 0)
        self.assertTrue((self.folder / "mine" / str(self.port) / "asked").exists())

    def test_a_server_that_cannot_start_ends_all(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", self.port + 1))
            taken.listen()
            tool = self.start("--dir", self.folder / "mine")
            _, errors = tool.communicate(timeout=WAIT_S)
        self.assertEqual(tool.returncode, 1)
        self.assertIn(f"the node at port {self.port + 1} has ended: cannot listen", errors)
        for pid in (self.folder / "mine").glob("*/pid"):
            self.assertFalse(is_running(int(pid.read_text())))


if __name__ == "__main__":
    unittest.main()
