"""Ends the logins that Django no longer accepts after a commit has changed their users.

The models' signals only tell that a user may have been deactivated or deleted. The authentication
backends decide, as they would at each session's next request.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

from django.conf import settings
from django.contrib import auth
from django.core.exceptions import ObjectDoesNotExist

from .._errors import warn
from .._history import PASSWORD_CHANGED
from .._redis_py import LOST
from .._replies import named
from .._updates import request_sessions
from .._wire import Arg
from ._commits import AfterCommit
from ._session import SessionStore
from ._settings import cloakroom, configured

_BATCH = 500  # How many changes share a query and a pipeline.


class Change(NamedTuple):
    id: object
    reason: str


def _rejects(backend: Any, id: object, users: dict[object, Any]) -> bool:
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.backends import ModelBackend

    if not hasattr(backend, "get_user"):  # It only grants permissions.
        return True
    if type(backend).get_user is not ModelBackend.get_user:
        try:
            return backend.get_user(id) is None
        except ObjectDoesNotExist:
            return True
    user = users.get(id)
    return user is None or not backend.user_can_authenticate(user)


def _own_sessions(user: str) -> list[SessionStore]:
    return [each for each in request_sessions(user)
            if isinstance(each, SessionStore) and each._core.can_send_cookie]


def _end_by_backend(user: str, backends: set[str], reason: str) -> None:
    client, store, _ = configured()
    for device in client.devices(user):
        found = named(client.send("SESSION.READ", client.namespace, user, device.handle) or ())
        data = store.codec.data(named(found.get("fields", ())))
        if data.get(auth.BACKEND_SESSION_KEY) in backends:
            client.end_device(user, device.handle, reason=reason)


def _end_one(user: str, reason: str, rejecting: set[str]) -> None:
    """Also cares for the current request's sessions, and for backends that still admit the user."""
    own = _own_sessions(user)
    if reason == PASSWORD_CHANGED:
        cloakroom().end_all_devices(user, keep=own[0]._core.token if own else None, reason=reason)
        return
    is_everywhere = rejecting == set(settings.AUTHENTICATION_BACKENDS)
    if is_everywhere:
        cloakroom().end_all_devices(user, reason=reason)
    elif rejecting:
        _end_by_backend(user, rejecting, reason)
    for session in own:
        if is_everywhere or session._core.stored().get(auth.BACKEND_SESSION_KEY) in rejecting:
            session._continue_anonymously()


def _end_batch(changes: list[Change], database: str) -> Iterator[Exception]:
    """Yields the errors. One user's error does not keep the others logged in."""
    client = cloakroom()
    backends = {path: auth.load_backend(path) for path in settings.AUTHENTICATION_BACKENDS}
    # ModelBackend itself may read from a replica that does not have the change yet.
    users = auth.get_user_model()._default_manager.using(database).in_bulk(
        [id for id, reason in changes if reason != PASSWORD_CHANGED])
    commands: list[list[Arg]] = []
    for id, reason in changes:
        user = str(id)
        try:
            rejecting = {path for path, backend in backends.items()
                         if reason == PASSWORD_CHANGED or _rejects(backend, id, users)}
            if len(changes) == 1 or len(rejecting) < len(backends) or request_sessions(user):
                _end_one(user, reason, rejecting)
            else:
                commands.append(["SESSION.REVOKE", client.namespace, user, "ALL", "REASON", reason])
        except Exception as error:
            yield error
    if commands:
        yield from client._send_all(commands)


def _end_logins(changes: list[Change], database: str) -> None:
    """Only warns of a failure: the changes are committed, and Django itself rejects the logins."""
    failure = None
    try:
        for start in range(0, len(changes), _BATCH):
            for failure in _end_batch(changes[start:start + _BATCH], database):
                if isinstance(failure, LOST):
                    raise failure  # Each further attempt could wait for another timeout.
    except Exception as error:
        failure = error
    if failure:
        reasons = ", ".join(sorted({each.reason for each in changes}))
        warn(f"Cannot end a user's sessions ({reasons})", failure)


end_after_commit = AfterCommit(_end_logins).add
