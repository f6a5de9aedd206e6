"""Checks the sessions of open sockets against the user database. Django itself notices a changed
password or a deleted user only on the next HTTP request, which a socket never makes."""

import asyncio
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase
from django.db import close_old_connections

from .._checker import Reason

_SETTLE_S = 1  # The time that a request gets to update its own session after a password change.


def _is_refused(session: SessionBase, user: Any) -> bool:
    """Whether Django would treat the user as anonymous. Only ModelBackend's lookup is checked."""
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.backends import ModelBackend
    path = session.get(auth.BACKEND_SESSION_KEY)
    backend = auth.load_backend(path) if path in settings.AUTHENTICATION_BACKENDS else None
    return (isinstance(backend, ModelBackend) and type(backend).get_user is ModelBackend.get_user
            and not (user and backend.user_can_authenticate(user)))


def _valid_hashes(sessions: list[SessionBase]) -> list[set[str] | None]:
    """Returns the auth hashes that Django currently accepts for each session, or None if its user
    is unknown. The set is empty for a deleted or inactive user."""
    model = auth.get_user_model()
    ids = [model._meta.pk.to_python(session.get(auth.SESSION_KEY)) for session in sessions]
    close_old_connections()
    try:
        users = model._base_manager.in_bulk({each for each in ids if each is not None})
    finally:
        close_old_connections()
    hashes = {id: {user.get_session_auth_hash(),
                   *getattr(user, "get_session_auth_fallback_hash", tuple)()}
              for id, user in users.items() if hasattr(user, "get_session_auth_hash")}
    return [set() if id is not None and _is_refused(session, users.get(id)) else hashes.get(id)
            for session, id in zip(sessions, ids)]


def _outdated(sessions: list[SessionBase]) -> dict[int, set[str]]:
    if not (hashed := [session for session in sessions if session.get(auth.HASH_SESSION_KEY)]):
        return {}
    return {id(session): valid for session, valid in zip(hashed, _valid_hashes(hashed))
            if valid is not None and session.get(auth.HASH_SESSION_KEY) not in valid}


def _settle(session: SessionBase, valid: set[str]) -> Reason:
    """Ends the session after a password change, unless it already has the new password hash or a
    new token. Returns the reason for closing the socket."""
    core, current = session._core, session._new_core()
    current.socket_access = core.socket_access
    data = session._client._run(current.open(core.token)) if core.token else {}
    if data.get(auth.HASH_SESSION_KEY) in valid or (core.socket_access and core.socket_access.is_replaced):
        return "reauth"
    session._client._run(current.log_out())
    return "ended"


async def audit(sessions: list[SessionBase]) -> list[Reason | None]:
    """Finds deleted and inactive users, and passwords that have changed without a signal."""
    outdated = await sync_to_async(_outdated)(sessions)
    if outdated:
        await asyncio.sleep(_SETTLE_S)
    return [await sync_to_async(_settle)(session, outdated[id(session)])
            if id(session) in outdated else None for session in sessions]
