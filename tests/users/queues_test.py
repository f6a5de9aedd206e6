"""BullMQ, rq, Celery, arq, Dramatiq, Symfony Messenger, taskiq, Watermill and Socket.IO's streams
adapter, with the settings of docs/queues.md.

Each queue has a program that runs as a worker or as a client. The client reads calls as
JSON lists. ["add", number, gate] returns the id of a job that squares the number, and
["result", id] waits for its result. A job with a gate first connects to that port, and waits there
until the test closes the connection.

The programs of AccountTests answer a failed call with {"error": text}. They log in as
QUEUE_ACCOUNT, and with QUEUE_IMPATIENT they soon take over the jobs of a dead worker."""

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
from replicas import info
from resp import Connection
from users import HERE, UserCase, server_under_test

PYTHON = (BUILT / "python/bin/python", "-B")
GUIDE = pathlib.Path(HERE, "../../docs/queues.md").read_text()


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
    PREFIX, LIBRARY = "{jobs}", ""

    def rules_of(self, account):
        """Returns the guide's rules for the account, with those of the library's row."""
        rules = re.search(rf"ACL SETUSER {account} on >PASSWORD (.*)", GUIDE)[1]
        more = re.search(rf"^\| {self.LIBRARY} \|[^|]*\| `([~&][^`]*)` \|$", GUIDE, re.M)
        return [*rules.replace("{jobs}", self.PREFIX).split(), *(more[1].split() if more else ())]

    def start_worker(self, port, *environment):
        """Returns a function that kills the worker."""
        self.log = self.enterContext(tempfile.NamedTemporaryFile("r"))
        with open(self.log.name, "a") as log:
            worker = subprocess.Popen(["env", *environment, *self.PROGRAM, str(port), "worker"],
                                      stdout=log, stderr=log, start_new_session=True)
        stack = self.enterContext(contextlib.ExitStack())
        stack.callback(worker.wait)
        stack.callback(os.killpg, worker.pid, signal.SIGKILL)
        return stack.close

    def start_queue(self, port):
        self.start_worker(port)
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
            for number, job in enumerate(jobs):
                self.assertEqual(self.call("result", job), number * number)
        except (TimeoutError, AssertionError) as error:
            self.fail(f"{error}. The worker's log:\n{self.log.read()}")

    def test_jobs_return_their_results_on_one_server_with_the_account_of_the_manual(self):
        server = self.enterContext(server_under_test())
        self.connect(server).call("ACL", "SETUSER", "default", "reset", "on", "nopass",
                                  *self.rules_of("jobs"))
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


class AccountTests(JobTests):
    REPEATS_LOST_JOB = True

    def start_with_accounts(self, *environment):
        """Starts a cluster and a producer. Returns the port of a node that must forward."""
        self.start_cluster(self.SHARDS, "jobs", self.SETTINGS)
        for account in ("jobs", "jobs-worker"):
            self.primary.call("ACL", "SETUSER", account, "on", ">secret", *self.rules_of(account))
        wait_for(lambda: all(node.call("ACL", "GETUSER", "jobs-worker") for node in self.nodes))
        self.start_client("env", "QUEUE_ACCOUNT=jobs", *environment, *self.PROGRAM,
                          self.replica.port, "client")
        return self.replica.port

    def assert_nothing_denied(self):
        denied = {entry[entry.index(b"object") + 1]
                  for node in self.nodes for entry in node.call("ACL", "LOG")}
        self.assertLessEqual(denied, {b"client|list"})  # rq asks, and does without
        self.assertNotRegex(self.log.read(), "NOPERM|OOM|CROSSSLOT|Traceback")

    def test_worker_starts_and_drains_a_full_queue_while_producers_are_refused(self):
        port = self.start_with_accounts()
        jobs = self.add_jobs()
        limit = int(info(self.connect(self.primary), "memory")["used_memory_keys"]) // 2
        for node in self.nodes:
            node.call("CONFIG", "SET", "maxmemory", "64mb", "maxmemory-keys", limit)
        self.assertIn("error", self.call("add", 0, 0))
        self.assertIn("errorstat_OOM", info(self.connect(self.primary), "errorstats"))
        self.start_worker(port, "QUEUE_ACCOUNT=jobs-worker")
        self.assert_done(jobs)
        self.assert_nothing_denied()

    def test_accounts_suffice_after_a_worker_was_killed(self):
        port = self.start_with_accounts("QUEUE_IMPATIENT=1")
        environment = ("QUEUE_ACCOUNT=jobs-worker", "QUEUE_IMPATIENT=1")
        kill = self.start_worker(port, *environment)
        lost, _ = self.start_job(7)
        kill()
        self.start_worker(port, *environment)
        self.assert_done(self.add_jobs())
        if self.REPEATS_LOST_JOB:
            self.assertEqual(self.call("result", lost), 49)
        self.assert_done(self.add_jobs())
        self.assert_nothing_denied()


class BullMq(AccountTests, QueueCase):
    PROGRAM = ("node", f"{HERE}/queues/bullmq.js")
    SHARDS, SETTINGS = 2, []

    def test_listing_the_workers_needs_client_list(self):
        self.start_worker(self.start_with_accounts(), "QUEUE_ACCOUNT=jobs-worker")
        self.assertIn("NOPERM", self.call("workers")["error"])
        self.replica.call("ACL", "SETUSER", "jobs", "+client|list")
        wait_for(lambda: self.call("workers") == 1)


class Rq(AccountTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/rq_app.py")
    PREFIX, REPEATS_LOST_JOB = "rq:", False
    SHARDS, SETTINGS = 1, []


class Arq(AccountTests, QueueCase):
    PROGRAM = (BUILT / "arq/bin/python", "-B", f"{HERE}/queues/arq_app.py")
    PREFIX = "arq:"
    SHARDS, SETTINGS = 1, []


class Dramatiq(AccountTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/dramatiq_app.py")
    SHARDS, SETTINGS = 2, []


class Celery(AccountTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/celery_app.py")
    LIBRARY = "Celery"
    SHARDS, SETTINGS = 2, ["--multi split"]


class SymfonyMessenger(JobTests, QueueCase):
    PROGRAM = ("php", f"{HERE}/queues/messenger.php")
    PREFIX = "jobs"
    SHARDS, SETTINGS = 2, []


class Taskiq(AccountTests, QueueCase):
    PROGRAM = (*PYTHON, f"{HERE}/queues/taskiq_app.py")
    LIBRARY = "taskiq"
    SHARDS, SETTINGS = 2, []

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
    SHARDS, SETTINGS = 2, []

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
        self.start_cluster(2, "socket.io", [])
        other = next(node for node in self.nodes if node not in (self.primary, self.replica))
        self.start_servers([self.replica.port, other.port], self.primary)
        with self.hung_primary("socket.io"):
            self.call("broadcast", 2)
        self.assert_received(1, 2)
        wait_for(lambda: self.call("sockets") == 1)
