"""What all requests of an application share: its settings, how to find a session's user, and the
commands that address a session by its token."""

import functools
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from ._activity import ORDINARY, UNDECIDED, Activity
from ._attempts import FirstAttemptOnly, Resendable
from ._clock import monotonic
from ._codec import Codec, Data, Fields
from ._errors import Replaced
from ._format import PRIVATE
from ._lazy import lazy_data
from ._redis_py import CLIENT_ERRORS, LOST, NO_PERMISSION
from ._replies import VALID_UNTIL, Stored, joined, named, stored, text
from ._tokens import SERVER_TOKENS, TokenForm
from ._wire import Arg, Command, Plan, send

FindUser = str | Callable[[Mapping[str, Any]], object]
FindEmployee = Callable[[Any], object]  # Turns the value of the impersonator's key into his id.

RECENT_S = 10  # For how long a request may still arrive with an id that has been replaced.
_EXPLAIN_PAUSE_S = 60  # For how long SESSION.EXPLAIN is left out after the account was denied it.
_SLOT_REUSE_S = 60  # For how long new anonymous sessions go to the slot that the server has chosen.


def id_in(profile: Mapping[str, object], option: str = "user") -> object:
    """Returns the user id from a profile, such as that of an ID token, or None if it is empty."""
    for key in ("id", "sub", "username", "email"):
        if profile.get(key) is not None:
            return profile[key]
    if profile:
        raise TypeError(f"The option {option} must find an id, or a dict that has id, sub, "
                        "username or email")
    return None


def is_profile_of(value: object, user: object) -> bool:
    try:
        return isinstance(value, dict) and str(id_in(value)) == str(user)
    except TypeError:  # The profile has no id.
        return False


def is_blank(value: object) -> bool:
    """Whether a value names nobody. The id 0 is a user too."""
    return not value and type(value) is not int


def _employee_in(value: object, find: FindEmployee) -> object:
    """Raises only ValueError or TypeError, which no caller takes for a reply of the server."""
    try:
        found = find(value)
    except Exception as error:
        raise ValueError("The function of the option impersonator has raised "
                         f"{type(error).__name__}") from error
    if found is True or not isinstance(found, str | int | UUID | None):
        raise TypeError("The function of the option impersonator must return an id, not a "
                        f"{type(found).__name__}")
    return found


def _no_secret() -> None:
    return None


def _no_label(data: Data) -> str:
    return ""


