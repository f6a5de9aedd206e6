"""Patches Django's request handler to record each request's start time and contents before any
middleware runs. Logins and device binding checks need them, but Django does not pass the request to
a session engine, and any code can create a SessionStore."""

from collections.abc import Callable
from typing import Any

from django.core.handlers.base import BaseHandler
from django.http import HttpResponse

from .._binding import Answer, Headers, unavailable
from .._errors import RefreshPending
from .._presented import Contents, PresentedTokens
from ._settings import device_settings, option
from ._visit import RequestState, watch_passwords


def header_finder(request: Any) -> Callable[[str], Any]:
    """Returns a function that looks up a request header by name. It reads `request.META`, because
    `request.headers` copies all headers on first use. It does not refer to the request, which
    would put a session that keeps it in a reference cycle."""
    meta = request.META
    return lambda name: meta.get(f"HTTP_{name.upper().replace('-', '_')}")


def add_headers(response: Any, headers: Headers) -> None:
    for name, value in headers:
        if name == "Set-Cookie":
            response.cookies.load(value)
        else:
            response[name] = value


def response_with(answer: Answer) -> Any:
    response = HttpResponse(answer.body, status=answer.status)
    add_headers(response, answer.headers)
    return response


def _contents(request: Any) -> Contents:
    """Collects the parts of a request in which the application could have found a session token.
    Uses the body only if Django has already read it, so that the input stream is not consumed."""
    cached = vars(request)
    values = [request.path, request.META.get("QUERY_STRING", ""), *request.COOKIES.values()]
    if form := cached.get("_post"):
        values += (str(each) for pair in dict(form).items() for each in pair)
    is_unread = not cached.get("_read_started")
    is_all_in_form = (form and not cached.get("_files")
                      and request.content_type == "multipart/form-data")
    headers = [(name, str(value)) for name, value in request.headers.items()]
    return Contents(headers, values, b"" if is_unread or is_all_in_form else cached.get("_body"))


def _begin(request: Any) -> tuple[RequestState, PresentedTokens | None]:
    watch_passwords()
    state = RequestState()
    state.request = request
    options = device_settings()
    if not options or not options.binds:
        return state, None
    return state, PresentedTokens(option("NAMESPACE"), options.checks(request.COOKIES),
                                  lambda: _contents(request))


def _end(state: RequestState, presented: PresentedTokens | None, response: Any) -> None:
    state.is_shared = False
    state.request = None
    if state.timer:
        state.timer.cancel()
    if not presented:
        return
    if response is not None and response.streaming:
        response._resource_closers.append(presented.close)
    else:
        presented.close()


def _get_response(self: Any, request: Any) -> Any:
    state, presented = _begin(request)
    response = None
    try:
        response = _django_get_response(self, request)
    except RefreshPending as error:
        # The browser could not refresh its device cookie, so respond with 503. The exception gets
        # this far if Django's error page also uses the session.
        response = response_with(unavailable(error))
    finally:
        _end(state, presented, response)
    return response


async def _get_response_async(self: Any, request: Any) -> Any:
    state, presented = _begin(request)
    response = None
    try:
        response = await _django_get_response_async(self, request)
    except RefreshPending as error:
        response = response_with(unavailable(error))
    finally:
        _end(state, presented, response)
    return response


_django_get_response = BaseHandler.get_response
BaseHandler.get_response = _get_response
_django_get_response_async = BaseHandler.get_response_async
BaseHandler.get_response_async = _get_response_async
