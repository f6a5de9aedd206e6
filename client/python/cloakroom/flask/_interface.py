"""Opens the session of a request, saves it, and sets its cookies."""

import functools
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, NoReturn

import flask
from flask import Flask, Request, Response, after_this_request, has_request_context
from flask.sessions import SessionInterface, SessionMixin, session_json_serializer

from .. import _activity
from .._activity import ORDINARY, PASSIVE, UNDECIDED, Activity, checked_predicate
from .._bearer import checked, with_token
from .._binding import GUEST, DeviceCheck, DeviceOptions, device_options
from .._calls import Cloakroom
from .._cookies import made_private, needs_secure
from .._devices import device_meta
from .._errors import REFUSED_LOGINS, NoSession, RefreshPending, warn_of_dropped_save
from .._format import EXPIRES
from .._history import Label, checked_label
from .._impersonation import Impersonator, checked_impersonator
from .._migration import TakeOver, check_not_removed, take_over_options
from .._ordinary import OrdinaryRequest
from .._presented import PresentedTokens
from .._socket_access import SocketAccess
from .._state import SUPERSEDED, UNKNOWN
from .._store import FindUser, Store
from .._updates import Rules
from .._wire import Client
from ._device import ANSWER, PENDING, contents, intercept_requests, is_socket
from ._json import codec
from ._login import SOCKET_SESSION, RememberMe, label_in, remember_me_of
from ._old import FlaskSessionKeys
from ._passive import await_view
from ._refusals import handle_refusals, replace_page
from ._session import REMEMBER, CloakroomSession, lifetime

# Flask-SocketIO opens the session for each event, always with the environ of the handshake.
_SOCKET_ACCESS = "cloakroom.socket_access"
_RESERVED = "_user_id", "_id", "_permanent", "_remember", REMEMBER
# The methods that sites override, so that a request does not extend a session of Flask-Session.
_SAVE_METHODS = "save_session", "should_set_cookie", "should_set_storage"


def _reads_prolong() -> bool:
    """Whether reading a session extends it. Returns False without an app context, so that
    `set_session` deletes any stored expiry time."""
    return flask.has_app_context() and flask.current_app.config["SESSION_REFRESH_EACH_REQUEST"]


def _secret_key() -> str | bytes | None:
    return flask.current_app.secret_key if flask.has_app_context() else None


def _vary(response: Response, names: list[str]) -> None:
    if response.headers.getlist("Vary"):
        response.vary.update(names)
    else:  # Adding the header directly is several times faster than `response.vary`.
        response.headers.add("Vary", ", ".join(names))


def _replace_headers(response: Response, headers: list[tuple[str, str]]) -> None:
    response.headers.clear()
    response.headers.extend(headers)


