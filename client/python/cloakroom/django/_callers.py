"""Tells why Django calls a method of the session. Its login, its logout and its check of the
password's hash all use the same methods, and no signal precedes them."""

import sys
from types import FrameType

from django.contrib import auth

LOGIN, GET_USER = "login", "get_user"

# The session's own methods, which a subclass may override and pass on.
_METHODS = "flush", "aflush", "cycle_key", "acycle_key"
_HIJACK = "hijack.views", "hijack.helpers"


def auth_caller() -> str:
    """Returns which of LOGIN and GET_USER, or of their async forms, has called the session's
    running method. Returns "" for any other caller."""
    frame: FrameType | None = sys._getframe(1)
    while frame and frame.f_code.co_name in _METHODS:
        frame = frame.f_back
    if not frame or frame.f_globals.get("__name__") != auth.__name__:
        return ""
    name = frame.f_code.co_name.removeprefix("a")
    return name if name in (LOGIN, GET_USER) else ""


def is_called_by_hijack() -> bool:
    """django-hijack enters and leaves with `auth.login`, and sets its key only afterwards."""
    frame: FrameType | None = sys._getframe(1) if "hijack" in sys.modules else None
    while frame and frame.f_globals.get("__name__") not in _HIJACK:
        frame = frame.f_back
    return frame is not None
