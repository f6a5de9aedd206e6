"""The short path of the *ordinary request*, which keeps its session, its user and its id, or has no
session at all. Almost every request is one, and takes these steps:

1. `open` reads the session with one SESSION.GET.
2. `ordinary_changes` finds the keys that the application has changed.
3. If there are any, `save_changes` writes them with one SESSION.SET.

This path decides nothing about logins, ids or cookies. At any sign of these, it hands over to the
*long path* of RequestSession. Both paths keep their state in the same object.
"""

from collections.abc import Callable

from ._activity import ORDINARY
from ._attempts import Resendable
from ._codec import Changes, Data, with_changes
from ._core import RequestSession
from ._errors import VersionConflict
from ._presented import presented_tokens
from ._state import ANONYMOUS, ID_SEPARATOR, LOGGED_IN, NEW, Snapshot
from ._wire import Arg, Plan

_SETTLED = LOGGED_IN, ANONYMOUS, NEW


class OrdinaryRequest(RequestSession):
    """The session of a request, with the short path. Each adapter creates this class."""

    def open(self, cookie: str) -> Plan[Data]:
        needs_checks = (self.read_options or self.is_guest or self.refused_token
                        or presented_tokens(self.store.namespace))
        has_two_ids = ID_SEPARATOR in cookie
        if needs_checks or has_two_ids:
            return (yield from super().open(cookie))
        stored = yield from self._fetch(cookie, cookie, ())
        data = None if stored is None else (yield from self._accept(cookie, stored))
        if data is None:
            return (yield from self._open_guest_session())
        self._record_opened(cookie, cookie)
        return data

    @property
    def is_ordinary(self) -> bool:
        """Whether the request has given its response nothing to do but save the data."""
        keeps_id = (self.state in _SETTLED and self.token in (None, self._browsers_token)
                    and not self.has_two_ids and not self._has_ended_others)
        keeps_user = not self.acting_as and not self.is_login_deferred
        has_extended = self.activity is ORDINARY and self.due_within_s is None
        is_page = self.can_send_cookie and not self.socket_access
        return keeps_id and keeps_user and has_extended and is_page and not self.updated_keys

    def ordinary_changes(self, data: Data, user: str | None = None) -> Changes | None:
        """Returns the changed keys of the application's data, or None if the save needs the long
        path. An adapter that finds the data's `user` itself passes that too."""
        if not self.is_ordinary:
            return None
        if self.token is None:
            return None if data else {}  # Any data start a session.
        saved = self._saved
        store = self.store
        keeps_user = (store.user_of(data) if user is None else user) == saved.user_in_data
        if not keeps_user or not dict.keys(data).isdisjoint(store.reserved_keys):
            return None
        return store.codec.changes(data, saved.fields, saved.fingerprints, store.adapter_fields)

    def save_changes(self, changes: Changes, data: Data,
                     is_unassigned: Callable[[str], bool] | None = None) -> Plan[None]:
        """Writes the result of `ordinary_changes`. Like `commit`, it raises NoSession if another
        request has logged out meanwhile. `commit` also explains `is_unassigned`."""
        assert self.token is not None
        saved = self._saved
        fields, fingerprints = with_changes(saved.fields, saved.fingerprints, changes)
        new = Snapshot(fields, fingerprints, saved.user_in_data, self._lifetime_of(data))
        if is_unassigned and any(map(is_unassigned, changes)):  # A value has changed in place.
            return (yield from self._merge(new, self._mutated_keys(new, is_unassigned)))
        changed = {key: fields[key] for key in changes if key in fields}
        options = [*self._timeouts(self.user, new.lifetime), *self._meta_options(new.lifetime),
                   *self._field_options(changed, changes.keys() - changed, new.lifetime)]
        # SEEN upholds the rule "an update of all sessions stays".
        seen: list[Arg] = ["SEEN", self.seen_version] if self.seen_version else []
        try:
            version = yield Resendable(("SESSION.SET", self.token, *options, *seen,
                                        "NS", self.store.namespace))
        except VersionConflict:
            version = yield from self._write_after_logout("SET", *options)
        yield from self._record_merge(new, version, self._version + 1)
