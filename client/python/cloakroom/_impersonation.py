"""Stores a *switch*, with which an employee begins or ceases to act as a customer: the rule "an
impersonated session stays the impersonator's".

The session's `user` stays the employee, and its meta says whom the application sees. The key of the
option `impersonator` only tells a switch from a login:

- The request has assigned the key, and the data names a user: he enters.
- The key is gone, and the data names the employee again: he leaves.
- The request has only read the key, as a site must before it lets him switch, and the data names a
  customer: this is a *doubtful switch*, because it may also be her own login. Unless the request
  announces a login, the session stays his, but loses the key.
- Any other change of the user is a login or logout, and removes the key.

Plugins assign their key after the framework's login. So if the option has a function, a login over
another user's session is *deferred*: the adapter stores it with the next save.
"""

import contextlib
import functools
import inspect
from collections.abc import Collection
from typing import Any

from ._codec import Data
from ._errors import Blocked, NoSession, Replaced, Revoked, SessionLimit, UserMismatch, log
from ._format import PRIVATE
from ._lazy import lazy_copy
from ._login import Login
from ._replies import ACTING_AS, named
from ._store import FindEmployee, is_blank
from ._wire import Plan, paired

Impersonator = str | tuple[str, FindEmployee]  # The option `impersonator`.


class Impersonation(Login):
    """The part of a request's session that begins and ends impersonations."""

    has_assigned_impersonator = False  # Whether the request has set the key, even to its old value.
    has_read_impersonator = False  # Whether the application has read the key on a customer's pages.
    has_announced_login = False  # Whether it has called `begin_login` or `reauth`.
    is_login_deferred = False

    def log_out(self, keep: Data | None = None) -> Plan[None]:
        raise NotImplementedError

    @property
    def returning_user(self) -> str:
        """The employee who can return to his own login, or ""."""
        return self.user if self.acting_as else self._foreign_impersonator()

    def _foreign_impersonator(self) -> str:
        """A session may store an impersonation as the customer's own login, as one from another
        store does. Returns the employee of such a session, or ""."""
        keys = self.store.impersonator_keys
        if self.acting_as or self._saved.fields.keys().isdisjoint(keys):
            return ""
        employee = self.store.impersonator_of(self.stored(), keys)
        return "" if employee == self.user else employee

    def changes_impersonator(self, data: Data) -> bool:
        key = self.store.impersonator
        return key is not None and (self.has_assigned_impersonator or self.changes_key(key, data))

    def is_doubtful_switch(self, data: Data) -> bool:
        """Whether a login of the data's user would be one."""
        if not self.has_read_impersonator or self.has_announced_login or not self.acting_as:
            return False
        return (self.store.impersonator in data and not self.changes_impersonator(data)
                and self.store.user_of(data) != self.user)

    @property
    def may_defer_login(self) -> bool:
        return bool(self.store.find_employee and self.user and self.can_send_cookie)

    def defer_login(self, data: Data) -> bool:
        """Defers the login in the data if the key may still follow, and returns whether it has."""
        user = self.store.user_of(data)
        is_own_session = user == self.user == self.shown_user
        self.is_login_deferred = self.may_defer_login and user != "" and not is_own_session
        if self.is_login_deferred:
            self.count_as_activity()
        return self.is_login_deferred

    def _entering_user(self, data: Data) -> str:
        """Returns the employee whom the data names for a new impersonation, or ""."""
        key = self.store.impersonator
        if key is None or key not in data:
            return ""
        if self.changes_impersonator(data):
            return self.store.impersonator_of(data, [key])
        if self.acting_as or self.store.find_employee:
            return ""
        # A save may have stored the key before the application has changed the user.
        return self.user if self.store.impersonator_of(data, [key]) == self.user else ""

    def names_switch(self, data: Data, *, is_login: bool = False) -> bool:
        """Whether saving the data would be a switch.

        is_login  the framework has logged the data's user in, even if that is the same one
        """
        key = self.store.impersonator
        user = self.store.user_of(data) if key else ""
        if key is None or not user:
            return False
        if self.acting_as:
            data = lazy_copy(data)  # The store's own reads must not reach WatchesReads.
        has_changed_user = is_login or user != self._saved.user_in_data
        if self.is_doubtful_switch(data):
            return has_changed_user
        if employee := self._entering_user(data):
            return has_changed_user or employee != self.user
        is_gone = is_blank(data.get(key)) or self.changes_impersonator(data)
        return has_changed_user and is_gone and user == self.returning_user

    def pending_token(self, data: Data) -> str:
        """Returns the token that the data will get when it is saved with a new user."""
        user = self.store.user_of(data)
        if self.user and self.names_switch(data):
            return self._switch_token(user)
        return self.next_token(user)

    def change_user(self, data: Data) -> Plan[None]:
        """Stores the user that the data names, as a switch or a login."""
        if self.names_switch(data, is_login=True):
            return self.switch_user(data)
        return self.login(self.store.user_of(data), data)

    def switch_user(self, data: Data, *, replaces_data: bool = False) -> Plan[None]:
        """Shows the application the data's user from now on, under a new token with no grace
        period. Raises NoSession unless the employee's session is live.

        replaces_data  the framework has emptied the session, so what other requests have stored
                       meanwhile must not reach the other user either
        """
        self.require_cookie()
        if not self.user:
            raise NoSession("NOSESSION an impersonation needs the impersonator's own login")
        user = self.store.user_of(data)
        employee = self._entering_user(data)
        if employee not in ("", self.user, self.acting_as):
            yield from self._refuse_impersonator()
        if not employee and self._foreign_impersonator():
            yield from self._leave_customers_login(user, data)
            return
        if user == self.user:
            self.store.copy_impersonator({}, data)
        elif employee and employee != self.user:
            self.store.copy_impersonator(self.stored(), data)  # The first employee stays.
        elif self.is_doubtful_switch(data):
            self.store.copy_impersonator({}, data)  # Whoever has logged in must not become him.
            log().warning("A login during an impersonation may be a switch, so the session stays "
                          "the impersonator's, without a way back. Assign his key in a switch, and "
                          "call begin_login() in a login")
        leftovers = (yield from self._stored_keys()) - data.keys() if replaces_data else set()
        yield from self._rotate_to(user, data, leftovers)

    def _refuse_impersonator(self) -> Plan[None]:
        """The key names somebody else than the session's user. If it was set too late, the request
        has already logged the customer in, and that login must not stay."""
        if self.has_logged_in:
            yield from self.log_out()
        raise UserMismatch(f"USERMISMATCH the key {self.store.impersonator!r} must name the "
                           "session's user. Set it before you log the other user in")

    def _stored_keys(self) -> Plan[set[str]]:
        """Returns the application's keys as they are stored now, and lets a write remove them."""
        self.allow_overwriting_updates()
        with contextlib.suppress(Replaced):
            found = yield from self._peek()
            return named(found.get("fields", ())).keys() - PRIVATE
        return set()

    def _rotate_to(self, user: str, data: Data, leftovers: set[str]) -> Plan[None]:
        acting_as = "" if user == self.user else user
        new = self._snapshot(data)
        old_lifetime = self._saved.lifetime
        yield from self._fetch_secrets(self.user, filter(None, [self.token]))
        token = self._switch_token(user)
        meta = {ACTING_AS: acting_as} if acting_as or ACTING_AS in self._login_meta_names else {}
        rotate = self._repeatable_rotation(
            token, new, {}, "GRACE", 0, *self._timeouts(self.user, new.lifetime),
            *paired("META", meta), also_remove=leftovers)
        yield from self._rotate(token, self.user, new, rotate())
        self._record_meta(meta)
        self.has_assigned_impersonator = False
        if new.lifetime != old_lifetime:
            yield from self._fit_lifetime()

    def _switch_token(self, user: str) -> str:
        """Both requests of a double click derive the same token. The server then confirms the
        second rotation as a repeat of the first, so the browser may keep either reply."""
        secret = self.token and self._secret_of(self.token)
        if not secret or not self.token:
            return self.random_token(self.user)
        return self.store.tokens.derived(self.user, secret, self.store.namespace, self.token,
                                         ACTING_AS, user)

    def _leave_customers_login(self, user: str, data: Data) -> Plan[None]:
        """The employee has no session to return to, and needs a login. It is dated at the start of
        the impersonation, so that any revocation since then refuses it."""
        found = yield from self._read("NODATA", "NOTOUCH")
        self.auth_at = found["auth_at"]
        try:
            yield from self.login(user, data)
        except (Blocked, Revoked, SessionLimit):
            yield from self.log_out()
            raise
        finally:
            self.auth_at = None


