"""The request state: when the current request has read the hash of a password that it accepts.

"Log out everywhere" must refuse a login that has checked the old password, but not one that follows
a reset. So a login's age counts from just before the query that fetched the hash, however much
later `check_password` runs. A hash of unknown age, as from a cache, restarts nothing.
"""

import contextlib
import functools
import threading
from collections.abc import Callable, Mapping
from typing import Any

from django.conf import settings
from django.contrib import auth
from django.core.exceptions import FieldDoesNotExist, ImproperlyConfigured

from .._clock import monotonic
from .._context import Context, shared
from .._errors import warn
from ._settings import meta_of

_HASHES_MAX = 32  # Limits what a request remembers if it lists many users.


class RequestState(Context):
    """The context of a request that Django is handling. All times are on the monotonic clock."""

    is_shared = True
    request: Any = None
    query_began = 0.0  # When the latest query for password hashes was about to run.
    hashes: tuple[tuple[object, float], ...] = ()  # Each fetched hash, with its `query_began`.
    # For each user, when the password that this request knows was still valid.
    valid_passwords: Mapping[str, float] = {}
    awaits_save = False  # Whether only the save can tell that the request is not passive.
    ordinary_view: object = None  # The request's view, if it neither has nor hides the mark.
    timer: threading.Timer | None = None  # Extends the session if such a request is slow.
    _has_asked_meta = False

    def __getstate__(self) -> dict[str, Any]:
        """Copies and pickles of a session contain neither the request nor a hash."""
        return {key: value for key, value in vars(self).items()
                if key not in ("request", "hashes", "timer", "ordinary_view")}

    def device_meta(self, cookie: str) -> Mapping[str, str]:
        """Asks META only once, because it may read the session that is about to migrate."""
        cookies = self.request.COOKIES if self.request else {}
        if self._has_asked_meta or cookies.get(settings.SESSION_COOKIE_NAME) != cookie:
            return {}
        self._has_asked_meta = True
        try:
            return meta_of(self.request)
        except Exception as error:  # It may need what later middleware adds to the request.
            warn("A session migrates without the details of its device", error)
            return {}

    def fetched_at(self, encoded: object) -> float:
        """Compares by identity, because a later query for the same hash does not make it newer."""
        return next((at for each, at in self.hashes if each is encoded), 0.0)

    def apply_password_check(self, auth_id: object, user: str) -> None:
        """Restarts the age of a login. The option USER may give the user another name."""
        if at := self.valid_passwords.get(str(auth_id)):
            self.restart(user, at)


def _current() -> RequestState | None:
    context = shared()
    return context if isinstance(context, RequestState) else None


def auth_id(user: Any) -> str:
    """Returns the id under which Django's login stores a user in the session."""
    return str(user._meta.pk.value_to_string(user))


def record_password_check(user: Any, at: float) -> None:
    """Records that the request knows the password that the user had at that time."""
    state = _current()
    if at and state:
        id = auth_id(user)
        latest = max(at, state.valid_passwords.get(id, 0.0))
        state.valid_passwords = {**state.valid_passwords, id: latest}


def _fetched_at(user: Any) -> float:
    state = _current()
    return state.fetched_at(user.password) if state else 0.0


def _watch_queries(field: Any) -> None:
    """Django calls `select_format` before it runs a query for this column, and `get_db_converters`
    before it returns that query's rows."""
    select_format = field.select_format
    get_db_converters = field.get_db_converters

    def record_query(*args: Any) -> Any:
        if state := _current():
            state.query_began = monotonic()
        return select_format(*args)

    def with_recorder(connection: Any) -> list[Callable[..., Any]]:
        converters = list(get_db_converters(connection))
        state = _current()
        if state:
            converters.append(functools.partial(_record_hash, state, state.query_began))
        return converters

    field.select_format = record_query
    field.get_db_converters = with_recorder


def _record_hash(state: RequestState, query_began: float, encoded: object, *_: Any) -> object:
    state.hashes = *state.hashes[-_HASHES_MAX:], (encoded, query_began)
    return encoded


def _watch_checks(model: Any) -> None:
    """The time is looked up before the check, because a rehash replaces the hash."""
    check = model.check_password

    def check_password(user: Any, raw_password: Any) -> Any:
        at = _fetched_at(user)
        is_correct = check(user, raw_password)
        if is_correct:
            record_password_check(user, at)
        return is_correct

    model.check_password = functools.wraps(check)(check_password)
    if not hasattr(model, "acheck_password"):  # Django 5.0 has added it.
        return
    acheck = model.acheck_password

    async def acheck_password(user: Any, raw_password: Any) -> Any:
        at = _fetched_at(user)
        is_correct = await acheck(user, raw_password)
        if is_correct:
            record_password_check(user, at)
        return is_correct

    model.acheck_password = functools.wraps(acheck)(acheck_password)


@functools.cache
def watch_passwords() -> None:
    """Patches the user model, if the site has one. Django's apps must be loaded."""
    with contextlib.suppress(ImproperlyConfigured, FieldDoesNotExist):
        _watch_queries(auth.get_user_model()._meta.get_field("password"))
        from django.contrib.auth.base_user import AbstractBaseUser
        _watch_checks(AbstractBaseUser)
