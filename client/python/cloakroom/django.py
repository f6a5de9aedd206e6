"""Django's sessions in Cloakroom: `SESSION_ENGINE = "cloakroom.django"`."""

import functools
from collections.abc import Callable, Coroutine
from datetime import datetime
from typing import Any, Concatenate

import django
import redis
from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions import middleware
from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError
from django.contrib.sessions.backends.cache import KEY_PREFIX
from django.contrib.sessions.exceptions import SessionInterrupted
from django.core.cache import caches
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.utils.module_loading import import_string

from ._calls import Cloakroom
from ._errors import NoSession, SessionLimit
from ._store import Data, Devices, Lifetime, Store, Stored, Switch, device_meta
from ._wire import P, T

__all__ = ["SessionMiddleware", "SessionStore", "cloakroom"]

_EXPIRY = "_session_expiry"
_DEFAULTS: dict[str, Any] = {
    "CLIENT": None, "NAMESPACE": "django", "USER": auth.SESSION_KEY, "META": None,
    "SWITCHED_AT": None, "KEEP_OLD": False,
}


def _storable(data: Data) -> Data:
    """Before 4.1, Django puts a datetime into the session, which its JSON cannot hold."""
    expiry = data.get(_EXPIRY)
    return {**data, _EXPIRY: expiry.isoformat()} if isinstance(expiry, datetime) else data


def _native(data: Data) -> Data:
    if django.VERSION < (4, 1) and isinstance(data.get(_EXPIRY), str):
        data[_EXPIRY] = datetime.fromisoformat(data[_EXPIRY])
    return data


class _CacheKeys:
    """The sessions of Django's `cache` engine."""

    @property
    def _cache(self) -> Any:
        # The client inside of django-redis raises errors even under IGNORE_EXCEPTIONS.
        cache = caches[settings.SESSION_CACHE_ALIAS]
        return getattr(cache, "client", cache)

    def read(self, cookie: str) -> Data | None:
        # The prefix is also the beginning of other keys, such as those of `cached_db`.
        found = self._cache.get(KEY_PREFIX + cookie) if cookie.isalnum() else None
        return _storable(found) if isinstance(found, dict) else None

    def is_marked(self, cookie: str) -> bool:
        return cookie.isalnum() and bool(self._cache.get(f"cloakroom.moved.{cookie}"))

    def mark(self, cookie: str, seconds: int) -> None:
        self._cache.set(f"cloakroom.moved.{cookie}", 1, seconds)

    def delete(self, cookie: str) -> None:
        if cookie.isalnum():
            self._cache.delete(KEY_PREFIX + cookie)


def _option(name: str) -> Any:
    return getattr(settings, "CLOAKROOM", {}).get(name, _DEFAULTS[name])


def _client() -> Any:
    client = _option("CLIENT")
    if client is None:
        cache = caches[settings.SESSION_CACHE_ALIAS]
        # django-redis and Django's own RedisCache have these attributes.
        for inner in (getattr(cache, "client", None), getattr(cache, "_cache", None)):
            if inner is not None and hasattr(inner, "get_client"):
                return inner.get_client(write=True)
        client = "redis://127.0.0.1:6379"
    return redis.from_url(client, socket_timeout=10) if isinstance(client, str) else client


def _lifetime(data: Data) -> Lifetime:
    expiry = data.get(_EXPIRY) or settings.SESSION_COOKIE_AGE
    return datetime.fromisoformat(expiry) if isinstance(expiry, str) else int(expiry)


@functools.cache
def _store() -> Store:
    if unknown := getattr(settings, "CLOAKROOM", {}).keys() - _DEFAULTS.keys():
        raise ImproperlyConfigured(f"CLOAKROOM has no option {min(unknown)}: {list(_DEFAULTS)}")
    at = _option("SWITCHED_AT")
    if not isinstance(at, datetime | None):
        raise ImproperlyConfigured(f"SWITCHED_AT of CLOAKROOM must be a datetime, not {at!r}")
    serializer = import_string(settings.SESSION_SERIALIZER)()
    return Store(Cloakroom(_client(), _option("NAMESPACE")), _option("USER"), serializer.dumps,
                 serializer.loads, _lifetime,
                 Switch(_CacheKeys(), at, _option("KEEP_OLD")) if at else None)


def cloakroom() -> Cloakroom:
    """The typed calls, with the client and the namespace of the settings."""
    return _store().room


