"""The object behind `request.session`. Django's middleware ends a request with `save`, and
_login.py has what `auth.login` needs."""

import copy
import functools
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, NamedTuple

from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError
from django.contrib.sessions.exceptions import SessionInterrupted
from django.utils.module_loading import import_string

from .._activity import ORDINARY, PASSIVE
from .._binding import GUEST, DeviceCheck
from .._calls import Cloakroom
from .._checker import Audit
from .._codec import Data
from .._context import Context, shared
from .._core import RequestSession
from .._devices import Devices
from .._errors import Blocked, CookieNotSendable, NoSession, Revoked, SessionLimit
from .._history import PASSWORD_CHANGED, REPLACED_BY_LOGIN
from .._impersonation import WatchesImpersonator
from .._lifetimes import Lifetime
from .._ordinary import OrdinaryRequest
from .._state import SUPERSEDED
from .._timer import extend_in_time
from .._updates import register_session
from .._wire import P, Plan, T
from ._audit import audit
from ._callers import GET_USER, LOGIN, auth_caller
from ._data import native, refresh, usual_lifetime
from ._login import ENDED_MESSAGE, REFUSALS, Logins
from ._old import EXPIRY, storable
from ._refusals import raise_if_refusal
from ._requests import header_finder
from ._settings import configured, device_settings, meta_of, option
from ._visit import RequestState

_WHY_FLUSHED = {LOGIN: REPLACED_BY_LOGIN, GET_USER: PASSWORD_CHANGED}


