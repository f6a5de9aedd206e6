"""The session of one request, without a framework and without I/O. Each operation is a plan, which
a blocking or an asyncio client runs. When the plan has returned, the server has the change."""

import contextlib
import hashlib
import math
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from . import _clock
from ._codec import Data, Fields, Fingerprints, fingerprints
from ._errors import (Blocked, CookieNotSendable, NoSession, Revoked, SessionLimit, UserMismatch,
                      VersionConflict, WrongDevice, log)
from ._hold import Hold
from ._replies import VALID_UNTIL, named, text
from ._store import Store, Switch, may_have_run, new_token, send
from ._wire import Plan, Word, listed, option, paired

Lifetime = int | datetime | None  # seconds, a fixed end, or what the policy says

LONGEST_S = 315_360_000  # the server takes no longer lifetime
SLACK_S = 120  # by which deadlines may differ because of clocks and the policy's quantum
# A renewal of a user's token has a grace, in which requests that are under way can still save and
# log out. It notes the old token in this field, and so no further request gets in with it.
REPLACED = "_replaced_tokens"
GRACE_MS = 60_000
EXPIRES = "_cookie_expires"  # in unix seconds, as last sent; the application does not see it
MAX_AGE = "_cookie_max_age"  # a field of sessions whose login has chosen the cookie's lifetime
# If it is unknown whether a token was replaced, the cookie has the old and the new one.
EITHER = "~"


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).hexdigest()[:12].encode()


def _left(lifetime: Lifetime) -> float:
    if isinstance(lifetime, datetime):  # by the clock that has made it, which a test may replace
        return lifetime.timestamp() - datetime.now(lifetime.tzinfo).timestamp()
    return math.inf if lifetime is None else lifetime


def _end(lifetime: Lifetime) -> float:
    return _clock.now() + _left(lifetime)


def _seconds(lifetime: Lifetime) -> int:
    return max(math.ceil(min(_left(lifetime), LONGEST_S)), 1)


def _limits(lifetime: Lifetime, absolute: int | None = None) -> list[Word]:
    return [] if lifetime is None else ["IDLE", _seconds(lifetime), *option("ABS", absolute)]


@dataclass(slots=True)
class _Snapshot:
    """A session's data at one moment. Later changes, also nested ones, do not affect it."""

    fields: Fields
    prints: Fingerprints
    named: str  # the user that the data name
    lifetime: Lifetime


_NOTHING = _Snapshot({}, {}, "", 0)  # shared by all requests without a token, and never changed


