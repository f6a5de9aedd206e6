"""Makes the calls that api.py draws."""

from collections.abc import Callable, Iterable
from datetime import datetime, timedelta
from typing import Any

import django
from asgiref.sync import async_to_sync
from django.contrib import auth
from django.contrib.sessions.backends.base import CreateError, UpdateError
from django.http import HttpRequest, JsonResponse, StreamingHttpResponse
from django.utils import timezone


def shown(key: str | None) -> str:
    return f"<id>{key or ''}</id>"


def note_key(request: HttpRequest, **_: object) -> None:
    if not request.session.session_key:
        request.session.save()
    request.key_at_login = request.session.session_key


auth.user_logged_in.connect(note_key)


def result(request: HttpRequest, name: str, *args: Any) -> Any:
    """A name that begins with "await " asks for the async method, if this Django has one."""
    session = request.session
    awaited, _, name = name.rpartition(" ")

    def call(method: str, *values: Any, of: Any = session) -> Any:
        if awaited and hasattr(of, f"a{method}") and django.VERSION >= (5, 1):
            return async_to_sync(getattr(of, f"a{method}"))(*values)
        return getattr(of, "__setitem__" if method == "set" else method)(*values)

    def login(user: str) -> str:
        call("login", request, auth.get_user_model()(name=user), of=auth)
        return shown(request.key_at_login)

    def hours(left: timedelta) -> int:
        """Bounded, because the time until a fixed date differs from request to request."""
        return min(round(left / timedelta(hours=1)), 10000)

    def unordered(values: Iterable[Any]) -> list[str]:
        return sorted(map(str, values))

    special: dict[str, Callable[..., Any]] = {
        "login": login,
        "logout": lambda: call("logout", request, of=auth),
        "user": lambda: auth.get_user(request).pk,
        "token_login": lambda: auth.user_logged_in.send(None, request=request, user=None) and None,
        "session_key": lambda: shown(session.session_key),
        "flags": lambda: (session.accessed, session.modified),
        "modify": lambda: setattr(session, "modified", True),
        "append": lambda value: call("setdefault", "list", []).append(value),
        "exists": lambda: call("exists", session.session_key),
        "old_exists": lambda: call("exists", request.COOKIES.get("sessionid")),
        "recode": lambda value: session.decode(session.encode(value)),
        "expire_at": lambda date: call("set_expiry", datetime.fromisoformat(date)),
        "get_expiry_age": lambda: hours(timedelta(seconds=call(name))),
        "get_expiry_date": lambda: hours(call(name) - timezone.now()),
        "load": lambda: call(name).get("a"),
        **dict.fromkeys(("keys", "values", "items"), lambda: unordered(call(name))),
    }
    try:
        return special[name](*args) if name in special else call(name, *args)
    except (KeyError, CreateError, UpdateError, RuntimeError) as error:
        return type(error).__name__


def answer(request: HttpRequest, calls: list[list[Any]]) -> Any:
    if calls[0] == ["stream"]:
        return StreamingHttpResponse(f"{result(request, *call)}\n" for call in calls[1:])
    status = calls.pop()[1] if calls[-1][0] == "status" else 200
    return JsonResponse([result(request, *call) for call in calls], safe=False, status=status)
