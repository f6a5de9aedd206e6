"""The methods that list and end a user's devices, for a framework's session object."""

import dataclasses
from collections.abc import Collection, Mapping
from typing import Any

from ._binding import DeviceCheck
from ._calls import AsyncCloakroom, Cloakroom, SessionPlans
from ._checker import Audit
from ._codec import Data
from ._core import RequestSession
from ._errors import NoSession
from ._replies import Device, Ended
from ._store import send
from ._updates import Update, register_session
from ._wire import Blocks, Plan, T, call


def device_meta(environ: Mapping[str, Any]) -> dict[str, str]:
    return {"agent": environ.get("HTTP_USER_AGENT", "")[:512],
            "ip": environ.get("REMOTE_ADDR") or ""}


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
    def _plans(self) -> SessionPlans:
        return SessionPlans(self._client.client, self._client.namespace)

    def _opened(self) -> RequestSession:
        return self._core

    def _logged_in(self) -> Plan[RequestSession]:
        """Returns the session, after saving any login made by setting the user's key."""
        raise NotImplementedError

    def _identified(self) -> Plan[RequestSession]:
        own = yield from self._logged_in()
        if own.user:
            yield from own.identify()
        return own

    def _restart_after(self, user: str, revocation: Plan[int]) -> Plan[int]:
        try:
            return (yield from revocation)
        finally:
            self._core.context.restart(user)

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

    @call
    def begin_login(self) -> Plan[None]:
        """Lets a login follow a reset by another service: only later revocations refuse it. Never
        call this between a password check and its login."""
        own = self._core
        own.context.restart(None)
        # If the data of an ended login stayed, assigning the same user would change nothing.
        if self._logs_in_by_data() and own.user and own.can_send_cookie and self._users_data():
            try:
                yield from own.require_login()
            except NoSession:
                self._drop()

    @call
    def devices(self) -> Plan[list[Device]]:
        """Lists the user's sessions, and marks this one as `current`."""
        own = yield from self._identified()
        if not own.user:
            return []
        return [dataclasses.replace(each, current=each.handle == own.handle)
                for each in (yield from self._plans.devices(own.user))]

    @call
    def end_device(self, handle: str) -> Plan[bool]:
        """Logs out the user's device with this handle, and returns whether it was logged in."""
        own = yield from self._identified()
        own.require_store()
        if not own.user:
            return False
        has_ended = yield from self._plans.end_device(own.user, handle)
        if has_ended and handle == own.handle:
            own.has_ended = True
            self._drop()
        return has_ended

    @call
    def end_other_devices(self) -> Plan[int]:
        """Logs out all devices but this one, and returns how many."""
        own = yield from self._logged_in()
        own.require_store()
        if not own.user:
            return 0
        return (yield from self._restart_after(own.user, own.end_other_devices()))

    @call
    def end_all_devices(self) -> Plan[int]:
        """Ends all of the user's sessions, including this one, and returns their number."""
        own = yield from self._logged_in()
        own.require_store()
        user = own.user
        # The socket's user may still be logged in, even though its token is no longer valid.
        if not user and own.socket_access and (yield from own.socket_access.is_live()):
            user = own.socket_access.user
        if not user:
            return 0
        yield from own.read_before_revocation()
        count = yield from self._restart_after(
            user, send("SESSION.REVOKE", self._client.namespace, user, "ALL", resend=False))
        own.has_ended = True
        self._drop()
        return count

    @call
    def update_all_devices(self, set: Mapping[str, Any] | None = None,
                           remove: Collection[str] = ()) -> Plan[int]:
        """Sets and removes keys in all of the user's sessions. Returns the session count."""
        own = yield from self._logged_in()
        own.require_store()
        if not own.user and own.socket_access and (yield from own.socket_access.is_live()):
            raise NoSession("NOSESSION the socket's id no longer reaches the session")
        if not own.user:
            return 0
        register_session(self)  # Register the session, since another thread may have opened it.
        return (yield from Update(self._client, self._plans.devices, self._client._rules, own.user,
                                  set or {}, remove).run())

    @call
    def ended_devices(self) -> Plan[list[Ended]]:
        """The user's sessions that have ended, newest first."""
        own = yield from self._logged_in()
        return (yield from self._plans.ended_devices(own.user)) if own.user else []

    @call
    def why_ended(self) -> Plan[Ended | None]:
        """Returns the reason why the cookie's session ended."""
        self._opened()
        return (yield from self._plans.why_ended(self._cookie)) if self._cookie else None


class Devices(DeviceCalls, Blocks):
    _client: Cloakroom

    def _store_login(self) -> None:
        raise NotImplementedError

    def _logged_in(self) -> Plan[RequestSession]:
        self._store_login()
        yield from ()
        return self._core

    def _run(self, plan: Plan[T]) -> T:
        return self._client._run(plan)
