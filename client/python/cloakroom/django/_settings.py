"""Reads and validates the Django setting CLOAKROOM."""

import functools
import json
import string
from datetime import datetime
from importlib import import_module
from typing import Any

import redis
from django.apps import apps
from django.conf import settings
from django.contrib import auth
from django.core import checks
from django.core.cache import caches
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.core.signing import JSONSerializer
from django.utils.module_loading import import_string

from .._activity import checked_predicate
from .._bearer import checked
from .._binding import DeviceOptions, device_options
from .._calls import Cloakroom
from .._codec import Codec, Data, plain_json
from .._devices import Devices, device_meta
from .._errors import log
from .._history import checked_label
from .._impersonation import checked_impersonator
from .._migration import TakeOver, check_not_removed, take_over_options
from .._store import Store
from .._tokens import TokenForm
from .._updates import Rules
from ._labels import label_in
from ._old import EXPIRY, OldEngines

_DEFAULTS: dict[str, Any] = {
    "CLIENT": None, "NAMESPACE": "django", "USER": auth.SESSION_KEY, "META": None,
    "BIND_TO_DEVICE": False, "RECORD_ADDRESSES": False, "BEARER": False,
    "IMPERSONATOR": None, "PASSIVE": None, "LABEL": None,
    "TAKE_OVER": None,
}
_HIJACK_KEY = "hijack_history"
_RESERVED = auth.SESSION_KEY, auth.BACKEND_SESSION_KEY, auth.HASH_SESSION_KEY, EXPIRY
# Django's own form, because sites keep keys in columns of that width, which may ignore case. The
# keys in one slot have about 150 random bits.
_KEYS = TokenForm(string.ascii_lowercase + string.digits, 32)


def option(name: str) -> Any:
    return getattr(settings, "CLOAKROOM", {}).get(name, _DEFAULTS[name])


def meta_of(request: Any) -> dict[str, str]:
    describe = option("META")
    meta: dict[str, str] = describe(request) if describe else device_meta(request.META)
    return meta


def is_engine() -> bool:
    return issubclass(import_module(settings.SESSION_ENGINE).SessionStore, Devices)


def _redis_client() -> Any:
    client = option("CLIENT")
    if client is None:
        cache = caches[settings.SESSION_CACHE_ALIAS]
        # django-redis has the attribute `client`, and Django's own RedisCache has `_cache`.
        for inner in (getattr(cache, "client", None), getattr(cache, "_cache", None)):
            if inner is not None and hasattr(inner, "get_client"):
                return inner.get_client(write=True)
        client = "redis://127.0.0.1:6379"
    return redis.from_url(client, socket_timeout=10) if isinstance(client, str) else client


def _secret_key() -> str | bytes | None:
    try:
        key: str | bytes = settings.SECRET_KEY
    except ImproperlyConfigured:  # The key is empty.
        return None
    return key


def _check_settings(**_: Any) -> list[Any]:
    if is_engine():
        return _check_namespace()
    return [checks.Warning(
        f"SESSION_ENGINE is {settings.SESSION_ENGINE}, so Cloakroom's device calls neither list "
        "nor end this site's logins.", id="cloakroom.W002",
        hint='Set SESSION_ENGINE = "cloakroom.django".')]


def _check_namespace() -> list[Any]:
    """Finds settings that separate sites in Redis, but do not separate Cloakroom sessions."""
    if "NAMESPACE" in getattr(settings, "CLOAKROOM", {}):
        return []
    pool = getattr(_redis_client(), "connection_pool", None)
    if database := int(getattr(pool, "connection_kwargs", {}).get("db") or 0):
        problem = (f"The database number {database} gives this site no sessions of its own. A site "
                   "on another database without a namespace shares them, or one of the two gets "
                   "WRONGDB.")
    elif settings.CACHES.get(settings.SESSION_CACHE_ALIAS, {}).get("KEY_PREFIX"):
        problem = ("The cache's KEY_PREFIX does not apply to sessions. All sites without a "
                   "namespace of their own share their sessions and users.")
    else:
        return []
    return [checks.Warning(
        problem, id="cloakroom.W001",
        hint='Set CLOAKROOM["NAMESPACE"]. A new name logs everybody out; one site can keep its '
             'sessions with "django".')]


