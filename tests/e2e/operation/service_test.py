#!/usr/bin/env python3
"""What a service manager and logrotate expect of the server: it says when it is ready and when it
stops, and it begins a new log file if the old one was moved."""

import contextlib
import pathlib
import socket
import subprocess
import tempfile
import unittest

import servers
from resp import Connection, ReplyError


class Systemd:
    """The socket on which systemd hears from a service. Its address is a path, or "@" and a name
    that no file has."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.settimeout(60)
        self.socket.bind(address.replace("@", "\0", 1) if address[0] == "@" else address)

    def start(self, *arguments: str) -> servers.Server:
        return servers.cloakroom(*arguments, under=("env", f"NOTIFY_SOCKET={self.address}"))

    def hear(self, state: str) -> list[str]:
        """The messages up to the one that has the line `state`."""
        heard: list[str] = []
        while not heard or state not in heard[-1].splitlines():
            heard.append(self.socket.recv(4096).decode())
        return heard


def supervised(client: Connection) -> str:
    lines = client.call("INFO", "server").decode().splitlines()
    return next(line.partition(":")[2] for line in lines if line.startswith("process_supervised:"))


class Service(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_systemd_is_notified_when_the_server_is_ready_and_when_it_stops(self) -> None:
        for how, address in (("systemd", str(self.folder / "notify")),
                             ("auto", f"@cloakroom-test-{self.folder.name}")):
            with self.subTest(how):
                systemd = Systemd(address)
                # The process that systemd has started must stay, so daemonize has no effect.
                with systemd.start("--supervised", how, "--daemonize", "yes") as server:
                    before = systemd.hear("READY=1")[:-1]
                    self.assertIn("EXTEND_TIMEOUT_USEC=", before[0], "loading may take long")
                    with contextlib.closing(server.connect()) as client:
                        self.assertEqual(client.call("PING"), b"PONG")
                        self.assertEqual(supervised(client), "systemd")
                    server.process.terminate()
                    systemd.hear("STOPPING=1")
                    self.assertEqual(server.process.wait(60), 0)
                systemd.socket.close()

    def test_startup_error_is_printed_once_with_or_without_a_log_file(self) -> None:
        port = self.enterContext(servers.cloakroom()).port
        for log in ("", "log"):
            done = subprocess.run(
                [servers.BUILD / "cloakroom-server", "--port", str(port), "--logfile", log],
                cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual((done.stdout + done.stderr).count("already in use"), 1, done)

    def test_supervised_option_is_ignored_without_a_service_manager(self) -> None:
        for how in ("systemd", "upstart", "auto", "no"):
            with self.subTest(how):
                unset = ("env", "-u", "NOTIFY_SOCKET", "-u", "UPSTART_JOB")
                with servers.cloakroom("--supervised", how, under=unset) as server:
                    with contextlib.closing(server.connect()) as client:
                        self.assertEqual(supervised(client), "no")
                    asked_in_vain = how in ("systemd", "upstart")
                    self.assertEqual("Option supervised has no effect" in server.log(),
                                     asked_in_vain)

    def test_logging_continues_after_the_log_file_is_moved_deleted_or_truncated(self) -> None:
        log, moved = self.folder / "cloakroom.log", self.folder / "cloakroom.log.1"
        with servers.cloakroom("--logfile", str(log), "--requirepass", "secret") as server:
            client = server.connect()

            def logged() -> str:
                """What the log has after a line was written, which a failed AUTH causes."""
                with self.assertRaises(ReplyError):
                    client.call("AUTH", "wrong")
                return log.read_text("utf-8")

            self.assertIn("Ready to accept", logged())
            log.rename(moved)
            before = moved.read_text("utf-8")
            self.assertEqual(logged().count("\n"), 1)
            self.assertEqual(moved.read_text("utf-8"), before)
            self.assertEqual(log.stat().st_mode & 0o777, 0o600)
            log.unlink()
            self.assertEqual(logged().count("\n"), 1)
            with log.open("w"):  # as copytruncate does
                pass
            self.assertEqual(logged().count("\n"), 1)
            client.close()


if __name__ == "__main__":
    unittest.main()
