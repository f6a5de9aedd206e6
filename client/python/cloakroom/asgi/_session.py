"""The object behind `request.session`."""

import asyncio
import functools
from typing import Any

from .._calls import AsyncCloakroom
from .._codec import Data
from .._core import RequestSession
from .._errors import NoSession, warn_of_dropped_save
from .._impersonation import WatchesImpersonator
from .._store import is_profile_of
from .._wire import Plan, T
from ..core import AsyncSession, AsyncSessions, Cookie
from ._passive import activity_in
from ._sockets import Scope

# The session key in which Starlette's guides store the logged-in user. The store reads the user
# from this key only if the `user` option selects it.
LOGIN_KEY = "user"


class Session(AsyncSession, WatchesImpersonator, dict[str, Any]):
    """The dict that Starlette expects, with the methods of AsyncSession."""

    # The scope of an undecided request. Starlette's router adds the endpoint to it.
    _undecided_scope: Scope | None = None
    _extension: "asyncio.TimerHandle | asyncio.Task[None] | None" = None
    _is_finishing = False  # Whether the middleware's commit has begun. Only data can then log in.

    def __init__(self, sessions: AsyncSessions) -> None:
        super().__init__(sessions)
        self.accessed = False
        self._cleared = False  # Whether `clear` has logged out, and that is not stored yet.

    def __reduce__(self) -> tuple[Any, ...]:
        """Copies and pickles of a session contain only its data."""
        return dict, (dict(self),)

    @property
    def data(self) -> Data:
        """The session itself. An attribute would be a reference cycle, which frees it late."""
        return self

    @data.setter
    def data(self, data: Data) -> None:
        if data is not self:
            super().clear()
            self.update(data)

    @property
    def user(self) -> str | None:
        if self._cleared:
            return self._sessions._user_in(self) or None
        return super().user

    @property
    def id(self) -> str | None:
        return None if self._cleared else super().id

    @property
    def cloakroom(self) -> AsyncCloakroom:
        """Returns a typed client with the middleware's connection, namespace and serializer."""
        return self._client

    def mark_accessed(self) -> None:
        """Marks the session as used. Starlette calls this method from version 1 on."""
        self.accessed = True

    # The session needs no modified flag, because even nested changes are detected.
    mark_modified = mark_accessed

    def clear(self) -> None:
        """Logs out by clearing the data, as in Starlette. The stored session ends at the next
        session operation or commit."""
        self._set_data({})
        self._cleared = True

    def pop(self, key: str, *default: Any) -> Any:
        """Removes a key. Removing the user's key logs out, even if that key is hidden because the
        request failed the device check."""
        finder = self._sessions._store.user_finder
        if self._core.refused_token and finder and key == finder.user:
            self._cleared = True
        return super().pop(key, *default)

    async def logout(self, *, keep_data: bool = False) -> None:  # type: ignore[override]
        if keep_data and not self._core.user and self._uses_login_key():
            # The session is anonymous on the server, so removing the key is enough to log out.
            self.pop(LOGIN_KEY, None)
            await self._store_user()
        await super().logout(keep_data=keep_data)

    def _await_endpoint(self, scope: Scope) -> None:
        """Nothing tells a middleware when the router has found the endpoint. So the response
        decides, or in a slow request a timer, when half of the session's time has passed."""
        def extend() -> None:
            self._decide()
            self._extension = asyncio.ensure_future(self._client._run(self._core.extend()))

        self._undecided_scope = scope
        left_s = self._core.due_within_s
        if left_s is not None:
            self._extension = asyncio.get_running_loop().call_later(left_s / 2, extend)

    def _decide(self) -> None:
        if (scope := self._undecided_scope) is not None:
            self._core.decide(activity_in(scope))
            self._undecided_scope = None

    async def _extend(self) -> None:
        """Sends the extension that the request still owes, if any."""
        self._decide()
        if isinstance(self._extension, asyncio.TimerHandle):
            self._extension.cancel()
        if self._core.due_within_s is not None:
            await self._client._run(self._core.extend())

    def _core_for_asking(self) -> RequestSession:
        if self._undecided_scope is not None and "endpoint" in self._undecided_scope:
            self._decide()
        return self._core

    async def _store_user(self) -> None:
        """Saves a logout that was made by changing the data. Raises if the change is a login."""
        if (self._cleared or self._sessions._user_in(self) != self._user_in_stored_data
                or self._changes_login_key()):
            await self._run(self._save_user())

    def _set_data(self, stored: Data) -> None:
        super()._set_data(stored)
        self._watch_reads()
        if self._core.socket_access and self.get(LOGIN_KEY) and not self._core.user:
            self._core.socket_access.has_login_in_data = True

    def _uses_login_key(self) -> bool:
        """Without the option `user`, the application may keep a login in LOGIN_KEY, in a session
        that the server considers anonymous."""
        return self._sessions._store.user_finder is None

    def _changes_login_key(self) -> bool:
        """Whether LOGIN_KEY has changed in a session that is already stored."""
        return (self._uses_login_key() and self._core.token is not None
                and self._core.changes_key(LOGIN_KEY, self))

    def _save_user(self) -> Plan[bool]:
        """Saves a login or logout made through the data. Returns whether the id changed."""
        core = self._core
        if self.get(LOGIN_KEY) and self._uses_login_key() and core.changes_key(LOGIN_KEY, self):
            core.ignore_request_cookie()  # This is a login, so even a late request may store it.
        if not self._changes_login_key():
            return (yield from super()._save_user())
        if not is_profile_of(self.get(LOGIN_KEY), core.user):
            core.allow_overwriting_updates()  # An update of the old profile must not undo this.
        if self.get(LOGIN_KEY):
            # Replace the id, so that an earlier cookie stays anonymous, as with Starlette's signed
            # cookies.
            was_visitor = not core.stored().get(LOGIN_KEY)
            yield from self._renew(has_grace=False)
            if was_visitor:
                yield from core.mark_anonymous_login()
        else:
            yield from self._save_without_login_key()
        return True

    def _save_without_login_key(self) -> Plan[None]:
        core = self._core
        try:
            if core.can_send_cookie:
                yield from self._renew(has_grace=False)
            else:
                yield from self._write_core_session(core.commit, core.shown_user, self._private)
        except NoSession:
            yield from core.log_out()  # A logout works even if the session has a newer id.
            self._drop()

    def _renew(self, has_grace: bool = True) -> Plan[None]:
        core = self._core
        has_login = self._uses_login_key() and bool(core.stored().get(LOGIN_KEY))
        renew = functools.partial(core.renew, has_grace=has_grace, has_login_in_data=has_login)
        return self._replace_id(renew, core.shown_user, self._private)

    async def _save_ordinary(self) -> bool:
        """Saves an ordinary request, whose response needs no cookie. Returns False for any other,
        which is left to `_finish`. So is a request that has called a method of the session."""
        core = self._core
        self._decide()
        if self._lock or self._cleared or self._device:
            return False
        if core.token and (self._sessions._user_in(self) != self._user_in_stored_data
                           or self._is_cookie_due(self._with_new_expiry(self._private))):
            return False
        changes = core.ordinary_changes(self, core.user)
        if changes is None or (LOGIN_KEY in changes and self._uses_login_key()):
            return False
        if changes:
            try:
                # Only the private fields matter for the lifetime.
                await super()._run(core.save_changes(changes, self._private))
            except NoSession:  # The rule "what has ended stays ended".
                self._set_data(core.stored())
                warn_of_dropped_save()
        core.end_headers()
        return True

    def _has_unsaved_changes(self) -> bool:
        """Usually false for a request without a session, and once the response has begun."""
        core = self._core
        if self._cleared or core.has_assigned_impersonator or (self._lock and self._lock.locked()):
            return True
        return core.has_changed(self._data_with(self._private)) if core.token else bool(self)

    async def _finish(self, *, extend_cookie: bool = False) -> Cookie | None:
        """Commits the session for the middleware. If another request has logged out meanwhile, the
        changes are dropped with a warning, and the response goes out without a cookie."""
        self._decide()
        self._is_finishing = True
        may_send_cookie = self._core.token and self._core.can_send_cookie
        try:
            if may_send_cookie or self._has_unsaved_changes():
                await self.commit(extend_cookie=extend_cookie)
        except NoSession:
            if self._core.socket_access:
                # If the session lives on under an id that this socket lacks, data has been lost.
                may_live_on = await self._run(self._core.socket_access.may_live_on())
                if may_live_on:
                    raise
            warn_of_dropped_save()
        await self._extend()
        self._core.end_headers()
        return self.cookie

    async def _run(self, plan: Plan[T]) -> T:
        return await super()._run(self._after_clearing(plan))

    def _after_clearing(self, plan: Plan[T]) -> Plan[T]:
        if self._cleared:
            yield from self._core.log_out(login_may_follow=bool(self) or not self._is_finishing)
            self._cleared = False
        return (yield from plan)
