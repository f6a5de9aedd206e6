"""A typed Cloakroom client using redis-py. The session stores are `cloakroom.django`,
`cloakroom.flask` and `cloakroom.asgi`. Other frameworks use `cloakroom.core`."""

from . import asgi
from ._calls import AsyncCloakroom, Cloakroom
from ._checker import Reason
from ._errors import (Blocked, CookieNotSendable, Error, Exists, NoCookie, NoLogin, NoSession,
                      NoUser, Partial, Quota, RefreshPending, Revoked, SessionLimit, Taken, TooBig,
                      UserMismatch, VersionConflict)
from ._nodes import any_node
from ._replies import Address, Device, Ended, Friend, FriendCounts, FriendState, Page, Session, User
from ._watcher import AsyncWatch, AsyncWatcher, Watch, Watcher
from .core import AsyncSessions, Sessions

__all__ = [
    "Address", "AsyncCloakroom", "AsyncSessions", "AsyncWatch", "AsyncWatcher", "Blocked",
    "Cloakroom", "CookieNotSendable", "Device", "Ended", "Error", "Exists", "Friend",
    "FriendCounts", "FriendState", "NoCookie", "NoLogin", "NoSession", "NoUser", "Page", "Partial",
    "Quota", "Reason", "RefreshPending", "Revoked", "Session", "SessionLimit", "Sessions", "Taken",
    "TooBig", "User", "UserMismatch", "VersionConflict", "Watch", "Watcher", "any_node", "asgi",
]
