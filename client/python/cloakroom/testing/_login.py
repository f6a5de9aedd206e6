"""Logs a user in through a framework's test client."""

import email.message
import io
import urllib.request
import urllib.response
from collections.abc import Iterator, Mapping
from typing import Any

from .._calls import Cloakroom
from .._store import Store
from ..asgi import SessionMiddleware
from ..core import Session
from ._server import server


def login(client: Any, user: Any, data: Mapping[str, Any] | None = None) -> None:
    """Logs `user` in without a password, and adds `data` to the session.

    client  a test client of Django, Flask or Starlette, or httpx's with an ASGITransport
    user    in Django a user object; elsewhere an id, or a user of Flask-Login
    """
    server()  # Require a test server, or the login would go to the real one.
    if hasattr(client, "force_login"):
        client.force_login(user)
        if data:
            session = client.session
            session.update(data)
            session.save()
    elif hasattr(client, "session_transaction"):
        _flask(client, user.get_id() if hasattr(user, "get_id") else user, data or {})
    elif app := getattr(getattr(client, "_transport", None), "app", None):
        _asgi(client, app, user, data or {})
    else:
        raise TypeError("login needs a test client of Django, Flask or Starlette, or httpx's with "
                        f"an ASGITransport, not a {type(client).__name__}")


def _with_user(store: Store, user: object, data: Mapping[str, Any]) -> Mapping[str, Any]:
    """Returns session data in which the store's option `user` finds the given user."""
    if isinstance(store.user, str):
        data = {store.user: user, **data}
    if not store.user_of(data) or store.user_of(data) != str(user):
        raise ValueError(f"The store's option user does not find {user!r} in the session. Pass "
                         "the keys that your login sets as data.")
    return data


def _flask(client: Any, user: object, data: Mapping[str, Any]) -> None:
    from ..flask import CloakroomInterface
    app = client.application
    if not isinstance(app.session_interface, CloakroomInterface):
        raise TypeError("The application's session_interface is not a CloakroomInterface")
    if hasattr(app, "login_manager"):
        with app.test_request_context(environ_base=client.environ_base):
            data = {"_user_id": str(user), "_fresh": True,
                    "_id": app.login_manager._session_identifier_generator(), **data}
    with client.session_transaction(environ_base=client.environ_base) as session:
        session.update(_with_user(app.session_interface._store, user, data))


def _middlewares(app: Any) -> Iterator[SessionMiddleware]:
    """Yields the session middlewares of an application and of the applications mounted in it."""
    if isinstance(app, SessionMiddleware):
        yield app
    elif hasattr(app, "build_middleware_stack"):
        yield from _middlewares(app.middleware_stack or app.build_middleware_stack())
    elif app is not None:
        for inner in (getattr(app, "app", None), *getattr(app, "routes", ())):
            yield from _middlewares(inner)


def _asgi(client: Any, app: Any, user: str | int, data: Mapping[str, Any]) -> None:
    middleware = next(_middlewares(app), None)
    if not middleware:
        raise TypeError("The application has no cloakroom.asgi.SessionMiddleware")
    store = middleware._sessions._store
    data = _with_user(store.user_finder, user, data) if store.user_finder else data
    if not client.base_url.host:
        raise ValueError("The client needs a base_url, for which the cookie is set")
    session = Session(middleware._sessions)  # A blocking session needs no event loop.
    session._client = Cloakroom(server().client, store.namespace)
    scope = {"type": "http", "scheme": client.base_url.scheme, "method": "GET", "path": "/",
             "query_string": b"", "client": ("127.0.0.1", 0),
             "headers": [(name.lower(), value) for name, value in client.headers.raw]}
    presented = client.cookies.get(middleware._cookie._name)
    session._begin(presented, middleware._meta(scope), can_set_cookie=True)
    if presented:
        session._run(session._read(presented))
    session.login(user)
    session.data.update(data)
    cookie = session.commit()
    assert cookie
    url = str(client.base_url)
    headers = email.message.Message()
    headers.add_header(*middleware._cookie.line(scope, cookie))
    client.cookies.jar.extract_cookies(urllib.response.addinfourl(io.BytesIO(), headers, url),
                                       urllib.request.Request(url))
