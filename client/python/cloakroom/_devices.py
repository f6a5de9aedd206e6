"""The methods that list and end a user's devices, for a framework's session object. During an
impersonation they act on the customer's devices, of which this session is none."""

import dataclasses
from collections.abc import Collection, Mapping
from typing import Any

from . import _clock
from ._activity import PASSIVE
from ._binding import DeviceCheck
from ._calls import AsyncCloakroom, Cloakroom, SessionPlans
from ._checker import Audit
from ._codec import Data
from ._core import RequestSession
from ._errors import NoLogin, NoSession
from ._history import ALL_ENDED, OTHERS_ENDED, reason_or
from ._replies import Device, Ended
from ._updates import Update, register_session
from ._wire import Blocks, Plan, T, call


def device_meta(environ: Mapping[str, Any]) -> dict[str, str]:
    return {"agent": environ.get("HTTP_USER_AGENT", "")[:512],
            "ip": environ.get("REMOTE_ADDR") or ""}


def _sockets_user(core: RequestSession) -> Plan[str]:
    """Returns the user of a socket whose token is no longer valid, if still logged in, or ""."""
    access = core.socket_access
    if not access:
        return ""
    is_logged_in = yield from access.is_logged_in()
    if is_logged_in and access.acting_as:
        raise NoSession("NOSESSION the socket's impersonation has ended")
    return access.user if is_logged_in else ""


def _end_no_devices(core: RequestSession) -> Plan[int]:
    """Answers a call that ends all or all other devices, if the request has no user."""
    may_hide_login = yield from core.may_hide_login()
    if may_hide_login:
        raise NoLogin("NOLOGIN this session has data but no user, so the store cannot log out its "
                      "devices. If somebody is logged in, set the option `user` (in Django, USER) "
                      "to the session key with the id")
    return 0


