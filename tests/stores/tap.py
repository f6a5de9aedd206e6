"""A proxy between an application and the store. It counts, holds and refuses commands, and spoils
replies."""

import contextlib
import dataclasses
import enum
import functools
import re
import select
import socket
import socketserver
import struct
import threading
import typing
from collections.abc import Callable, Iterator

from resp import Connection, encode

# What clients send by themselves when they connect.
GREETINGS = (b"HELLO", b"CLIENT", b"SELECT", b"INFO", b"PING", b"ECHO", b"QUIT")
TOKEN = re.compile(rb"[\w,-]{22,}")
RESET = b""  # in place of a reply: the connection is reset, as when its server is killed
Words = list[bytes]
Send = Callable[[Words], bytes]  # sends a command to the store, and returns its reply


class Fault(enum.Enum):
    """What happens to the reply to a command that the store has executed."""
    LATE = "it arrives after the client's timeout"
    STALLED = "its second half arrives after the client's timeout"
    DROPPED = "the connection closes without it"
    CUT = "the connection closes in the middle of it"
    CLIPPED = "the connection closes three bytes before its end"


@dataclasses.dataclass
class Plan:
    fault: Fault
    spared: int  # how many replies still pass before the fault
    delay: float  # the seconds after which a late reply arrives, unless the client sends more
    cut_at: int | None = None  # after how many bytes CUT ends the reply, if not in its middle
    command: bytes = b""  # the name of the command whose reply was spoiled
    struck: threading.Event = dataclasses.field(default_factory=threading.Event)


class Exchange(typing.NamedTuple):
    words: list[bytes]
    reply: bytes
    is_pipelined: bool  # whether the client has sent the next command without waiting for the reply


class Accepted(Connection):
    def __init__(self, accepted: socket.socket) -> None:
        accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.buffer, self.at = accepted, b"", 0

    def has_input(self) -> bool:
        if self.at == len(self.buffer) and select.select([self.socket], [], [], 0)[0]:
            return bool(self.socket.recv(1, socket.MSG_PEEK))
        return self.at < len(self.buffer)

    def send_spoiled(self, reply: bytes, plan: Plan) -> None:
        """A late reply arrives at the worst moment: when the client expects the next one."""
        half = len(reply) // 2 if plan.cut_at is None else plan.cut_at
        early = {Fault.STALLED: half, Fault.CUT: half, Fault.CLIPPED: -3}.get(plan.fault, 0)
        # phpredis 5 loops forever if the connection closes right after the length of a string.
        early += bool(re.search(rb"\$\d+\r\n\Z", reply[:early]))
        self.send_bytes(reply[:early])
        plan.struck.set()
        if plan.fault not in (Fault.LATE, Fault.STALLED):
            raise EOFError
        self.socket.settimeout(plan.delay)
        with contextlib.suppress(TimeoutError):
            self.socket.recv(1, socket.MSG_PEEK)
        self.socket.settimeout(None)
        self.send_bytes(reply[early:])


