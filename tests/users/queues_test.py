"""BullMQ, rq, Celery, Symfony Messenger, taskiq, Watermill and Socket.IO's streams adapter, with
the settings of docs/queues.md.

Each queue has a program that runs as a worker or as a client. The client reads calls as
JSON lists. ["add", number, gate] returns the id of a job that squares the number, and
["result", id] waits for its result. A job with a gate first connects to that port, and waits there
until the test closes the connection."""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile

from clusters import ShardsCase, nodes_of, shard_of
from libraries import BUILT, SOURCES
from on_disk import wait_for
from resp import Connection
from users import HERE, UserCase, server_under_test

PYTHON = (BUILT / "python/bin/python", "-B")


class QueueCase(ShardsCase):
    needs_failover = True
    start_console = UserCase.start_console

    def start_client(self, *command):
        ask = self.start_console(*command)
        self.call = lambda *words: ask(json.dumps(words))

    def start_cluster(self, shards, key, settings):
        """Sets `primary` and `replica` to the nodes that hold `key`."""
        self.nodes = self.form() if shards == 1 else self.grow(2 * shards, 1)
        for setting in settings:
            self.nodes[0].manage("set", *setting.split())
        version = max(node.status()["version"] for node in self.nodes)
        wait_for(lambda: all(node.status()["version"] >= version for node in self.nodes))

        def holds_key(node):
            with contextlib.closing(Connection(node.client_port)) as client:
                return client.raw("EXISTS", key).startswith(b":")
        owner = wait_for(lambda: next(filter(holds_key, self.nodes), None))
        self.primary, self.replica, *_ = nodes_of(self.nodes, shard_of(owner))

    @contextlib.contextmanager
    def hung_primary(self, key):
        """Freezes the primary of `key`, so that the outcome of the block's writes is unknown. Ends
        when a replica has taken over."""
        client = self.connect(self.replica)
        client.call("SET", f"{{{key}}}:replicated", 1)
        client.call("WAIT", len(nodes_of(self.nodes, shard_of(self.primary))) - 1, 0)
        self.addCleanup(self.primary.kill)
        self.primary.server.process.send_signal(signal.SIGSTOP)
        yield
        wait_for(lambda: client.raw("GET", f"{{{key}}}:replicated") == b"$1\r\n1\r\n")


class JobTests:
    PREFIX, MORE_RIGHTS = "{jobs}", ()

    def start_queue(self, port):
        self.log = self.enterContext(tempfile.NamedTemporaryFile("r"))
        with open(self.log.name, "a") as log:
            self.worker = subprocess.Popen([*self.PROGRAM, str(port), "worker"], stdout=log,
                                           stderr=log, start_new_session=True)
        self.addCleanup(self.worker.wait)
        self.addCleanup(os.killpg, self.worker.pid, signal.SIGKILL)
        self.start_client(*self.PROGRAM, port, "client")

    def add_jobs(self):
        return [self.call("add", number, 0) for number in range(10)]

    def start_job(self, number):
        """Returns a running job's id, and a socket whose closing lets the job finish."""
        with socket.create_server(("127.0.0.1", 0)) as gate:
            gate.settimeout(60)
            job = self.call("add", number, gate.getsockname()[1])
            return job, self.enterContext(gate.accept()[0])

    def assert_done(self, jobs):
        try:
            results = [self.call("result", job) for job in jobs]
        except (TimeoutError, AssertionError) as error:
            self.fail(f"{error}. The worker's log:\n{self.log.read()}")
        self.assertEqual(results, [number * number for number in range(10)])

    def test_jobs_return_their_results_on_one_server_with_the_account_of_the_manual(self):
        server = self.enterContext(server_under_test())
        page = pathlib.Path(HERE, "../../docs/queues.md").read_text()
        rules = re.search(r"ACL SETUSER jobs on >PASSWORD (.*)", page)[1]
        self.connect(server).call("ACL", "SETUSER", "default", "reset", "on", "nopass",
                                  *rules.replace("{jobs}", self.PREFIX).split(), *self.MORE_RIGHTS)
        self.start_queue(server.port)
        self.assert_done(self.add_jobs())
        self.assertNotRegex(self.log.read(), "Error|ERROR|NOPERM")

    def test_worker_continues_after_a_failover_during_a_job(self):
        self.start_cluster(self.SHARDS, "jobs", self.SETTINGS)
        self.start_queue(self.replica.port)
        self.assert_done(self.add_jobs())
        _, running = self.start_job(0)
        waiting = self.add_jobs()
        with self.hung_primary("jobs"):
            running.close()
        self.assert_done(waiting)
        self.assert_done(self.add_jobs())