class WatchesImpersonator:
    """A base for a framework's session object. It notices an assignment that leaves the key's value
    as it is, with which an employee goes from one customer to the next."""

    _core: Any

    def __setitem__(self, key: str, value: Any) -> None:
        self._note_assignment(key)
        super().__setitem__(key, value)  # type: ignore[misc]

    def setdefault(self, key: str, *args: Any, **kwargs: Any) -> Any:
        self._note_assignment(key)
        return super().setdefault(key, *args, **kwargs)  # type: ignore[misc]

    def _note_assignment(self, key: str) -> None:
        if key == self._core.store.impersonator and key is not None:
            self._core.has_assigned_impersonator = True

    def _watch_reads(self) -> None:
        """Mixes WatchesReads into an impersonated session. All others keep their faster reads."""
        core = self._core
        if core.acting_as and core.store.impersonator and not isinstance(self, WatchesReads):
            base: type = type(self)
            self.__class__ = _watching_reads(base)


class WatchesReads:
    """A mixin for a session object that notices when the application looks the employee up."""

    _core: Any

    def __contains__(self, key: object) -> Any:
        return self._reading(key).__contains__(key)

    def __getitem__(self, key: str) -> Any:
        return self._reading(key).__getitem__(key)

    def get(self, key: str, *args: Any, **kwargs: Any) -> Any:
        return self._reading(key).get(key, *args, **kwargs)

    @property
    def impersonator(self) -> Any:
        return self._reading(self._core.store.impersonator).impersonator

    def _reading(self, key: object) -> Any:
        if key == self._core.store.impersonator:
            self._core.has_read_impersonator = True
        return super()


@functools.cache
def _watching_reads(base: type) -> Any:
    return type(base.__name__, (WatchesReads, base), {})


def checked_impersonator(option: object, reserved: Collection[object],
                         name: str = "impersonator") -> tuple[str | None, FindEmployee | None]:
    """Validates the option `impersonator`, and returns its key and its function."""
    if option is None:
        return None, None
    key, find = option, None
    if isinstance(option, tuple | list) and len(option) == 2 and callable(option[1]):
        key, find = option
    if not (isinstance(key, str) and key):
        raise TypeError(f"{name} must be the name of a session key, or a pair of that name and a "
                        f"function of the key's value, not {option!r}")
    if inspect.iscoroutinefunction(find):
        raise TypeError(f"The function of {name} cannot be async")
    if key in reserved or key in PRIVATE:
        raise ValueError(f"{name} cannot be the key {key!r}, which has another purpose")
    return key, find
