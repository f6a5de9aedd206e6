"""Holds one request's copy of a stored session, and makes the writes that keep its token."""

import contextlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any

from . import _clock
from ._codec import INTEGER, Data, Fields, fingerprints
from ._errors import NoSession, Replaced, VersionConflict
from ._format import MARKS, NEWEST, REPLACED, is_superseded
from ._socket_access import SocketAccess
from ._lifetimes import LONGEST_S, Lifetime, end_of, fit, limits, time_left, timeout
from ._previous import PreviousSession, read_latest
from ._replies import VALID_UNTIL, Stored, named, text
from ._state import ANONYMOUS, LOGGED_IN, NEW, SUPERSEDED, Snapshot, State
from ._store import Store, send
from ._wire import Plan, Arg, listed, paired

_NOTHING = Snapshot({}, {}, "", 0)  # A read-only empty snapshot, shared by all new sessions.
_NO_KEYS = frozenset[str]()


class Record:
    """One request's copy of a stored session. The web framework owns the session dict, and passes
    it to the methods that need it.

    lifetime       a function that computes the session's lifetime from its data
    reads_prolong  whether reading extends the session. If False, only writing does
    """

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime],
                 reads_prolong: bool) -> None:
        self.store = store
        self.meta: Mapping[str, str] = {}
        self.can_send_cookie = True
        # When set, commands go through this object, so that they still work after another request
        # renews the token. It is set for sockets, for streams, and once the response headers are
        # sent.
        self.socket_access: SocketAccess | None = None
        self._lifetime_of, self._reads_prolong = lifetime, reads_prolong
        self.detach()

    def detach(self, state: State = NEW) -> None:
        """Resets this object to have no session. The session on the server is not changed."""
        self.state = state
        self.token: str | None = None
        self.user = self.handle = ""  # The handle is empty while it is unknown.
        # An update of all devices stays. The server leaves out of each write the keys that were
        # updated after the version `seen`, unless that is 0. This object leaves out `kept`.
        self.seen_version, self.updated_keys = 0, _NO_KEYS
        self.valid_until: float | None = None  # The expiry time from the VALID_UNTIL field.
        self._unconfirmed: str | None = None  # The new token of a command whose reply was lost.
        # The cookie's token, if another request had already replaced it when the session was read.
        self._stale: str | None = None
        self._reserved: dict[str, str] = {}  # The next token to issue for each user.
        self._version = 0
        self._replaced: list[bytes] = []
        self._is_tagged = False  # Whether the session has the field NEWEST.
        self._saved = _NOTHING

    def stored(self) -> Data:
        return self.store.data(self._saved.fields, self.user)

    def seconds(self) -> int:
        return timeout(self._saved.lifetime)

    def has_changed(self, data: Data) -> bool:
        return self._snapshot(data).fields != self._saved.fields

    def changes_key(self, key: str, data: Data) -> bool:
        part, saved = {key: data[key]} if key in data else {}, self._saved
        fields, _ = self.store.codec.fields(part, saved.fields, saved.prints)
        return fields.get(key) != saved.fields.get(key)

    def adopt(self, data: Data, fields: Fields, removed: Iterable[str]) -> Plan[None]:
        """Copies this request's own update of all devices into `data`. The next save does not write
        it again, but may change its keys."""
        keys = (*fields, *removed)
        for key in keys:
            dict.pop(data, key, None)
            self._saved.fields.pop(key, None)
            self._saved.prints.pop(key, None)
        for key, value in self.store.codec.data(fields).items():
            dict.__setitem__(data, key, value)
        self._saved.fields.update(fields)
        latest = yield from read_latest(self.store, self._peek, self.user, self.seen_version)
        if latest and latest.updated is not None:
            own = {key for key in keys if latest.fields.get(key) == fields.get(key)}
            self.seen_version, self.updated_keys = latest.version, (self.updated_keys | latest.updated) - own

    def identify(self) -> Plan[None]:
        """Fetches the handle, which the reply to SESSION.PUT lacks."""
        if self.token and not self.handle:
            with contextlib.suppress(Replaced):
                self.handle = text((yield from self._peek("NODATA")).get("handle", b""))

    def names_new_user(self, data: Data) -> bool:
        return self.store.user_of(data) not in ("", self._saved.named)

    def increment(self, key: str, by: int) -> Plan[int]:
        """Increments an integer in the stored session, and returns the new value. Returns `by` if
        no session is stored, which happens when the request drops its changes."""
        if self.token is None:
            return by
        # Save the session first, because SESSION.INCR does not update the stored expiry time.
        if self.user and not self._reads_prolong:
            yield from self._set(self._saved)
        value: int = yield from self._on("INCR", key, by, resend=False)
        known = self._saved.fields.get(key, b"0")
        own = by + (int(known) if INTEGER.fullmatch(known) else 0)
        # A superseded token must not learn what a renewal has stored.
        if value != own and not self.socket_access and (yield from self._is_superseded()):
            self.state, value = SUPERSEDED, own
        self._saved.fields[key] = self.store.codec.encode(value)
        self._saved.prints.pop(key, None)
        self._version += 1
        return value

    def _snapshot(self, data: Data) -> Snapshot:
        store, saved = self.store, self._saved
        fields, prints = store.codec.fields(store.storable(data), saved.fields, saved.prints)
        return Snapshot(fields, prints, store.user_of(data), self._lifetime_of(data))

    def _fit_lifetime(self) -> Plan[None]:
        # Without NOTOUCH, a check of the times would count as a new session's first read.
        return fit(self.store, self._saved.lifetime, lambda: self._read("NODATA", "NOTOUCH"),
                   self._write)

    def _accept(self, token: str, stored: Stored) -> Plan[Data | None]:
        """Decodes a session, and returns its data. Returns None if the store's internal fields show
        that the token was replaced or the session has expired."""
        user, version, handle, fields = stored
        if is_superseded(token, fields) and not (self.socket_access and self.socket_access.follows(token)):
            self._stale = token
            if self.socket_access:
                self.socket_access.awaits_cookie = True
            return None
        replaced, is_tagged = fields.get(REPLACED, b"").split(), NEWEST in fields
        self.store.hide_private(fields)
        data = self.store.data(fields, user)
        end, noted_at = data.pop(VALID_UNTIL, (0, None))
        lifetime = self._lifetime_of(data)
        if self._reads_prolong:
            end = None
        elif noted_at is None:
            end = end_of(lifetime)
        elif noted_at != version:
            # A later write did not update the stored expiry time. If it was an ordinary save, the
            # expiry time is recomputed. If it may have been SESSION.UPDATE, which must not extend a
            # session, the stored time still applies. That command never changes anonymous sessions.
            is_outdated = not user or isinstance(lifetime, datetime) or (
                end <= _clock.now() and isinstance(noted_at, float)
                and (yield from self._was_saved_since(token, fields[VALID_UNTIL], lifetime)))
            end = end_of(lifetime) if is_outdated else min(end, end_of(lifetime))
        if (time_left(lifetime) if end is None else end - _clock.now()) <= 0:
            with contextlib.suppress(NoSession, VersionConflict):
                yield from (self.socket_access or self.store).on("SET", token, "IFVER", version, "ABS", 1)
            return None
        fields.pop(VALID_UNTIL, None)
        self.token, self.user, self.handle, self.valid_until = token, user, handle, end
        self.seen_version = self._version = version
        self.state, self._replaced = LOGGED_IN if user else ANONYMOUS, replaced
        self._is_tagged = is_tagged
        if self.socket_access:
            self.socket_access.token = token
        elif not self.can_send_cookie:
            self.socket_access = SocketAccess(self.store, token)
        self._saved = Snapshot(fields, fingerprints(self.store.storable(data)),
                               self.store.user_of(data), lifetime)
        return data

    def _was_saved_since(self, token: str, note: bytes, lifetime: Lifetime) -> Plan[bool]:
        """Whether the session was saved after its expiry field (VALID_UNTIL) was set to `note`.

        A worker does not update that field if it runs version 0.2.0, or is configured to extend
        sessions on every read. Such a worker sets the idle timeout to exactly the session's
        lifetime, whereas `_idle` adds one second, so the timeout shows who saved last. Returns
        False if the absolute timeout or a policy preset caps the timeout and hides that difference.
        """
        try:
            reply = yield from (self.socket_access or self.store).on(
                "GET", token, "NOTOUCH", "FIELDS", 1, VALID_UNTIL)
        except NoSession:
            return False
        if not (found := named(reply or ())):
            return False
        # A concurrent request has saved the session.
        if named(found["fields"]).get(VALID_UNTIL) != note:
            return True
        if not found["seen"] + timeout(lifetime) * 1000 == found["deadline"] < found["abs"]:
            return False
        policy = named((yield from send("SESSION.POLICY", self.store.namespace)))
        return text(policy["preset"]) == "none" or timeout(lifetime) < int(policy["idle"])

    def _idle(self, user: str, lifetime: Lifetime, absolute: int | None = None) -> list[Arg]:
        """Builds the IDLE and ABS options. A logged-in session that only writes extend gets one
        extra second of idle timeout. `_was_saved_since` uses that second to tell this save from one
        by a worker that does not store the expiry time."""
        if user and not self._reads_prolong and isinstance(lifetime, int):
            lifetime += 1
        return limits(lifetime, absolute)

    def _set(self, new: Snapshot, in_place: Sequence[str] = (), /, **meta: str) -> Plan[None]:
        assert self.token is not None
        if self.user and not self._reads_prolong:
            meta[VALID_UNTIL] = f"{end_of(new.lifetime):.3f}"
        private = paired("META", meta) if meta else []
        changes = private + self._changes(new, {})
        expected, lifetime = self._version + bool(changes), self._saved.lifetime
        idle = self._idle(self.user, new.lifetime)
        version = yield from (self._merge(new, in_place, *idle, *private) if in_place
                              else self._write("SET", *idle, *changes))
        yield from self._wrote(self.token, self.user, new, version)
        may_need_cookie = self.can_send_cookie or not self.socket_access
        if self.state is LOGGED_IN and version != expected and may_need_cookie:
            if (yield from self._is_superseded()):
                self.state = SUPERSEDED
        if new.lifetime != lifetime:
            yield from self._fit_lifetime()

    def _is_superseded(self) -> Plan[bool]:
        assert self.token is not None
        found = yield from self._read(*MARKS)
        return is_superseded(self.token, named(found["fields"]))

    def _merge(self, new: Snapshot, keys: Sequence[str], *args: Arg) -> Plan[Any]:
        """Writes the changes, but skips any key in `keys` that another request has changed."""
        version, saved = self._version, self._saved.fields
        while True:
            with contextlib.suppress(VersionConflict):
                changes = self._changes(new, {})
                return (yield from self._change("SET", "IFVER", version, *args, *changes))
            found = yield from self._read("FIELDS", len(keys), *keys)
            if text(found["user"]) != self.user:
                raise NoSession("NOSESSION the user has logged out meanwhile")
            version, now = found["version"], named(found["fields"])
            saved.update({key: new.fields[key] for key in keys if now.get(key) != saved.get(key)})

    def _as_origin(self) -> PreviousSession | None:
        if self.token is None:
            return None
        return PreviousSession(self.token, self.user, self.handle, self._saved.fields, self.seen_version, self.updated_keys)

    def _correct_copy(self, origin: PreviousSession | None) -> Plan[None]:
        """After a login has copied the same user's session `origin`, applies that session's
        concurrent changes to the copy."""
        if not (origin and self.user and origin.user == self.user):
            return
        while latest := (yield from origin.latest(self.store)):
            self.updated_keys |= origin.updated(latest)
            if not (keys := origin.outdated(self._saved.fields, latest)):
                return
            fields = {key: latest.fields[key] for key in keys & latest.fields.keys()}
            fields |= self._valid_until(self._saved.lifetime, self._version + 1)
            try:
                self._version = yield from self._change(
                    "SET", "IFVER", self._version, *listed("DEL", keys - latest.fields.keys()),
                    *paired("FIELDS", fields))
                return
            except VersionConflict as conflict:
                self._version = conflict.version

    def _wrote(self, token: str, user: str, new: Snapshot, version: int) -> Plan[None]:
        """Updates this object after a successful write. The expiry field includes the session's
        version, so it is written again if a concurrent write made that version wrong."""
        expected = self._version + 1
        self.token, self.user, self._version, self._saved = token, user, version, new
        self.valid_until = None if self._reads_prolong else end_of(new.lifetime)
        if version != expected and (note := self._valid_until(new.lifetime, version + 1)):
            # Ignore a version conflict: the request that wrote last will correct VALID_UNTIL.
            with contextlib.suppress(VersionConflict):
                self._version = yield from self._on("SET", "IFVER", version,
                                                    *paired("FIELDS", note))

    def _valid_until(self, lifetime: Lifetime, version: int) -> Fields:
        """Builds the VALID_UNTIL field, which holds the expiry time and the session's version.

        Releases 0.3.0 and 0.4.0 ignore the field once the session's version changes. They write the
        version as an integer. This code writes a float, which tells readers that the idle timeout
        includes the extra second that `_idle` adds.
        """
        if self._reads_prolong:
            return {}
        end, codec = end_of(lifetime), self.store.codec
        if codec.loads_array:  # Formatting the JSON by hand is many times faster.
            return {VALID_UNTIL: b"[%.3f,%d.0]" % (end, version)}
        return {VALID_UNTIL: codec.encode([round(end, 3), float(version)])}

    def _changes(self, new: Snapshot, private: Fields, outdated: Iterable[str] = ()) -> list[Arg]:
        old = self._saved.fields
        changed = {key: field for key, field in new.fields.items() if field != old.get(key)}
        removed = (old.keys() - new.fields.keys()).union(outdated)
        for key in self.updated_keys:
            changed.pop(key, None)
            removed.discard(key)
        changed |= private | self._valid_until(new.lifetime, self._version + 1)
        args = paired("FIELDS", changed)
        return listed("DEL", removed) + args if removed else args

    def _terms(self, user: str, lifetime: Lifetime) -> list[Arg]:
        """Builds the timeout and metadata options for a new session or a login. The policy's
        absolute timeout is meant for logged-in sessions, so anonymous ones override it."""
        end = timeout(lifetime) if isinstance(lifetime, datetime) else None if user else LONGEST_S
        return [*self._idle(user, lifetime, end), *paired("META", self.meta)]

    def _on(self, command: str, *args: Arg, resend: bool = True) -> Plan[Any]:
        assert self.token is not None
        return (self.socket_access or self.store).on(command, self.token, *args, resend=resend)

    def _change(self, command: str, *args: Arg) -> Plan[Any]:
        """Sends a write that undoes no update of all devices. With SEEN, a token that has been
        replaced meanwhile also counts as no reuse."""
        return self.store.keeping_updates(self.seen_version, self._on, command, *args)

    def _peek(self, *args: Arg) -> Plan[Data]:
        assert self.token is not None
        if self.socket_access:
            return named((yield from self._on("GET", "NOTOUCH", *args)) or ())
        return (yield from self.store.peek(self.token, *args))

    def _read(self, *args: Arg) -> Plan[Data]:
        if (reply := (yield from self._on("GET", *args))) is None:
            raise NoSession("NOSESSION the session has ended meanwhile")
        return named(reply)

    def _write(self, command: str, *args: Arg) -> Plan[Any]:
        """Sends a write. If the session was logged out, the server requires its version (IFVER) as
        proof that this request read the session after the logout."""
        try:
            return (yield from self.store.keeping_updates(self.seen_version, self._on, command, *args))
        except VersionConflict:
            if not self.user:
                with contextlib.suppress(VersionConflict):
                    return (yield from self._on(command, "IFVER", self._version, *args))
        raise NoSession("NOSESSION the user has logged out meanwhile")
