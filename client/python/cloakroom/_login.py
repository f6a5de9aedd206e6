"""Stores a login, by the rule "a login ends all earlier ids".

`_log_in` tries up to three ways, each of which ends in one of these steps:

- `_rotate_session` gives the request's own session a new id. This is the usual login.
- `_join_duplicate` continues in the session that a duplicate login has just stored.
- `_start_new_session` and `_rotate_placeholder` store a new session, and end the previous one.

Every step sends its command through `_issue`, and _issuer.py tells what follows if the reply is
lost. _request_cookie.py explains duplicate logins and placeholders.
"""

import contextlib
import functools
import time
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NamedTuple

from . import _login_marker
from ._codec import Data
from ._errors import (Exists, NoSession, Quota, Replaced, Revoked, SessionLimit, UserMismatch,
                      VersionConflict, WrongDevice, invariant, log)
from ._format import LIFETIME
from ._history import REPLACED_BY_LOGIN
from ._issuer import Issuer
from ._lifetimes import SLACK_S, limits, time_left
from ._presented import presented_tokens
from ._previous import PreviousSession
from ._replies import USER_LABEL, device, named, page, text
from ._request_cookie import CookieUse, RequestCookie
from ._state import SUPERSEDED, Snapshot
from ._wire import Arg, Command, Plan, listed, paired, send

_ADVICE = ("The user was logged out everywhere after this request began. If the request checks or "
           "resets the password only after that, call begin_login() before the check")
_FIRST_VERSION = 1  # The version of a session that has just been created.
# The errors for a derived id whose session has been replaced, ended, or bound to a device.
_DUPLICATE_GONE = NoSession, VersionConflict, WrongDevice


class _Duplicate(NamedTuple):
    """The session that a duplicate login has stored."""

    token: str
    handle: str
    auth_at: int


def _ends_in_time(issued: Data, new: Snapshot) -> bool:
    """Whether the reply to a login or a new session shows that its timeouts need no adjusting."""
    wanted_end = time.time() + time_left(new.lifetime)
    deadline: float = issued.get("deadline", 0) / 1000
    return wanted_end - 1 <= deadline <= wanted_end + SLACK_S


def _requiring_new(put: Plan[Any]) -> Plan[Any]:
    reply = yield from put
    if not reply:
        raise Exists("EXISTS a duplicate login has finished first")
    return reply