class DeviceCalls:
    """The device methods of a session. An anonymous session has no devices."""

    _client: Cloakroom | AsyncCloakroom
    _core: RequestSession
    _cookie: str | None  # The session cookie that came with the request.
    _device: DeviceCheck | None = None

    @property
    def wrong_device(self) -> bool:
        """Whether the cookie's session is bound to another device. Until a login or logout, this
        request then has an anonymous guest session."""
        return self._opened().refused_token is not None

    @property
    def is_bearer(self) -> bool:
        """Whether the id travels in headers. No other site can make a browser send this request."""
        return self._core.bearer is not None

    @property
    def impersonator(self) -> str | None:
        """The employee who acts as the session's user, if any."""
        core = self._opened()
        return core.user if core.acting_as else None

    @property
    def _plans(self) -> SessionPlans:
        return SessionPlans(self._client.client, self._client.namespace)

    def _opened(self) -> RequestSession:
        return self._core

    def _with_login_stored(self) -> Plan[RequestSession]:
        """Returns the session, after saving any login made by setting the user's key."""
        raise NotImplementedError

    def _with_handle(self) -> Plan[RequestSession]:
        core = yield from self._with_login_stored()
        if core.user:
            yield from core.fetch_handle()
        return core

    def _revoke(self, user: str, revocation: Plan[int]) -> Plan[int]:
        """Runs a revocation, which must not refuse a later login by this request."""
        try:
            return (yield from revocation)
        finally:
            self._core.context.restart(user)

    def _end_all_of(self, user: str, reason: str) -> Plan[int]:
        return self._revoke(user, self._core.store.revoke(user, reason, "ALL"))

    def _audit(self) -> Audit | None:
        """Returns the framework's extra check for watched sessions, if any."""
        return None

    def _users_data(self) -> Data | None:
        """Returns the session data, or None if it contains an unsaved login or logout."""
        raise NotImplementedError

    def _logs_in_by_data(self) -> bool:
        """Whether the application may log in only by writing the user into the data."""
        return False

    def _drop(self) -> None:
        """Empties the request's session, which has ended."""
        raise NotImplementedError

    def _core_for_asking(self) -> RequestSession:
        """Returns the session without extending it on that account."""
        return self._opened()

    def _cookie_end(self) -> int | None:
        """When the browser drops its cookie, in Unix seconds, if the store has recorded that."""
        return None

    @call
    def ends_in(self) -> Plan[int | None]:
        """Returns the seconds until the session ends, or None without one. Does not extend it."""
        core = self._core_for_asking()
        left_s = yield from core.seconds_left()
        if left_s is None:
            return None
        cookie_end = self._cookie_end()
        if cookie_end and core.activity is PASSIVE and not self.is_bearer:
            left_s = min(left_s, cookie_end - _clock.now())
        return max(round(left_s), 0)

    @call
    def begin_login(self) -> Plan[None]:
        """Lets a login follow a reset by another service: only later revocations refuse it. Never
        call this between a password check and its login."""
        core = self._core
        core.context.restart(None)
        core.has_announced_login = True
        # If the data of an ended login stayed, assigning the same user would change nothing.
        may_log_in_again = self._logs_in_by_data() and core.user and core.can_send_cookie
        if may_log_in_again and self._users_data():
            try:
                yield from core.require_login()
            except NoSession:
                self._drop()

    @call
    def devices(self) -> Plan[list[Device]]:
        """Lists the user's sessions, and marks this one as `current`."""
        core = yield from self._with_handle()
        if not core.user:
            return []
        devices = yield from self._plans.devices(core.shown_user)
        return [dataclasses.replace(each, current=each.handle == core.handle) for each in devices]

    @call
    def end_device(self, handle: str, *, reason: str | None = None) -> Plan[bool]:
        """Logs out the user's device with this handle, and returns whether it was logged in. The
        history and the audit log show `reason`."""
        core = yield from self._with_handle()
        core.require_store()
        if not core.user:
            return False
        has_ended = yield from self._plans.end_device(core.shown_user, handle, reason=reason)
        if has_ended and handle == core.handle:
            core.has_ended = True
            self._drop()
        return has_ended

    @call
    def end_other_devices(self, *, reason: str | None = None) -> Plan[int]:
        """Logs out all devices but this one, and returns how many. The response replaces the
        session's id, which ends its copies."""
        reason = reason_or(OTHERS_ENDED, reason)
        core = yield from self._with_login_stored()
        core.require_store()
        if not core.user:
            return (yield from _end_no_devices(core))
        if core.acting_as:
            return (yield from self._end_all_of(core.acting_as, reason))
        count = yield from self._revoke(core.user, core.end_other_devices(reason))
        core.schedule_end_of_copies()
        return count

    @call
    def end_all_devices(self, *, reason: str | None = None) -> Plan[int]:
        """Ends all of the user's sessions, including this one, and returns their number."""
        reason = reason_or(ALL_ENDED, reason)
        core = yield from self._with_login_stored()
        core.require_store()
        if core.acting_as:
            return (yield from self._end_all_of(core.acting_as, reason))
        user = core.user
        if not user:
            user = yield from _sockets_user(core)
        if not user:
            return (yield from _end_no_devices(core))
        yield from core.prepare_for_revocation()
        count = yield from self._end_all_of(user, reason)
        core.has_ended = True
        self._drop()
        return count

    @call
    def update_all_devices(self, set: Mapping[str, Any] | None = None,
                           remove: Collection[str] = ()) -> Plan[int]:
        """Sets and removes keys in all of the user's sessions. Returns the session count."""
        core = yield from self._with_login_stored()
        core.require_store()
        if not core.user:
            sockets_user = yield from _sockets_user(core)
            if sockets_user:
                raise NoSession("NOSESSION the socket's id no longer reaches the session")
            return 0
        register_session(self)  # Register the session, since another thread may have opened it.
        update = Update(self._client, self._plans.devices, self._client._rules, core.shown_user,
                        set or {}, remove)
        return (yield from update.run())

    @call
    def ended_devices(self) -> Plan[list[Ended]]:
        """The user's sessions that have ended, newest first."""
        core = yield from self._with_login_stored()
        if not core.user:
            return []
        return (yield from self._plans.ended_devices(core.shown_user))

    @call
    def why_ended(self) -> Plan[Ended | None]:
        """Returns the reason why the cookie's session ended."""
        self._opened()
        if not self._cookie:
            return None
        return (yield from self._plans.why_ended(self._cookie))


class Devices(DeviceCalls, Blocks):
    """The device methods of a session with a blocking client."""

    _client: Cloakroom

    def _store_login(self) -> None:
        raise NotImplementedError

    def _with_login_stored(self) -> Plan[RequestSession]:
        self._store_login()
        yield from ()
        return self._core

    def _run(self, plan: Plan[T]) -> T:
        return self._client._run(plan)
