"""A new password logs a user's other devices out. Django notices that only at their next request,
which a socket never makes."""

import asyncio
from typing import TYPE_CHECKING, Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.db import close_old_connections, transaction
from django.db.models.signals import post_save

from .._checker import Reason
from .._errors import Error, warn
from .._redis_py import CLIENT_ERRORS
from .._updates import request_sessions
from ._settings import cloakroom, is_engine, option

if TYPE_CHECKING:
    from ._session import SessionStore

_STORE_ERRORS: tuple[type[Exception], ...] = (Error, *CLIENT_ERRORS)
_SETTLE_S = 1  # for the request that changes the password to update its own session


def _own_sessions(user: str) -> list["SessionStore"]:
    """Saving a user has no request, so this finds the device that must stay logged in."""
    from ._session import SessionStore  # which imports this module
    return [each for each in request_sessions(user) if isinstance(each, SessionStore)]


def _end_other_devices(user: str) -> None:
    own = next((each for each in _own_sessions(user) if each._core.can_send_cookie), None)
    try:
        cloakroom().end_all_devices(user, keep=None if own is None else own._core.token)
    except _STORE_ERRORS as error:  # Django still refuses their cookies
        warn("The devices of a user with a new password stay in the list", error)


def _user_saved(instance: Any, created: bool, using: str, update_fields: Any, **_: Any) -> None:
    """Acts only where it is certain that Django will refuse the user's other sessions."""
    if created or getattr(instance, "_password", None) is None:
        return
    from django.contrib.auth.base_user import AbstractBaseUser  # needs the loaded applications
    if not (isinstance(instance, auth.get_user_model())
            and type(instance).get_session_auth_hash is AbstractBaseUser.get_session_auth_hash
            and (update_fields is None or "password" in update_fields)
            and option("USER") == auth.SESSION_KEY and is_engine()):
        return
    user = instance._meta.pk.value_to_string(instance)
    for session in _own_sessions(user):
        session._has_new_password = True
    transaction.on_commit(lambda: _end_other_devices(user), using)


def _is_refused(session: "SessionStore", user: Any) -> bool:
    """Whether pages see an anonymous user. Only Django's own way to find users is known."""
    from django.contrib.auth.backends import ModelBackend  # needs the loaded applications
    path = session.get(auth.BACKEND_SESSION_KEY)
    backend = auth.load_backend(path) if path in settings.AUTHENTICATION_BACKENDS else None
    return (isinstance(backend, ModelBackend) and type(backend).get_user is ModelBackend.get_user
            and not (user and backend.user_can_authenticate(user)))


def _valid_hashes(sessions: list["SessionStore"]) -> list[set[str] | None]:
    """For each session, the hashes that Django accepts now; None if its user is unknown. It accepts
    none of a deleted or inactive user."""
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


def _outdated(sessions: list["SessionStore"]) -> dict[int, set[str]]:
    if not (hashed := [session for session in sessions if session.get(auth.HASH_SESSION_KEY)]):
        return {}
    return {id(session): valid for session, valid in zip(hashed, _valid_hashes(hashed))
            if valid is not None and session.get(auth.HASH_SESSION_KEY) not in valid}


def _settle(session: "SessionStore", valid: set[str]) -> Reason:
    """Ends the session, unless its own request has given it the new hash."""
    core, current = session._core, session._new_core()
    current.hold = core.hold
    data = session._room._run(current.open(core.token)) if core.token else {}
    if data.get(auth.HASH_SESSION_KEY) in valid or (core.hold and core.hold.is_replaced):
        return "reauth"
    session._room._run(current.logout())
    return "ended"


async def audit(sessions: list["SessionStore"]) -> list[Reason | None]:
    """Finds deleted and inactive users, and passwords that have changed without a signal."""
    outdated = await sync_to_async(_outdated)(sessions)
    if outdated:
        await asyncio.sleep(_SETTLE_S)
    return [await sync_to_async(_settle)(session, outdated[id(session)])
            if id(session) in outdated else None for session in sessions]


post_save.connect(_user_saved)
