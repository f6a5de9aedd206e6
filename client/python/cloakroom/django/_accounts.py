"""Listens to the user model. A deactivation or deletion goes to _logouts.py, and a new password to
_passwords.py."""

from typing import Any

from django.apps import apps
from django.conf import settings
from django.contrib import auth
from django.db import router
from django.db.models import Model, signals

from .._history import USER_DEACTIVATED, USER_DELETED
from ._logouts import Change, end_after_commit
from ._passwords import password_saved, watch_unusable_passwords
from ._settings import is_engine, option

_WAS_ACTIVE = "_cloakroom_was_active"  # An attribute of a user, from `pre_save` to `post_save`.
_FALSE_TEXTS = ("f", "False", "0")  # What a BooleanField stores as false.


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


def _saved(instance: Any, using: str, **_: Any) -> None:
    if vars(instance).pop(_WAS_ACTIVE, False):
        end_after_commit(Change(_id_of(instance), USER_DEACTIVATED), using)


def _user_deleted(instance: Any, using: str, **_: Any) -> None:
    if _has_logins(using):
        end_after_commit(Change(_id_of(instance), USER_DELETED), using)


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
