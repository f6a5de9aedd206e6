"""Saving a new password logs the user's other devices out, and counts as a password check.
Saving an unusable one only logs them out."""

import functools
from typing import Any

from django.contrib import auth

from .._clock import monotonic
from .._history import PASSWORD_CHANGED
from .._updates import request_sessions
from ._logouts import Change, end_after_commit
from ._session import NewPassword, SessionStore
from ._settings import is_engine, option
from ._visit import auth_id, record_password_check

_UNUSABLE = "_cloakroom_unusable"  # An attribute of a user: the unsaved hash that nothing matches.


def _own_sessions(user: str) -> list[SessionStore]:
    """Finds the current request's sessions, which stay logged in. The signal has no request."""
    return [each for each in request_sessions() if isinstance(each, SessionStore)
            and each._core.user and each._core.stored().get(auth.SESSION_KEY) == user]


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
        end_after_commit(Change(user, PASSWORD_CHANGED), using)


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