class BullMq(JobTests, QueueCase):
    PROGRAM = ("node", f"{HERE}/queues/bullmq.js")
    SHARDS, SETTINGS = 2, ["--uncertain close"]


class Rq(JobTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/rq_app.py")
    PREFIX = "rq:"
    SHARDS, SETTINGS = 1, ["--uncertain close"]


class Celery(JobTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/celery_app.py")
    MORE_RIGHTS = ("&{jobs}/0.celery.pidbox", "&{jobs}/0.celeryev/worker.*")
    SHARDS, SETTINGS = 2, ["--uncertain close", "--multi split"]


class SymfonyMessenger(JobTests, QueueCase):
    PROGRAM = ("php", f"{HERE}/queues/messenger.php")
    PREFIX = "jobs"
    SHARDS, SETTINGS = 2, []


class Taskiq(JobTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/taskiq_app.py")
    MORE_RIGHTS = ("~autoclaim:*:{jobs}*",)
    SHARDS, SETTINGS = 2, ["--uncertain close"]

    def test_result_is_saved_if_all_connections_close_during_its_write(self):
        server = self.enterContext(server_under_test())
        self.start_queue(server.port)
        job, running = self.start_job(3)
        client = self.connect(server)
        wait_for(lambda: b"blocked_clients:1" in client.call("INFO", "clients"))
        client.call("CLIENT", "PAUSE", 60_000, "WRITE")
        running.close()
        wait_for(lambda: b"blocked_clients:2" in client.call("INFO", "clients"))
        client.call("CLIENT", "KILL", "TYPE", "normal")
        client.call("CLIENT", "UNPAUSE")
        self.assertEqual(self.call("result", job), 9)


class Watermill(JobTests, QueueCase):
    PROGRAM = (BUILT / "watermill",)
    SHARDS, SETTINGS = 2, ["--uncertain close"]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        subprocess.run(["go", "build", "-C", SOURCES / "go/watermill", "-o", *cls.PROGRAM],
                       check=True)


class SocketIo(QueueCase):
    def start_servers(self, ports, store):
        self.start_client("node", f"{HERE}/queues/socket_io.js", *ports)
        self.assertFalse(self.call("connect"))
        self.client = self.connect(store)
        wait_for(lambda: b"blocked_clients:2" in self.client.call("INFO", "clients"))
        self.call("broadcast", 1)
        self.assert_received(1)

    def assert_received(self, *numbers):
        wait_for(lambda: numbers[-1] in self.call("received"))
        self.assertEqual(self.call("received"), list(numbers))

    def test_reconnected_socket_receives_the_broadcasts_that_it_missed(self):
        server = self.enterContext(server_under_test())
        self.start_servers([server.port] * 2, server)
        self.call("drop")
        wait_for(lambda: self.client.call("KEYS", "sio:session:*"))
        length = self.client.call("XLEN", "socket.io")
        self.call("broadcast", 2)
        wait_for(lambda: self.client.call("XLEN", "socket.io") > length)
        self.assertTrue(self.call("connect"))
        self.assert_received(1, 2)

    def test_broadcasts_reach_another_server_after_a_failover(self):
        self.start_cluster(2, "socket.io", ["--uncertain close"])
        other = next(node for node in self.nodes if node not in (self.primary, self.replica))
        self.start_servers([self.replica.port, other.port], self.primary)
        with self.hung_primary("socket.io"):
            self.call("broadcast", 2)
        self.assert_received(1, 2)
        wait_for(lambda: self.call("sockets") == 1)
