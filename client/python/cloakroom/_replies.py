"""The result types of the typed calls, and their parsers for RESP2 and RESP3 replies."""

from dataclasses import dataclass, field, fields
from datetime import UTC, datetime
from typing import Any, Callable, Generic, Literal, NamedTuple, TypeVar, cast

T = TypeVar("T")
FriendState = Literal["none", "sent", "received", "friends"]

# The field that holds a session's expiry time (Unix seconds) and version when reads do not extend
# the session. The value becomes invalid if a client saves without updating it. Logged-in sessions
# also keep the expiry time in their metadata, because a socket has no token for reading fields.
VALID_UNTIL = "_valid_until"
# The meta that names whom the session's user impersonates, and the meta that has his label. Meta
# cannot be removed, so an empty value stands for none.
ACTING_AS, USER_LABEL = "acting_as", "user_label"
RECONNECT = "_reconnect"  # The meta that makes the session's sockets reconnect whenever it changes.
_LOGIN_META = frozenset({ACTING_AS.encode(), USER_LABEL.encode()})


class Stored(NamedTuple):
    """A session as a request reads it."""

    user: str
    version: int
    handle: str
    fields: dict[str, bytes]
    meta: dict[str, bytes]  # May be empty if it has neither ACTING_AS nor USER_LABEL.
    # The seconds that the session has left, if the read has left out an extension that is due.
    due_within_s: float | None = None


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
class _JsonObject(dict[str, Any]):
    """A dataclass that is also a dict, because most JSON encoders know no dataclasses. The dict has
    the same fields, with times as ISO 8601 text."""

    def __post_init__(self) -> None:
        for each in fields(self):
            value = getattr(self, each.name)
            self[each.name] = value.isoformat() if isinstance(value, datetime) else value

    def __getitem__(self, name: str) -> Any:
        """Returns the attribute. Django's templates try this first, and their filters need a
        datetime."""
        return vars(self)[name]


@dataclass(frozen=True)
class Address(_JsonObject):
    address: str
    seen: datetime  # When the session was last used from this address.


@dataclass(frozen=True)
class Device(_JsonObject):
    handle: str
    current: bool
    meta: dict[str, str]
    created: datetime
    seen: datetime
    deadline: datetime
    bound: bool = False  # Whether the session is bound to a key in the device.
    addresses: list[Address] = field(default_factory=list)  # Recent addresses, newest first.
    acting_as: str | None = None  # Whom the user impersonates on this device.
    name: str = ""  # Such as "Chrome on macOS".


@dataclass(frozen=True)
class Ended(_JsonObject):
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
    detail: str | None = None  # The reason that the application, the store or an operator gave.
    acting_as: str | None = None
    name: str = ""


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
    return datetime.fromtimestamp(unix_ms / 1000, UTC)


def page(reply: Any, read: Callable[[Any], T]) -> Page[T]:
    cursor, items = reply
    return Page([read(item) for item in items], None if cursor == b"0" else text(cursor))


def stored(of: dict[str, Any]) -> Stored:
    return Stored(text(of["user"]), of["version"], text(of["handle"]), named(of["fields"]),
                  named(of["meta"]))


def joined(reply: Any, has_ttl: bool) -> Stored:
    """Parses the reply to SESSION.GET JOINED, which is a list, or one string that begins with its
    separator. `has_ttl` tells whether the command had WITHTTL."""
    parts = reply[1:].split(reply[:1]) if isinstance(reply, bytes) else reply
    user = parts[0].decode("utf-8", "surrogateescape")
    due_within_s = int(parts[3]) / 1000 if has_ttl and not int(parts[4]) else None
    meta_at = 6 if has_ttl else 4
    fields_at = meta_at + 2 * int(parts[meta_at - 1])
    has_login_meta = not _LOGIN_META.isdisjoint(parts[meta_at:fields_at:2])
    return Stored(user, int(parts[1]), parts[2].decode(), named(parts[fields_at:]),
                  named(parts[meta_at:fields_at]) if has_login_meta else {}, due_within_s)


def _shown(value: bytes) -> str:
    """Decodes a text that pages show. The surrogates of `text` would fail their encoding."""
    return value.decode("utf-8", "replace")


def _meta(of: dict[str, Any]) -> dict[str, str]:
    return {_shown(key.encode("utf-8", "surrogateescape")): _shown(value)
            for key, value in named(of["meta"]).items() if key != VALID_UNTIL}


def _name(of: dict[str, Any], meta: dict[str, str]) -> str:
    """A node of 0.7.0 sends no name."""
    return _shown(of.get("name", b"")) or meta.get("agent", "")


def _addresses(of: dict[str, Any]) -> list[Address]:
    return [Address(name, moment(seen)) for name, seen in named(of.get("addresses", ())).items()]


def device(reply: Any) -> Device:
    of = named(reply)
    meta = _meta(of)
    return Device(text(of["handle"]), bool(of["current"]), meta,
                  moment(of["created"]), moment(of["seen"]), moment(of["deadline"]),
                  bool(of.get("bound")), _addresses(of), meta.get(ACTING_AS) or None,
                  _name(of, meta))


def ended(reply: Any) -> Ended:
    of = named(reply)
    meta = _meta(of)
    return Ended(text(of["reason"]), _shown(of["by"]) or None, _shown(of["user"]),
                 text(of["handle"]), meta, moment(of["created"]), moment(of["seen"]),
                 moment(of["ended"]), bool(of.get("bound")), _addresses(of),
                 _shown(of.get("detail", b"")) or None, meta.get(ACTING_AS) or None,
                 _name(of, meta))


def user(reply: Any) -> User:
    of = named(reply)
    return User(text(of["id"]), of["version"], texts(of["fields"]), of.get("at"))


def state(reply: bytes) -> FriendState:
    return cast(FriendState, text(reply))