@dataclass
class Store:
    """The sessions of one namespace.

    The server treats the use of a replaced token as *reuse*, a sign of theft. The options NOREUSE
    and FOLLOW avoid that where the store has a good reason to send such a token. With NOREUSE the
    command raises Replaced, and with FOLLOW it reaches the session under its newer token.

    On SESSION.ROTATE, NOREUSE has a second effect. The server usually confirms a repeated rotation
    to the same new token, but with NOREUSE it refuses that too. `rotate_once` relies on this.
    """

    namespace: str
    user: FindUser
    codec: Codec
    # Returns the application's secret, from which duplicate logins compute their derived id.
    # Without one, they use `servers_secret`.
    secret: Callable[[], str | bytes | None] = _no_secret
    # The private fields that the framework's session object reads and writes with the data.
    adapter_fields: Collection[str] = ()
    framework_keys: Collection[str] = ()  # The keys that the adapter reads in every request.
    tokens: TokenForm = SERVER_TOKENS
    impersonator: str | None = None  # The key in which the application keeps an impersonator.
    find_employee: FindEmployee | None = None
    plugin_keys: Sequence[str] = ()  # The keys in which the framework's plugins keep one.
    label: Callable[[Data], str] = _no_label  # Finds the label of the user that the data names.
    has_warned_of_preset: bool = False
    _explain_denied_until: float = 0.0
    # An unused token in the slot for new anonymous sessions, and until when that slot applies.
    _anonymous_slot: tuple[str, float] = ("", 0.0)

    def on(self, command: str, token: str, *args: Arg, resend: bool = True) -> Plan[Any]:
        """Sends SESSION.`command` for the session of `token`."""
        return send(f"SESSION.{command}", token, *args, "NS", self.namespace, resend=resend)

    def read(self, token: str, options: Sequence[Arg], activity: Activity) -> Plan[Stored | None]:
        """Reads a session for a request. Raises Replaced if the token has been replaced."""
        args = options
        if activity is not ORDINARY:
            args = ("NOEXTEND", "WITHTTL", *args) if activity is UNDECIDED else ("NOTOUCH", *args)
        try:
            reply = yield Resendable(("SESSION.GET", token, "JOINED", "NOREUSE", *args,
                                      "NS", self.namespace))
            return joined(reply, activity is UNDECIDED) if reply else None
        except Replaced as replaced:
            # A late request is no thief. But if the token was replaced long ago, read again
            # without NOREUSE, so that the server counts the reuse.
            if replaced.seconds_ago < RECENT_S:
                raise
        reply = yield from self.on("GET", token, *args)
        return stored(named(reply)) if reply else None

    def peek(self, token: str, *args: Arg) -> Plan[dict[str, Any]]:
        """Reads a session without extending it or counting reuse. The result is empty if there is
        no session. Raises Replaced if the session has another token."""
        reply = yield from self.on("GET", token, "NOTOUCH", *args, "NOREUSE")
        return named(reply or ())

    def servers_secret(self, token: str) -> Plan[bytes | None]:
        """Returns the server's secret for a token, or None if the server or the account lacks the
        command. A cluster client may refuse an unknown command itself, with an error of its own."""
        try:
            return bytes((yield from send("SESSION.SECRET", self.namespace, token)))
        except LOST:
            raise
        except CLIENT_ERRORS:
            return None

    def create_anonymous(self, *args: Arg) -> Plan[dict[str, Any]]:
        """Stores an anonymous session in a slot that the server chooses, in a shard that is up.
        Resending the command is harmless, because an extra session simply expires.

        If the framework needs tokens of another form, the server's token must be replaced, and then
        takes memory for as long as the session lasts. So the next sessions reuse its slot.
        """
        if issued := (yield from self._create_in_known_slot(*args)):
            return issued
        issued = named((yield from send("SESSION.ANON", self.namespace, *args)))
        if self.tokens is SERVER_TOKENS:
            return issued
        servers_token = text(issued["token"])
        token = self.tokens.random(servers_token)
        reply = yield from self.on("ROTATE", servers_token, "TO", token, "GRACE", 0)
        self._anonymous_slot = self.tokens.random(token), monotonic() + _SLOT_REUSE_S
        return named(reply)

    def _create_in_known_slot(self, *args: Arg) -> Plan[dict[str, Any] | None]:
        """Returns None if no slot is known, or if its shard may be down. A command for such a shard
        waits for seconds, so a request holds the slot until its reply, and no other waits too."""
        slot_of, until = self._anonymous_slot
        if monotonic() >= until:
            return None
        self._anonymous_slot = "", 0.0
        token = self.tokens.random(slot_of)
        try:
            reply = yield from send("SESSION.PUT", self.namespace, token, "", "NX", *args,
                                    resend=False)
        except CLIENT_ERRORS:
            return None
        self._anonymous_slot = slot_of, until
        return named(reply or ()) | {"token": token.encode()}

    def keeping_updates(self, seen_version: int, command: Command, *args: Arg) -> Plan[Any]:
        """Sends a command with SEEN, unless `seen_version` is 0. The server then leaves out the
        keys that `update_all_devices` has changed after that version, and counts no reuse."""
        return command(*args, "SEEN", seen_version) if seen_version else command(*args)

    def rotate_once(self, rotate: Command, *args: Arg) -> Plan[Any]:
        """Rotates a token, or raises NoSession if another request has, even to the same new token.

        NOREUSE makes the server refuse a rotation that has already happened. After a lost reply,
        that may be this request's own first attempt. So the resent command omits the option, and
        the server confirms the rotation instead.
        """
        return rotate(*args, FirstAttemptOnly("NOREUSE"))

    def revoke(self, user: str, reason: str, *which: Arg, resend: bool = False) -> Plan[int]:
        """Ends sessions of a user, and returns how many."""
        return int((yield from send("SESSION.REVOKE", self.namespace, user, *which,
                                    "REASON", reason, resend=resend)))

    def explain(self, token: str, detail: str) -> Plan[None]:
        """Tells the history why the store has just logged a user's session out. Ignores every
        error, because that logout is already stored."""
        if monotonic() < self._explain_denied_until:
            return
        try:
            yield from self.on("EXPLAIN", token, detail, resend=False)
        except Exception as error:
            if isinstance(error, NO_PERMISSION):
                self._explain_denied_until = monotonic() + _EXPLAIN_PAUSE_S

    def user_of(self, data: Mapping[str, Any]) -> str:
        """Returns the user that the data names, or "" if it names none."""
        found = data.get(self.user) if isinstance(self.user, str) else self.user(data)
        if isinstance(found, dict):
            found = id_in(found)
        return "" if found is None else str(found)

    @property
    def impersonator_keys(self) -> Sequence[str]:
        return (self.impersonator, *self.plugin_keys) if self.impersonator else self.plugin_keys

    def impersonator_of(self, data: Mapping[str, Any], keys: Sequence[str]) -> str:
        """Returns the impersonator that one of the keys names, or "". A key may hold an id, a
        profile, or a list of nested impersonators that begins with the employee."""
        for key in keys:
            found = data.get(key)
            if self.find_employee and key == self.impersonator and not is_blank(found):
                found = _employee_in(found, self.find_employee)
            if isinstance(found, list | tuple):
                found = found[0] if found else None
            if isinstance(found, Mapping):
                found = id_in(found, "impersonator")
            if found is True or isinstance(found, list | tuple | set):
                raise TypeError(f"The key {key!r} must hold the impersonator's id, not a "
                                f"{type(found).__name__}")
            if not is_blank(found):
                return str(found)
        return ""

    def copy_impersonator(self, source: Mapping[str, Any], target: Data) -> None:
        """Makes `target` name the same impersonator as `source`, or none."""
        for key in self.impersonator_keys:
            if key in source:
                dict.__setitem__(target, key, source[key])
            else:
                dict.pop(target, key, None)

    def stored_user(self, fields: Fields) -> str:
        """Returns the user that a session's fields name, or "" if they name none."""
        return self.user_of(self.codec.data(fields))

    def data(self, fields: Fields, user: str, may_defer: bool = False) -> Data:
        """Decodes a session's fields. `user` is whom the application may see according to the
        server, and a key that names any other user is dropped. With `may_defer`, the result may
        be a LazyData."""
        codec = self.codec
        data = lazy_data(codec, fields, self._first_keys) if may_defer else codec.data(fields)
        if self.user_of(data) in ("", user):
            return data
        if not isinstance(self.user, str):
            return {}  # A function finds the user, so any key may be the one that names it.
        del data[self.user]
        return data

    @functools.cached_property
    def _first_keys(self) -> frozenset[str]:
        user_key = [self.user] if isinstance(self.user, str) else []
        return frozenset([*user_key, VALID_UNTIL, *self.adapter_fields, *self.framework_keys])

    @functools.cached_property
    def reserved_keys(self) -> frozenset[str]:
        """The keys with which a session's data cannot be saved as they are."""
        return PRIVATE | {self.impersonator} if self.impersonator else PRIVATE

    @functools.cached_property
    def _hidden_fields(self) -> frozenset[str]:
        return PRIVATE.difference(self.adapter_fields)

    def storable(self, data: Data) -> Data:
        """Returns the part of the session data that is stored."""
        if dict.keys(data).isdisjoint(self._hidden_fields):
            return data
        return {key: value for key, value in data.items() if key not in self._hidden_fields}

    def hide_private(self, fields: Fields) -> None:
        """Removes the private fields, apart from `adapter_fields` and VALID_UNTIL."""
        for name in fields.keys() & self._hidden_fields:
            if name != VALID_UNTIL:
                del fields[name]
