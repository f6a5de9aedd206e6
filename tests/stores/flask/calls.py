"""Makes the calls that api.py draws."""

import secrets
from collections.abc import Callable
from typing import Any

import flask
import flask_login
from flask import current_app, session


class User(flask_login.UserMixin):
    def __init__(self, name: str) -> None:
        self.id = name


def regenerate() -> None:
    interface = current_app.session_interface
    if hasattr(interface, "regenerate"):
        interface.regenerate(session)
    else:  # Flask-Session before 0.7
        interface.redis.delete(f"session:{session.sid}")
        session.sid = secrets.token_urlsafe(32)


def clear() -> None:
    """Only some versions of Flask-Session keep `permanent`."""
    session.clear()
    session.pop("_permanent", None)


def confirm_login() -> None:
    if flask_login.current_user.is_authenticated:
        flask_login.confirm_login()


def own(data: Any) -> dict[str, Any]:
    """Without the bookkeeping of Flask and Flask-Login."""
    return {key: value for key, value in dict(data).items() if not key.startswith("_")}


def pop_item(value: Any) -> Any:
    session["last"] = value
    return session.popitem()


SPECIAL: dict[str, Callable[..., Any]] = {
    "login": lambda name, options: flask_login.login_user(User(name), **options),
    "logout": flask_login.logout_user,
    "user": lambda: flask_login.current_user.get_id(),
    "fresh": flask_login.login_fresh,
    "remembered": flask_login.login_remembered,
    "confirm": confirm_login,
    "regenerate": regenerate,
    "clear": clear,
    "sid": lambda: f"<id>{session.sid}</id>",
    "items": lambda: own(session.items()),
    "values": lambda: own(zip(session.keys(), session.values())),
    "copy": lambda: own(session.copy()),
    "popitem": pop_item,
    "append": lambda value: session.setdefault("list", []).append(value),
    "nest": lambda key, value: session.setdefault("dict", {}).update({key: value}),
    "nested_keys": lambda: list(session["dict"]),
    "permanent": lambda: session.permanent,
    "assign": lambda name, value: setattr(session, name, value),
    "flash": flask.flash,
    "flashes": flask.get_flashed_messages,
}


def result(name: str, *args: Any) -> Any:
    try:
        return (SPECIAL.get(name) or getattr(session, name))(*args)
    except (KeyError, RuntimeError) as error:
        return type(error).__name__


def answer(calls: list[list[Any]]) -> Any:
    if calls[0] == ["stream"]:
        return flask.stream_with_context(f"{result(*call)}\n" for call in calls[1:])
    status = calls.pop()[1] if calls[-1][0] == "status" else 200
    return [result(*call) for call in calls], status
