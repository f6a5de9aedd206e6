"""Shared fixtures that start the server under test and the programs that use it."""

import http.client
import json
import os
import socket
import subprocess
import tempfile
import typing
import unittest
from collections.abc import Callable

import servers
from on_disk import wait_for

HERE = os.path.dirname(os.path.abspath(__file__))


def server_under_test() -> servers.Server:
    peer = os.environ.get("CLOAKROOM_USERS_PEER", "")
    if peer not in ("", "redis"):
        raise ValueError(f"CLOAKROOM_USERS_PEER is {peer!r}, must be redis or nothing")
    return servers.redis() if peer else servers.cloakroom()


class UserCase(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.start_server()
        self.client = self.server.connect()
        self.addCleanup(self.client.close)

    def start_server(self) -> servers.Server:
        return self.enterContext(server_under_test())

    def await_blocked(self, clients: int) -> None:
        """Waits until the number of blocked clients is exactly `clients`."""
        line = b"\nblocked_clients:%d\r" % clients
        wait_for(lambda: line in self.client.call("INFO", "clients"))

    def start_console(self, *command: object, log: typing.IO[str] | None = None
                      ) -> Callable[[str], typing.Any]:
        """Starts a program that answers each input line with a line of JSON. Returns a function
        that sends a line and returns the answer."""
        ours, theirs = socket.socketpair()  # unlike a pipe, a socket supports a timeout
        self.enterContext(ours).settimeout(60)
        with theirs:
            process = subprocess.Popen(list(map(str, command)), stdin=theirs, stdout=theirs,
                                       stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        answers = self.enterContext(ours.makefile())

        def ask(line: str) -> typing.Any:
            ours.sendall(f"{line}\n".encode())
            answer = answers.readline()
            self.assertTrue(answer, f"the program ended at {line}")
            return json.loads(answer)
        return ask

    def serve(self, command: Callable[[int], list[str]]) -> servers.Server:
        """Starts a web server on a free port, with the command line `command(port)`."""
        port = servers.free_port()
        folder = tempfile.mkdtemp(prefix="cloakroom-users-")
        return self.enterContext(servers.Server(command(port), port, folder, True))

    def start_node(self, program: str, *arguments: object) -> subprocess.Popen[str]:
        process = subprocess.Popen(["node", os.path.join(HERE, program), *map(str, arguments)],
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def output(self, process: subprocess.Popen[str]) -> str:
        """Waits for a program to exit successfully, and returns its output."""
        printed = process.communicate(timeout=60)[0]
        self.assertEqual(process.returncode, 0, printed)
        return printed

    def ask(self, port: int, method: str, path: str,
            headers: dict[str, str]) -> http.client.HTTPConnection:
        """Sends a request, and leaves the response for getresponse()."""
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.addCleanup(connection.close)
        connection.request(method, path, headers=headers)
        return connection
