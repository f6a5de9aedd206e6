"""The object behind `request.session`."""

import functools
from typing import Any

from .._calls import AsyncCloakroom
from .._codec import Data
from .._errors import NoSession, warn_of_dropped_save
from .._store import is_profile_of
from .._wire import Plan, T
from ..core import AsyncSession, AsyncSessions, Cookie

# The session key in which Starlette's guides store the logged-in user. The store reads the user
# from this key only if the `user` option selects it.
LOGIN_KEY = "user"


class Session(AsyncSession, dict[str, Any]):
    """The dict that Starlette expects, with the methods of AsyncSession."""

    def __init__(self, sessions: AsyncSessions) -> None:
        super().__init__(sessions)
        self.data = self
        self.accessed = self._cleared = False

    def __reduce__(self) -> tuple[Any, ...]:
        """Copies and pickles of a session contain only its data."""
        return dict, (dict(self),)

    @property
    def user(self) -> str | None:
        return (self._sessions._user_in(self) or None) if self._cleared else super().user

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
        self._show({})
        self._cleared = True

    def pop(self, key: str, *default: Any) -> Any:
        """Removes a key. Removing the user's key logs out, even if that key is hidden because the
        request failed the device check."""
        naming = self._sessions._store.user_finder
        self._cleared |= bool(self._core.refused_token and naming and key == naming.user)
        return super().pop(key, *default)

    async def logout(self, *, keep_data: bool = False) -> None:  # type: ignore[override]
        if keep_data and not self._core.user and not self._sessions._store.user_finder:
            # The session is anonymous on the server, so removing the key is enough to log out.
            self.pop(LOGIN_KEY, None)
            await self._store_user()
        await super().logout(keep_data=keep_data)

    async def _store_user(self) -> None:
        """Saves a logout that was made by changing the data. Raises if the change is a login."""
        if (self._cleared or self._sessions._user_in(self) != self._stored_user_in_data
                or self._changes_login_key()):
            await self._run(self._save_user())

    def _show(self, stored: Data) -> None:
        super()._show(stored)
        if self._core.socket_access and self.get(LOGIN_KEY) and not self._core.user:
            self._core.socket_access.has_login_in_data = True

    def _changes_login_key(self) -> bool:
        return (not self._sessions._store.user_finder and self._core.token is not None
                and self._core.changes_key(LOGIN_KEY, self))

    def _save_user(self) -> Plan[bool]:
        """Saves a login or logout made through the data. A login replaces the session id, so that
        an earlier cookie stays anonymous, as with Starlette's signed cookies."""
        core, has_login = self._core, bool(self.get(LOGIN_KEY))
        if has_login and not self._sessions._store.user_finder and core.changes_key(LOGIN_KEY, self):
            core.ignore_request_cookie()
        if not self._changes_login_key():
            return (yield from super()._save_user())
        is_logout = not has_login
        if not is_profile_of(self.get(LOGIN_KEY), core.user):
            core.seen_version, core.updated_keys = 0, frozenset()  # An update of the profile must not undo this.
        try:
            if is_logout and not self._core.can_send_cookie:
                yield from self._write(self._core.commit, self._core.user, self._private)
            else:
                yield from self._renew(has_grace=False)
        except NoSession:
            if not is_logout:
                raise
            yield from self._core.log_out()  # A logout works even if the session has a newer id.
            self._drop()
        return True

    def _renew(self, has_grace: bool = True) -> Plan[None]:
        core = self._core
        is_login = not self._sessions._store.user_finder and bool(core.stored().get(LOGIN_KEY))
        renew = functools.partial(core.renew, has_grace=has_grace, is_login=is_login)
        return self._replace_id(renew, core.user, self._private)

    async def _finish(self, extend_cookie: bool = False) -> Cookie | None:
        """Commits the session for the middleware. Discards the changes if the session has ended."""
        try:
            await self.commit(extend_cookie=extend_cookie)
        except NoSession:
            if self._core.socket_access is not None and await self._run(self._core.socket_access.may_live_on()):
                raise
            warn_of_dropped_save()
        self._core.end_headers()
        return self.cookie

    async def _run(self, plan: Plan[T]) -> T:
        def after_clearing() -> Plan[T]:
            if self._cleared:
                yield from self._core.log_out()
                self._cleared = False
            return (yield from plan)
        return await super()._run(after_clearing())
