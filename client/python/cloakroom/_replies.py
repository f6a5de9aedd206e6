"""The result types of the typed calls, and their parsers for RESP2 and RESP3 replies."""

from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Callable, Generic, Literal, TypeVar, cast

T = TypeVar("T")
FriendState = Literal["none", "sent", "received", "friends"]
Stored = tuple[str, int, str, dict[str, bytes]]  # A session's user, version, handle and fields.

# The field that holds a session's expiry time (Unix seconds) and version when reads do not extend
# the session. The value becomes invalid if a client saves without updating it. Logged-in sessions
# also keep the expiry time in their metadata, because a socket has no token for reading fields.
VALID_UNTIL = "_valid_until"


@dataclass(frozen=True)
class Page(Generic[T]):
    items: list[T]
    cursor: str | None  # The cursor of the next page, or None after the last page.


@dataclass(frozen=True)
class Session:
    user: str | None
    version: int
    fields: dict[str, str]


@dataclass(frozen=True)
class Address:
    address: str
    seen: datetime  # When the session was last used from this address.


@dataclass(frozen=True)
class Device:
    handle: str
    current: bool
    meta: dict[str, str]
    created: datetime
    seen: datetime
    deadline: datetime
    bound: bool = False  # Whether the session is bound to a key in the device.
    addresses: list[Address] = field(default_factory=list)  # Recent addresses, newest first.


@dataclass(frozen=True)
class Ended:
    reason: str  # One of logout, revoked, blocked, cap, reuse, idle and absolute.
    by: str | None  # The account that has revoked the session.
    user: str
    handle: str
    meta: dict[str, str]
    created: datetime
    seen: datetime
    ended: datetime
    bound: bool = False
    addresses: list[Address] = field(default_factory=list)


@dataclass(frozen=True)
class User:
    id: str
    version: int
    fields: dict[str, str]
    at: int | None  # The time of the read, to pass to a login as `auth_at`. None in scans.


@dataclass(frozen=True)
class Friend:
    id: str
    since: datetime


@dataclass(frozen=True)
class FriendCounts:
    friends: int
    sent: int
    received: int


def text(value: bytes) -> str:
    return value.decode("utf-8", "surrogateescape")


def named(reply: Any) -> dict[str, Any]:
    """Converts a map of RESP3, or RESP2's list of names and values, to a dict."""
    keys, items = (reply, reply.values()) if isinstance(reply, dict) else (reply[::2], reply[1::2])
    try:
        return dict(zip(map(bytes.decode, keys), items))
    except UnicodeDecodeError:
        return dict(zip(map(text, keys), items))


def texts(reply: Any) -> dict[str, str]:
    return {name: text(value) for name, value in named(reply).items()}


def moment(unix_ms: int) -> datetime:
    return datetime.fromtimestamp(unix_ms / 1000, timezone.utc)


def page(reply: Any, read: Callable[[Any], T]) -> Page[T]:
    cursor, items = reply
    return Page([read(item) for item in items], None if cursor == b"0" else text(cursor))


def stored(of: dict[str, Any]) -> Stored:
    return text(of["user"]), of["version"], text(of["handle"]), named(of["fields"])


def joined(reply: Any) -> Stored:
    """Parses the reply to SESSION.GET JOINED, and skips its meta. The reply is a list, or one
    string that begins with its separator."""
    parts = reply[1:].split(reply[:1]) if isinstance(reply, bytes) else reply
    user = parts[0].decode("utf-8", "surrogateescape")
    meta_count = int(parts[3])
    return user, int(parts[1]), parts[2].decode(), named(parts[4 + 2 * meta_count:])


def _meta(of: dict[str, Any]) -> dict[str, str]:
    return {key: value for key, value in texts(of["meta"]).items() if key != VALID_UNTIL}


def _addresses(of: dict[str, Any]) -> list[Address]:
    return [Address(name, moment(seen)) for name, seen in named(of.get("addresses", ())).items()]


def device(reply: Any) -> Device:
    of = named(reply)
    return Device(text(of["handle"]), bool(of["current"]), _meta(of),
                  moment(of["created"]), moment(of["seen"]), moment(of["deadline"]),
                  bool(of.get("bound")), _addresses(of))


def ended(reply: Any) -> Ended:
    of = named(reply)
    return Ended(text(of["reason"]), text(of["by"]) or None, text(of["user"]), text(of["handle"]),
                 _meta(of), moment(of["created"]), moment(of["seen"]), moment(of["ended"]),
                 bool(of.get("bound")), _addresses(of))


def user(reply: Any) -> User:
    of = named(reply)
    return User(text(of["id"]), of["version"], texts(of["fields"]), of.get("at"))


def state(reply: bytes) -> FriendState:
    return cast(FriendState, text(reply))
