"""The logic shared by all requests of an application: finding a session's user, and sending session
commands."""

import re
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ._clock import Age, monotonic
from ._codec import Codec, Data, Fields
from ._errors import NoSession, Replaced
from ._format import PRIVATE
from ._redis_py import CLIENT_ERRORS, ERROR_REPLIES, LOST, NO_PERMISSION, TRY_AGAIN
from ._replies import VALID_UNTIL, Stored, joined, named, stored, text
from ._tokens import SERVER_TOKENS, TokenForm
from ._wire import PAUSE, Plan, T, Arg

FindUser = str | Callable[[Mapping[str, Any]], object]
Command = Callable[..., Plan[Any]]  # Sends a command, with any further options as its arguments.

RECENT_S = 10  # For how long a request may still arrive with an id that has been replaced.
# The errors with which a server refuses the options of each later release.
SINCE_0_4 = "unknown option '(JOINED|NOREUSE|FOLLOW|EXCEPTHANDLE|NOSYNC)'"
SINCE_0_5 = "unknown option 'AUTHAGE'|AUTHAGE needs"
SINCE_0_6 = "unknown option '(SEEN|NOREUSE)'"
_REFUSAL = re.compile("|".join((SINCE_0_4, SINCE_0_5, SINCE_0_6)))
_ASK_AGAIN_S = 60  # How often to check whether an old server has been upgraded.


class _FirstTry(str):
    """An option that is left out when its command is resent."""


def id_in(profile: Mapping[str, object]) -> object:
    """Returns the user id from a profile, such as ID token claims, or None if it is empty."""
    for key in ("id", "sub", "username", "email"):
        if profile.get(key) is not None:
            return profile[key]
    if profile:
        raise TypeError("The option user must find an id, or a dict that has id, sub, username "
                        "or email")
    return None


def is_profile_of(value: object, user: object) -> bool:
    try:
        return isinstance(value, dict) and str(id_in(value)) == str(user)
    except TypeError:  # The profile has no id.
        return False


def may_have_run(error: Exception) -> bool:
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def send(*command: Arg, resend: bool = True) -> Plan[Any]:
    """Sends a command, waiting up to a second if the session is moving to another shard. With
    `resend`, it retries once after a lost reply."""
    give_up, lost = None, None
    while True:
        try:
            return (yield command)
        except LOST as error:
            if lost or not resend:
                raise
            give_up, lost = None, error
            command = tuple(arg for arg in command if not isinstance(arg, _FirstTry))
        except CLIENT_ERRORS as error:
            # Pass a refused option on, even after a lost reply, so that the caller can omit it.
            if _REFUSAL.search(str(error)):
                raise
            again = isinstance(error, TRY_AGAIN) or str(error).startswith("TRYAGAIN")
            give_up = give_up or time.monotonic() + 1
            if not again or time.monotonic() > give_up:
                raise lost or error  # Prefer the connection error: the first attempt may have run.
            yield PAUSE


def _no_secret() -> None:
    return None


