"""Saving a new password logs the user's other devices out."""

from typing import Any

from django.contrib import auth
from django.db import transaction
from django.db.models.signals import post_save

from .._errors import Error, warn
from .._redis_py import CLIENT_ERRORS
from .._updates import request_sessions
from ._session import SessionStore
from ._settings import cloakroom, is_engine, option

_STORE_ERRORS: tuple[type[Exception], ...] = (Error, *CLIENT_ERRORS)


def _own_sessions(user: str) -> list[SessionStore]:
    """Finds the current request's sessions, which stay logged in. The signal has no request."""
    return [each for each in request_sessions(user) if isinstance(each, SessionStore)]


def _end_other_devices(user: str) -> None:
    own = next((each for each in _own_sessions(user) if each._core.can_send_cookie), None)
    try:
        cloakroom().end_all_devices(user, keep=None if own is None else own._core.token)
    except _STORE_ERRORS as error:
        # A warning is enough, because Django itself rejects sessions with the old password hash.
        warn("Cannot end a user's other sessions after a password change", error)


def _user_saved(instance: Any, created: bool, using: str, update_fields: Any, **_: Any) -> None:
    """Ends the user's other sessions, but only if Django is certain to reject them."""
    if created or getattr(instance, "_password", None) is None:
        return
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.base_user import AbstractBaseUser
    if not (isinstance(instance, auth.get_user_model())
            and type(instance).get_session_auth_hash is AbstractBaseUser.get_session_auth_hash
            and (update_fields is None or "password" in update_fields)
            and option("USER") == auth.SESSION_KEY and is_engine()):
        return
    user = instance._meta.pk.value_to_string(instance)
    for session in _own_sessions(user):
        session._has_new_password = True
    transaction.on_commit(lambda: _end_other_devices(user), using)


post_save.connect(_user_saved)
