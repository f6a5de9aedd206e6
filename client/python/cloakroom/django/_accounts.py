"""Listens to the user model. Deactivating or deleting a user ends the logins that Django no longer
accepts, and a new password goes to _passwords.py.

The models' signals only tell that it may have happened. After the commit, the authentication
backends decide, as they would at each session's next request.
"""

import functools
import threading
from typing import Any

from django.apps import apps
from django.conf import settings
from django.contrib import auth
from django.core.exceptions import ObjectDoesNotExist
from django.db import router
from django.db.models import Model, signals

from .._errors import warn
from .._history import USER_DEACTIVATED, USER_DELETED
from .._redis_py import TIMEOUTS
from .._replies import named
from .._updates import request_sessions
from ._passwords import after_commit, password_saved, watch_unusable_passwords
from ._session import SessionStore
from ._settings import configured, is_engine, option

_WAS_ACTIVE = "_cloakroom_was_active"  # An attribute of a user, from `pre_save` to `post_save`.
_FALSE_TEXTS = ("f", "False", "0")  # What a BooleanField stores as false.


class _Timeouts(threading.local):
    """Lets a commit that has deleted many users wait for a silent server only once."""
    count = 0


_timeouts = _Timeouts()


def _rejects(backend: Any, id: object, database: str) -> bool:
    # Imported late, because Django's apps must be loaded first.
    from django.contrib.auth.backends import ModelBackend

    if not hasattr(backend, "get_user"):  # It only grants permissions.
        return True
    if type(backend).get_user is not ModelBackend.get_user:
        try:
            return backend.get_user(id) is None
        except ObjectDoesNotExist:
            return True
    # ModelBackend itself may read from a replica that does not have the change yet.
    user = auth.get_user_model()._default_manager.using(database).filter(pk=id).first()
    return user is None or not backend.user_can_authenticate(user)


def _end_by_backend(user: str, backends: set[str], reason: str) -> None:
    client, store, _ = configured()
    for device in client.devices(user):
        found = named(client.send("SESSION.READ", client.namespace, user, device.handle) or ())
        data = store.codec.data(named(found.get("fields", ())))
        if data.get(auth.BACKEND_SESSION_KEY) in backends:
            client.end_device(user, device.handle, reason=reason)


def _end_logins(id: object, database: str, reason: str, timeouts_before: int) -> None:
    if _timeouts.count != timeouts_before:
        return
    user = str(id)
    try:
        paths = set(settings.AUTHENTICATION_BACKENDS)
        rejecting = {path for path in paths if _rejects(auth.load_backend(path), id, database)}
        if rejecting == paths:
            configured()[0].end_all_devices(user, reason=reason)
        elif rejecting:
            _end_by_backend(user, rejecting, reason)
    except Exception as error:  # The change is committed, and Django itself rejects the logins.
        _timeouts.count += isinstance(error, TIMEOUTS)
        warn(f"Cannot end a user's sessions ({reason})", error)
        return
    for session in request_sessions(user):
        if isinstance(session, SessionStore) and session._core.can_send_cookie:
            backend = session._core.stored().get(auth.BACKEND_SESSION_KEY)
            if rejecting == paths or backend in rejecting:
                session._continue_anonymously()


def _id_of(user: Any) -> object:
    """A model that inherits from the user model can have a primary key of its own."""
    key = auth.get_user_model()._meta.pk
    return key.to_python(key.value_from_object(user))


def _has_logins(database: str) -> bool:
    """Whether this is the database of the users who log in, and the store knows them by id."""
    model = auth.get_user_model()
    return (is_engine() and option("USER") == auth.SESSION_KEY
            and database in (router.db_for_write(model), router.db_for_read(model)))


def _may_deactivate(user: Any, raw: bool, update_fields: Any) -> bool:
    value = vars(user).get("is_active", True)  # It is absent if it is deferred, or no field.
    if value and not hasattr(value, "resolve_expression") and value not in _FALSE_TEXTS:
        return False
    if update_fields is not None and "is_active" not in update_fields:
        return False
    is_new = user.pk is None or (user._state.adding and user._meta.pk.has_default() and not raw)
    return not is_new and any(each.name == "is_active"
                              for each in auth.get_user_model()._meta.concrete_fields)


def _user_saving(instance: Any, raw: bool, using: str, update_fields: Any, **_: Any) -> None:
    """Asks the database for the previous value, because the object may be older than the row."""
    if _may_deactivate(instance, raw, update_fields) and _has_logins(using):
        rows = auth.get_user_model()._base_manager.using(using).filter(pk=_id_of(instance))
        vars(instance)[_WAS_ACTIVE] = rows.values_list("is_active", flat=True).first()


def _end_after_commit(user: Any, database: str, reason: str) -> None:
    end = functools.partial(_end_logins, _id_of(user), database, reason, _timeouts.count)
    after_commit(end, database)


def _saved(instance: Any, using: str, **_: Any) -> None:
    if vars(instance).pop(_WAS_ACTIVE, False):
        _end_after_commit(instance, using, USER_DEACTIVATED)


def _user_deleted(instance: Any, using: str, **_: Any) -> None:
    if _has_logins(using):
        _end_after_commit(instance, using, USER_DELETED)


def _watch(sender: Any, **_: Any) -> None:
    """Listens only to the user model and its subclasses. A receiver for all models would make
    Django load every row that it deletes. The models of migrations have a registry of their own."""
    if sender._meta.abstract or sender._meta.apps is not apps:
        return
    labels = {each._meta.label_lower for each in sender.__mro__ if hasattr(each, "_meta")}
    if settings.AUTH_USER_MODEL.lower() in labels:
        watch_unusable_passwords()
        signals.pre_save.connect(_user_saving, sender)
        signals.post_delete.connect(_user_deleted, sender)


def _watch_subclasses(model: Any) -> None:
    for each in model.__subclasses__():
        _watch(each)
        _watch_subclasses(each)


# The engine may be imported before, between or after the models.
_watch_subclasses(Model)
signals.class_prepared.connect(_watch)
signals.post_save.connect(_saved)  # It runs first, so that its reason is the one on record.
signals.post_save.connect(password_saved)
