"""Records the commands sent by shared test fixtures, and replays them after a server reset."""

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import redis

from .._replies import text

Command = Sequence[Any]
Send = Callable[..., Any]

_CREATIONS = "SESSION.ANON", "SESSION.CREATE"
_ISSUES = *_CREATIONS, "SESSION.PUT", "SESSION.ROTATE"
_REVOCATIONS = "SESSION.BLOCK", "SESSION.REVOKE", "SESSION.REVOKEALL", "USER.DELETE"


@dataclass
class _Step:
    command: Command
    issued: list[str]  # The token and handle of the session that the command stored.
    at_ms: int


def _text(arg: Any) -> str:
    return text(arg) if isinstance(arg, bytes) else str(arg)


def _issued(command: Command, reply: Any, send: Send) -> list[str]:
    tokens = []
    if command[0] == "SESSION.PUT":  # PUT's reply has no token or handle.
        tokens = [_text(command[2])]
        reply = send("SESSION.GET", command[2], "NODATA", "NOTOUCH")
    if command[0] not in _ISSUES or not reply:
        return []
    pairs = reply.items() if isinstance(reply, dict) else zip(reply[::2], reply[1::2])
    return tokens + [_text(value) for name, value in pairs if _text(name) in ("token", "handle")]


def _renamed(args: Command, names: dict[str, str]) -> list[Any]:
    return [names.get(_text(arg), arg) for arg in args]


def _now_ms(send: Send) -> int:
    """Returns the server's time, since a test may have mocked the local clock."""
    seconds, microseconds = send("TIME")
    return int(seconds * 1000 + microseconds // 1000)


def _value_index(command: Command, option: str) -> int | None:
    return next((at for at in range(3, len(command)) if command[0].startswith("SESSION.")
                 and _text(command[at - 1]).upper() == option and _text(command[at]).isdigit()),
                None)


class Setups:
    def __init__(self) -> None:
        self._steps: dict[object, list[_Step]] = {}
        self._recording: list[_Step] | None = None
        self._current: dict[str, str] = {}  # Maps recorded tokens and handles to current ones.

    @contextlib.contextmanager
    def recording(self, at_end: Callable[[Callable[[], object]], object]) -> Iterator[None]:
        """Records the commands that a shared test fixture sends, to replay them after each reset.
        `at_end` registers a cleanup that runs after the fixture's last test."""
        outer = self._recording
        key = object()
        steps: list[_Step] = []
        self._recording = steps
        at_end(lambda: self._steps.pop(key, None))
        try:
            yield
            self._steps[key] = steps
        finally:
            self._recording = outer

    def record(self, command: Command, reply: Any, send: Send) -> None:
        if self._recording is None:
            return
        issued = _issued(command, reply, send)
        if command[0] in _CREATIONS:  # Replay as PUT, which stores the same token each time.
            command = ["SESSION.PUT", command[1], issued[0],
                       *([""] if command[0] == "SESSION.ANON" else []), *command[2:]]
        # Map tokens from an enclosing fixture back to their recorded values.
        recorded = {now: first for first, now in self._current.items()}
        self._recording.append(
            _Step(_renamed(command, recorded), _renamed(issued, recorded), _now_ms(send)))

    def repeat(self, send: Send) -> None:
        self._current = {}
        revoked: dict[int, int] = {}  # Maps each revocation's recorded time to its replayed time.
        for step in (step for steps in self._steps.values() for step in steps):
            command = _renamed(step.command, self._current)
            if index := _value_index(command, "AUTHAGE"):
                # Replay with AUTHAGE 0, or a just-replayed revocation would reject the login.
                command[index] = 0
            if index := _value_index(command, "AUTHAT"):
                # Shift AUTHAT by the time since recording, keeping it after any revocation that
                # originally preceded it.
                auth_at = int(command[index])
                command[index] = max([auth_at + _now_ms(send) - step.at_ms,
                                      *(new + 1 for old, new in revoked.items() if old <= auth_at)])
                time.sleep(0.002)  # Wait, so that AUTHAT is not in the server's future.
            try:
                reply = send(*command)
            except redis.ResponseError as error:
                raise RuntimeError(f"Cannot restore the shared set-up, because {command[0]} failed "
                                   f"with: {error}. Move it to the set-up of each test.") from None
            self._current.update(zip(step.issued, _issued(command, reply, send)))
            if command[0] in _REVOCATIONS:
                revoked[step.at_ms] = _now_ms(send)
