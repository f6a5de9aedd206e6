"""One request's copy of a stored session, and the writes that keep its token."""

import contextlib
import functools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any

from ._activity import ORDINARY, PASSIVE, warn_of_change
from ._codec import INTEGER, Data, Fields, with_changes
from ._errors import NoSession, Replaced, VersionConflict
from ._expiry import EXTRA_IDLE_S
from ._format import PRIVATE, RENEWAL_FIELDS, is_superseded
from ._lifetimes import LONGEST_S, Lifetime, end_of, fit_lifetime, limits, timeout
from ._previous import read_latest
from ._replies import ACTING_AS, USER_LABEL, VALID_UNTIL, named, text
from ._socket_access import SocketAccess
from ._state import LOGGED_IN, NEW, SUPERSEDED, Snapshot, State
from ._store import Store
from ._wire import Arg, Plan, listed, paired

_NOTHING = Snapshot({}, {}, "", 0)  # A read-only empty snapshot, shared by all new sessions.
_NO_KEYS = frozenset[str]()
# What the store, Django and Flask keep for any visitor.
_HOUSEKEEPING = PRIVATE | {"_session_expiry", "_csrftoken", "_permanent", "_fresh", "csrf_token"}
# What they write on their own. Django's expiry is the application's choice.
_FRAMEWORKS_WRITES = _HOUSEKEEPING - {"_session_expiry"} | {"_remember_seconds"}


class _Attachment:
    """What a request knows about its stored session. These are the values without one, so a request
    sets only those that it needs."""

    state: State = NEW
    token: str | None = None  # The current id.
    user: str = ""  # The session's user according to the server.
    acting_as: str = ""  # Whom that user impersonates.
    _login_meta_names: frozenset[str] = _NO_KEYS  # Which of ACTING_AS and USER_LABEL have a value.
    # The seconds that the session has left, while an undecided request owes it an extension.
    due_within_s: float | None = None
    # The session's public name, as in a list of devices. It opens nothing, and stays the same when
    # the token is replaced. A logout that keeps the session gives it a new handle, so a handle
    # never outlives its login. Empty while it is unknown.
    handle: str = ""
    # These two uphold the rule "an update of all sessions stays". From each write, the server
    # leaves out the keys that were updated after `seen_version`, unless that is 0. This object
    # leaves out `updated_keys`, which are the updated keys that it already knows.
    seen_version: int = 0
    updated_keys: frozenset[str] = _NO_KEYS
    valid_until: float | None = None  # The expiry time from the VALID_UNTIL field.
    _unconfirmed_id: str | None = None  # The new id of a command whose reply was lost.
    # The cookie id, if another request had already replaced it when the session was read.
    _stale_token: str | None = None
    _reserved_tokens: Mapping[str, str] = {}  # The next token to issue for each user.
    _version: int = 0  # The session's version after this request's last read or write.
    _replaced_digests: Sequence[bytes] = ()  # The content of the field REPLACED.
    _has_newest_field: bool = False  # Whether the session has Node's field NEWEST.
    _saved: Snapshot = _NOTHING  # The data as this request has last read or written it.

    def detach(self, state: State = NEW) -> None:
        """Resets this object to have no session. The session on the server is not changed."""
        for name in vars(self).keys() & _Attachment.__annotations__.keys():
            delattr(self, name)
        self.state = state


