"""Translates the lifetime that a framework gives a session into the server's timeouts."""

import math
import time
from collections.abc import Callable
from datetime import datetime
from typing import Any

from . import _clock
from ._codec import Data
from ._errors import log
from ._store import Store
from ._wire import Arg, Plan

Lifetime = int | datetime | None  # Seconds, a fixed expiry time, or None for the policy's default.

LONGEST_S = 315_360_000  # The longest lifetime that the server accepts.
# How far a session's expiry time may be from the requested one. Clocks differ, and the server
# records activity only at intervals (the policy's `quantum-ms`).
SLACK_S = 120


def time_left(lifetime: Lifetime) -> float:
    # Use `datetime.now`, which produced the expiry time and which a test may have mocked.
    if isinstance(lifetime, datetime):
        return lifetime.timestamp() - datetime.now(lifetime.tzinfo).timestamp()
    return math.inf if lifetime is None else lifetime


def end_of(lifetime: Lifetime) -> float:
    return _clock.now() + (lifetime if isinstance(lifetime, int) else time_left(lifetime))


def timeout(lifetime: Lifetime) -> int:
    if type(lifetime) is int and 0 < lifetime <= LONGEST_S:
        return lifetime
    return max(math.ceil(min(time_left(lifetime), LONGEST_S)), 1)


def limits(lifetime: Lifetime, absolute: int | None = None) -> list[Arg]:
    if lifetime is None:
        return []
    idle: list[Arg] = ["IDLE", timeout(lifetime)]
    return idle if absolute is None else [*idle, "ABS", absolute]


def fit_lifetime(store: Store, lifetime: Lifetime, read: Callable[[], Plan[Data]],
                 write: Callable[[str, str, int], Plan[Any]]) -> Plan[None]:
    """Adjusts the session's absolute timeout. If `lifetime` is a datetime, the session ends then.
    Otherwise the timeout is extended if the session would end before its cookie.

    read  returns the session's times, in Unix milliseconds
    """
    now = time.time()
    left_s = min(time_left(lifetime), LONGEST_S - SLACK_S)
    if lifetime is None or left_s <= 0:
        return
    is_fixed = isinstance(lifetime, datetime)
    times = yield from read()
    clocks_agree = times["seen"] / 1000 - 1 < now < times["deadline"] / 1000
    if not clocks_agree:
        if is_fixed:  # Setting the idle timeout updates `seen` to the server's time.
            yield from write("SET", "IDLE", math.ceil(left_s) + 2)
            times = yield from read()
        now = times["seen"] / 1000
    if is_fixed or times["abs"] / 1000 < now + left_s:
        counted_from = max(times["created"], times["auth_at"]) / 1000
        absolute = timeout(math.ceil(now + left_s - counted_from))
        yield from write("SET", "ABS", absolute)
        times = yield from read()
        # The server counts ABS from the login itself, whereas `auth_at` is the time at which the
        # login's request began. So the session may now last too long.
        excess_s = int(times["abs"] / 1000 - now - left_s)
        if is_fixed and excess_s > 0:
            yield from write("SET", "ABS", timeout(absolute - excess_s))
    idle_s = (times["deadline"] - times["seen"]) / 1000
    if idle_s < left_s - SLACK_S:
        _warn_of_preset(store, lifetime)


def _warn_of_preset(store: Store, lifetime: Lifetime) -> None:
    if not store.has_warned_of_preset:
        store.has_warned_of_preset = True
        log().warning("The preset of the namespace %r ends sessions before their cookie of %d s",
                      store.namespace, timeout(lifetime))
