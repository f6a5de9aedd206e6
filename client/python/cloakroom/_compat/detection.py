"""Finds out which options a server lacks. The store sends each option until the server refuses it,
and then uses a fallback for a minute."""

import re

from .._clock import monotonic
from .._redis_py import ERROR_REPLIES
from .._wire import Plan, T

# Each release is identified by the errors with which earlier servers refuse its options.
SINCE_0_4 = "unknown option '(JOINED|NOREUSE|FOLLOW|EXCEPTHANDLE)'"
SINCE_0_5 = "unknown option 'AUTHAGE'|AUTHAGE needs"
SINCE_0_6 = "unknown option '(SEEN|NOREUSE)'"
SINCE_0_7 = "unknown option '(NOEXTEND|WITHTTL)'"
_NO_REASON = "unknown option 'REASON'"
_ANY_REFUSAL = re.compile("|".join((SINCE_0_4, SINCE_0_5, SINCE_0_6, SINCE_0_7, _NO_REASON)))
_UNKNOWN_COMMAND = re.compile("unknown command|command doesn't exist|needs version")
# The errors of a server that lacks SESSION.EXPLAIN, or does not let the account use it.
EXPLAINING = f"{_UNKNOWN_COMMAND.pattern}|NOPERM|no permissions"
_ASK_AGAIN_S = 60  # How often to check whether an old server has been upgraded.


def refuses_option(error: Exception) -> bool:
    return bool(_ANY_REFUSAL.search(str(error)))


def refuses_reason(error: Exception) -> bool:
    return _NO_REASON in str(error)


def refuses_command(error: Exception) -> bool:
    """Whether a node lacks the whole command. Before 0.5.0, that is so for SESSION.UPDATE."""
    return bool(_UNKNOWN_COMMAND.search(str(error)))


class ServerFeatures:
    """Remembers the releases whose options the server has refused."""

    def __init__(self) -> None:
        self._missing_until: dict[str, float] = {}

    def has(self, release: str) -> bool:
        return release not in self._missing_until or monotonic() >= self._missing_until[release]

    def record_refusal(self, release: str, error: Exception) -> None:
        """Raises the error again, unless it refuses an option of that release."""
        if not re.search(release, str(error)):
            raise error
        self._missing_until[release] = monotonic() + _ASK_AGAIN_S

    def run(self, release: str, plan: Plan[T], *, fallback: Plan[T]) -> Plan[T]:
        """Runs `plan`, or `fallback` if the server is older than `release`."""
        if self.has(release):
            try:
                return (yield from plan)
            except ERROR_REPLIES as error:
                self.record_refusal(release, error)
        return (yield from fallback)