class Record(_Attachment):
    """One request's copy of a stored session. The web framework owns the session dict, and passes
    it to the methods that need it.

    lifetime       a function that computes the session's lifetime from its data
    reads_prolong  whether reading extends the session. If False, only writing does, and each write
                   stores the expiry time in the field VALID_UNTIL
    """

    activity = ORDINARY  # The framework may change it before `open`, and then with `decide`.
    # The application's keys that the request has saved before it was known to be ordinary.
    early_changes = _NO_KEYS
    meta: Mapping[str, str] = {}
    can_send_cookie = True
    # When set, commands go through this object, so that they still work after another request
    # renews the token. It is set for sockets, for streams, and once the response headers are sent.
    socket_access: SocketAccess | None = None

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime],
                 reads_prolong: bool) -> None:
        self.store = store
        self._lifetime_of = lifetime
        self._reads_prolong = reads_prolong

    @property
    def shown_user(self) -> str:
        """The user whom the application sees."""
        return self.acting_as or self.user

    def count_as_activity(self) -> None:
        """Records a write or logout, after which the request is not passive and owes nothing."""
        self.activity = ORDINARY
        self.due_within_s = None

    def _record_changes(self, keys: Iterable[str]) -> None:
        """Call it before a request that is passive or undecided writes these keys."""
        self.early_changes = frozenset(keys) - _FRAMEWORKS_WRITES
        if self.activity is PASSIVE:
            warn_of_change(self.early_changes)

    def meta_for_migration(self, cookie: str) -> Mapping[str, str]:
        return self.meta

    def stored(self) -> Data:
        """Returns the data without this request's unsaved changes."""
        return self.store.data(self._saved.fields, self.shown_user)

    def lifetime_s(self) -> int:
        return timeout(self._saved.lifetime)

    def has_changed(self, data: Data) -> bool:
        saved = self._saved
        return bool(self.store.codec.changes(self.store.storable(data), saved.fields,
                                             saved.fingerprints))

    def changes_key(self, key: str, data: Data) -> bool:
        saved = self._saved
        part = {key: data[key]} if key in data else {}
        if not part and key not in saved.fields:
            return False
        old = {key: saved.fields[key]} if key in saved.fields else {}
        return bool(self.store.codec.changes(part, old, saved.fingerprints))

    def names_new_user(self, data: Data) -> bool:
        """Whether saving the data would be a login."""
        return self.store.user_of(data) not in ("", self._saved.user_in_data)

    def allow_overwriting_updates(self) -> None:
        """Lets later writes change the keys that `update_all_devices` has set."""
        self.seen_version = 0
        self.updated_keys = _NO_KEYS

    def apply_own_update(self, data: Data, fields: Fields, removed: Iterable[str]) -> Plan[None]:
        """Copies this request's own update of all devices into `data`. The next save does not write
        it again, but may change its keys."""
        keys = (*fields, *removed)
        for key in keys:
            dict.pop(data, key, None)
            self._saved.fields.pop(key, None)
            self._saved.fingerprints.pop(key, None)
        for key, value in self.store.codec.data(fields).items():
            dict.__setitem__(data, key, value)
        self._saved.fields.update(fields)
        latest = yield from read_latest(self.store, self._peek, self.user, self.seen_version)
        if latest and latest.updated_keys is not None:
            own_keys = {key for key in keys if latest.fields.get(key) == fields.get(key)}
            self.seen_version = latest.version
            self.updated_keys = (self.updated_keys | latest.updated_keys) - own_keys

    def fetch_handle(self) -> Plan[None]:
        """Reads the handle if it is unknown, because the reply to SESSION.PUT lacks it."""
        if self.token and not self.handle:
            with contextlib.suppress(Replaced):
                found = yield from self._peek("NODATA")
                self.handle = text(found.get("handle", b""))

    def may_hide_login(self) -> Plan[bool]:
        """Whether an anonymous session still exists, with data in which the store may have missed a
        login."""
        if not self.token or self.user or not self._saved.fields.keys() - _HOUSEKEEPING:
            return False
        try:
            return bool((yield from self._peek("NODATA")))
        except NoSession:
            return False

    def increment(self, key: str, by: int) -> Plan[int]:
        """Increments an integer in the stored session, and returns the new value. Returns `by` if
        no session is stored, which happens when the request drops its changes."""
        if self.token is None:
            return by
        if self.activity is not ORDINARY:
            self._record_changes([key])
        # Save the session first, because SESSION.INCR does not update the stored expiry time.
        if self.user and not self._reads_prolong:
            yield from self._merge(self._saved)
        value: int = yield from self._on("INCR", key, by, resend=False)
        self.count_as_activity()
        known = self._saved.fields.get(key, b"0")
        expected = by + (int(known) if INTEGER.fullmatch(known) else 0)
        if value != expected and not self.socket_access:
            # Another request has changed the number. If it has also renewed the token, the rule "a
            # renewal hides new data" forbids showing its value.
            is_renewed = yield from self._is_superseded()
            if is_renewed:
                self.state = SUPERSEDED
                value = expected
        self._saved.fields[key] = self.store.codec.encode(value)
        self._saved.fingerprints.pop(key, None)
        self._version += 1
        return value

    def _snapshot(self, data: Data) -> Snapshot:
        store = self.store
        saved = self._saved
        changes = store.codec.changes(store.storable(data), saved.fields, saved.fingerprints)
        fields, fingerprints = with_changes(saved.fields, saved.fingerprints, changes)
        return Snapshot(fields, fingerprints, store.user_of(data), self._lifetime_of(data))

    # Saving under the same token.

    def _merge(self, new: Snapshot, mutated_keys: Sequence[str] = (),
               meta: Mapping[str, str] | None = None) -> Plan[None]:
        """Writes only the keys that this request has changed, by the rule "saves merge". Raises
        NoSession if another request has ended the session or its login: see `_send_write`.

        mutated_keys  changed keys that are left out if another request has changed them too
        """
        meta_args = self._meta_options(new.lifetime, meta)
        changes = meta_args + self._changes(new, {})
        expected_version = self._version + 1 if changes else self._version
        idle = self._timeouts(self.user, new.lifetime)
        if mutated_keys:
            version = yield from self._write_unless_changed(new, mutated_keys, *idle, *meta_args)
        else:
            version = yield from self._send_write("SET", *idle, *changes)
        yield from self._record_merge(new, version, expected_version)

    def _record_merge(self, new: Snapshot, version: int, expected_version: int) -> Plan[None]:
        assert self.token is not None
        old_lifetime = self._saved.lifetime
        yield from self._record_write(self.token, self.user, new, version)
        if version != expected_version:
            yield from self._detect_renewal()
        if new.lifetime != old_lifetime:
            yield from self._fit_lifetime()

    def _send_write(self, command: str, *args: Arg) -> Plan[Any]:
        """Sends a write, and upholds the rule "what has ended stays ended".

        Suppose that another request has logged out since this one read the session.
        - If that has ended the session, the server refuses the write with NoSession.
        - If it has only removed the user, the session lives on anonymously. The server then refuses
          each write with VersionConflict, unless IFVER proves a read after the logout. A request
          that has read the session with its user has no such proof, and gets NoSession too.
        """
        try:
            return (yield from self.store.keeping_updates(self.seen_version, self._on, command,
                                                          *args))
        except VersionConflict:
            pass
        return (yield from self._write_after_logout(command, *args))

    def _write_after_logout(self, command: str, *args: Arg) -> Plan[Any]:
        if not self.user:
            with contextlib.suppress(VersionConflict):
                return (yield from self._on(command, "IFVER", self._version, *args))
        raise NoSession("NOSESSION the user has logged out meanwhile")

    def _write_unless_changed(self, new: Snapshot, keys: Sequence[str], *args: Arg) -> Plan[Any]:
        """Writes the changes, but skips each of `keys` that another request has changed. Like
        `_send_write`, it raises NoSession after a logout."""
        version = self._version
        saved = self._saved.fields
        while True:
            with contextlib.suppress(VersionConflict):
                changes = self._changes(new, {})
                return (yield from self._on_keeping_updates("SET", "IFVER", version, *args,
                                                            *changes))
            found = yield from self._read("FIELDS", len(keys), *keys)
            if text(found["user"]) != self.user:
                raise NoSession("NOSESSION the user has logged out meanwhile")
            version = found["version"]
            current = named(found["fields"])
            for key in keys:
                if current.get(key) != saved.get(key):
                    saved[key] = new.fields[key]  # It now looks saved, so the retry skips it.

    def _record_write(self, token: str, user: str, new: Snapshot, version: int) -> Plan[None]:
        """Updates this object after a successful write, which has given the session `version`."""
        expected_version = self._version + 1
        self.count_as_activity()
        self.token = token
        self.user = user
        self._version = version
        self._saved = new
        if self._reads_prolong:
            self.valid_until = None
            return
        self.valid_until = end_of(new.lifetime)
        if version != expected_version:
            # Another request has written in between, so VALID_UNTIL names the wrong version. Write
            # it again. If that conflicts too, the request that wrote last corrects the field.
            expiry = self._expiry_field(new.lifetime, version + 1)
            with contextlib.suppress(VersionConflict):
                self._version = yield from self._on("SET", "IFVER", version,
                                                    *paired("FIELDS", expiry))

    def _record_meta(self, meta: Mapping[str, str]) -> None:
        """Updates this object after a write of `meta` that has set or ended any impersonation."""
        self.acting_as = meta.get(ACTING_AS, "")
        self._login_meta_names = frozenset(
            name for name in (ACTING_AS, USER_LABEL)
            if meta.get(name, name in self._login_meta_names))

    def _detect_renewal(self) -> Plan[None]:
        """Another request has written the session. If it has renewed the token, this response must
        not send the old one, by the rule "a late response keeps the newer cookie"."""
        may_send_cookie = self.can_send_cookie or not self.socket_access
        if self.state is LOGGED_IN and may_send_cookie:
            is_renewed = yield from self._is_superseded()
            if is_renewed:
                self.state = SUPERSEDED

    def _is_superseded(self) -> Plan[bool]:
        assert self.token is not None
        found = yield from self._read(*RENEWAL_FIELDS)
        return is_superseded(self.token, named(found["fields"]))

    def _fit_lifetime(self) -> Plan[None]:
        # Without NOTOUCH, a check of the times would count as a new session's first read.
        read_times = functools.partial(self._read, "NODATA", "NOTOUCH")
        return fit_lifetime(self.store, self._saved.lifetime, read_times, self._send_write)

    # Building the options of commands.

    def _changes(self, new: Snapshot, private: Fields, also_remove: Iterable[str] = ()
                 ) -> list[Arg]:
        """Builds the options DEL and FIELDS, for the changed keys and the `private` fields."""
        old = self._saved.fields
        changed = {key: field for key, field in new.fields.items() if field != old.get(key)}
        removed = (old.keys() - new.fields.keys()).union(also_remove)
        for key in self.updated_keys:
            changed.pop(key, None)
            removed.discard(key)
        return self._field_options(changed | private, removed, new.lifetime)

    def _field_options(self, changed: Fields, removed: Collection[str],
                       lifetime: Lifetime) -> list[Arg]:
        if not self._reads_prolong:
            changed = changed | self._expiry_field(lifetime, self._version + 1)
        args = paired("FIELDS", changed)
        return listed("DEL", removed) + args if removed else args

    def _meta_options(self, lifetime: Lifetime, meta: Mapping[str, str] | None = None) -> list[Arg]:
        """Builds the option META of a merge."""
        if self.user and not self._reads_prolong:
            # Sockets check this only at intervals, and the server stores an integer in 5 bytes.
            meta = {**(meta or {}), VALID_UNTIL: f"{end_of(lifetime) + 0.5:.0f}"}
        return paired("META", meta) if meta else []

    def _expiry_field(self, lifetime: Lifetime, version: int) -> Fields:
        """Builds the field VALID_UNTIL, for a write that gives the session `version`. _expiry.py
        explains its form."""
        if self._reads_prolong:
            return {}
        end = end_of(lifetime)
        codec = self.store.codec
        if codec.loads_array:  # Formatting the JSON by hand is many times faster.
            return {VALID_UNTIL: b"[%.3f,%d.0]" % (end, version)}
        return {VALID_UNTIL: codec.encode([round(end, 3), float(version)])}

    def _timeouts(self, user: str, lifetime: Lifetime, absolute: int | None = None) -> list[Arg]:
        """Builds the options IDLE and ABS."""
        if user and not self._reads_prolong and isinstance(lifetime, int):
            lifetime += EXTRA_IDLE_S
        return limits(lifetime, absolute)

    def _timeouts_and_meta(self, user: str, lifetime: Lifetime,
                           login_meta: Mapping[str, str]) -> list[Arg]:
        """Builds the options IDLE, ABS and META, for a new session or a login."""
        if isinstance(lifetime, datetime):
            absolute = timeout(lifetime)
        elif user:
            absolute = None  # The policy decides.
        else:
            absolute = LONGEST_S  # The policy's absolute timeout is meant only for logins.
        meta = {**self.meta, **login_meta}
        return [*self._timeouts(user, lifetime, absolute), *paired("META", meta)]

    # Sending commands for the current token.

    def _on(self, command: str, *args: Arg, resend: bool = True) -> Plan[Any]:
        assert self.token is not None
        return (self.socket_access or self.store).on(command, self.token, *args, resend=resend)

    def _on_keeping_updates(self, command: str, *args: Arg) -> Plan[Any]:
        return self.store.keeping_updates(self.seen_version, self._on, command, *args)

    def _peek(self, *args: Arg) -> Plan[Data]:
        """Reads the session without extending it. The result is empty if it has ended."""
        assert self.token is not None
        if not self.socket_access:
            return (yield from self.store.peek(self.token, *args))
        reply = yield from self._on("GET", "NOTOUCH", *args)
        return named(reply or ())

    def _read(self, *args: Arg) -> Plan[Data]:
        reply = yield from self._on("GET", *args)
        if reply is None:
            raise NoSession("NOSESSION the session has ended meanwhile")
        return named(reply)
