"""When the current request began, and whom it has logged out everywhere. The server refuses the
login of a request that began before such a revocation, unless the revocation was its own."""

import contextvars
from collections.abc import Sequence

from ._clock import Age, monotonic

_Revocations = tuple[tuple[float, list[str]], ...]

_REVOCATIONS_MAX = 1000  # bounds the memory of a job that never ends
_REVOKING = "SESSION.BLOCK", "SESSION.REVOKE", "SESSION.REVOKEALL", "USER.DELETE"


class Context:
    """Makes itself the current one. Tasks and threads that copy context variables share it."""

    is_shared = False  # whether sessions that are made now belong to this request
    revoked_users: tuple[str, ...] = ()  # by the calls of the request's sessions

    def __init__(self) -> None:
        self._began, earlier = monotonic(), _current.get(None)
        # By typed calls: the time, and the namespace with the user if there is one.
        self._revocations: _Revocations = earlier._revocations if earlier else ()
        _current.set(self)

    def age(self, namespace: str, user: str) -> Age | None:
        """None if the request has revoked the user's logins itself. Another context is the current
        one if the request has opened a second session, or this one in a thread."""
        is_own = user in self.revoked_users or any(
            at >= self._began and whom in ([namespace], [namespace, user])
            for each in (self, _current.get(self)) for at, whom in each._revocations)
        return None if is_own else Age(self._began)


_current: contextvars.ContextVar[Context] = contextvars.ContextVar("cloakroom_context")


def shared_or_new() -> Context:
    current = _current.get(None)
    return current if current and current.is_shared else Context()


def note_command(command: Sequence[object]) -> None:
    """Notes a revocation before it is sent, since its reply may be lost."""
    name, *words = (each.decode("utf-8", "surrogateescape") if isinstance(each, bytes)
                    else str(each) for each in command[:4])
    if name.upper() in _REVOKING and "HANDLE" not in map(str.upper, words[2:]):
        current = _current.get(None) or Context()
        current._revocations = *current._revocations[-_REVOCATIONS_MAX:], (monotonic(), words[:2])
