"""Typed calls for Cloakroom over redis-py. The session stores are `cloakroom.django` and
`cloakroom.flask`."""

from ._calls import AsyncCloakroom, Cloakroom
from ._errors import (CookieNotSendable, Error, Exists, NoSession, NoUser, Partial, Quota, Revoked,
                      SessionLimit, Taken, TooBig, UserMismatch, VersionConflict)
from ._nodes import any_node
from ._replies import Device, Ended, Friend, FriendCounts, FriendState, Page, Session, User

__all__ = [
    "AsyncCloakroom", "Cloakroom", "CookieNotSendable", "Device", "Ended", "Error", "Exists",
    "Friend", "FriendCounts", "FriendState", "NoSession", "NoUser", "Page", "Partial", "Quota",
    "Revoked", "Session", "SessionLimit", "Taken", "TooBig", "User", "UserMismatch",
    "VersionConflict", "any_node",
]
