"""Saving a new password logs the user's other devices out, and counts as a password check.
Saving an unusable one only logs them out."""

import functools
from collections.abc import Callable
from typing import Any

from django.contrib import auth
from django.db import transaction

from .._clock import monotonic
from .._errors import Error, warn
from .._history import PASSWORD_CHANGED
from .._redis_py import CLIENT_ERRORS
from .._updates import request_sessions
from ._session import NewPassword, SessionStore
from ._settings import cloakroom, is_engine, option
from ._visit import auth_id, record_password_check

_STORE_ERRORS: tuple[type[Exception], ...] = (Error, *CLIENT_ERRORS)
_UNUSABLE = "_cloakroom_unusable"  # An attribute of a user: the unsaved hash that nothing matches.


def after_commit(action: Callable[[], None], database: str) -> None:
    """With autocommit turned off, Django accepts a callback only inside of an atomic block."""
    if transaction.get_autocommit(database):
        action()
        return
    with transaction.atomic(database, savepoint=False):
        transaction.on_commit(action, database)


def _own_sessions(user: str) -> list[SessionStore]:
    """Finds the current request's sessions, which stay logged in. The signal has no request."""
    return [each for each in request_sessions() if isinstance(each, SessionStore)
            and each._core.user and each._core.stored().get(auth.SESSION_KEY) == user]


def _end_other_devices(user: str) -> None:
    own = next((each for each in request_sessions(user)
                if isinstance(each, SessionStore) and each._core.can_send_cookie), None)
    try:
        cloakroom().end_all_devices(user, keep=None if own is None else own._core.token,
                                    reason=PASSWORD_CHANGED)
    except _STORE_ERRORS as error:
        # A warning is enough, because Django itself rejects sessions with the old password hash.
        warn("Cannot end a user's other sessions after a password change", error)


@functools.cache
def watch_unusable_passwords() -> None:
    """Unlike `set_password`, `set_unusable_password` leaves no sign that the hash is a new one."""
    from django.contrib.auth.base_user import AbstractBaseUser
    set_unusable = AbstractBaseUser.set_unusable_password

    def set_unusable_password(user: Any) -> None:
        set_unusable(user)
        vars(user)[_UNUSABLE] = user.password

    AbstractBaseUser.set_unusable_password = functools.wraps(set_unusable)(set_unusable_password)


def password_saved(instance: Any, created: bool, using: str, update_fields: Any, **_: Any) -> None:
    if update_fields is not None and "password" not in update_fields:
        return
    is_new = getattr(instance, "_password", None) is not None  # A rehash leaves `_password` unset.
    unusable = vars(instance).pop(_UNUSABLE, None)
    if not (is_new or unusable and unusable == instance.password):
        return
    if not isinstance(instance, auth.get_user_model()) or not is_engine():
        return
    if is_new:
        record_password_check(instance, monotonic())
    if created:
        return
    user = auth_id(instance)
    for session in _own_sessions(user) if is_new else ():
        session._new_password = NewPassword(instance, using)
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.base_user import AbstractBaseUser

    # End the other sessions only if Django is certain to reject them.
    if (type(instance).get_session_auth_hash is AbstractBaseUser.get_session_auth_hash
            and option("USER") == auth.SESSION_KEY):
        after_commit(lambda: _end_other_devices(user), using)


def keep_later_hash(session: SessionStore) -> None:
    """If a password form is sent twice, both requests share one session, and each saves a hash with
    its own salt. The session must get the hash that the database has, whichever finishes last."""
    saved = session._new_password
    core = session._core
    if not (saved and core.user and core.changes_key(auth.HASH_SESSION_KEY, session._session)):
        return
    rows = type(saved.user)._base_manager.using(saved.database).filter(pk=saved.user.pk)
    if rows.values_list("password", flat=True).first() != saved.user.password:
        session[auth.HASH_SESSION_KEY] = core.stored().get(auth.HASH_SESSION_KEY)