def _async(method: Callable[Concatenate[Any, P], T]
           ) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Wraps a method as a coroutine that runs in a thread, like Django's async cache methods."""
    async def wrapper(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        result: T = await sync_to_async(getattr(self, method.__name__))(*args, **kwargs)
        return result
    return wrapper


class NewPassword(NamedTuple):
    """A user whose new password this request has saved."""

    user: Any
    database: str


class SessionStore(Devices, WatchesImpersonator, Logins):
    _core: OrdinaryRequest
    _new_password: NewPassword | None = None
    _async_caller = ""  # The `auth_caller` of an async method, while it runs in a thread.

    def __init__(self, session_key: str | None = None) -> None:
        if type(self) is SessionStore:
            # Bypass the base constructor, which imports the serializer on each call.
            self._session_key = session_key
            self.accessed = False
            self.modified = False
        else:
            super().__init__(session_key)
        self._cookie = self._session_key
        self._core = self._new_core()
        self._deleted: str | None = None  # The session's former key, once `delete` has been called.
        # Set by a login or `create`: the data to go back to if a server error follows.
        self._data_after_undo: Data | None = None
        register_session(self)

    @functools.cached_property
    def serializer(self) -> Any:
        return import_string(settings.SESSION_SERIALIZER)

    @property
    def _client(self) -> Cloakroom:  # type: ignore[override]
        """Looks up the client on each use, because storing it would break copying and pickling."""
        return configured()[0]

    @property
    def session_key(self) -> str | None:
        """The session key, or the key that a pending login will get. A request that drops its
        changes gets a key that is never stored, because applications expect one after a save."""
        core = self._core
        data = getattr(self, "_session_cache", {})
        awaits_new_key = core.token or self._visitors_data is not None
        has_pending_login = awaits_new_key and data and core.names_new_user(data)
        is_refused_socket = core.refused_token and not core.can_send_cookie
        drops_changes = not core.token and (core.is_known_late or is_refused_socket)
        if has_pending_login or drops_changes:
            return core.pending_token(data)
        return self._session_key

    def load(self) -> Data:
        key = self._session_key
        if key is None:
            return {}
        is_for_cache = self.accessed and not hasattr(self, "_session_cache")
        data = self._reload(key) if self._core.user else self._open(key)
        # An application that calls this itself gets a plain dict, which any library can read.
        return data if is_for_cache else data.copy()

    def _open(self, key: str) -> Data:
        data = self._client._run(self._core.open(key))
        self._extend_in_time()
        if self._core.token != key:
            self._session_key = self._core.token
        return native(data)

    def _extend_in_time(self) -> None:
        state = self._core.context
        if isinstance(state, RequestState) and state.awaits_save and not state.timer:
            state.timer = extend_in_time(self._core, self._client)

    def _reload(self, key: str) -> Data:
        """Reads a user's session again, and brings the cached data up to date."""
        core = self._core
        user = core.user
        before = native(core.stored())
        seen_version = core.seen_version
        updated_keys = core.updated_keys
        data = self._open(key)
        if core.user != user:
            # The user was logged out, and saving the old cached data would log them in again.
            self._session_cache = data
            return data
        cache = self._users_data()
        if not cache:
            return data
        has_conflict = refresh(cache, before, data)
        if has_conflict:
            # This request has changed a key, and then an update of all devices may have changed it
            # too. The unsaved change is the older one, so the save must not count as having seen
            # the update.
            core.seen_version = seen_version
            core.updated_keys = updated_keys
        return data

    def exists(self, session_key: str | None) -> bool:
        return self._peek(session_key).token is not None

    def _peek(self, session_key: str | None) -> RequestSession:
        """Reads a session into a core of its own, without extending it."""
        other = self._new_core()
        other.activity = PASSIVE
        if session_key:
            self._client._run(other.open(session_key))
        return other

    def create(self) -> None:
        self._core.require_cookie()
        self._store_deferred_login()
        self._run_device_check()
        self._get_session(no_load=True)
        # As in Django, `create` leaves the session of the request's cookie valid.
        if self._session_key and self._session_key == self._cookie:
            self._data_after_undo = {}
        self._session_key = None
        self.save()

    def save(self, must_create: bool = False) -> None:
        data = self._get_session(no_load=must_create)
        if must_create:
            if self.exists(self._session_key):
                raise CreateError
            return self.create()
        if self._deleted and self._deleted == self._session_key:
            raise UpdateError
        try:
            if not self._save_ordinary(storable(data)):
                self._complete_cycle()
                force = not self._take_fresh_login()
                self._write_django_session(functools.partial(self._core.commit, force=force))
        except NoSession as error:
            # Another request has logged out meanwhile, and nothing was stored. As with its own
            # engines, Django's middleware raises SessionInterrupted, which becomes status 400.
            raise UpdateError from error
        # The changes are stored, but another request has renewed the session key. Raising keeps the
        # middleware from overwriting the browser's new cookie. _hooks.py then drops the error.
        if self._core.state is SUPERSEDED:
            raise UpdateError

    def _save_ordinary(self, data: Data) -> bool:
        """Saves the changes of an ordinary request. Returns False for any other request, and for a
        save that only extends the session. Both are left to the long path."""
        core = self._core
        if self._session_key != core.token or self._visitors_data is not None:
            return False
        changes = core.ordinary_changes(data)
        if changes:
            self._client._run(core.save_changes(changes, data))
        return bool(changes)

    def delete(self, session_key: str | None = None) -> None:
        if session_key is None and self._core.guest_cookie:
            self._run_device_check()
        core = self._core
        key = self._session_key if session_key is None else session_key
        if key == core.token:
            self._client._run(core.log_out())
            self._deleted = key
        elif key:
            self._client._run(core.destroy(key))

    def flush(self) -> None:
        caller = self._async_caller or auth_caller()
        if caller == LOGIN and self._may_switch():
            self._flush_for_switch()
        else:
            self._end(_WHY_FLUSHED.get(caller))

    async def aflush(self) -> None:
        await self._in_thread(self.flush, auth_caller())

    async def acycle_key(self) -> None:
        await self._in_thread(self.cycle_key, auth_caller())

    async def _in_thread(self, method: Callable[[], None], caller: str) -> None:
        self._async_caller = caller
        try:
            await sync_to_async(method)()
        finally:
            self._async_caller = ""

    def _end(self, detail: str | None) -> None:
        """Ends the session. The history gets `detail` if Django, not the user, has logged out."""
        users_token = self._core.user and self._core.token
        self.delete()
        self._drop()
        if users_token and detail:
            self._client._run(self._core.store.explain(users_token, detail))

    def _continue_anonymously(self) -> None:
        """This request has ended its own login, so a save would fail. What the request has changed,
        such as a farewell message, goes into a new session."""
        core = self._core
        data = storable(self._session)
        if core.store.user_of(data) != core.shown_user:
            return  # Another login is about to replace the session.
        unsaved = {key: self[key] for key in data if core.changes_key(key, data)}
        core.has_ended = True
        self._drop()
        self.update(unsaved)

    def cycle_key(self) -> None:
        # `update_session_auth_hash` calls this after a password change, which is a login.
        if self._new_password and self._core.user:
            try:
                return self._reauth(may_revive=True)
            except (Blocked, Revoked, SessionLimit) as error:
                raise SessionInterrupted(ENDED_MESSAGE) from error
        caller = self._async_caller or auth_caller()
        if caller == LOGIN and self._may_defer_cycle():
            return self._defer_cycle()
        try:
            self._replace_key(self._core.renew)
        except CookieNotSendable:
            # Django also calls this when it finds a hash from a previous SECRET_KEY. That may
            # happen in a streamed body, and is no login, so the session key can stay.
            if caller != GET_USER:
                raise

    def _may_defer_cycle(self) -> bool:
        """A subclass that overrides `cycle_key` may need the new key at once."""
        is_usual = self.cycle_key.__module__ == self.acycle_key.__module__ == __name__
        return is_usual and not self._opened().user and self._core.can_send_cookie

    def reauth(self) -> None:
        """Logs the same user in again, as after a second factor. The old key ends at once. Raises
        like a login, and SessionInterrupted if there is no session or its login has ended."""
        self._reauth(may_revive=False)

    def _reauth(self, may_revive: bool) -> None:
        self._record_own_meta()
        self._replace_key(functools.partial(self._core.reauth, may_revive=may_revive))

    def _replace_key(self, operation: Callable[[Data], Plan[None]]) -> None:
        try:
            self._write_django_session(operation, revert=True)
        except NoSession as error:
            raise SessionInterrupted(ENDED_MESSAGE) from error
        self.modified = True

    def is_empty(self) -> bool:
        # Whether Django should delete the cookie. The cookie of an ended session is kept, because
        # `why_ended` needs it, and because another request may have set a newer cookie.
        if not super().is_empty():
            return False
        return bool(self.modified or settings.SESSION_SAVE_EVERY_REQUEST or not self._cookie)

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because the server removes expired sessions itself."""

    def increment(self, key: str, by: int = 1) -> int:
        """Atomically adds to an integer on the server, so that no concurrent increment is lost."""
        self._complete_cycle()
        try:
            self._write_django_session(self._core.commit)
            value = self._client._run(self._core.increment(key, by))
            self[key] = value
        except NoSession as error:
            raise SessionInterrupted(ENDED_MESSAGE) from error
        return value

    # Async variants. From Django 5.1 on, the base class adds load, exists, create, save and delete.
    areauth = _async(reauth)
    aincrement = _async(increment)
    abegin_login = _async(Devices.begin_login)
    aends_in = _async(Devices.ends_in)
    adevices = _async(Devices.devices)
    aend_device = _async(Devices.end_device)
    aend_other_devices = _async(Devices.end_other_devices)
    aend_all_devices = _async(Devices.end_all_devices)
    aupdate_all_devices = _async(Devices.update_all_devices)
    aended_devices = _async(Devices.ended_devices)
    awhy_ended = _async(Devices.why_ended)

    def _new_core(self) -> OrdinaryRequest:
        _, store, take_over = configured()
        # Prefer a plain function: a bound method would put each session in a reference cycle.
        is_usual = (self.get_expiry_age.__module__ == self.get_session_cookie_age.__module__
                    == SessionBase.__module__)
        return OrdinaryRequest(store, usual_lifetime if is_usual else self._own_lifetime,
                               reads_prolong=settings.SESSION_SAVE_EVERY_REQUEST,
                               take_over=take_over, context=shared() or Context())

    def _record_meta(self, request: Any) -> None:
        self._core.meta = meta_of(request)

    def _record_own_meta(self) -> None:
        """Describes the current request's device, unless this is another browser's session."""
        state = self._core.context
        if isinstance(state, RequestState) and getattr(state.request, "session", None) is self:
            self._record_meta(state.request)

    def _leaves_cookie(self) -> bool:
        """Whether the browser's cookie must stay as it is, because it may be a newer one."""
        return self._core.token is None and not self._core.has_ended

    def _apply_client_options(self, request: Any) -> None:
        """Applies the options that depend on the client: BEARER, and those for devices."""
        if option("BEARER") and not self.is_bearer:
            name = settings.SESSION_COOKIE_NAME
            self._core.detect_bearer(header_finder(request),
                                     *map(request.COOKIES.get, (name, name + GUEST)))
            if self.is_bearer:
                self._use_cookie(self._core.bearer or None)
        if options := device_settings():
            if options.records_addresses:
                self._record_meta(request)
            self._device = DeviceCheck(options, self._core, request.COOKIES, header_finder(request),
                                       request.META.get("SCRIPT_NAME", ""))
            if self._core.is_guest:
                self._use_cookie(self._core.guest_cookie)

    def _use_cookie(self, value: str | None) -> None:
        """Takes the session key from somewhere else than Django's cookie."""
        self._cookie = value
        self._session_key = value

    def _run_device_check(self) -> None:
        """Runs the device check, for calls that would not otherwise load the session."""
        if self._device and not self._core.token:
            self.load()

    def _own_lifetime(self, data: Data) -> Lifetime:
        if isinstance(data.get(EXPIRY), str):
            return usual_lifetime(data)
        # Use a copy of the session, since a subclass may read the data to choose the expiry age.
        probe = copy.copy(self)
        probe._session_cache = data
        return int(probe.get_expiry_age())

    def _write_django_session(self, operation: Callable[[Data], Plan[None]], *,
                              revert: bool = False) -> None:
        """Runs a write. A refused login discards the unsaved changes. With `revert`, any failure
        does, so that they are not stored under the old session key."""
        self._store_deferred_login()
        core = self._opened()
        data = storable(self._session)
        if not core.meta and core.names_new_user(data):  # A login without `auth.login`.
            self._record_own_meta()
        old_token = core.token
        old_user = core.user
        anonymous_data = self._visitors_data
        self._visitors_data = None
        if anonymous_data is None:
            anonymous_data = core.stored() if not old_user and core.names_new_user(data) else {}
        self._apply_password_check(data)
        try:
            self._client._run(operation(data))
            core.store.copy_impersonator(data, self._session)
        except Exception as error:
            if revert or isinstance(error, REFUSALS):
                self._session_cache = native(core.stored())
            raise_if_refusal(error)
            raise
        finally:
            # Even a write that fails may have got as far as a new token or a login.
            if core.token != old_token:
                self._session_key = core.token
                self.modified = True
            has_logged_in = core.user not in ("", old_user)
            if has_logged_in and self._data_after_undo is None:
                self._data_after_undo = anonymous_data

    def _apply_password_check(self, data: Data) -> None:
        state = self._core.context
        if isinstance(state, RequestState) and state.valid_passwords:
            state.apply_password_check(data.get(auth.SESSION_KEY), self._core.store.user_of(data))

    def _opened(self) -> RequestSession:
        """Returns the core, after matching it with Django's session key."""
        self._get_session()
        if self._session_key is None and self._core.token is not None:
            # `create` or the application has removed the key, to save the data as a new session.
            self._core.fork()
        elif self._session_key not in (self._core.token, self._deleted):
            self.load()  # The session may not be loaded yet, as `clear` only sets the cache.
        return self._core

    def _store_login(self) -> None:
        if self._opened().names_new_user(self._session) and not self._core.is_login_deferred:
            self._login()
        self._store_deferred_login()

    def _core_for_asking(self) -> RequestSession:
        is_unread = not hasattr(self, "_session_cache")
        if is_unread and self._core.activity is ORDINARY:
            return self._peek(self._session_key)
        return self._opened()

    def _audit(self) -> Audit | None:
        return audit

    def _users_data(self) -> Data | None:
        data: Data = getattr(self, "_session_cache", {})
        return data if self._core.store.user_of(data) == self._core.shown_user else None

    def _drop(self) -> None:
        self.clear()
        self._core.drop()
        self._session_key = None
        self._data_after_undo = None
        self._is_flush_pending = False
        self._visitors_data = None
