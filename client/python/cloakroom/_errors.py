"""The errors of Cloakroom and its session stores. The Redis client raises all others."""

import logging
import re
from collections.abc import Iterable

_TOKEN_LENGTH_MIN = 16
_broken_invariants: set[str] = set()
_warned: set[str] = set()
# The commands whose absence shows that the server is no Cloakroom. The patterns below match the
# "unknown command" errors of both the server and RedisCluster.
_BASIC = (r"(?:SESSION\.(?:ANON|CREATE|DESTROY|ENDED|GET|INCR|LIST|POLICY|PUT|REVOKE|ROTATE|SET"
          r"|WHY)|ID\.(?:BLOCK|NEXT|UUID)|(?:USER|FRIEND)\.(?:ADD|CHECK|CLEAR|CREATE|DELETE|FIND"
          r"|GET|LIST|REMOVE|REPAIR|SCAN|SET)|FRIEND\.COUNT)")
_NOT_CLOAKROOM = re.compile(rf"(?i)(?:unknown|unsupported) command .({_BASIC})\b"
                            rf"|({_BASIC}) command doesn't exist")
# How proxies treat a command that they do not know. A client may begin with HELLO.
_MAYBE_PROXY = re.compile(r"(?i)connection (closed by server|reset by peer)|unsupported command"
                          r"|unknown command(?! ['`\"](?!hello))")
_PROXY_HINT = ("A proxy that passes only Redis's commands, such as twemproxy, cannot serve this "
               "store")
# A node lacks another command or an option, or knows that a node does. A PARTIAL quotes a shard.
_OURS = r"(?i:SESSION|USER|FRIEND|ID|TEST)\."
_UNSUPPORTED = re.compile(rf"(PARTIAL [^:]*: ERR )?(unknown option '|unknown command .{_OURS}"
                          rf"|{_OURS}\w+ command doesn't exist|.* version 0\.[2-7]\.0 on all)")
_NEEDS_UPGRADE = "This needs Cloakroom 0.7.0 or later on all nodes"


def log() -> logging.Logger:
    """Gets the logger lazily, because `dictConfig` disables loggers created at import."""
    return logging.getLogger("cloakroom")


def warn(message: str, error: Exception) -> None:
    """Logs an error with its text, which redis-py 8 leaves out of the `repr`."""
    log().warning("%s: %s: %s", message, type(error).__name__, error)


def warn_once(message: str, *args: object) -> None:
    """Logs a message once in this process, whatever its arguments."""
    if message not in _warned:
        _warned.add(message)
        log().warning(message, *args)


def invariant(condition: bool, message: str) -> None:
    """States what the code relies on. If it is not so, logs that once, and the request goes on."""
    if not condition and message not in _broken_invariants:
        _broken_invariants.add(message)
        log().error("cloakroom-session has a bug. This should hold, but does not: %s", message)


def is_disk_full(error: BaseException) -> bool:
    """Whether the server has refused a write because its disk is full. Logouts still work."""
    return str(error).startswith("MISCONF")


def warn_of_dropped_save() -> None:
    log().warning("A session has ended during its request, whose changes are dropped")


def with_remedy(text: str) -> str:
    """Adds the remedy to the error of a server that lacks a command or an option."""
    if _UNSUPPORTED.match(text) and _NEEDS_UPGRADE not in text:
        return f"{text}. {_NEEDS_UPGRADE}"
    return text


def _reworded(text: str, secrets: Iterable[str]) -> str:
    if found := _NOT_CLOAKROOM.search(text):
        return (f"This is not a Cloakroom server: it does not know {found[1] or found[2]}. "
                f"Point the client at cloakroom-server, not at Redis or Valkey. {_PROXY_HINT}.")
    # Drop the quoted arguments, which may include part of a token.
    text = text.partition(", with args beginning with")[0]
    for secret in secrets:
        text = text.replace(secret, "(redacted)")
    if _MAYBE_PROXY.search(text) and _PROXY_HINT not in text:
        return f"{text.rstrip('.')}. {_PROXY_HINT}."
    return with_remedy(text)


def reword(error: BaseException | None, arguments: Iterable[object]) -> None:
    """Rewrites an error and its causes to remove quoted arguments that may be tokens. If the server
    is a plain Redis, is too old, or may be behind a proxy, the new message says so."""
    secrets = [each if isinstance(each, str) else each.decode("latin-1") for each in arguments
               if isinstance(each, str | bytes) and len(each) >= _TOKEN_LENGTH_MIN]
    seen = set()
    while error and id(error) not in seen:
        seen.add(id(error))
        error.args = tuple(_reworded(each, secrets) if type(each) is str else each
                           for each in error.args)
        error = error.__cause__ or error.__context__


class Error(Exception):
    """The server has refused a command. The message is its reply."""

    def _word(self, number: int) -> str:
        return str(self).split(" ", 2)[number]


class NoSession(Error):
    """The token is unknown, or its session has ended."""


class Replaced(NoSession):
    """The session's token has been replaced by a newer one."""

    @property
    def seconds_ago(self) -> float:
        return int(self._word(1)) / 1000


class NoLogin(Error):
    """A call must end the devices of the session's user, but the session has data and no user."""


class WrongDevice(Error):
    """The session is bound to a device, and the request lacks a valid device cookie."""


class RefreshPending(Error):
    """The session is bound to a device, and the browser reports that it could not refresh its
    device cookie. Treat it as an outage."""

    def __init__(self, message: str = "the browser could not refresh its device cookie", *,
                 headers: Iterable[tuple[str, str]] = ()) -> None:
        super().__init__(message)
        # The error response must include these headers, which limit the wait for a refresh.
        self._headers = list(headers)


class SessionLimit(Error):
    """The login would exceed the user's session limit."""

    @property
    def limit(self) -> int:
        return int(self._word(1))


class Blocked(Error):
    """The user is blocked, and cannot log in."""


class VersionConflict(Error):
    """The session or user has changed since it was read."""

    @property
    def version(self) -> int:
        return int(self._word(1))


class Taken(Error):
    """Another user holds the value of a unique field."""

    @property
    def field(self) -> str:
        return self._word(1)

    @property
    def holder(self) -> str:
        return self._word(2)


class Revoked(Error):
    """The user was logged out everywhere after the login's request began, after `begin_login`, or
    after `auth_at`."""


class UserMismatch(Error):
    """The session belongs to another user or namespace."""


class Exists(Error):
    """The user id or session id is already in use."""


class NoUser(Error):
    """No user with this id exists."""


class TooBig(Error):
    """The write would make the stored fields exceed their size limit."""


class Quota(Error):
    """The namespace has reached its quota."""


class Partial(Error):
    """A shard has not answered, so the command may have been partially applied."""


class CookieNotSendable(RuntimeError):
    """Raised if an operation needs to set a cookie on a WebSocket, or after the response headers
    were sent. The stored session is unchanged."""


# The name that the manual and the other languages' packages use for this error.
NoCookie = CookieNotSendable

REFUSED_LOGINS = Blocked, Revoked, SessionLimit
REFUSED_TEXT = "The login was refused"

BY_CODE: dict[str, type[Error]] = {
    "NOSESSION": NoSession, "SESSLIMIT": SessionLimit, "VERCONFLICT": VersionConflict,
    "TAKEN": Taken, "REVOKED": Revoked, "USERMISMATCH": UserMismatch, "EXISTS": Exists,
    "NOUSER": NoUser, "TOOBIG": TooBig, "QUOTA": Quota, "PARTIAL": Partial, "REPLACED": Replaced,
    "BLOCKED": Blocked, "WRONGDEVICE": WrongDevice,
}