def _twin(method: Callable[Concatenate[Any, P], T]
          ) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method as a coroutine. It runs in a thread, as the twins of Django's own caches do."""
    async def twin(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        result: T = await sync_to_async(getattr(self, method.__name__))(*args, **kwargs)
        return result
    return twin


class SessionStore(Devices, SessionBase):  # type: ignore[misc]
    _session_key: str | None
    _session_cache: Data

    def __init__(self, session_key: str | None = None) -> None:
        super().__init__(session_key)
        self._cookie = self._session_key
        self._stored = Stored(_store(), {})

    @property
    def session_key(self) -> str | None:
        self._settle()
        return self._session_key

    def load(self) -> Data:
        data = self._stored.load(self._session_key) if self._session_key else {}
        self._session_key = self._stored.token if self._session_key else None
        return _native(data)

    def exists(self, session_key: str | None) -> bool:
        self._settle()
        return bool(session_key and _store().exists(session_key))

    def create(self) -> None:
        self._start_over()
        self._get_session(no_load=True)
        self.save()
        self.modified = True

    def save(self, must_create: bool = False) -> None:
        if must_create:
            if self.exists(self._session_key):
                raise CreateError
            return self.create()
        try:
            self._save()
        except NoSession as error:
            raise UpdateError from error
        if self._stored.overtaken:  # only this keeps Django from setting the old cookie again
            raise UpdateError

    def delete(self, session_key: str | None = None) -> None:
        if session_key is None:
            self._stored.end_stale()
        if token := session_key or self._session_key:
            _store().destroy(token)

    def flush(self) -> None:
        self.delete()
        self._drop()

    def cycle_key(self) -> None:
        """Takes effect with the next save, which at a login also brings the user."""
        self._loaded().renew = self.modified = True

    def is_empty(self) -> bool:
        # Django deletes the cookie of an empty session. That of an ended one stays: it tells why
        # it has ended, and the browser may have got a newer one from another request.
        saves = self.modified or settings.SESSION_SAVE_EVERY_REQUEST
        return bool(super().is_empty() and (saves or not self._cookie))

    @classmethod
    def clear_expired(cls) -> None:
        """The server does that by itself."""

    def increment(self, key: str, by: int = 1) -> int:
        """Adds to an integer in the server, so that no concurrent addition is lost."""
        stored = self._loaded()
        try:
            if self.modified or stored.token is None:
                self.modified = True
                self._save()
            self._session_cache[key] = value = stored.increment(key, by)
        except NoSession as error:
            raise SessionInterrupted("The session has ended during the request.") from error
        return value

    # From Django 5.1 on, the base class has such twins of load, exists, create, save and delete.
    aflush = _twin(flush)
    acycle_key = _twin(cycle_key)
    aincrement = _twin(increment)
    adevices = _twin(Devices.devices)
    aend_device = _twin(Devices.end_device)
    aend_other_devices = _twin(Devices.end_other_devices)
    aend_all_devices = _twin(Devices.end_all_devices)
    aended_devices = _twin(Devices.ended_devices)
    awhy_ended = _twin(Devices.why_ended)

    def _save(self, login: bool = False) -> None:
        stored = self._loaded()
        try:
            stored.save(_storable(self._session), confirm=True, login=login)
        except SessionLimit:
            self._session_cache, stored.renew = _native(stored.data()), False
            raise
        finally:
            self._session_key = stored.token

    def _loaded(self) -> Stored:
        self._get_session()
        if self._session_key is None and self._stored.token is not None:
            self._start_over()
        elif self._session_key != self._stored.token:  # clear() fills the cache without a load
            self.load()
        return self._stored

    def _start_over(self) -> None:
        self._session_key, self._stored = None, Stored(_store(), self._stored.meta)

    def _drop(self) -> None:
        self.clear()
        self._start_over()

    def _settle(self) -> None:
        """Whoever asks for keys after cycle_key must see its effect."""
        if self._stored.renew:
            self.save()

    def _describe(self, request: Any) -> None:
        meta = _option("META")
        self._stored.meta = meta(request) if meta else device_meta(request.META)


class SessionMiddleware(middleware.SessionMiddleware):  # type: ignore[misc]
    """In place of Django's, it gives meta also to sessions that do not come from `auth.login`,
    and lets a request succeed that has saved while another one renewed the token."""

    def process_request(self, request: Any) -> None:
        super().process_request(request)
        if isinstance(request.session, SessionStore):
            request.session._describe(request)

    def process_response(self, request: Any, response: Any) -> Any:
        try:
            return super().process_response(request, response)
        except SessionInterrupted:
            if isinstance(request.session, SessionStore) and request.session._stored.overtaken:
                return response
            raise


def _save_login(request: Any, **_: Any) -> None:
    """Saves within `auth.login`, where the view can still catch SessionLimit."""
    session = getattr(request, "session", None)
    if not isinstance(session, SessionStore):
        return
    session._describe(request)
    try:
        session._save(login=True)
    except NoSession as error:
        raise SessionInterrupted("The session has ended during the request.") from error
    except SessionLimit:
        if hasattr(request, "user"):
            request.user = auth.get_user(request)
        raise


def _reconfigure(setting: str, **_: Any) -> None:
    if setting in ("CLOAKROOM", "CACHES", "SESSION_CACHE_ALIAS", "SESSION_SERIALIZER"):
        _store.cache_clear()


auth.user_logged_in.connect(_save_login)
setting_changed.connect(_reconfigure)
