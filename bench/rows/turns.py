"""Measures in short alternating rounds, so that drift in machine speed affects all sides alike."""

import socket
import statistics
import time
import typing

from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from resp import Connection, ReplyError, encode

Figures = dict[str, float]
Probe = typing.Callable[[], float]
Side = typing.TypeVar("Side")
Measured = dict[Side, dict[str, list[float]]]  # side -> metric -> the value of each run
Probes = typing.Mapping[str, typing.Callable[[], float | Figures]]


def middle_mean(values: list[float]) -> float:
    """The mean of the middle half. A median would jump where a machine has two speeds."""
    quarter = (len(values) + 1) // 4
    return statistics.fmean(sorted(values)[quarter:len(values) - quarter])


def in_turns(context: Context, turns: int, sides: typing.Mapping[Side, Probes]) -> Measured[Side]:
    """Calls each probe `turns` times per run, alternating between the sides. A probe returns the
    metric of its name, or several metrics. A run's value is the middle_mean() of its results."""
    names = dict.fromkeys(name for probes in sides.values() for name in probes)
    measured: Measured[Side] = {side: {} for side in sides}
    for run in range(context.runs):
        for name in names:
            values: dict[Side, list[Figures]] = {side: [] for side in sides if name in sides[side]}
            for turn in range(context.count(turns, 1)):
                for side in reversed(values) if (run + turn) % 2 else values:
                    found = sides[side][name]()
                    values[side].append(found if isinstance(found, dict) else {name: found})
            for side, its in values.items():
                for metric in its[0]:
                    measured[side].setdefault(metric, []).append(
                        middle_mean([each[metric] for each in its]))
        context.say(f"run {run + 1} of {context.runs}")
    return measured


def builds_in_turns(turns: int, prepare: typing.Callable[[Context, Peer], Probes]
                    ) -> typing.Callable[[Context], tuple[dict, dict]]:
    """The `run` of a row that only Cloakroom supports. `prepare` starts the servers of a build."""
    return lambda context: (in_turns(context, turns, {peer.name: prepare(context, peer)
                                                      for peer in context.builds}), {})


def median_of(count: int, probe: Probe) -> Probe:
    return lambda: statistics.median(probe() for _ in range(count))


def arrival_s(client: Connection) -> float:
    client.socket.recv(1, socket.MSG_PEEK)
    return time.perf_counter()


class Stopwatch:
    """Adds up how long a client waits for servers, without Python's time to encode and decode."""

    def __init__(self) -> None:
        self.us = 0.0

    def ask(self, requests: dict[Connection, list[tuple]]) -> list[typing.Any]:
        """Sends each connection its commands in one write, and returns the replies. The watch stops
        when the last of them begins to arrive."""
        texts = {client: b"".join(map(encode, its)) for client, its in requests.items()}
        begin_s = time.perf_counter()
        for client, text in texts.items():
            client.send_bytes(text)
        end_s = max(map(arrival_s, texts))
        replies: list[typing.Any] = []
        for client, its in requests.items():
            replies.append(client.read())
            for _ in its[1:]:
                # A later reply can lag, such as that of an EXEC that waits for the disk.
                if client.at == len(client.buffer):
                    end_s = arrival_s(client)
                replies.append(client.read())
        self.us += (end_s - begin_s) * 1e6
        for reply in replies:
            if isinstance(reply, ReplyError):
                raise RuntimeError(f"{list(requests.values())}: {reply}")
        return replies

    def call(self, client: Connection, *words: str | bytes | int) -> typing.Any:
        return self.ask({client: [words]})[0]

    def probe(self, action: typing.Callable[[], object]) -> Probe:
        """Returns a probe that runs `action` and reports its waiting time in microseconds."""
        def waited_us() -> float:
            self.us = 0.0
            action()
            return self.us
        return waited_us