class Tap(socketserver.ThreadingTCPServer):
    """Passes commands on to the store. When that is away, it closes the client's connection."""
    daemon_threads = True
    request_queue_size = 64
    allow_reuse_address = True

    def __init__(self, store_port: int, account: tuple[str, ...] = ()) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.store_port = store_port
        self.account = account  # the name and password with which the proxy authenticates
        self.port = self.server_address[1]
        self.hook: Callable[[bytes], bytes | None] | None = None
        self.change: Callable[[Words, Send], bytes | None] | None = None
        self.plan: Plan | None = None
        self.last: dict[bytes, list[bytes]] = {}  # the latest command of each name
        self.tokens: list[bytes] = []  # those that commands have named
        self.exchanges: list[Exchange] | None = None  # while it is recording
        self.allows_subscribers = True
        self._serve()

    def _serve(self) -> None:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request: typing.Any, client_address: typing.Any) -> None:
        client = Accepted(request)
        with contextlib.suppress(OSError, EOFError), contextlib.ExitStack() as stack:
            connect = functools.cache(
                lambda port: stack.enter_context(contextlib.closing(self._connect(port))))
            connect(self.store_port)
            while True:
                words = client.read()
                store = connect(self.store_port)  # a test may have changed the port
                name = words[0].upper()
                self.last[name] = words
                if name.startswith(b"SESSION."):
                    self.tokens += filter(TOKEN.fullmatch, words[1:3])
                if name in (b"SUBSCRIBE", b"PSUBSCRIBE"):
                    store.send_bytes(encode(words) + client.buffer[client.at:])
                    return self._relay({client.socket: store.socket, store.socket: client.socket})
                hook, plan = (None, None) if name in GREETINGS else (self.hook, self.plan)
                reply = hook(name) if hook else None
                if reply == RESET:
                    request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    return request.close()
                send = functools.partial(self._send, store)
                if reply is None:
                    reply = (self.change and self.change(words, send)) or send(words)
                if self.exchanges is not None and name not in GREETINGS:
                    self.exchanges.append(Exchange(words, reply, client.has_input()))
                if plan:
                    plan.spared -= 1
                if plan and plan.spared == -1:
                    plan.command = name
                    client.send_spoiled(reply, plan)
                else:
                    client.send_bytes(reply)

    def _send(self, store: Connection, words: Words) -> bytes:
        store.send_bytes(encode(words))
        return store.read_raw()

    def _connect(self, port: int) -> Connection:
        store = Connection(port)
        if self.account:
            store.call("AUTH", *self.account)
        return store

    def _relay(self, peers: dict[socket.socket, socket.socket]) -> None:
        """Copies a subscriber's bytes in both directions."""
        while self.allows_subscribers:
            for source in select.select(list(peers), [], [], 0.05)[0]:
                data = source.recv(1 << 16)
                if not data or not self.allows_subscribers:
                    return
                peers[source].sendall(data)

    @contextlib.contextmanager
    def without_subscribers(self) -> Iterator[None]:
        """Meanwhile each connection that has subscribed is closed."""
        self.allows_subscribers = False
        try:
            yield
        finally:
            self.allows_subscribers = True

    @contextlib.contextmanager
    def refusing_connections(self) -> Iterator[None]:
        """Meanwhile the port stays reserved, but nobody listens. Open connections go on."""
        self.shutdown()
        self.socket.close()
        self.socket = socket.socket()
        self.server_bind()
        try:
            yield
        finally:
            self.server_activate()
            self._serve()

    @contextlib.contextmanager
    def recording(self) -> Iterator[list[Exchange]]:
        """Meanwhile the list gets each command with its reply."""
        self.exchanges = []
        try:
            yield self.exchanges
        finally:
            self.exchanges = None

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        """Meanwhile commands get no reply."""
        def wait(_: bytes) -> None:
            over.wait()

        over = threading.Event()
        with self.calling(wait):
            try:
                yield
            finally:
                over.set()

    @contextlib.contextmanager
    def calling(self, hook: Callable[[bytes], bytes | None]) -> Iterator[None]:
        """Meanwhile `hook` gets the name of each command first, and may answer for the store."""
        self.hook = hook
        try:
            yield
        finally:
            self.hook = None

    @contextlib.contextmanager
    def changing(self, change: Callable[[Words, Send], bytes | None]) -> Iterator[None]:
        """Meanwhile `change` may answer a command, and send others in its place."""
        self.change = change
        try:
            yield
        finally:
            self.change = None

    @contextlib.contextmanager
    def spoiling(self, fault: Fault, spared: int, delay: float,
                 cut_at: int | None = None) -> Iterator[Plan]:
        """Meanwhile one reply has the fault, after `spared` good ones."""
        self.plan = Plan(fault, spared, delay, cut_at)
        try:
            yield self.plan
        finally:
            self.plan = None

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
