"""The texts that a store leaves for operators: a login's label, and why a session has ended."""

from collections.abc import Callable, Mapping
from typing import Any

from ._errors import log

Label = str | Callable[[Any], object]  # The name of an attribute or key, or a function.

DEVICE_ENDED = "device logged out"
OTHERS_ENDED = "other devices logged out"
ALL_ENDED = "logged out everywhere"
PASSWORD_CHANGED = "password changed"
USER_DEACTIVATED = "user deactivated"
USER_DELETED = "user deleted"
REPLACED_BY_LOGIN = "replaced by a login"

_BYTES_MAX = 200


def shortened(text: str) -> str:
    """Cuts a text to the server's limit, between two characters."""
    return text.encode("utf-8", "replace")[:_BYTES_MAX].decode("utf-8", "ignore")


def reason_or(default: str, reason: str | None) -> str:
    if not isinstance(reason, str | None):
        raise TypeError(f"reason must be a string, not a {type(reason).__name__}")
    return shortened(reason or default)


def checked_label(option: object, name: str = "label") -> Label | None:
    if option is None or callable(option) or (isinstance(option, str) and option):
        return option
    raise TypeError(f"{name} must be a name or a function, not {option!r}")


def label_of(option: Label | None, find_source: Callable[[], object]) -> str:
    """Applies the option `label` to a user object or a session's data. An error is logged, and the
    login goes on without a label."""
    if option is None:
        return ""
    try:
        source = find_source()
        label = None if source is None else _apply(option, source)
        if isinstance(label, bool) or not isinstance(label, str | int | None):
            raise TypeError(f"A label must be a string, not a {type(label).__name__}")
    except Exception:
        log().exception("The option label has failed, so a login has no label")
        return ""
    return "" if label is None else shortened(str(label))


def _apply(option: Label, source: object) -> object:
    if callable(option):
        return option(source)
    if isinstance(source, Mapping):
        return source.get(option)
    found = getattr(source, option)
    return found() if callable(found) else found
