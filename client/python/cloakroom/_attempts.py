"""Decides whether a command is sent again after it has failed, and when."""

import random
import weakref
from collections.abc import Sequence
from typing import Any

from ._clock import Age, monotonic
from ._errors import Error
from ._redis_py import (LOST, READS, Failure, classify, has_other_nodes, is_pool_full,
                        is_wrong_address)

Arg = str | bytes | int | Age

_PERIOD_S = 3.0  # For how long commands are repeated during an outage.
_PAUSE_S = 0.02
_PAUSE_MAX_S = 0.2
_MOVE_WAIT_S = 1  # How long to wait for a session that is moving to another shard.
_POOL_WAIT_S = 10  # A node holds a command for up to 5 s while a shard has no primary.
_POOL_PAUSE_MAX_S = 0.5


class Resendable(tuple[Arg, ...]):
    """A command that takes effect once, however often it is sent."""


class Preceded(tuple[Arg, ...]):
    """A write that follows another, `first`, whose reply it does not need. Where the client allows
    it, both share one round trip. So if `first` fails, this one may still run."""

    first: Sequence[Arg]


class FirstAttemptOnly(str):
    """An option that is left out when its command is resent."""


def is_repeatable(command: Sequence[Arg]) -> bool:
    return type(command) is Resendable or command[0] in READS


class Health:
    """What is known about a client's server. All commands of the client share one outage, so
    neither the commands of one page nor the pages of one worker wait for it one after another."""

    def __init__(self) -> None:
        self.has_answered = False
        self._outage: tuple[float, float] | None = None  # Its start, and its latest failure.

    def record_reply(self) -> None:
        self.has_answered = True
        self._outage = None

    def record_failure(self, sent_at: float, failing_since: float) -> float:
        """Returns when the outage began. One without a recent failure counts as over."""
        outage = self._outage
        if outage and sent_at - outage[1] < _PERIOD_S:
            failing_since = outage[0]
        self._outage = failing_since, monotonic()
        return failing_since


_healths: "weakref.WeakKeyDictionary[Any, Health]" = weakref.WeakKeyDictionary()


def health_of(client: Any) -> Health:
    """Goes by the pool, because a cache may make a new client for each use."""
    key = getattr(client, "connection_pool", client)
    try:
        return _healths.get(key) or _healths.setdefault(key, Health())
    except TypeError:  # A lazy proxy may allow no weak reference.
        return Health()


class Attempts:
    """The attempts to send one command, from its first failure on.

    Every command waits for a free connection. A store's command also waits for a session that is
    moving. A read or a Resendable is repeated while the server is unavailable, until the outage has
    lasted for _PERIOD_S. After a lost connection it is repeated at least once, because an idle
    connection may have died long ago. After a timeout it is repeated at most once.
    """

    def __init__(self, client: Any, command: Sequence[Arg], is_raw: bool) -> None:
        """`is_raw` says that the application has sent the command itself."""
        self.command = command  # What the next attempt sends.
        self._client = client
        self._health = health_of(client)
        self._is_raw = is_raw
        self._is_repeatable = not is_raw and is_repeatable(command)
        self._insists = type(command) is Resendable and command[0] not in READS
        self._first_failure_at = monotonic()
        self._pool_wait_s = 0.0
        self._repeats = 0
        self._has_timed_out = False
        self._first_loss: Exception | None = None

    def pause_after(self, error: Exception, sent_at: float) -> float:
        """Returns the seconds until the next attempt, or raises.

        The errors of _errors.py, such as NoSession, pass through. The server confirms a repeated
        login or renewal while its new id is valid. So either the first attempt has not run, or what
        it stored has been ended or replaced. Any other error gives way to an earlier lost reply,
        because the caller must learn that the command may have run.
        """
        if is_pool_full(error) and self._pool_wait_s < _POOL_WAIT_S:
            pause = random.uniform(0, min(_PAUSE_S + self._pool_wait_s, _POOL_PAUSE_MAX_S))
            self._pool_wait_s += pause
            return pause
        failure = classify(error)
        if failure is Failure.MOVING and not self._is_raw:
            if monotonic() - self._first_failure_at <= _MOVE_WAIT_S:
                return _PAUSE_S
        elif self._is_repeatable and self._may_repeat(failure, error, sent_at):
            if failure is not Failure.UNAVAILABLE and not self._first_loss:
                self._first_loss = error
                self.command = [arg for arg in self.command if type(arg) is not FirstAttemptOnly]
            self._repeats += 1
            return min(_PAUSE_S * (self._repeats - 1), _PAUSE_MAX_S)
        if self._first_loss and not isinstance(error, (Error, *LOST)):
            raise self._first_loss
        raise error

    def _may_repeat(self, failure: Failure, error: Exception, sent_at: float) -> bool:
        health = self._health
        if failure is Failure.PERMANENT:
            if isinstance(error, Error):
                health.record_reply()
            return False
        if not (health.has_answered or has_other_nodes(self._client)) and is_wrong_address(error):
            return False
        # A proxy may close the connection to a silent primary only after seconds, and the next
        # attempt then succeeds. After any other failure, the time of the attempt was a wait too.
        now = monotonic()
        began = health.record_failure(sent_at, now if failure is Failure.LOST else sent_at)
        is_in_time = now - began < _PERIOD_S
        if failure is Failure.TIMEOUT:
            is_first, self._has_timed_out = not self._has_timed_out, True
            return is_first and (is_in_time or not self._repeats and (
                self._insists or has_other_nodes(self._client)))
        return is_in_time or failure is Failure.LOST and not self._repeats
