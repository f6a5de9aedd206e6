#!/usr/bin/env python3
"""How long do TLS clients that all connect at once wait, with the OpenSSL of each Debian release?

The same server binary runs on each release's libraries, which mmdebstrap unpacks into
build/openssl. So build it on the oldest of them."""

import argparse
import contextlib
import pathlib
import resource
import selectors
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests" / "e2e"))

import servers  # noqa: E402
from certificates import Authority  # noqa: E402
from replicas import info  # noqa: E402

CLIENT_SUITE = "trixie"  # with an older OpenSSL, the clients would be the bottleneck


def loader_of(suite: str) -> tuple[str, ...]:
    """Returns the command that runs a program with the OpenSSL and libc of a Debian release."""
    root = servers.ROOT / "build" / "openssl" / suite
    if not root.exists():
        root.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=root.parent) as folder:
            subprocess.run(["mmdebstrap", "--quiet", "--mode=chrootless", "--variant=extract",
                            "--include=openssl", suite, f"{folder}/root"],
                           stdin=subprocess.DEVNULL, check=True)
            pathlib.Path(folder, "root").rename(root)
    loader = next(root.glob("**/*-linux-gnu/ld-linux*"))
    library = next(root.glob("**/libssl.so.3"))
    return str(loader), "--library-path", f"{loader.parent}:{library.parent}"


def connect_all(port: int, clients: int) -> float:
    """Returns the seconds until each client has a reply. The clients share one thread, so they skip
    verification to save time."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as waiting:
        def client() -> Iterator[tuple[int, int]]:
            """Runs one client as a generator that yields the socket events it waits for."""
            plain = socket.socket()
            plain.setblocking(False)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.connect_ex(("127.0.0.1", port))
            yield plain.fileno(), selectors.EVENT_WRITE
            tls = stack.enter_context(context.wrap_socket(plain, do_handshake_on_connect=False))
            for step in (lambda: tls.send(b"PING\r\n"), lambda: tls.recv(7) == b"+PONG\r\n"):
                while True:
                    with contextlib.suppress(ssl.SSLWantReadError):
                        if not step():
                            raise ConnectionError("the server has rejected a client")
                        break
                    yield tls.fileno(), selectors.EVENT_READ

        def advance(steps: Iterator[tuple[int, int]]) -> None:
            try:
                if wait := next(steps, None):
                    waiting.register(*wait, steps)
            except OSError:  # for example, the handshake has timed out
                if time.monotonic() - began > 120:
                    raise
                advance(client())

        began = time.monotonic()
        for _ in range(clients):
            advance(client())
        while waiting.get_map():
            for key, _ in waiting.select():
                advance(waiting.unregister(key.fd).data)
        ended = time.monotonic()
    return ended - began


def measure(suite: str, ca: Authority, clients: int) -> tuple[str, float, float]:
    """Returns the version of OpenSSL, the clients' wait and the server's CPU time."""
    port = servers.free_port()
    with (servers.cloakroom("--tls-port", port, *ca.server_options(), "--tls-auth-clients", "no",
                            under=loader_of(suite)) as server,
          contextlib.closing(server.connect()) as admin):
        before = info(admin, "default")
        seconds = float(subprocess.check_output(
            [*loader_of(CLIENT_SUITE), sys.executable, "-B", __file__, f"--clients={clients}",
             f"--port={port}"]))
        after = info(admin, "default")
    cpu = sum(float(after[key]) - float(before[key]) for key in ("used_cpu_user", "used_cpu_sys"))
    return after.get("tls_openssl_version", "unknown"), seconds, cpu


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suites", nargs="*", default=["bookworm", "trixie"])
    parser.add_argument("--clients", type=int, default=3000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--port", type=int, help="only run the clients, against this local port")
    options = parser.parse_args()
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    if options.port:
        print(connect_all(options.port, options.clients))
        return
    with tempfile.TemporaryDirectory() as folder:
        ca = Authority(pathlib.Path(folder, "ca"))
        runs = [[measure(suite, ca, options.clients) for suite in options.suites]
                for _ in range(options.runs)]
    for suite, results in zip(options.suites, zip(*runs)):
        versions, waits, cpus = zip(*results)
        print(f"{suite}, OpenSSL {versions[0]}:", ", ".join(
            f"{name} {statistics.median(values):.2f} s [{min(values):.2f} .. {max(values):.2f}]"
            for name, values in (("last reply", waits), ("server CPU", cpus))))


if __name__ == "__main__":
    main()
