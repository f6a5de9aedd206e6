"""The errors of Cloakroom and its session stores. All others stay the Redis client's."""

import logging


def log() -> logging.Logger:
    """A logger made at import would be disabled by the application's `dictConfig`."""
    return logging.getLogger("cloakroom")


class Error(Exception):
    """The server has refused a command. The message is its reply."""

    def _word(self, number: int) -> str:
        return str(self).split(" ", 2)[number]


class NoSession(Error):
    """The token is unknown, or its session has ended."""


class Replaced(NoSession):
    """The session has another token by now."""

    @property
    def seconds_ago(self) -> float:
        return int(self._word(1)) / 1000


class WrongDevice(Error):
    """The session is bound to a device, and the request lacks a valid device cookie."""


class SessionLimit(Error):
    """The user has as many sessions as the policy allows."""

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
    """The password was checked before the user was logged out everywhere."""


class UserMismatch(Error):
    """The session belongs to another user or namespace."""


class Exists(Error):
    """The id is in use."""


class NoUser(Error):
    """No user has the id."""


class TooBig(Error):
    """The fields would be too large."""


class Quota(Error):
    """The namespace has no room."""


class Partial(Error):
    """A shard has not answered, so the command may have had a part of its effect."""


class CookieNotSendable(RuntimeError):
    """A call needs a new cookie on a WebSocket, or after the response's headers. The stored session
    is unchanged."""


NoCookie = CookieNotSendable  # the name in the manual, and in the packages of other languages

BY_CODE: dict[str, type[Error]] = {
    "NOSESSION": NoSession, "SESSLIMIT": SessionLimit, "VERCONFLICT": VersionConflict,
    "TAKEN": Taken, "REVOKED": Revoked, "USERMISMATCH": UserMismatch, "EXISTS": Exists,
    "NOUSER": NoUser, "TOOBIG": TooBig, "QUOTA": Quota, "PARTIAL": Partial, "REPLACED": Replaced,
    "BLOCKED": Blocked, "WRONGDEVICE": WrongDevice,
}
