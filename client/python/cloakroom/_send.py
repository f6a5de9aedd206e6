"""Sends one session command, and says whether it may be repeated after a lost reply."""

from collections.abc import Callable
from typing import Any

from ._attempts import Resendable
from ._redis_py import LOST
from ._wire import Arg, Plan

Command = Callable[..., Plan[Any]]  # Sends a command, with any further options as its arguments.


def may_have_run(error: Exception) -> bool:
    """Whether a command that has failed with this error may still have taken effect.

    Only `_issue` asks, and a needless yes only puts a second id into the cookie. So every
    NOREPLICAS counts, even one that refuses a write beforehand. No login or renewal gets PARTIAL.
    """
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def send(*command: Arg, resend: bool = True) -> Plan[Any]:
    """Sends a command, and returns its reply. `Attempts` repeats it after a failure. Pass
    `resend=False` for a write that must not run twice, or that is not worth a wait."""
    return (yield Resendable(command) if resend else command)