class Login(Issuer):
    """The part of a request's session that logs in and starts sessions."""

    auth_at: int | None = None  # When the credentials for the next login were fetched.
    label: str | None = None  # The next login's label, or None to let the store find it.
    # Whether the login stands in for a renewal, with which a duplicate login may still begin.
    includes_renewal = False
    # A session that this request has ended or left. A later login may copy its data.
    _left_session: PreviousSession | None = None
    _label_meta: Mapping[str, str] = {}  # The label of the login that is being stored, if any.
    _is_login_automatic = False
    _has_joined_duplicate = False
    _has_ended_others = False  # Whether the request has ended the user's other devices.
    _has_ended_earlier_tokens = False  # Whether a login of this request has replaced the token.
    _spared_handle: str | None = None  # The device that this request has spared in a revocation.

    def mark_login_automatic(self) -> None:
        """Declares that the request's login has checked no credential. It then gets no derived id,
        cannot join the session of another login, and leaves no login marker."""
        self.form = ()
        self._is_login_automatic = True

    def mark_anonymous_login(self) -> Plan[None]:
        """Stores the login marker, if a browser's visitor has just logged in with a credential.
        Call this after a login that does not go through `login`."""
        cookie_id = self._anonymous_cookie_id
        self._anonymous_cookie_id = None
        if cookie_id and not self._is_login_automatic and self.bearer is None:
            yield from _login_marker.add(self.store, cookie_id)

    def login(self, user: str, data: Data, *, is_reauth: bool = False) -> Plan[None]:
        """Logs in under a new token, with no grace period. A rejected login changes nothing.

        is_reauth  the request relies on its session's login, so it must not undo a logout
        """
        invariant(user != "", "A login has a user")
        self.store.copy_impersonator({}, data)
        new = self._snapshot(data)
        self._label_meta = self._take_label(data)
        try:
            yield from self._log_in(user, new, is_reauth)
        except SessionLimit:
            has_made_space = yield from self._end_refused_session(user)
            if not has_made_space:
                raise
            yield from self._log_in(user, new, is_reauth)
        self._left_session = None
        self._has_ended_earlier_tokens = True
        self.ignore_request_cookie()
        presented = presented_tokens(self.store.namespace)
        if presented and self.token:
            presented.admitted[self.token] = user
        yield from self.mark_anonymous_login()

    def log_in_keeping_token(self, data: Data) -> Plan[None]:
        """Logs the current user in again without changing the token, as Django does. Falls back to
        an ordinary login if the token is no longer the current one."""
        assert self.token is not None
        invariant(self.user != "", "Only a user's session can keep its token at a login")
        if self._has_ended_others:  # The token must change, and a login's can be sent twice.
            yield from self.login(self.user, data)
            return
        self.store.copy_impersonator({}, data)
        label_meta = self._take_label(data)
        meta = self._meta_for_own_session(label_meta)
        with contextlib.suppress(NoSession, Revoked, UserMismatch, VersionConflict):
            if self._replaced_digests:
                yield from self._end_grace_period(self.token)
            yield from self._merge(self._snapshot(data), meta={**self.meta, **meta})
            self._record_meta(meta)
            if self.state is not SUPERSEDED:
                self.has_logged_in = True
                yield from self._fit_lifetime()
                return
        self.label = label_meta.get(USER_LABEL, "")
        yield from self.login(self.user, data)

    def _take_label(self, data: Data) -> dict[str, str]:
        label = self.store.label(data) if self.label is None else self.label
        self.label = None
        return {USER_LABEL: label} if label else {}

    def _meta_for_own_session(self, label_meta: Mapping[str, str]) -> dict[str, str]:
        """A login ends any impersonation. A user who logs in again keeps her label, unless she has
        a new one."""
        meta = dict.fromkeys(sorted(self._login_meta_names), "")
        if self.user:
            meta.pop(USER_LABEL, None)
        return {**meta, **label_meta}

    def require_login(self) -> Plan[None]:
        """Raises NoSession unless the request's device is still logged in, under any token."""
        yield from self.fetch_handle()
        cursor: str | None = "0"
        while cursor is not None:
            reply = yield from send("SESSION.LIST", self.store.namespace, self.user,
                                    "CURSOR", cursor)
            devices = page(reply, device)
            if any(each.handle == self.handle for each in devices.items):
                return
            cursor = devices.cursor
        raise NoSession("NOSESSION the user has logged out meanwhile")

    def _end_refused_session(self, user: str) -> Plan[bool]:
        """A browser that has lost its device key cannot use its session, but the session limit
        still counts it. Ends it, so that the user is not locked out, and returns whether it has."""
        token = self.refused_token
        if not token:
            return False
        reply = yield from self.store.on("GET", token, "NOTOUCH", "NODATA")
        if reply and text(named(reply)["user"]) != user:
            return False
        yield from self.destroy(token)
        yield from self.store.explain(token, REPLACED_BY_LOGIN)
        return True

    def _end_grace_period(self, token: str) -> Plan[None]:
        """Raising AUTHAT ends the grace period of replaced tokens. Adds only 1 ms, because
        `fit_lifetime` measures the absolute timeout from AUTHAT."""
        found = yield from self._peek("NODATA")
        if found:
            yield from send("SESSION.PUT", self.store.namespace, token, self.user, "XX",
                            "AUTHAT", found["auth_at"] + 1)

    # Choosing the step.

    def _log_in(self, user: str, new: Snapshot, is_reauth: bool) -> Plan[None]:
        self.require_cookie()
        cookie = self._followed_cookie()
        if cookie and self.form:
            yield from self._fetch_secrets(user, cookie.ids)
        if cookie and self._cookie_use is not CookieUse.NONE:
            try:
                yield from self._log_in_replacing_cookie(cookie, user, new, is_reauth)
                return
            except (NoSession, Exists, Quota):
                # Another request has replaced or ended the cookie id first, or the namespace has
                # no space for a placeholder. This request may no longer issue the derived id.
                self._cookie_use = CookieUse.NONE
        token = (yield from cookie.id_issued_by_duplicate(user)) if cookie else None
        with contextlib.suppress(*_DUPLICATE_GONE):
            if token and (yield from self._join_if_current(token, user, new)):
                return
            if not is_reauth and (yield from self._log_in_by_form(user, new)):
                return
        yield from self._log_in_with_random_id(user, new, is_reauth)

    def _log_in_replacing_cookie(self, cookie: RequestCookie, user: str, new: Snapshot,
                                 is_reauth: bool) -> Plan[None]:
        """Logs in as the request that replaces the cookie id. Raises NoSession or Exists if another
        request has done so. The new id is the derived id, or random without a form or a secret."""
        if self._can_rotate_to(user) and self._cookie_use is not CookieUse.ENDED:
            try:
                yield from self._rotate_session(user, new)
                return
            except Replaced:
                if self.user or not self.includes_renewal:
                    raise
                # A view that calls cycle_key() itself has renewed the id, and not yet logged in.
                self.is_known_late = True
            except NoSession:
                # The token may only be superseded. By the rule "a superseded request can finish",
                # this login then begins a new session, and ends the renewed one.
                if self._is_bound_login:
                    raise
        is_live = yield from self._require_cookie_session()
        if is_reauth:
            yield from self.require_login()
        yield from self._rotate_placeholder(cookie, user, new, is_live and self.user == user)

    def _log_in_by_form(self, user: str, new: Snapshot) -> Plan[bool]:
        """Logs in a browser that has no session, under an id that derives from its form's token.
        Returns False if there is no such id, or if it can be neither issued nor joined."""
        ids = self._ids_of_form(user)
        if not ids:
            return False
        for token in ids:
            if (yield from self._join_if_current(token, user, new)):
                return True
        try:
            yield from self._start_new_session(user, new, derived_id=ids[-1])
        except Exists:
            return (yield from self._join_if_current(ids[-1], user, new))
        return True

    def _log_in_with_random_id(self, user: str, new: Snapshot, is_reauth: bool) -> Plan[None]:
        if self._can_rotate_to(user):
            try:
                yield from self._rotate_session(user, new)
                return
            except NoSession:
                # The session has ended, but a request that has checked a password may start a new
                # one, by the rule "what has ended stays ended".
                if self._is_bound_login:
                    raise
        if is_reauth:
            yield from self.require_login()
        yield from self._start_new_session(user, new)

    def _can_rotate_to(self, user: str) -> bool:
        """Whether the request has a session that is anonymous or already belongs to `user`."""
        return self.token is not None and self.user in ("", user)

    @property
    def _is_bound_login(self) -> bool:
        """Whether the user's session may be bound to this device. A login may have checked no
        password, so it must not trade such a session for a new one that is not bound."""
        return bool(self.user and self.has_device_cookie)

    def _require_cookie_session(self) -> Plan[bool]:
        """Raises NoSession if the session that this request has opened, and left as it was, is
        gone. Another request has then taken the right to issue the derived id.

        A request that is known to be late is exempt. A login may begin with a renewal. Of two
        duplicate logins, one loses that renewal and is late, but may still reach the login first.

        Returns whether the session was found.
        """
        if self._cookie_use is not CookieUse.OPENED or self.is_known_late:
            return False
        if self.token:
            found = yield from self.store.peek(self.token, "NODATA")
            if found:
                return True
        raise NoSession("NOSESSION the session has ended meanwhile")

    # Rotating the request's own session.

    def _rotate_session(self, user: str, new: Snapshot) -> Plan[None]:
        """Logs the current session in, under a new token."""
        invariant(self._can_rotate_to(user), "A session never passes from one user to another")
        meta = self._meta_for_own_session(self._label_meta)
        args = ["USER", user, *self._timeouts_and_meta(user, new.lifetime, meta)]
        if self.user and self._saved.lifetime and new.lifetime is None:
            # Restore the policy's idle timeout, or the previous login's would still apply.
            policy = yield from send("SESSION.POLICY", self.store.namespace)
            args += limits(named(policy)["idle"])
        token = self.next_token(user)
        # The request may have read its lifetime from Node's field, which a login removes. So write
        # this package's own fields even if they look unchanged.
        private = {name: new.fields[name] for name in self.store.adapter_fields
                   if name in new.fields}
        rotate = self._rotate_command(token, new, private, *args, also_remove=[LIFETIME])
        if self._spared_handle == self.handle and self.auth_at is None:
            # This request has just logged out all other devices, as a password change does. Any
            # later revocation has either ended this session, or comes from the same device, such as
            # that of a duplicate request. The latter must not refuse this login, so send no age.
            rotation = rotate()
        else:
            rotation = self._unless_revoked(user, rotate)
        issued = yield from self._rotate(token, user, new, rotation)
        self._record_meta(meta)
        self.has_logged_in = True
        yield from self._apply_concurrent_changes(self._left_session)
        if isinstance(new.lifetime, datetime) or not _ends_in_time(issued, new):
            yield from self._fit_lifetime()

    def _unless_revoked(self, user: str, login: Command) -> Plan[Any]:
        """Sends a login with its start time, so that the server can uphold the rule "a revocation
        refuses earlier logins"."""
        try:
            if self.auth_at is not None:
                return (yield from login("AUTHAT", self.auth_at))
            age = self.context.age(self.store.namespace, user)
            return (yield from login("AUTHAGE", age))
        except Revoked as error:
            log().warning("A login is refused: %s. %s", error, _ADVICE)
            raise Revoked(f"{error}. {_ADVICE}") from None

    # Joining a duplicate login.

    def _join_if_current(self, token: str, user: str, new: Snapshot) -> Plan[bool]:
        """Joins the session of a duplicate login, if the derived id `token` is its current id."""
        found = yield from self._peek_if_current(token, user, *self.read_options)
        if found:
            duplicate = _Duplicate(token, text(found["handle"]), found["auth_at"])
            yield from self._join_duplicate(duplicate, user, new)
        return bool(found)

    def _join_duplicate(self, duplicate: _Duplicate, user: str, new: Snapshot) -> Plan[None]:
        """Merges this request's changes into the duplicate's session, and takes the same token. So
        the browser is logged in whichever reply it keeps: the rule "a form can be sent twice"."""
        # The duplicate has either rotated the session that this request has read, or started one.
        is_same_session = duplicate.handle == self.handle
        previous = None if is_same_session else self._as_previous()
        seen_version = self.seen_version if is_same_session else _FIRST_VERSION
        # A login that this request has read, and that lives on, has outlasted any revocation.
        has_read_login = is_same_session and self.user
        if not has_read_login and not (yield from self._has_missed_login()):
            yield from self._require_no_revocation(duplicate, user)
        # A late page may have started a session of its own, as with a `cycle_key`. What it has
        # saved there is missing from the duplicate's session, so all of its fields are changes.
        own_fields = {} if self._has_read_cookie_session else new.fields
        args = self._timeouts(user, new.lifetime) + self._changes(new, own_fields)
        merge = self.store.keeping_updates(seen_version, self.store.on, "SET", duplicate.token,
                                           *args)
        version = yield from self._issue(duplicate.token, user, merge)
        self._record_meta(self._label_meta)
        self.handle = duplicate.handle
        self.seen_version = seen_version
        self.has_logged_in = True
        self._has_joined_duplicate = True
        yield from self._record_write(duplicate.token, user, new, version)
        yield from self._apply_concurrent_changes(self._left_session or previous)
        yield from self._end_previous_session(previous)
        yield from self._fit_lifetime()

    def _has_missed_login(self) -> Plan[bool]:
        """Whether the duplicate has rotated a user's session before this request could read it.
        A visitor's login would have left a marker, and a new session a placeholder."""
        cookie = self._followed_cookie()
        if not cookie or self._has_read_cookie_session or self.bearer is not None:
            return False
        try:
            yield from self.store.peek(cookie.ids[0], "NODATA")
        except Replaced:
            return not (yield from _login_marker.exists(self.store, cookie.ids[0]))
        return False

    def _require_no_revocation(self, duplicate: _Duplicate, user: str) -> Plan[None]:
        """Raises Revoked if the user was logged out everywhere after this request began.

        This request checks the old password. Then the password is reset, and then a duplicate logs
        in with the new one. This request must not join it. A revocation that has followed the
        duplicate's login, and has spared it, is the form's own.
        """
        put = functools.partial(send, "SESSION.PUT", self.store.namespace, duplicate.token, user,
                                "XX")
        try:
            yield from put("AUTHAT", duplicate.auth_at)
        except Revoked:
            return
        yield from self._unless_revoked(user, put)

    # Starting a new session. If its command fails, the current session stays.

    def _start_new_session(self, user: str, new: Snapshot, derived_id: str = "") -> Plan[None]:
        """Stores a new session, which is anonymous if `user` is empty. Raises Exists if a duplicate
        login may have issued `derived_id` first."""
        previous = self._as_previous()
        args = self._new_session_args(user, new, _FIRST_VERSION)
        if not user and user not in self._reserved_tokens:
            # The application has not asked for the id in advance, so the server may choose it.
            issued = yield from self._issue(None, user, self.store.create_anonymous(*args))
            token = text(issued["token"])
        else:
            token = derived_id or self.next_token(user)
            put = functools.partial(send, "SESSION.PUT", self.store.namespace, token, user, "NX",
                                    *args)
            command = self._unless_revoked(user, put) if user else put()
            if derived_id:
                command = _requiring_new(command)
            issued = named((yield from self._issue(token, user, command)) or ())
        yield from self._enter_new_session(token, user, new, issued, _FIRST_VERSION, previous)

    def _rotate_placeholder(self, cookie: RequestCookie, user: str, new: Snapshot,
                            replaces_device: bool) -> Plan[None]:
        """Stores a login in a new session, in a way that late requests and duplicates can see. One
        that replaces a device of the same user is exempt from the session limit."""
        invariant(self._cookie_use is not CookieUse.NONE,
                  "Only a request that has had the cookie's session rotates its placeholder")
        placeholder = yield from cookie.create_placeholder(user)
        previous = self._as_previous()
        version = _FIRST_VERSION + 1  # The rotation is the placeholder's second write.
        args = self._new_session_args(user, new, version)
        if replaces_device:
            args += ["MAX", 0, "EVICT"]
        # A duplicate that has lost the cookie's session just now logs in by its form.
        ids = self._ids_of_form(user)
        token = ids[-1] if ids else self.next_token(user)
        rotate = functools.partial(self.store.on, "ROTATE", placeholder, "TO", token, "USER", user,
                                   *args)
        rotate_once = functools.partial(self.store.rotate_once, rotate)
        reply = yield from self._issue(token, user, self._unless_revoked(user, rotate_once))
        yield from self._enter_new_session(token, user, new, named(reply), version, previous)

    def _new_session_args(self, user: str, new: Snapshot, version: int) -> list[Arg]:
        options = self._timeouts_and_meta(user, new.lifetime, self._label_meta if user else {})
        return options + paired("FIELDS", new.fields | self._expiry_field(new.lifetime, version))

    def _enter_new_session(self, token: str, user: str, new: Snapshot, issued: Data, version: int,
                           previous: PreviousSession | None) -> Plan[None]:
        """Switches from the previous session to the one that has just been stored."""
        self.detach(self.state)
        self._record_meta(self._label_meta if user else {})
        self.handle = text(issued.get("handle", b""))
        self.seen_version = version
        self._version = version - 1  # As before the write, which `_record_write` expects.
        self.has_logged_in = bool(user)
        if self._cookie_use is CookieUse.OPENED:
            self._cookie_use = CookieUse.NONE
        yield from self._record_write(token, user, new, version)
        yield from self._apply_concurrent_changes(self._left_session or previous)
        yield from self._end_previous_session(previous)
        if not _ends_in_time(issued, new):
            yield from self._fit_lifetime()

    # Leaving the previous session.

    def _as_previous(self) -> PreviousSession | None:
        if self.token is None:
            return None
        return PreviousSession(self.token, self.user, self.handle, self._saved.fields,
                               self.seen_version, self.updated_keys)

    def _apply_concurrent_changes(self, previous: PreviousSession | None) -> Plan[None]:
        """A login has copied the data of `previous`. If that was a session of the same user, brings
        the copy up to date. _previous.py has the scenario."""
        if not previous or not self.user or previous.user != self.user:
            return
        while True:
            latest = yield from previous.latest(self.store)
            if not latest:
                return
            self.updated_keys |= previous.all_updated_keys(latest)
            keys = previous.outdated_keys(self._saved.fields, latest)
            if not keys:
                return
            fields = {key: latest.fields[key] for key in keys & latest.fields.keys()}
            fields |= self._expiry_field(self._saved.lifetime, self._version + 1)
            removed = keys - latest.fields.keys()
            try:
                self._version = yield from self._on_keeping_updates(
                    "SET", "IFVER", self._version, *listed("DEL", removed),
                    *paired("FIELDS", fields))
                return
            except VersionConflict as conflict:
                # Someone has written the new session, perhaps with a newer update. Read again.
                self._version = conflict.version

    def _end_previous_session(self, previous: PreviousSession | None) -> Plan[None]:
        if previous is None:
            return
        self._delete_from_old_store(previous.token)
        has_ended = yield from self._destroy_own(previous.token)
        if has_ended and previous.user:
            yield from self.store.explain(previous.token, REPLACED_BY_LOGIN)
        if previous.handle == self._spared_handle:
            # This request has logged out all devices but the previous one. A thief may have renewed
            # that session's token beyond the reach of DESTROY, so end it by its handle too.
            yield from self.store.revoke(previous.user, REPLACED_BY_LOGIN,
                                         "HANDLE", 1, previous.handle, resend=True)
