"""Tracks the current request's start time, and the users whose sessions it revoked. By the rule
"a revocation refuses earlier logins", the server rejects a login from a request that began before a
revocation, unless that request made it."""

import contextlib
import contextvars
from collections.abc import Iterator, Mapping, Sequence

from ._clock import Age, monotonic

_Revocations = tuple[tuple[float, list[str]], ...]

_REVOCATIONS_MAX = 1000  # Limits the revocation list of a long-running job.
_REVOKING = "SESSION.BLOCK", "SESSION.REVOKE", "SESSION.REVOKEALL", "USER.DELETE"


class Context:
    """A request's context, which becomes current on creation. Tasks and threads that copy context
    variables share it."""

    is_shared = False  # Whether newly created session objects belong to this request.
    # The times from which a login's age counts anew, each with its user, or None for any user.
    _restarts: tuple[tuple[float, str | None], ...] = ()

    def __init__(self) -> None:
        self._began = monotonic()
        earlier = _current.get(None)
        # Revocations made through typed calls: the time, the namespace, and the user if any.
        self._revocations: _Revocations = earlier._revocations if earlier else ()
        _current.set(self)

    def elapsed_s(self) -> float:
        return monotonic() - self._began

    def device_meta(self, cookie: str) -> Mapping[str, str]:
        """Describes the device that has sent `cookie`, where the session has not been told."""
        return {}

    def restart(self, user: str | None, at: float | None = None) -> None:
        """Exempts the user's login from the revocations before `at`, which defaults to now."""
        self._restarts = *self._restarts[-_REVOCATIONS_MAX:], (at or monotonic(), user)

    def age(self, namespace: str, user: str) -> Age:
        """Returns the time since the request began, restarted, or revoked the user's sessions.
        Revocations in the current context count too. That context is a different object if the
        request opened a second session, or opened its session in a thread."""
        restarts = [at for at, whom in self._restarts if whom in (None, user)]
        revocations = [at for each in (self, _current.get(self)) for at, whom in each._revocations
                       if whom in ([namespace], [namespace, user])]
        return Age(max([self._began, *restarts, *revocations]))


_current: contextvars.ContextVar[Context] = contextvars.ContextVar("cloakroom_context")


def shared() -> Context | None:
    current = _current.get(None)
    return current if current and current.is_shared else None


@contextlib.contextmanager
def recording_revocation(command: Sequence[object]) -> Iterator[None]:
    """Records a command if it is a revocation, even if it fails: it may still have run."""
    try:
        yield
    finally:
        _record_if_revocation(command)


def _record_if_revocation(command: Sequence[object]) -> None:
    name, *args = (each.decode("utf-8", "surrogateescape") if isinstance(each, bytes)
                   else str(each) for each in command[:4])
    ends_one_device = "HANDLE" in map(str.upper, args[2:])
    if name.upper() in _REVOKING and not ends_one_device:
        current = _current.get(None) or Context()
        current._revocations = *current._revocations[-_REVOCATIONS_MAX:], (monotonic(), args[:2])