class CloakroomInterface(SessionInterface):
    """Keeps the sessions of an application in `namespace`.

    user              the key of the session that names the user, or a function of the session
    meta              a function of the request that gives the meta of a device
    serializer        has `dumps` and `loads` for each value
    remember_cookie   lets Flask-Login's second cookie log users in, though no logout can end it
    skip              a function of the request that tells whether it needs no session
    bind_to_device    binds logins to a key in the browser: True, or a dict with any of
                      `report_only`, `max_age`, `path`, `cookie` and `allowed_refresh_initiators`
    record_addresses  lets a session keep the recent values of the meta `ip`
    bearer            lets clients other than browsers exchange the id in headers
    impersonator      the key of the session that names an employee while he acts as its user, or a
                      pair of that key and a function that turns its value into his id
    passive           a function of the request that tells whether it is passive
    label             what operators see beside a user's id: an attribute or a function of
                      Flask-Login's user, or else a key or a function of the session
    take_over         migrates the sessions of Flask-Session: `since` is the time of the switch, and
                      `keep` leaves their keys to old workers
    """

    def __init__(self, client: Client, namespace: str = "flask", *, user: FindUser = "_user_id",
                 meta: Callable[[Request], Mapping[str, str]] | None = None,
                 serializer: Any = session_json_serializer, remember_cookie: bool = False,
                 skip: Callable[[Request], object] | None = None,
                 bind_to_device: bool | Mapping[str, Any] = False, record_addresses: bool = False,
                 bearer: bool = False, take_over: Mapping[str, Any] | None = None,
                 impersonator: Impersonator | None = None,
                 passive: Callable[[Request], object] | None = None,
                 label: Label | None = None, **unknown: NoReturn) -> None:
        for name in unknown:
            check_not_removed(name, "take_over")
        if unknown:
            raise TypeError(f"CloakroomInterface has no option {min(unknown)}")
        self.cloakroom = Cloakroom(client, namespace)
        self._meta = meta or (lambda request: device_meta(request.environ))
        self._remember_cookie = remember_cookie
        self._skip = skip
        self._passive = checked_predicate(passive)
        # Whether only the save can tell that a request is ordinary.
        self._may_skip_save = any(getattr(type(self), name) is not getattr(CloakroomInterface, name)
                                  for name in _SAVE_METHODS)
        self._accepts_bearer = checked(bearer)
        self._id_headers = ["Cookie", "Authorization"] if bearer else ["Cookie"]
        self._switched_at, self._keep_old = take_over_options(take_over)
        key, find_employee = checked_impersonator(impersonator, [user, *_RESERVED])
        self._store = Store(namespace, user, codec(serializer), _secret_key, [EXPIRES],
                            framework_keys=[*_RESERVED, "_fresh"], impersonator=key,
                            find_employee=find_employee,
                            label=functools.partial(label_in, checked_label(label)))
        self.cloakroom._rules = Rules(self._store, _RESERVED, reads_prolong=_reads_prolong)
        self._device_options = device_options(bind_to_device, record_addresses)
        if bind_to_device is not False:
            intercept_requests()

    def open_session(self, app: Flask, request: Request) -> CloakroomSession:
        name = self.get_cookie_name(app)
        core = self._new_core(app, request)
        handle_refusals(app)
        if name.startswith("__"):
            self._flags(app)  # Validate the cookie's flags before a login can replace the id.
        if self._accepts_bearer:
            core.detect_bearer(request.headers.get,
                               *map(request.cookies.get, (name, name + GUEST)))
        device = None
        if self._device_options:
            device = self._check_device(app, request, core, self._device_options)
        session = self._read_session(app, request, core, request.cookies.get(name))
        session._device = device
        if core.activity is UNDECIDED:
            await_view(request, core, self.cloakroom, self._may_skip_save)
        if core.socket_access:
            setattr(request, SOCKET_SESSION, session)
        if hasattr(app, "login_manager") and has_request_context():
            session._remember_me = RememberMe(session, f"{name}_fresh", self._remember_cookie,
                                              self._switched_at)
            after_this_request(session._remember_me.before_response)
            # What RememberMe has read and adjusted so far is no use by the application.
            session.modified = False
            session.accessed = False
        return session

    def _new_core(self, app: Flask, request: Request) -> OrdinaryRequest:
        take_over = None
        if self._switched_at:
            old = FlaskSessionKeys(self.cloakroom.client, app.config)
            take_over = TakeOver(old, self._switched_at, self._keep_old)
        core = OrdinaryRequest(self._store, functools.partial(lifetime, app), take_over=take_over,
                               reads_prolong=app.config["SESSION_REFRESH_EACH_REQUEST"])
        core.meta = self._meta(request)
        core.activity = self._activity(request)
        return core

    def _activity(self, request: Request) -> Activity:
        if self._passive and self._passive(request):
            return PASSIVE
        return UNDECIDED if _activity.has_passive_views or self._may_skip_save else ORDINARY

    def _read_session(self, app: Flask, request: Request, core: OrdinaryRequest,
                      cookie: str | None) -> CloakroomSession:
        cookie = core.presented_id(cookie)
        is_device_proof = ANSWER in request.environ
        if is_device_proof or (self._skip and self._skip(request)):
            cookie = None
            core.is_skipped = True
            core.can_send_cookie = False
        elif is_socket(request):
            access = SocketAccess(self._store)
            core.socket_access = request.environ.setdefault(_SOCKET_ACCESS, access)
            core.can_send_cookie = False
        elif request.method == "GET" and request.environ.get("HTTP_ACCEPT") == "text/event-stream":
            # Treat an EventSource like a socket, because its reconnects are not user activity.
            core.socket_access = SocketAccess(self._store)
        core.request_cookie = cookie
        core.form = request.method, request.path
        core.find_header = request.headers.get
        try:
            return CloakroomSession(app, request, self.cloakroom, core, cookie)
        except RefreshPending as error:
            if not core.can_send_cookie:
                raise
            # Flask's error page needs a session, so open an empty one, and raise before the view.
            request.environ[PENDING] = error
            core.is_skipped = True
            return CloakroomSession(app, request, self.cloakroom, core, cookie=None)

    def regenerate(self, session: CloakroomSession) -> None:
        """Flask-Session's name for `session.renew()`."""
        session.renew()

    def should_set_storage(self, app: Flask, session: SessionMixin) -> bool:
        """As in Flask-Session, a subclass can return False for a request that is no activity."""
        return bool(session.modified or app.config["SESSION_REFRESH_EACH_REQUEST"])

    def _declines_extension(self, app: Flask, session: SessionMixin) -> bool:
        """Whether a subclass refuses an extension that this class would make."""
        base = CloakroomInterface
        return any(getattr(base, name)(self, app, session) and not getattr(self, name)(app, session)
                   for name in ("should_set_cookie", "should_set_storage"))

    def get_expiration_time(self, app: Flask, session: SessionMixin) -> datetime | None:
        if not session.permanent and REMEMBER not in session:
            return None
        return datetime.now(UTC) + timedelta(seconds=lifetime(app, session))

    def save_session(self, app: Flask, session: SessionMixin, response: Response) -> None:
        if not isinstance(session, CloakroomSession):
            # There is nothing to save if open_session failed.
            return
        if session.accessed or session.modified:
            _vary(response, self._id_headers)
        session._response = response
        core = session._core
        if core.activity is UNDECIDED:
            core.decide(PASSIVE if self._declines_extension(app, session) else ORDINARY)
        if not session._save_ordinary():
            self._save_and_send_id(app, session, response)
        core.end_headers()

    def _save_and_send_id(self, app: Flask, session: CloakroomSession, response: Response) -> None:
        try:
            if not session._stays_passive():
                self._save(app, session)
        except REFUSED_LOGINS as refusal:
            if session._core.socket_access or not has_request_context():
                raise
            replace_page(app, response, refusal)
        finally:  # Even after an error, the id may have changed, or be unknown after a lost reply.
            self._send_id(app, session, response)

    def _save(self, app: Flask, session: CloakroomSession) -> None:
        core = session._core
        # Flask saves even after an unhandled error, unlike Django and the ASGI middleware. After a
        # lost reply, that save could repeat the failed login, or go to an id that is gone.
        has_failed = core.state is UNKNOWN or PENDING in session._request.environ
        try:
            session._store_deferred_login()
            if core.must_end_copies:
                self.cloakroom._run(core.end_copies(session))
            if session._is_worth_storing() and not has_failed:
                force = session.modified and not app.config["SESSION_REFRESH_EACH_REQUEST"]
                session._commit(force=force, is_unassigned=session._is_unassigned)
            if core.due_within_s is not None:
                self.cloakroom._run(core.extend())
            if core.has_two_ids:
                self.cloakroom._run(core.settle_cookie())
        except NoSession:
            # Another request has logged out, or logged in under a new id. The changes are dropped,
            # and the response goes out as the view has made it, without a new session cookie.
            if core.socket_access:
                # If the session lives on under an id that this socket lacks, data has been lost.
                may_live_on = self.cloakroom._run(core.socket_access.may_live_on())
                if may_live_on:
                    raise
            warn_of_dropped_save()

    def _send_id(self, app: Flask, session: CloakroomSession, response: Response) -> None:
        if session.is_bearer:
            if token := session._core.new_bearer:
                _replace_headers(response, with_token(response.headers.items(), token))
        elif session._core.state is not SUPERSEDED:
            self._send_cookies(app, session, response)

    def _check_device(self, app: Flask, request: Request,
                      core: OrdinaryRequest, options: DeviceOptions) -> DeviceCheck:
        options = options.for_session_cookie(self.get_cookie_name(app), self._flags(app))
        device = DeviceCheck(options, core, request.cookies, request.headers.get,
                             request.script_root)
        if options.binds:
            PresentedTokens(self._store.namespace, options.checks(request.cookies),
                            lambda: contents(app))
        if device.is_proof(request.method, request.path, request.headers.get):
            status, headers, body = self.cloakroom._run(
                device.answer(request.headers.get, request.query_string.decode("latin-1")))
            request.environ[ANSWER] = app.response_class(body, status, headers)
        return device

    def _send_cookies(self, app: Flask, session: CloakroomSession, response: Response) -> None:
        remember_me = remember_me_of(session)
        fresh_cookie = remember_me.new_fresh_cookie() if remember_me else None
        if remember_me and fresh_cookie:
            response.set_cookie(remember_me.fresh_cookie_name, fresh_cookie, **self._flags(app))
        device_headers = []
        if session._device:
            device_headers = self.cloakroom._run(session._device.headers())
        has_changed_cookie = self._set_session_cookie(app, session, response)
        if has_changed_cookie or fresh_cookie or device_headers:
            _vary(response, self._id_headers)
            _replace_headers(response, made_private([*response.headers.items(), *device_headers]))

    def _set_session_cookie(self, app: Flask, session: CloakroomSession,
                            response: Response) -> bool:
        """Sets, extends or deletes the session cookie if need be, and returns whether it has."""
        core = session._core
        value = core.new_cookie
        if not value and session._expires != session._sent_expires:
            value = core.token
        if value:
            name = self.get_cookie_name(app)
            response.set_cookie(name + GUEST if core.is_guest else name, value,
                                expires=session._expires, **self._flags(app))
            return True
        if core.should_delete_cookie and session._cookie:
            response.delete_cookie(self.get_cookie_name(app), **self._flags(app))
            return True
        return False

    def _flags(self, app: Flask) -> dict[str, Any]:
        flags: dict[str, Any] = {
            "domain": self.get_cookie_domain(app), "path": self.get_cookie_path(app),
            "secure": self.get_cookie_secure(app), "httponly": self.get_cookie_httponly(app),
            "samesite": self.get_cookie_samesite(app)}
        if app.config.get("SESSION_COOKIE_PARTITIONED"):
            flags["partitioned"] = True
        flags["secure"] = needs_secure(self.get_cookie_name(app), flags) or flags["secure"]
        return flags
