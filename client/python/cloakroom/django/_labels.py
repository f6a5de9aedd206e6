"""Finds the label of a login: the setting LABEL, applied to the user object."""

from typing import Any

from django.contrib import auth

from .._codec import Data
from .._history import Label, label_of
from ._old import also_in_async_views


@also_in_async_views
def _load_user(data: Data) -> Any:
    if auth.SESSION_KEY not in data:
        return None
    id = auth.get_user_model()._meta.pk.to_python(data[auth.SESSION_KEY])
    if backend := data.get(auth.BACKEND_SESSION_KEY):
        return auth.load_backend(backend).get_user(id)
    return auth.get_user_model()._default_manager.filter(pk=id).first()


def label_in(option: Label | None, data: Data) -> str:
    """For a login that does not come from `auth.login`, such as a migration, loads the user."""
    return label_of(option, lambda: _load_user(data))
