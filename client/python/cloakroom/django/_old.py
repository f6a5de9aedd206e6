"""Reads the sessions of Django's engines `cache`, `db` and `cached_db`, to migrate them."""

import functools
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from typing import Any

from django.apps import apps
from django.conf import settings
from django.contrib.sessions.backends import cache, cached_db, db
from django.core.cache import caches
from django.core.exceptions import SynchronousOnlyOperation
from django.db import connections, router
from django.utils import timezone

from .._calls import Cloakroom
from .._codec import Data
from .._markers import MARKER_PREFIX
from .._replies import VALID_UNTIL
from .._wire import P, T

EXPIRY = "_session_expiry"


def storable(data: Data) -> Data:
    """Before 4.1, Django puts a datetime into the session, which its JSON cannot hold."""
    expiry = data.get(EXPIRY)
    return {**data, EXPIRY: expiry.isoformat()} if isinstance(expiry, datetime) else data


def also_in_async_views(method: Callable[P, T]) -> Callable[P, T]:
    """Retries `method` in a thread if the ORM refuses to run in an async view. Such views may call
    blocking session methods, because Django's `cache` engine allows that."""
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return method(*args, **kwargs)
        except SynchronousOnlyOperation:
            with ThreadPoolExecutor(1) as thread:
                result = thread.submit(method, *args, **kwargs)
                thread.submit(connections.close_all)
            return result.result()
    return call


class OldEngines:
    """The sessions of Django's own engines. A database row's migration marker is a Cloakroom key,
    because the site's cache may be per-process. Cookies must be alphanumeric, or they could name
    other cache keys."""

    def __init__(self, client: Callable[[], Cloakroom]) -> None:
        self._client = client

    @property
    def _cache(self) -> Any:
        # With django-redis, use the inner client, so that IGNORE_EXCEPTIONS cannot hide an outage.
        backend = caches[settings.SESSION_CACHE_ALIAS]
        return getattr(backend, "client", backend)

    @functools.cached_property
    def _table(self) -> Any:
        """The sessions in the primary database, or None if the site has no such table."""
        if not apps.is_installed("django.contrib.sessions"):
            return None
        model = db.SessionStore.get_model_class()
        connection = connections[router.db_for_write(model)]
        if (connection.settings_dict["ENGINE"] == "django.db.backends.dummy"
                or model._meta.db_table not in connection.introspection.table_names()):
            return None
        return model.objects.db_manager(connection.alias)

    def _row(self, cookie: str) -> Any:
        if self._table is None:
            return None
        return self._table.filter(pk=cookie, expire_date__gt=timezone.now()).first()

    @also_in_async_views
    def read(self, cookie: str) -> Data | None:
        if not cookie.isalnum():
            return None
        row = self._row(cookie)
        if row:
            return storable(row.get_decoded()) | {VALID_UNTIL: [row.expire_date.timestamp(), 1.0]}
        found = self._cache.get(cache.KEY_PREFIX + cookie)
        return storable(found) if isinstance(found, dict) else None

    @also_in_async_views
    def is_marked(self, cookie: str) -> bool:
        if not cookie.isalnum():
            return False
        key = MARKER_PREFIX + cookie
        if self._row(cookie):
            return bool(self._client().send("EXISTS", key))
        return bool(self._cache.get(key))

    @also_in_async_views
    def mark(self, cookie: str, seconds: int) -> None:
        if self._row(cookie):
            self._client().send("SETEX", MARKER_PREFIX + cookie, seconds, 1)
        else:
            self._cache.set(MARKER_PREFIX + cookie, 1, seconds)

    @also_in_async_views
    def may_roll_back(self, cookie: str) -> bool:
        if self._table is None or not connections[self._table.db].in_atomic_block:
            return False
        return bool(self._row(cookie))

    @also_in_async_views
    def delete(self, cookie: str) -> None:
        if not cookie.isalnum():
            return
        row = self._row(cookie)
        if row:
            if connections[self._table.db].in_atomic_block:
                # Mark the session as migrated, because a rollback would restore its deleted row.
                self.mark(cookie, ((row.expire_date - timezone.now()).days + 2) * 86400)
            row.delete()
        self._cache.delete((cached_db if row else cache).KEY_PREFIX + cookie)
