"""Reads the expiry in a Django session's data, and refreshes that data after a second read."""

from datetime import datetime

import django
from django.conf import settings

from .._codec import Data
from .._lifetimes import Lifetime
from ._old import EXPIRY


def native(data: Data) -> Data:
    """Undoes `storable`, for the versions of Django that expect a datetime."""
    if isinstance(data.get(EXPIRY), str) and django.VERSION < (4, 1):
        return data | {EXPIRY: datetime.fromisoformat(data[EXPIRY])}
    return data


def usual_lifetime(data: Data) -> Lifetime:
    expiry = data.get(EXPIRY)
    if isinstance(expiry, str):
        return datetime.fromisoformat(expiry)
    return int(expiry or settings.SESSION_COOKIE_AGE)


def refresh(cache: Data, before: Data, now: Data) -> bool:
    """Copies other requests' changes into the cached data, so that a save cannot revert them. Keys
    that this request changed too are left alone. Returns whether there is such a key."""
    changed = [key for key in before.keys() | now.keys()
               if before.get(key, ...) != now.get(key, ...)]
    untouched = [key for key in changed if cache.get(key, ...) == before.get(key, ...)]
    for key in untouched:
        if key in now:
            cache[key] = now[key]
        else:
            del cache[key]
    return untouched != changed
