"""Passes on request details that Django hides from session engines: which device sent the request,
when a user logs in, and whether a cookie reaches the browser. Sessions of other engines pass
through unchanged."""

import contextlib
from typing import Any

from django.conf import settings
from django.contrib import auth
from django.contrib.sessions import middleware
from django.contrib.sessions.exceptions import SessionInterrupted
from django.core.handlers.exception import response_for_exception
from django.http.response import HttpResponseBase
from django.utils.cache import patch_cache_control, patch_vary_headers

from .._bearer import with_token
from .._binding import GUEST, DeviceCheck
from .._errors import Error, RefreshPending
from .._history import label_of
from .._redis_py import CLIENT_ERRORS
from .._state import LOGGED_IN, SUPERSEDED
from . import _accounts, _passive  # noqa: F401
from ._passwords import keep_later_hash
from ._requests import add_headers, header_finder, response_with
from ._session import SessionStore
from ._settings import has_request_options, option


class SessionMiddleware(middleware.SessionMiddleware):  # type: ignore[misc]
    """Replaces Django's middleware, to record device metadata for anonymous sessions too."""

    def process_request(self, request: Any) -> Any:
        answer = super().process_request(request)
        if isinstance(request.session, SessionStore):
            request.session._record_meta(request)
        return answer


def _form_token(request: Any) -> str:
    """Django's login form starts no session, but each page that shows it masks the CSRF secret with
    a new random value. A script may send a constant as both the field and the cookie."""
    field = vars(request).get("_post", {}).get("csrfmiddlewaretoken")
    secret = getattr(request, "COOKIES", {}).get(settings.CSRF_COOKIE_NAME)
    return f"{secret} {field}" if field and secret and field != secret else ""


def _store_login(request: Any = None, user: Any = None, **_: Any) -> None:
    """Saves the login within `auth.login`, where the view can still catch a refusal. Token logins
    send the signal too, but leave the session unmodified."""
    session = getattr(request, "session", None)
    if not isinstance(session, SessionStore) or not session.modified:
        return
    session._record_meta(request)
    session._core.form_token = _form_token(request)
    if not getattr(request, "resolver_match", None):  # A middleware's login is an automatic one.
        session._core.mark_login_automatic()
    try:
        if option("LABEL") and user is not None and not session._is_switch():
            session._core.label = label_of(option("LABEL"), lambda: user)
        session._login()
    except Exception:
        if hasattr(request, "user"):
            request.user = auth.get_user(request)
        if hasattr(request, "auser"):
            request.auser = lambda: auth.aget_user(request)
        raise
    finally:  # A deferred login has already announced its key.
        session._core.form_token = ""


def _send_new_cookie(session: SessionStore, response: Any, value: str) -> None:
    name = settings.SESSION_COOKIE_NAME
    if name in response.cookies and response.cookies[name].value == value:
        return
    response.cookies.pop(name, None)
    max_age = None if session.get_expire_at_browser_close() else session.get_expiry_age()
    response.set_cookie(
        name, value, max_age,
        domain=settings.SESSION_COOKIE_DOMAIN, path=settings.SESSION_COOKIE_PATH,
        secure=settings.SESSION_COOKIE_SECURE, httponly=settings.SESSION_COOKIE_HTTPONLY,
        samesite=settings.SESSION_COOKIE_SAMESITE)
    patch_vary_headers(response, ["Cookie"])


def _move_to_guest_cookie(request: Any, response: Any) -> None:
    name = settings.SESSION_COOKIE_NAME + GUEST
    cookie = response.cookies.pop(settings.SESSION_COOKIE_NAME, None)
    if cookie is not None and (cookie.value or name in request.COOKIES):
        cookie.set(name, cookie.value, cookie.coded_value)
        response.cookies[name] = cookie


def _send_bearer_token(request: Any, response: Any) -> None:
    response.cookies.pop(settings.SESSION_COOKIE_NAME, None)
    if token := request.session._core.new_bearer:
        headers = with_token(response.items(), token)
        for name, _ in list(response.items()):
            del response[name]
        add_headers(response, headers)
        request._cache_update_cache = False  # Older cache middleware ignores no-store.


def _process_request(self: Any, request: Any) -> Any:
    """Returns the response if the request is a device proof. Such requests get no session."""
    _django_process_request(self, request)
    session = request.session
    if not isinstance(session, SessionStore):
        return None
    if has_request_options():
        session._apply_client_options(request)
        if session.is_bearer:  # No other site can make a browser send such a request.
            request._dont_enforce_csrf_checks = True
    core = session._core
    core.request_cookie = session._cookie
    core.form = request.method, request.path
    core.find_header = header_finder(request)
    has_own_save = type(self).process_response is not _process_response
    _passive.begin(session, request, has_own_save and settings.SESSION_SAVE_EVERY_REQUEST)
    device = session._device
    if not device or not device.is_proof(request.method, request.path_info, header_finder(request)):
        return None
    session._session_key = None
    core.is_skipped = True
    query = request.META.get("QUERY_STRING", "")
    response = response_with(session._client._run(device.answer(request.headers.get, query)))
    # Keep Django from logging 403 and 503, which are normal in the binding protocol.
    response._has_been_logged = True
    return response