def _check_names() -> None:
    unknown = sorted(getattr(settings, "CLOAKROOM", {}).keys() - _DEFAULTS.keys())
    try:
        for name in unknown:
            check_not_removed(name, "TAKE_OVER")
    except TypeError as error:
        raise ImproperlyConfigured(f"In CLOAKROOM, {error}") from None
    if unknown:
        raise ImproperlyConfigured(f"CLOAKROOM has no option {unknown[0]}: {list(_DEFAULTS)}")


def _take_over_options() -> tuple[datetime | None, bool]:
    try:
        return take_over_options(option("TAKE_OVER"))
    except ValueError as error:
        raise ImproperlyConfigured(f"In CLOAKROOM, {error}") from None


def _always() -> bool:
    return True


def _codec() -> Codec:
    serializer = import_string(settings.SESSION_SERIALIZER)()
    is_json = type(serializer).loads is JSONSerializer.loads
    # Reuse one encoder. Django's JSONSerializer builds a new one for each value.
    dumps = (json.JSONEncoder(separators=(",", ":")).encode if type(serializer) is JSONSerializer
             else serializer.dumps)
    if not is_json:  # Its `loads` may query the database, which an async view cannot do later.
        return Codec(dumps, serializer.loads)
    return Codec(dumps, serializer.loads, plain_json, "latin-1", _always)


def _label(data: Data) -> str:
    return label_in(option("LABEL"), data)


def _impersonator() -> object:
    """Returns the option IMPERSONATOR, with a dotted path replaced by its function."""
    given = option("IMPERSONATOR")
    if not (isinstance(given, tuple | list) and len(given) == 2 and isinstance(given[1], str)):
        return given
    try:
        return given[0], import_string(given[1])
    except ImportError as error:
        raise ValueError(f"the function of IMPERSONATOR cannot be imported: {error}") from error


def _store(codec: Codec) -> Store:
    try:
        checked_predicate(option("PASSIVE"), "PASSIVE")
        checked_label(option("LABEL"), "LABEL")
        key, find_employee = checked_impersonator(_impersonator(), [option("USER"), *_RESERVED],
                                                  "IMPERSONATOR")
    except (TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"In CLOAKROOM, {error}") from None
    return Store(option("NAMESPACE"), option("USER"), codec, _secret_key, tokens=_KEYS,
                 framework_keys=_RESERVED, impersonator=key, find_employee=find_employee,
                 plugin_keys=[_HIJACK_KEY], label=_label)


@functools.cache
def configured() -> tuple[Cloakroom, Store, TakeOver | None]:
    _check_names()
    since, keep = _take_over_options()
    take_over = TakeOver(OldEngines(cloakroom), since, keep) if since else None
    store = _store(_codec())
    # Log the warnings here, since `manage.py check` shows them only if the app is installed.
    if apps.ready and not apps.is_installed("cloakroom.django"):
        for warning in _check_settings():
            if not warning.is_silenced():
                log().warning("%s %s", warning.msg, warning.hint)
    client = Cloakroom(_redis_client(), option("NAMESPACE"))
    client._rules = Rules(store, _RESERVED,
                          reads_prolong=lambda: bool(settings.SESSION_SAVE_EVERY_REQUEST))
    return client, store, take_over


@functools.cache
def device_settings() -> DeviceOptions | None:
    try:
        checked(option("BEARER"), "BEARER")
        options = device_options(option("BIND_TO_DEVICE"), option("RECORD_ADDRESSES"), str.upper)
        return options and options.for_session_cookie(settings.SESSION_COOKIE_NAME, {
            "path": settings.SESSION_COOKIE_PATH, "domain": settings.SESSION_COOKIE_DOMAIN,
            "samesite": settings.SESSION_COOKIE_SAMESITE})
    except ValueError as error:
        raise ImproperlyConfigured(f"CLOAKROOM: {error}") from None


@functools.cache
def has_request_options() -> bool:
    """Whether any option makes the engine look at a request's headers before it reads the session,
    or add some to the response."""
    return bool(option("BEARER") or option("PASSIVE") or device_settings())


def cloakroom() -> Cloakroom:
    """Returns a typed client for the connection and namespace in Django's settings."""
    return configured()[0]


def _reconfigure(setting: str, **_: Any) -> None:
    if setting in ("CLOAKROOM", "CACHES", "SESSION_CACHE_ALIAS", "SESSION_SERIALIZER"):
        configured.cache_clear()
    device_settings.cache_clear()
    has_request_options.cache_clear()


checks.register(_check_settings)
setting_changed.connect(_reconfigure)
if settings.configured:  # Validate the settings at startup, when the middleware imports the engine.
    _check_names()
    _take_over_options()
    device_settings()
