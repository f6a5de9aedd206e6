"""Tests PHP sessions in phpredis with locking, which serializes the requests of a session."""

import contextlib
import http.client
import json
import os
import tempfile
import time
import urllib.parse

import servers
from on_disk import wait_for
from users import HERE, UserCase


class PhpSessions(UserCase):
    def setUp(self) -> None:
        super().setUp()
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-users-"))
        self.gate = os.path.join(folder, "gate")
        os.mkfifo(self.gate)
        self.cookie = ""

    def worker(self, lock_expire_s: int = 600) -> servers.Server:
        """PHP's own web server: one process, which serves a request at a time."""
        settings = {"session.save_handler": "redis",
                    "session.save_path": f"tcp://127.0.0.1:{self.server.port}",
                    "redis.session.locking_enabled": 1, "redis.session.lock_retries": -1,
                    "redis.session.lock_expire": lock_expire_s}
        options = [word for name, value in settings.items() for word in ("-d", f"{name}={value}")]
        return self.serve(lambda port: ["php", *options, "-S", f"127.0.0.1:{port}",
                                        os.path.join(HERE, "cart.php")])

    def put(self, worker: servers.Server, item: str, **more: str) -> http.client.HTTPConnection:
        query = urllib.parse.urlencode({"item": item, **more})
        return self.ask(worker.port, "GET", f"/?{query}", {"Cookie": self.cookie})

    def cart(self, request: http.client.HTTPConnection) -> list[str]:
        response = request.getresponse()
        body = response.read()
        self.assertEqual(response.status, 200, body)
        self.cookie = (response.getheader("Set-Cookie") or self.cookie).split(";")[0]
        return json.loads(body)

    def wait_inside(self) -> int:
        """Waits until a request has opened its session. Closing the result lets it continue."""
        gates = []

        def open_gate() -> bool:
            with contextlib.suppress(OSError):  # opening the pipe fails until it has a reader
                gates.append(os.open(self.gate, os.O_WRONLY | os.O_NONBLOCK))
            return bool(gates)

        wait_for(open_gate)
        return gates[0]

    def locks(self) -> int:
        session = self.cookie.split("=")[1]
        return self.client.call("EXISTS", f"PHPREDIS_SESSION:{session}_LOCK")

    def test_session_lock_keeps_the_changes_of_two_concurrent_requests(self) -> None:
        first, second = self.worker(), self.worker()
        self.assertEqual(self.cart(self.put(first, "hat")), ["hat"])
        slow = self.put(first, "coat", gate=self.gate)
        gate = self.wait_inside()
        monitor = self.server.connect()
        self.addCleanup(monitor.close)
        monitor.call("MONITOR")
        quick = self.put(second, "scarf")
        for _ in range(2):  # a second attempt to lock shows that the first was refused
            while b"_LOCK" not in monitor.read():
                pass
        os.close(gate)
        self.assertEqual(self.cart(slow), ["hat", "coat"])
        self.assertEqual(self.cart(quick), ["hat", "coat", "scarf"])

    def test_session_lock_is_released_when_the_request_ends(self) -> None:
        worker = self.worker()
        self.cart(self.put(worker, "hat"))
        for item in ("coat", "scarf"):
            request = self.put(worker, item, gate=self.gate)
            gate = self.wait_inside()
            self.assertEqual(self.locks(), 1)
            os.close(gate)
            self.cart(request)
            wait_for(lambda: self.locks() == 0)

    def test_session_lock_of_a_killed_worker_expires(self) -> None:
        first, second = self.worker(lock_expire_s=2), self.worker(lock_expire_s=2)
        self.cart(self.put(first, "hat"))
        wait_for(lambda: self.locks() == 0)
        before = time.monotonic()
        self.put(first, "coat", gate=self.gate)
        gate = self.wait_inside()
        first.process.kill()
        first.process.wait()
        os.close(gate)
        self.assertEqual(self.cart(self.put(second, "scarf")), ["hat", "scarf"])
        # The lock lasts 2 s by the server's clock.
        self.assertGreater(time.monotonic() - before, 1.9)