def _save(layer: Any, session: SessionStore, request: Any, response: Any) -> Any:
    """Runs Django's own `process_response`, which saves the session and sets its cookie."""
    try:
        if response.status_code < 500:  # Django reads the cookie's lifetime before it saves.
            session._store_deferred_login()
        if session._core.must_end_copies:
            session._write_django_session(session._core.end_copies)
        if _passive.stays_passive(session):
            if session.accessed:
                patch_vary_headers(response, ["Cookie"])
            return response
        if session._new_password and response.status_code < 500:
            keep_later_hash(session)
        return _django_process_response(layer, request, response)
    except Exception as error:
        is_interrupted = isinstance(error, SessionInterrupted)
        # The state is what this request knew before the save: a refused write does not change it.
        save_was_refused = is_interrupted and session._core.state is LOGGED_IN
        if save_was_refused:
            # Another request has logged out, so Django responds with 400 and sets no cookie. This
            # request may have renewed its key before, as Django does after a change of SECRET_KEY.
            # That key must not overwrite the cookie of a newer login.
            raise
        if session._core.new_cookie or isinstance(error, RefreshPending):
            # Build the error page here, so that it can get the cookies.
            return response_for_exception(request, error)
        if is_interrupted and session._core.state is SUPERSEDED:
            return response  # The save has succeeded, and has only raised to withhold the cookie.
        raise


def _send_session_id(session: SessionStore, request: Any, response: Any) -> None:
    """Sets a new session key even after a server error, where Django would not. After a lost reply,
    the cookie gets both keys that may be valid."""
    if session._core.has_two_ids:
        session._client._run(session._core.settle_cookie())
    if session.is_bearer:
        _send_bearer_token(request, response)
    elif cookie := session._core.new_cookie:
        _send_new_cookie(session, response, cookie)
    if session.accessed and option("BEARER"):
        patch_vary_headers(response, ["Authorization"])
    if session._core.is_guest or session._core.refused_token:
        _move_to_guest_cookie(request, response)


def _send_device_headers(session: SessionStore, device: DeviceCheck, response: Any) -> None:
    headers = session._client._run(device.headers())
    if headers:
        add_headers(response, headers)
        patch_cache_control(response, private=True)


def _has_session_cookie(response: Any) -> bool:
    return bool(response.cookies) and settings.SESSION_COOKIE_NAME in response.cookies


def _finish_session(layer: Any, session: SessionStore, request: Any, response: Any) -> Any:
    """Saves the session, and corrects the cookies of Django's middleware, which is `layer`."""
    view_has_set_cookie = _has_session_cookie(response)
    response = _save(layer, session, request, response)
    _passive.finish(session)
    if response.cookies and not view_has_set_cookie and session._leaves_cookie():
        # The rule "a late response keeps the newer cookie".
        response.cookies.pop(settings.SESSION_COOKIE_NAME, None)
    if response.status_code >= 500 and not _has_session_cookie(response):
        # Ignore store errors, because the response is already an error page.
        with contextlib.suppress(Error, *CLIENT_ERRORS):
            session._undo_login()
    _send_session_id(session, request, response)
    if session._device:
        _send_device_headers(session, session._device, response)
    return response


def _only_reads(session: SessionStore, request: Any, response: Any) -> bool:
    """Whether this is an ordinary request for which Django's middleware saves nothing, and neither
    sets nor deletes the cookie."""
    saves = session.modified or settings.SESSION_SAVE_EVERY_REQUEST or session._new_password
    has_unused_cookie = not session._core.token and settings.SESSION_COOKIE_NAME in request.COOKIES
    if saves or has_unused_cookie or response.status_code >= 500:
        return False
    return session._core.is_ordinary and not has_request_options()


def _process_response(self: Any, request: Any, response: Any) -> Any:
    session = getattr(request, "session", None)
    if not isinstance(session, SessionStore) or not isinstance(response, HttpResponseBase):
        return _django_process_response(self, request, response)
    if session._core.is_skipped:
        return response
    if _only_reads(session, request, response):
        response = _django_process_response(self, request, response)
    else:
        response = _finish_session(self, session, request, response)
    if response.streaming:
        session._core.end_headers()
    # Tests often run this middleware without a view, only to give their request a session.
    elif getattr(request, "resolver_match", None):
        session._core.can_send_cookie = False
    return response


# Run first: other receivers must find the login stored, and must not see a rejected one.
auth.user_logged_in.connect(_store_login)
with auth.user_logged_in.lock:
    auth.user_logged_in.receivers.insert(0, auth.user_logged_in.receivers.pop())

_django_process_request = middleware.SessionMiddleware.process_request
middleware.SessionMiddleware.process_request = _process_request
_django_process_response = middleware.SessionMiddleware.process_response
middleware.SessionMiddleware.process_response = _process_response

with contextlib.suppress(ImportError):
    from . import _channels  # noqa: F401
