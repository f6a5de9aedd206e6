"""A stand-in for a node of a cluster, for tests of cloakroom-cli. It knows its own state alone, and
notes what it is asked. As a program it takes the arguments of cloakroom-server, tells a service
manager that it is ready, and writes what it is asked to the file `asked` of its directory."""

import json
import os
import pathlib
import signal
import socket
import socketserver
import sys
import threading

ID = "00000000000000a1000000000000000000000000"


def alone(port):
    """What CLUSTER STATUS tells of a node without a cluster."""
    return {"cluster": None, "version": 0, "self": ID, "voters": [], "shards": [], "warnings": [],
            "nodes": [{"id": ID, "host": "127.0.0.1", "port": port, "cluster_port": port + 10000,
                       "cluster_client_port": port + 1000, "role": "spare", "silent_ms": 0}]}


class Client(socketserver.StreamRequestHandler):
    def handle(self):
        while line := self.rfile.readline():
            words = []
            for _ in range(int(line[1:])):
                size = int(self.rfile.readline()[1:])
                words.append(self.rfile.read(size + 2)[:size].decode())
            self.wfile.write(self.server.answer(words))


class FakeNode(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), Client)
        self.port = self.server_address[1]
        self.status = alone(self.port)
        self.error = None  # what it answers to each change
        self.version = "0.7.0"
        self.asked = []
        self.reports = 0  # how often it has answered CLUSTER STATUS
        self.may_answer = threading.Event()  # a change
        self.may_answer.set()

    def answer(self, words):
        if words == ["CLUSTER", "STATUS"]:
            self.reports += 1
            text = json.dumps(self.status)
            return f"${len(text)}\r\n{text}\r\n".encode()
        if words == ["INFO", "server"]:
            text = f"cloakroom_version:{self.version}\r\n"
            return f"${len(text)}\r\n{text}\r\n".encode()
        self.note(" ".join(words))
        self.may_answer.wait()
        if self.error:
            return f"-ERR {self.error}\r\n".encode()
        if words[:2] in (["CLUSTER", "CREATE"], ["CLUSTER", "MEET"]):
            self.status["cluster"] = "00000000000000c7"
        return b"+OK\r\n"

    def note(self, command):
        self.asked.append(command)


def main(arguments):
    options = dict(zip(arguments[::2], arguments[1::2]))
    folder = pathlib.Path(options["--dir"])
    (folder / "new").write_text(str(os.getpid()))
    (folder / "new").rename(folder / "pid")  # a kill must not leave it empty
    log = folder / options["--logfile"]
    try:
        node = FakeNode(int(options["--port"]))
    except OSError as error:
        log.write_text(f"starting\ncannot listen: {error.strerror}\n")
        sys.exit(1)

    def note(command):
        with open(folder / "asked", "a", encoding="utf-8") as file:
            file.write(command + "\n")
    node.note = note
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.connect(os.environ["NOTIFY_SOCKET"].replace("@", "\0"))
        manager.send(b"STATUS=Loading data")
        manager.send(b"READY=1\nSTATUS=Ready to accept connections")
    node.serve_forever()


if __name__ == "__main__":
    main(sys.argv[1:])
