"""Answers a refused login with status 403, unless the application has a handler for its error."""

from typing import Any

from flask import Flask, Response
from werkzeug.exceptions import Forbidden

from .._errors import REFUSED_LOGINS, REFUSED_TEXT, warn

_INSTALLED = "cloakroom.refusals"
# The headers that describe the view's page, and do not fit an error page.
_PAGE_HEADERS = ("Cache-Control", "Content-Disposition", "Content-Encoding", "ETag", "Expires",
                 "Last-Modified", "Location")


def handle_refusals(app: Flask) -> None:
    """A registered handler would win over the application's handlers for base classes. This wrapper
    acts only on an error that Flask has found no handler for."""
    if _INSTALLED in app.extensions:
        return
    app.extensions[_INSTALLED] = True
    handle = app.handle_user_exception

    def handle_or_refuse(error: Exception) -> Any:
        try:
            return handle(error)
        except REFUSED_LOGINS as refusal:
            warn("A login was refused", refusal)
            return app.handle_http_exception(Forbidden(REFUSED_TEXT))

    setattr(app, "handle_user_exception", handle_or_refuse)


def replace_page(app: Flask, response: Response, refusal: Exception) -> None:
    """Turns a finished response into the error page, because Flask consults no handler for an error
    of the save. Headers from `after_request` stay."""
    handle_refusals(app)
    page = app.make_response(app.handle_user_exception(refusal))
    for name in _PAGE_HEADERS:
        response.headers.pop(name, None)
    cookies = response.headers.getlist("Set-Cookie") + page.headers.getlist("Set-Cookie")
    response.close()
    response.direct_passthrough = page.direct_passthrough = False
    response.status = page.status
    response.set_data(page.get_data())
    response.headers.update(page.headers)
    response.headers.setlist("Set-Cookie", cookies)
