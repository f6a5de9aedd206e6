"""Sends one session command, and repeats it after a lost reply or while its session is moving."""

import time
from collections.abc import Callable
from typing import Any

from ._redis_py import CLIENT_ERRORS, LOST, TRY_AGAIN
from ._wire import Arg, PAUSE, Plan

Command = Callable[..., Plan[Any]]  # Sends a command, with any further options as its arguments.

_MOVE_WAIT_S = 1  # How long to wait for a session that is moving to another shard.


class FirstAttemptOnly(str):
    """An option that is left out when its command is resent."""


def may_have_run(error: Exception) -> bool:
    """Whether a command that has failed with this error may still have taken effect.

    Only `_issue` asks, and a needless yes only puts a second id into the cookie. So every
    NOREPLICAS counts, even one that refuses a write beforehand. No login or renewal gets PARTIAL.
    """
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def _is_moving(error: Exception) -> bool:
    return isinstance(error, TRY_AGAIN) or str(error).startswith("TRYAGAIN")


def _for_resending(command: tuple[Arg, ...]) -> tuple[Arg, ...]:
    return tuple(arg for arg in command if not isinstance(arg, FirstAttemptOnly))


def send(*command: Arg, resend: bool = True) -> Plan[Any]:
    """Sends a command, and returns its reply.

    If the connection fails or times out, the reply is lost. The command is then sent once more,
    unless `resend` is False. What the second attempt raises depends on its error:

    - A second loss raises the client's error, so the outcome is unknown.
    - An error that says nothing about the session, such as LOADING, raises the first loss.
    - The errors of _errors.py, such as NoSession and Revoked, pass through, and `_issue` forgets
      the unconfirmed id. The server confirms a repeated login or renewal while its new id is
      valid. So either the first attempt has not run, or what it stored has been ended or replaced.

    UNCERTAIN is not resent, although the packages that retry for 3 seconds do so. It usually means
    that a primary has died, and one immediate attempt would not outlast the failover. The request
    fails as after a second loss.
    """
    first_loss: Exception | None = None
    give_up_at: float | None = None
    while True:
        try:
            return (yield command)
        except LOST as error:
            if first_loss or not resend:
                raise
            first_loss = error
            give_up_at = None
            command = _for_resending(command)
        except CLIENT_ERRORS as error:
            if give_up_at is None:
                give_up_at = time.monotonic() + _MOVE_WAIT_S
            if _is_moving(error) and time.monotonic() <= give_up_at:
                yield PAUSE
                continue
            if first_loss:
                raise first_loss  # The caller must learn that the first attempt may have run.
            raise
