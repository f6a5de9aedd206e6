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
    `request.headers` copies all headers on first use."""
    return lambda name: request.META.get(f"HTTP_{name.upper().replace('-', '_')}")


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
    is_known = not cached.get("_read_started") or (
        form and not cached.get("_files") and request.content_type == "multipart/form-data")
    headers = [(name, str(value)) for name, value in request.headers.items()]
    return Contents(headers, values, b"" if is_known else cached.get("_body"))


def _begin(request: Any) -> tuple[RequestState, PresentedTokens | None]:
    watch_passwords()
    context, options = RequestState(), device_settings()
    context.request = request
    if not options or not options.binds:
        return context, None
    return context, PresentedTokens(option("NAMESPACE"), options.checks(request.COOKIES),
                                    lambda: _contents(request))


def _end(context: RequestState, presented: PresentedTokens | None, response: Any) -> None:
    context.is_shared, context.request = False, None
    if presented and response is not None and response.streaming:
        response._resource_closers.append(presented.close)
    elif presented:
        presented.close()


def _get_response(self: Any, request: Any) -> Any:
    (context, presented), response = _begin(request), None
    try:
        response = _django_get_response(self, request)
    except RefreshPending as error:
        # The browser could not refresh its device cookie, so respond with 503. The exception gets
        # this far if Django's error page also uses the session.
        response = response_with(unavailable(error))
    finally:
        _end(context, presented, response)
    return response


async def _get_response_async(self: Any, request: Any) -> Any:
    (context, presented), response = _begin(request), None
    try:
        response = await _django_get_response_async(self, request)
    except RefreshPending as error:
        response = response_with(unavailable(error))
    finally:
        _end(context, presented, response)
    return response


_django_get_response = BaseHandler.get_response
BaseHandler.get_response = _get_response
_django_get_response_async = BaseHandler.get_response_async
BaseHandler.get_response_async = _get_response_async
