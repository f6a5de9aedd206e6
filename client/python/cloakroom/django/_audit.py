"""Checks the sessions of open sockets against the user database. Django itself notices a changed
password or a deleted user only on the next HTTP request, which a socket never makes."""

import asyncio
from typing import Any, NamedTuple

from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase
from django.db import close_old_connections

from .._checker import Reason
from .._history import PASSWORD_CHANGED, USER_DEACTIVATED, USER_DELETED

_SETTLE_S = 1  # The time that a request gets to update its own session after a password change.


class _Valid(NamedTuple):
    """What Django currently accepts in a session."""

    hashes: set[str] | None  # None if the user is unknown, and empty if she is deleted or inactive.
    detail: str  # Why a session with another hash ends.


def _is_refused(session: SessionBase, user: Any) -> bool:
    """Whether Django would treat the user as anonymous. Only ModelBackend's lookup is checked."""
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.backends import ModelBackend
    path = session.get(auth.BACKEND_SESSION_KEY)
    backend = auth.load_backend(path) if path in settings.AUTHENTICATION_BACKENDS else None
    return (isinstance(backend, ModelBackend) and type(backend).get_user is ModelBackend.get_user
            and not (user and backend.user_can_authenticate(user)))


def _hashes_of(user: Any) -> set[str] | None:
    if not hasattr(user, "get_session_auth_hash"):
        return None
    hashes = {user.get_session_auth_hash()}
    if hasattr(user, "get_session_auth_fallback_hash"):  # These are for previous secret keys.
        hashes.update(user.get_session_auth_fallback_hash())
    return hashes


def _valid_hashes(sessions: list[SessionBase]) -> list[_Valid]:
    model = auth.get_user_model()
    ids = [model._meta.pk.to_python(session.get(auth.SESSION_KEY)) for session in sessions]
    close_old_connections()
    try:
        users = model._base_manager.in_bulk({each for each in ids if each is not None})
    finally:
        close_old_connections()
    hashes = {id: _hashes_of(user) for id, user in users.items()}
    valid = []
    for session, id in zip(sessions, ids):
        if id is not None and _is_refused(session, users.get(id)):
            valid.append(_Valid(set(), USER_DEACTIVATED if id in users else USER_DELETED))
        else:
            valid.append(_Valid(hashes.get(id), PASSWORD_CHANGED))
    return valid


def _outdated(sessions: list[SessionBase]) -> dict[int, _Valid]:
    hashed = [session for session in sessions if session.get(auth.HASH_SESSION_KEY)]
    if not hashed:
        return {}
    return {id(session): valid for session, valid in zip(hashed, _valid_hashes(hashed))
            if valid.hashes is not None and session.get(auth.HASH_SESSION_KEY) not in valid.hashes}


def _end_unless_updated(session: SessionBase, valid: _Valid) -> Reason:
    """Ends the session after a password change, unless it already has the new password hash or a
    new token. Returns the reason for closing the socket."""
    core = session._core
    current = session._new_core()
    current.socket_access = core.socket_access
    data = {}
    if core.token:
        data = session._client._run(current.open(core.token))
    has_new_token = core.socket_access and core.socket_access.is_replaced
    if data.get(auth.HASH_SESSION_KEY) in (valid.hashes or ()) or has_new_token:
        return "reauth"
    token = current.token
    session._client._run(current.log_out())
    if token:
        session._client._run(core.store.explain(token, valid.detail))
    return "ended"


async def audit(sessions: list[SessionBase]) -> list[Reason | None]:
    """Finds deleted and inactive users, and passwords that have changed without a signal."""
    outdated = await sync_to_async(_outdated)(sessions)
    if outdated:
        await asyncio.sleep(_SETTLE_S)
    reasons: list[Reason | None] = []
    for session in sessions:
        reason = None
        if id(session) in outdated:
            reason = await sync_to_async(_end_unless_updated)(session, outdated[id(session)])
        reasons.append(reason)
    return reasons
