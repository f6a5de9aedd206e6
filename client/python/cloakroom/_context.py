"""When the current request began, and whom it has logged out everywhere. The server refuses the
login of a request that began before such a revocation, unless the revocation was its own."""

import contextlib
import contextvars
from collections.abc import Iterator, Sequence

from ._clock import Age, monotonic

_Revocations = tuple[tuple[float, list[str]], ...]

_REVOCATIONS_MAX = 1000  # bounds the memory of a job that never ends
_REVOKING = "SESSION.BLOCK", "SESSION.REVOKE", "SESSION.REVOKEALL", "USER.DELETE"


class Context:
    """Makes itself the current one. Tasks and threads that copy context variables share it."""

    is_shared = False  # whether sessions that are made now belong to this request
    restarts: tuple[tuple[float, str], ...] = ()  # when its sessions have revoked which user

    def __init__(self) -> None:
        self._began, earlier = monotonic(), _current.get(None)
        # By typed calls: the time, and the namespace with the user if there is one.
        self._revocations: _Revocations = earlier._revocations if earlier else ()
        _current.set(self)

    def age(self, namespace: str, user: str) -> Age:
        """Counts from the request's own last revocation of the user, if there is one. Another
        context is the current one if the request has opened a second session, or this one in a
        thread."""
        return Age(max([self._began, *(at for at, whom in self.restarts if whom == user), *(
            at for each in (self, _current.get(self)) for at, whom in each._revocations
            if whom in ([namespace], [namespace, user]))]))


_current: contextvars.ContextVar[Context] = contextvars.ContextVar("cloakroom_context")


def shared_or_new() -> Context:
    current = _current.get(None)
    return current if current and current.is_shared else Context()


@contextlib.contextmanager
def noting(command: Sequence[object]) -> Iterator[None]:
    """Encloses the sending of a command that may be a revocation. One that fails may have run."""
    try:
        yield
    finally:
        _note(command)


def _note(command: Sequence[object]) -> None:
    name, *words = (each.decode("utf-8", "surrogateescape") if isinstance(each, bytes)
                    else str(each) for each in command[:4])
    if name.upper() in _REVOKING and "HANDLE" not in map(str.upper, words[2:]):
        current = _current.get(None) or Context()
        current._revocations = *current._revocations[-_REVOCATIONS_MAX:], (monotonic(), words[:2])