@dataclass
class Store:
    namespace: str
    user: FindUser
    codec: Codec
    # Returns the application's secret, from which twins derive their id.
    secret: Callable[[], str | bytes | None] = _no_secret
    private: Collection[str] = ()  # The private fields that the framework's session object manages.
    tokens: TokenForm = SERVER_TOKENS
    warned: bool = False  # Whether the warning about a preset's shorter lifetime was logged.
    # Until when the server is taken to lack the options of a release.
    _lacks_until: dict[str, float] = field(default_factory=dict)

    def on(self, command: str, token: str, *args: Arg, resend: bool = True) -> Plan[Any]:
        return send(f"SESSION.{command}", token, *args, "NS", self.namespace, resend=resend)

    def read(self, token: str, options: Sequence[Arg], touch: bool) -> Plan[Stored | None]:
        """Reads a session for a request. Raises Replaced if the token has just been replaced. Only
        after that time does the token count as reuse."""
        args = options if touch else ("NOTOUCH", *options)
        if not self._lacks_until or self._has(SINCE_0_4):
            try:
                reply = yield from send("SESSION.GET", token, "JOINED", "NOREUSE", *args,
                                        "NS", self.namespace, resend=False)
                return joined(reply) if reply else None
            except Replaced as replaced:
                if replaced.seconds_ago < RECENT_S:
                    raise
            except ERROR_REPLIES as error:
                self._note_refusal(SINCE_0_4, error)
        reply = yield from self.on("GET", token, *args, resend=False)
        return stored(named(reply)) if reply else None

    def create_anonymous(self, *args: Arg) -> Plan[Any]:
        """SESSION.ANON chooses a slot in a shard that is up, so a token of another form takes that
        slot. Resending the command is harmless, because the extra session simply expires."""
        reply = yield from send("SESSION.ANON", self.namespace, *args)
        if self.tokens is SERVER_TOKENS:
            return reply
        first = text(named(reply)["token"])
        return (yield from self.on("ROTATE", first, "TO", self.tokens.random(first), "GRACE", 0))

    def peek(self, token: str, *args: Arg) -> Plan[dict[str, Any]]:
        """Reads a session without extending it or counting reuse. The result is empty if there is
        no session. Raises Replaced if the session has another token."""
        reply = yield from self.without_reuse("NOREUSE", "GET", token, "NOTOUCH", *args,
                                              resend=False)
        return named(reply or ())

    def without_reuse(self, option: str, command: str, token: str, *args: Arg,
                      resend: bool = True) -> Plan[Any]:
        """Sends a command with NOREUSE or FOLLOW, if the server supports them."""
        return self.or_on_older_server(SINCE_0_4,
                                       self.on(command, token, *args, option, resend=resend),
                                       self.on(command, token, *args, resend=resend))

    def keeping_updates(self, seen: int, command: Command, *args: Arg) -> Plan[Any]:
        """Sends a command with SEEN, unless `seen` is 0 or the server lacks that option."""
        if seen and (not self._lacks_until or self._has(SINCE_0_6)):
            try:
                return (yield from command(*args, "SEEN", seen))
            except ERROR_REPLIES as error:
                self._note_refusal(SINCE_0_6, error)
        return (yield from command(*args))

    def first_rotation(self, token: str, rotate: Command, *args: Arg) -> Plan[Any]:
        """Rotates `token`, or raises NoSession if another request has, even to the same new token.
        After a lost reply, the command must succeed although it has replaced the token itself."""
        def after_check() -> Plan[Any]:
            if not (yield from self.peek(token, "NODATA")):
                raise NoSession("NOSESSION the session has ended meanwhile")
            return (yield from rotate(*args))

        return self.or_on_older_server(SINCE_0_6, rotate(*args, _FirstTry("NOREUSE")),
                                       after_check())

    def or_on_older_server(self, release: str, plan: Plan[T], fallback: Plan[T]) -> Plan[T]:
        if self._has(release):
            try:
                return (yield from plan)
            except ERROR_REPLIES as error:
                self._note_refusal(release, error)
        return (yield from fallback)

    def _has(self, release: str) -> bool:
        return release not in self._lacks_until or monotonic() >= self._lacks_until[release]

    def _note_refusal(self, release: str, error: Exception) -> None:
        """Raises the error again, unless it refuses an option of that release."""
        if not re.search(release, str(error)):
            raise error
        self._lacks_until[release] = monotonic() + _ASK_AGAIN_S

    def with_age(self, login: Command, age: Age) -> Plan[Any]:
        """Sends a login with the AUTHAGE option. For servers older than 0.5.0, falls back to an
        AUTHAT timestamp computed from the server's clock, or from the local one if TIME is
        denied."""
        return self.or_on_older_server(SINCE_0_5, login("AUTHAGE", age),
                                       self._with_time(login, age))

    def _with_time(self, login: Command, age: Age) -> Plan[Any]:
        # Measure the request's age before sending TIME, so that AUTHAT is never too early.
        elapsed = age.milliseconds()
        try:
            seconds, microseconds = map(int, (yield from send("TIME")))
        except ERROR_REPLIES as error:
            if not isinstance(error, NO_PERMISSION) and "unknown command" not in str(error):
                raise
            seconds, microseconds = divmod(time.time_ns() // 1000, 1_000_000)
        return (yield from login("AUTHAT", seconds * 1000 + microseconds // 1000 + 1 - elapsed))

    def user_of(self, data: Mapping[str, Any]) -> str:
        found = data.get(self.user) if isinstance(self.user, str) else self.user(data)
        if isinstance(found, dict):
            found = id_in(found)
        return "" if found is None else str(found)

    def data(self, fields: Fields, user: str) -> Data:
        """Decodes a session's fields, dropping any key that identifies a different user."""
        data = self.codec.data(fields)
        if self.user_of(data) not in ("", user):
            if not isinstance(self.user, str):
                return {}
            del data[self.user]
        return data

    def storable(self, data: Data) -> Data:
        """Returns the part of the session data that is stored."""
        if PRIVATE.isdisjoint(data):
            return data
        return {key: data[key] for key in data if key not in PRIVATE or key in self.private}

    def hide_private(self, fields: Fields) -> None:
        """Removes the private fields, apart from `private` and VALID_UNTIL."""
        for name in PRIVATE.intersection(fields):
            if name != VALID_UNTIL and name not in self.private:
                del fields[name]
