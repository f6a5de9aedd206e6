"""The commands that an older server gets in place of an option that it lacks."""

import time
from typing import Any

from .._clock import Age
from .._errors import NoSession
from .._redis_py import ERROR_REPLIES, NO_PERMISSION
from .._send import Command, send
from .._wire import Plan


def log_in_with_timestamp(login: Command, age: Age) -> Plan[Any]:
    """Servers before 0.5.0 lack AUTHAGE. They get the request's start as AUTHAT, computed from the
    server's clock, or from the local one if TIME is denied."""
    # Measure the request's age before sending TIME, so that AUTHAT is never too early.
    elapsed_ms = age.milliseconds()
    try:
        reply = yield from send("TIME")
        seconds, microseconds = map(int, reply)
    except ERROR_REPLIES as error:
        is_denied = isinstance(error, NO_PERMISSION) or "unknown command" in str(error)
        if not is_denied:
            raise
        seconds, microseconds = divmod(time.time_ns() // 1000, 1_000_000)
    now_ms = seconds * 1000 + microseconds // 1000 + 1
    return (yield from login("AUTHAT", now_ms - elapsed_ms))


def rotate_if_found(read: Plan[Any], rotate: Plan[Any]) -> Plan[Any]:
    """Servers before 0.6.0 lack ROTATE's option NOREUSE. A read first tells whether another request
    has already rotated the token."""
    found = yield from read
    if not found:
        raise NoSession("NOSESSION the session has ended meanwhile")
    return (yield from rotate)