class RequestSession:
    """What the server had of a session when this request last read or wrote it. The framework owns
    the data, and passes them to each operation. At the end it sends `new_cookie`, if there is one,
    with any status.

    lifetime       gives the lifetime of a session with these data
    reads_prolong  if False, the lifetime counts from the last write
    """

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime], *,
                 reads_prolong: bool = True, switch: Switch | None = None) -> None:
        self.store = store
        self.meta: Mapping[str, str] = {}
        self.auth_at: int | None = None  # when the password of the next login was read
        self.can_send_cookie = True
        self.is_skipped = False  # by the option `skip`
        self.hold: Hold | None = None  # for a socket, a watched stream, or after the headers
        self.read_options: list[Word] = []  # DEVICE and FROM
        self.has_device_cookie = False
        self.refused: str | None = None  # the cookie's token, if it is bound to another device
        self.has_logged_in = self.voids_device_cookie = False
        self._lifetime_of, self._reads_prolong, self._switch = lifetime, reads_prolong, switch
        self._cookie: str | None = None
        self.detach()

    def detach(self) -> None:
        """Goes on without a session. The stored one stays as it is."""
        self.token: str | None = None
        self.user = ""
        self.overtaken = False  # whether another request has renewed the token
        self.unconfirmed: str | None = None  # a new token that the server may or may not have
        self.valid_until: float | None = None  # as in the field VALID_UNTIL
        self._stale: str | None = None  # the cookie's token, if it was replaced before `open`
        self._reserved: dict[str, str] = {}  # the next token, by its user
        self._version = 0
        self._replaced: list[bytes] = []
        self._saved = _NOTHING
        self._origin: tuple[str | None, str, Fields] | None = None  # token, user and fields

    def fork(self) -> None:
        """Detaches, so that the next commit copies the data into a new session."""
        origin = self.token, self.user, self._saved.fields
        self.detach()
        self._origin = origin

    def drop(self) -> None:
        """Goes on without the session, which this request has ended."""
        self.detach()
        self.voids_device_cookie = True

    @property
    def new_cookie(self) -> str | None:
        value = self.token
        if self.unconfirmed:
            value = f"{value}{EITHER}{self.unconfirmed}" if value else self.unconfirmed
        return None if value == self._cookie or self.overtaken else value

    def require_store(self) -> None:
        if self.is_skipped:
            raise RuntimeError("The option skip leaves this request without a session")

    def require_cookie(self) -> None:
        self.require_store()
        if not self.can_send_cookie:
            raise CookieNotSendable("A new session, a login or a renewal needs a new cookie, which "
                                    "cannot be sent on a WebSocket or after the response's headers")

    def end_headers(self) -> None:
        """A stream may go on for long, and like a socket it has only the token of its start."""
        self.can_send_cookie = False
        if self.token and not self.hold:
            self.hold = Hold(self.store, self.token)

    def stored(self) -> Data:
        return self.store.data(self._saved.fields, self.user)

    def seconds(self) -> int:
        return _seconds(self._saved.lifetime)

    def has_changed(self, data: Data) -> bool:
        return self._snapshot(data).fields != self._saved.fields

    def changes_key(self, key: str, data: Data) -> bool:
        part, saved = {key: data[key]} if key in data else {}, self._saved
        fields, _ = self.store.codec.fields(part, saved.fields, saved.prints)
        return fields.get(key) != saved.fields.get(key)

    def adopt(self, data: Data, fields: Fields, removed: Iterable[str]) -> None:
        """Applies a change that the server already has. The framework sees no modification."""
        for key in (*fields, *removed):
            dict.pop(data, key, None)
            self._saved.fields.pop(key, None)
            self._saved.prints.pop(key, None)
        for key, value in self.store.codec.data(fields).items():
            dict.__setitem__(data, key, value)
        self._saved.fields.update(fields)

    def names_new_user(self, data: Data) -> bool:
        return self.store.user_of(data) not in ("", self._saved.named)

    def next_token(self, user: str) -> str:
        """The token that the next login, renewal or first commit for `user` will store."""
        if user not in self._reserved:
            self._reserved[user] = new_token(user or self.token or secrets.token_hex(4))
        return self._reserved[user]

    def open(self, cookie: str, *, touch: bool = True) -> Plan[Data]:
        """Reads the cookie's session. If it has none, `token` is None."""
        for token in cookie.split(EITHER, 1):
            words = (token, "BRIEF") if touch else (token, "BRIEF", "NOTOUCH")
            # A device cookie expires, so it counts only until the token has been admitted.
            is_admitted = token == self.token or (self.hold and self.hold.follows(token))
            checks = () if is_admitted else self.read_options
            try:
                reply = yield from (self.hold.read(token, *checks) if self.hold else send(
                    "SESSION.GET", *words, *checks, "NS", self.store.namespace, resend=False))
                if reply is None and self._switch and not (self.hold and self.hold.is_replaced):
                    reply = yield from self._take_over(token, self._switch)
            except WrongDevice:
                reply, self.refused, self.voids_device_cookie = None, token, True
            if cookie != self.token:  # a reload must not hide that the browser lacks the token
                self._cookie = cookie
            self.detach()
            if reply is not None and (data := (yield from self._accept(token, reply))) is not None:
                self.refused = None
                return data
        return {}

    def commit(self, data: Data, *, force: bool = False,
               unassigned: Iterable[str] = ()) -> Plan[None]:
        """Sends what has changed; with `force` it writes in any case. Data that name another user
        or have lost theirs are a login or a logout. Raises NoSession if the session or its login
        has ended meanwhile. A change within the value of an `unassigned` key gives way to another
        request's change of that key: some libraries change a value whenever they read it."""
        user = self.store.user_of(data)
        if user != self._saved.named:
            return (yield from self.login(user, data) if user else self.logout(data))
        new = self._snapshot(data)
        if self.token is None:
            yield from self._create("", new)
        elif force or new.fields != self._saved.fields:
            old = self._saved.fields
            yield from self._set(new, [key for key in unassigned
                                       if key in new.fields and new.fields[key] != old.get(key)])

    def login(self, user: str, data: Data) -> Plan[None]:
        """Replaces the token, without a grace. A refusal, such as SessionLimit, changes nothing."""
        new = self._snapshot(data)
        if self.token is not None and self.user in ("", user):
            terms = self._terms(user, new.lifetime)
            if self.user and self._saved.lifetime and new.lifetime is None:
                # A second login would keep the idle time that the first one has set.
                policy = yield from send("SESSION.POLICY", self.store.namespace)
                terms += _limits(named(policy)["idle"])
            # An ended session is replaced, since the password was right. But this may be no
            # password check, so it must not trade a bound session for an unbound one.
            with contextlib.suppress(*[] if self.user and self.has_device_cookie else [NoSession]):
                yield from self._rotate(user, new, {}, "USER", user, *terms)
                self.has_logged_in = True
                return (yield from self._fit())
        yield from self._create(user, new)

    def login_again(self, data: Data) -> Plan[None]:
        """Logs the session's user in under the same token, and ends the grace of earlier ones.
        If the token is no longer valid, this is an ordinary login."""
        assert self.token is not None
        with contextlib.suppress(NoSession, Revoked, UserMismatch, VersionConflict):
            if self._replaced:
                # Any later AUTHAT ends the grace. `_fit` needs it to stay at the start of ABS.
                auth_at = (yield from self._read("NODATA"))["auth_at"] + 1
                yield from send("SESSION.PUT", self.store.namespace, self.token, self.user, "XX",
                                "AUTHAT", auth_at)
            yield from self._set(self._snapshot(data), **self.meta)
            if not self.overtaken:
                self.has_logged_in = True
                return (yield from self._fit())
        yield from self.login(self.user, data)

    def renew(self, data: Data, *, has_grace: bool = True, is_reauth: bool = False,
              is_login: bool = False) -> Plan[None]:
        """Commits under a new token. Raises NoSession if the user's login has ended meanwhile.

        is_reauth  a password was checked, so there is no grace and the session's sockets close
        is_login   an anonymous session counts as a login too
        """
        if self.names_new_user(data):
            return (yield from self.login(self.store.user_of(data), data))
        old, new = self._saved, self._snapshot(data)
        if self.token is None or new.named != old.named:
            return (yield from self._create("", new))
        replaced = [*self._replaced[-7:], _digest(self.token)]
        grace = GRACE_MS if self.user and has_grace and not is_reauth else 0
        notes = {REPLACED: b" ".join(replaced)} if grace else {}
        try:
            how: list[Word] = ["REAUTH"] if is_reauth and self.user else ["GRACE", grace]
            how += self._idle(self.user, new.lifetime)
            yield from self._rotate(self.user, new, notes, *how)
        except NoSession:
            if grace:  # this succeeds only if another request has renewed the token first
                return (yield from self._set(new))
            if self.user or is_login:
                raise
            self.detach()
            return (yield from self._create("", new))
        self._replaced = replaced
        if new.lifetime != old.lifetime or is_reauth:
            yield from self._fit()

    def logout(self, keep: Data | None = None) -> Plan[None]:
        """Ends the session. With `keep`, it goes on anonymously with these data; NoSession then
        tells that it has ended as a whole."""
        self.require_store()
        for token in filter(None, (self._stale, self.refused)):  # they get nobody in, but log out
            yield from self.destroy(token)
        self.refused = None
        if self.hold and not self.token:  # a reload may have failed to reach the session
            yield from self.hold.revoke()
        if keep is None:
            for token in filter(None, (self.token, self.unconfirmed)):
                yield from self.destroy(token)
            self.drop()
        elif self.token and self.user:
            self._forget_old(self.token)
            new = self._snapshot(keep)
            words = _limits(new.lifetime, LONGEST_S) + self._changes(new, {})
            try:
                version = yield from self._on("SET", "LOGOUT", *words)
            except VersionConflict as logged_out:  # by another request, or by a first attempt
                version = yield from self._on("SET", "IFVER", logged_out.version, *words)
            except NoSession:  # only DESTROY reaches a session from a token without a grace
                yield from self.destroy(self.token)
                raise
            self.voids_device_cookie = True
            yield from self._wrote(self.token, "", new, version)
            if isinstance(new.lifetime, datetime):
                yield from self._fit()

    def destroy(self, cookie: str) -> Plan[None]:
        """Ends the session of any cookie."""
        for token in cookie.split(EITHER, 1):
            self._forget_old(token)
            if self.hold and token in (self.token, self._stale):
                yield from self.hold.destroy(token)
            else:
                yield from self.store.on("DESTROY", token)

    def increment(self, key: str, by: int) -> Plan[int]:
        """Needs a committed session."""
        if self.refused:
            return by
        if self.user and not self._reads_prolong:  # INCR cannot move VALID_UNTIL
            yield from self._set(self._saved)
        value: int = yield from self._on("INCR", key, by, resend=False)
        self._saved.fields[key] = self.store.codec.encode(value)
        self._saved.prints.pop(key, None)
        self._version += 1
        return value

    def _snapshot(self, data: Data) -> _Snapshot:
        store, saved = self.store, self._saved
        fields, prints = store.codec.fields(store.storable(data), saved.fields, saved.prints)
        return _Snapshot(fields, prints, store.user_of(data), self._lifetime_of(data))

    def _fit(self) -> Plan[None]:
        """Moves the absolute end to that of a fixed lifetime, or far enough for the cookie."""
        lifetime = self._saved.lifetime
        now, left = time.time(), min(_left(lifetime), LONGEST_S - SLACK_S)
        if lifetime is None or left <= 0:
            return
        known = yield from self._read("NODATA")
        if not known["seen"] / 1000 - 1 < now < known["deadline"] / 1000:  # the clocks disagree
            if isinstance(lifetime, datetime):  # a new timeout sets `seen` to the server's time
                yield from self._write("SET", "IDLE", math.ceil(left) + 2)
                known = yield from self._read("NODATA")
            now = known["seen"] / 1000
        if isinstance(lifetime, datetime) or known["abs"] / 1000 < now + left:
            begin = max(known["created"], known["auth_at"]) / 1000
            yield from self._write("SET", "ABS", _seconds(math.ceil(now + left - begin)))
            known = yield from self._read("NODATA")
        if (known["deadline"] - known["seen"]) / 1000 < left - SLACK_S and not self.store.warned:
            self.store.warned = True
            log().warning("The preset of the namespace %r ends sessions before their cookie "
                          "of %d s", self.store.namespace, _seconds(lifetime))

    def _accept(self, token: str, reply: Any) -> Plan[Data | None]:
        """Takes the session from a brief GET, unless its notes say that the token is invalid."""
        user, version, fields = text(reply[0]), reply[1], named(reply[2:])
        replaced = fields.pop(REPLACED, b"").split()
        if replaced and _digest(token) in replaced and not (self.hold and self.hold.follows(token)):
            self._stale = token
            return None
        data = self.store.data(fields, user)
        end, noted_at = data.pop(VALID_UNTIL, (0, None))
        lifetime = self._lifetime_of(data)
        if self._reads_prolong or noted_at is None:
            end = _end(lifetime)
        elif noted_at != version:
            # SESSION.UPDATE must not extend a session, but it reaches no anonymous one.
            is_outdated = not user or isinstance(lifetime, datetime) or (
                end <= _clock.now() and isinstance(noted_at, float)
                and (yield from self._was_saved_since(token, fields[VALID_UNTIL], lifetime)))
            end = _end(lifetime) if is_outdated else min(end, _end(lifetime))
        if end <= _clock.now():
            with contextlib.suppress(NoSession, VersionConflict):
                yield from (self.hold or self.store).on("SET", token, "IFVER", version, "ABS", 1)
            return None
        fields.pop(VALID_UNTIL, None)
        self.valid_until = None if self._reads_prolong else end
        self.token, self.user, self._version = token, user, version
        self._replaced = replaced
        if self.hold:
            self.hold.token = token
        self._saved = _Snapshot(fields, fingerprints(self.store.storable(data)),
                                self.store.user_of(data), lifetime)
        return data

    def _was_saved_since(self, token: str, note: bytes, lifetime: Lifetime) -> Plan[bool]:
        """Whether a worker that does not write VALID_UNTIL has saved the session after `note`: one
        of version 0.2.0, or one whose reads prolong. Its save removes the second that `_idle` adds.
        If the absolute end or a preset hides that second, the answer is no."""
        try:
            reply = yield from (self.hold or self.store).on(
                "GET", token, "NOTOUCH", "FIELDS", 1, VALID_UNTIL)
        except NoSession:
            return False
        if not (found := named(reply or ())):
            return False
        if named(found["fields"]).get(VALID_UNTIL) != note:  # by a concurrent request
            return True
        if not found["seen"] + _seconds(lifetime) * 1000 == found["deadline"] < found["abs"]:
            return False
        policy = named((yield from send("SESSION.POLICY", self.store.namespace)))
        return text(policy["preset"]) == "none" or _seconds(lifetime) < int(policy["idle"])

    def _idle(self, user: str, lifetime: Lifetime, absolute: int | None = None) -> list[Word]:
        """Where VALID_UNTIL ends a login, adds a second for `_was_saved_since`."""
        if user and not self._reads_prolong and isinstance(lifetime, int):
            lifetime += 1
        return _limits(lifetime, absolute)

    def _set(self, new: _Snapshot, in_place: Sequence[str] = (), /, **meta: str) -> Plan[None]:
        assert self.token is not None
        if self.user and not self._reads_prolong:
            meta[VALID_UNTIL] = f"{_end(new.lifetime):.3f}"
        changes = paired("META", meta) + self._changes(new, {})
        expected, lifetime = self._version + bool(changes), self._saved.lifetime
        idle = self._idle(self.user, new.lifetime)
        version = yield from (self._merge(new, in_place, *idle, *paired("META", meta)) if in_place
                              else self._write("SET", *idle, *changes))
        yield from self._wrote(self.token, self.user, new, version)
        may_need_cookie = self.can_send_cookie or not self.hold
        if self.user and not self.unconfirmed and version != expected and may_need_cookie:
            fields = named((yield from self._read("FIELDS", 1, REPLACED))["fields"])
            self.overtaken = _digest(self.token) in fields.get(REPLACED, b"").split()
        if new.lifetime != lifetime:
            yield from self._fit()

    def _merge(self, new: _Snapshot, keys: Sequence[str], *words: Word) -> Plan[Any]:
        """Writes the changes, except to those of `keys` that another request has changed."""
        version, saved = self._version, self._saved.fields
        while True:
            with contextlib.suppress(VersionConflict):
                changes = self._changes(new, {})
                return (yield from self._on("SET", "IFVER", version, *words, *changes))
            found = yield from self._read("FIELDS", len(keys), *keys)
            if text(found["user"]) != self.user:
                raise NoSession("NOSESSION the user has logged out meanwhile")
            version, now = found["version"], named(found["fields"])
            saved.update({key: new.fields[key] for key in keys if now.get(key) != saved.get(key)})

    def _rotate(self, user: str, new: _Snapshot, notes: Fields, *words: Word) -> Plan[None]:
        assert self.token is not None
        old, token = self.token, self.next_token(user)
        reply = yield from self._issue(token, self._write(
            "ROTATE", "TO", token, *words, *self._changes(new, notes)))
        yield from self._wrote(token, user, new, named(reply)["version"])
        self._forget_old(old)

    def _create(self, user: str, new: _Snapshot) -> Plan[None]:
        """Makes a session in place of the present one, which stays if that is refused."""
        if self.refused and not user:  # a new cookie would log out an owner whose refresh is late
            return
        old, namespace = self.token, self.store.namespace
        origin, owner, loaded = self._origin or (old, self.user, self._saved.fields)
        words = self._terms(user, new.lifetime) + paired(
            "FIELDS", new.fields | self._valid_until(new.lifetime, 1))
        if user or user in self._reserved:
            token = self.next_token(user)
            reply = yield from self._issue(
                token, send("SESSION.PUT", namespace, token, user, "NX", *words))
        else:  # ANON needs no other shard. If it runs twice, one unused anonymous session expires.
            reply = yield from self._issue(None, send("SESSION.ANON", namespace, *words))
            token = text(named(reply)["token"])
        self.detach()
        self.refused, self.has_logged_in = None, bool(user)
        yield from self._wrote(token, user, new, 1)
        if origin and user and user == owner:
            yield from self._correct_copy(origin, loaded)
        if old:
            yield from self.destroy(old)
        end = time.time() + _left(new.lifetime)
        if reply is None or not end - 1 <= named(reply)["deadline"] / 1000 <= end + SLACK_S:
            yield from self._fit()

    def _correct_copy(self, origin: str, loaded: Fields) -> Plan[None]:
        """Corrects the fields that were copied from the session `origin`, and have changed there
        since they were loaded. It adds none: a replaced token must not gain a second factor."""
        assert self.token is not None
        new = self._saved
        while (reply := (yield from Hold(self.store).read(origin))) and text(reply[0]) == self.user:
            now = named(reply[2:])
            stale = {key for key in loaded if new.fields.get(key) == loaded[key] != now.get(key)}
            if not stale:
                return
            fields = {key: now[key] for key in stale & now.keys()}
            fields |= self._valid_until(new.lifetime, self._version + 1)
            try:
                self._version = yield from self._on(
                    "SET", "IFVER", self._version, *listed("DEL", stale - now.keys()),
                    *paired("FIELDS", fields))
                return
            except VersionConflict as conflict:
                self._version = conflict.version

    def _issue(self, token: str | None, command: Plan[Any]) -> Plan[Any]:
        """Runs a command that stores a new token."""
        self.require_cookie()
        earlier, self.unconfirmed = self.unconfirmed, token  # it stays if the task is cancelled
        try:
            reply = yield from command
        except Exception as error:
            if not may_have_run(error):
                self.unconfirmed = earlier
            raise
        self.unconfirmed, self.overtaken, self._reserved = None, False, {}
        return reply

    def _wrote(self, token: str, user: str, new: _Snapshot, version: int) -> Plan[None]:
        """Takes note of a successful write, and corrects VALID_UNTIL if another came between."""
        expected = self._version + 1
        self.token, self.user, self._version, self._saved = token, user, version, new
        self.valid_until = None if self._reads_prolong else _end(new.lifetime)
        if version != expected and (note := self._valid_until(new.lifetime, version + 1)):
            with contextlib.suppress(VersionConflict):  # the last writer corrects it
                self._version = yield from self._on("SET", "IFVER", version,
                                                    *paired("FIELDS", note))

    def _valid_until(self, lifetime: Lifetime, version: int) -> Fields:
        """Workers of 0.3.0 and 0.4.0 heed the end only at this version. They write the version as
        an integer, so a float shows that the timeout is from `_idle`."""
        if self._reads_prolong:
            return {}
        end, codec = _end(lifetime), self.store.codec
        if codec.loads_array:  # JSON, which a serializer takes many times as long to write
            return {VALID_UNTIL: b"[%.3f,%d.0]" % (end, version)}
        return {VALID_UNTIL: codec.encode([round(end, 3), float(version)])}

    def _changes(self, new: _Snapshot, notes: Fields) -> list[Word]:
        old = self._saved.fields
        changed = {key: field for key, field in new.fields.items() if field != old.get(key)}
        changed |= notes | self._valid_until(new.lifetime, self._version + 1)
        return listed("DEL", old.keys() - new.fields.keys()) + paired("FIELDS", changed)

    def _terms(self, user: str, lifetime: Lifetime, auth_at: int | None = None) -> list[Word]:
        """Lifetimes and meta at the beginning. Only a login has the policy's absolute end."""
        end = _seconds(lifetime) if isinstance(lifetime, datetime) else None if user else LONGEST_S
        return [*self._idle(user, lifetime, end), *paired("META", self.meta),
                *option("AUTHAT", (auth_at or self.auth_at) if user else None)]

    def _on(self, command: str, *words: Word, resend: bool = True) -> Plan[Any]:
        assert self.token is not None
        return (self.hold or self.store).on(command, self.token, *words, resend=resend)

    def _read(self, *words: Word) -> Plan[Data]:
        if (reply := (yield from self._on("GET", *words))) is None:
            raise NoSession("NOSESSION the session has ended meanwhile")
        return named(reply)

    def _write(self, command: str, *words: Word) -> Plan[Any]:
        """After a LOGOUT, the server takes only writes that prove to have read it."""
        try:
            return (yield from self._on(command, *words))
        except VersionConflict:
            if not self.user:
                with contextlib.suppress(VersionConflict):
                    return (yield from self._on(command, "IFVER", self._version, *words))
        raise NoSession("NOSESSION the user has logged out meanwhile")

    def _forget_old(self, token: str) -> None:
        if self._switch:
            self._switch.old.delete(token)

    def _take_over(self, token: str, switch: Switch) -> Plan[Any]:
        """Moves a session of the previous store here. Reads the session again in any case, since
        another request may have moved it."""
        store, old = self.store, switch.old
        marked = old.is_marked(token)
        data = None if marked else old.read(token)
        if data is not None and _left(lifetime := self._lifetime_of(data)) > 0:
            user = store.user_of(data)
            fields = self._valid_until(lifetime, 1) | store.codec.portable(data)
            with contextlib.suppress(Blocked, NoSession, Revoked, SessionLimit):
                yield from send("SESSION.PUT", store.namespace, token, user, "NX",
                                *self._terms(user, lifetime, round(switch.at.timestamp() * 1000)),
                                *paired("FIELDS", fields))
                if switch.keep:  # old workers can prolong their session, and the mark must last
                    old.mark(token, 2 * _seconds(lifetime) + 86400)
                else:
                    old.delete(token)
                moved = RequestSession(store, self._lifetime_of)
                moved.token, moved.user = token, user
                moved._saved = _Snapshot({}, {}, user, lifetime)
                yield from moved._fit()
        reply = yield from store.on("GET", token, "BRIEF", *self.read_options)
        if reply is None and (marked or data is not None):
            old.delete(token)
        return reply
