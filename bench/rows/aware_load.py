"""A cluster-aware client that generates load at a fixed rate, in a separate process."""

import binascii
import contextlib
import dataclasses
import gc
import multiprocessing
import multiprocessing.connection
import random
import time

from redis_cluster import SLOTS, owners
from resp import Connection, encode

VALUE = b"v" * 150
REDIRECTS_MAX = 5
FILL_BATCH = 3000


def slot_of(key: bytes) -> int:
    return binascii.crc_hqx(key, 0) % SLOTS


def key_of(number: int) -> bytes:
    return b"sess:%032x" % number


@dataclasses.dataclass
class Request:
    slot: int
    text: bytes
    due_s: float = 0.0
    asks: int = 0  # the target port of an ASK redirection


class AwareClient:
    """Sends each node its requests in one write, and follows MOVED and ASK."""

    def __init__(self, port: int) -> None:
        self.owners = owners(port)
        self.links: dict[int, Connection] = {}
        self.errors = 0
        self.waits_us: list[float] = []

    def run(self, requests: list[Request]) -> None:
        for _ in range(REDIRECTS_MAX):
            by_port: dict[int, list[Request]] = {}
            for request in requests:
                by_port.setdefault(request.asks or self.owners[request.slot], []).append(request)
            for port, its in by_port.items():
                if port not in self.links:
                    self.links[port] = Connection(port)
                self.links[port].send_bytes(b"".join(
                    b"ASKING\r\n" + each.text if each.asks else each.text for each in its))
            requests = [each for port, its in by_port.items() for each in its
                        if not self.is_answered(each, self.links[port])]
        self.errors += len(requests)

    def is_answered(self, request: Request, link: Connection) -> bool:
        if request.asks:
            link.read_raw()
        reply = link.read_raw()
        request.asks = 0
        if reply.startswith(b"-MOVED"):
            self.owners[request.slot] = int(reply.rsplit(b":", 1)[1])
            return False
        if reply.startswith(b"-ASK"):
            request.asks = int(reply.rsplit(b":", 1)[1])
            return False
        if reply.startswith((b"-", b"$-1")):  # every key exists, so a nil reply is a failure
            self.errors += 1
        self.waits_us.append((time.monotonic() - request.due_s) * 1e6)
        return True


def fill(port: int, keys: int) -> None:
    """Stores the keys in a cluster whose slots do not move. AwareClient would take much longer."""
    ports = owners(port)
    head, _, tail = encode(["SET", key_of(0), VALUE]).partition(key_of(0))
    with contextlib.ExitStack() as stack:
        links = {each: stack.enter_context(contextlib.closing(Connection(each)))
                 for each in {ports[slot] for slot in range(SLOTS)}}
        for first in range(0, keys, FILL_BATCH):
            batches: dict[int, list[bytes]] = {each: [] for each in links}
            for key in map(key_of, range(first, min(first + FILL_BATCH, keys))):
                batches[ports[slot_of(key)]].append(head + key + tail)
            for each, batch in batches.items():
                links[each].send_bytes(b"".join(batch))
            for each, batch in batches.items():
                for _ in batch:
                    if (reply := links[each].read_raw()) != b"+OK\r\n":
                        raise RuntimeError(f"SET has returned {reply!r}")


def keep_asking(port: int, keys: int, rate: int,
                pipe: multiprocessing.connection.Connection) -> None:
    """Sends the due requests every millisecond, four GETs per SET, until the pipe signals a
    stop."""
    gc.disable()
    client = AwareClient(port)
    draw = random.Random(1)
    pipe.send(None)
    due_s = time.monotonic()
    while not pipe.poll():
        time.sleep(max(0.0, due_s - time.monotonic()))
        requests = []
        now_s = time.monotonic()
        while due_s <= now_s:
            for _ in range(rate // 1000):
                key = key_of(draw.randrange(keys))
                words = ["GET", key] if draw.random() < 0.8 else ["SET", key, VALUE]
                requests.append(Request(slot_of(key), encode(words), due_s))
            due_s += 0.001
        client.run(requests)
    waits = sorted(client.waits_us)
    pipe.send((client.errors, waits[len(waits) * 99 // 100]))


class AwareLoad:
    """Runs keep_asking in a child process until finish() is called."""

    def __init__(self, port: int, keys: int, rate: int) -> None:
        self.pipe, far = multiprocessing.Pipe()
        # A fresh interpreter would inherit a path on which tests/e2e hides this folder's peers.py.
        self.process = multiprocessing.get_context("fork").Process(
            target=keep_asking, args=(port, keys, rate, far), daemon=True)
        self.process.start()
        far.close()
        self.pipe.recv()

    def finish(self) -> tuple[int, float]:
        """Stops the load. Returns the number of failed requests and the p99 latency in us."""
        self.pipe.send(None)
        errors, p99_us = self.pipe.recv()
        self.process.join()
        return errors, p99_us
