"""Tells passive requests from ordinary ones: the rule "a passive request extends nothing".

A session is often read before the framework has found the request's view, which may be passive.
That read then leaves the extension out, and the adapter makes up for it once it knows the view.
"""

import enum
from typing import Any, TypeVar

View = TypeVar("View")

_MARK = "cloakroom_passive"


class Activity(enum.Enum):
    ORDINARY = "ordinary"  # Reading extends the session. Any request that writes becomes ordinary.
    PASSIVE = "passive"
    UNDECIDED = "undecided"


ORDINARY, PASSIVE, UNDECIDED = Activity.ORDINARY, Activity.PASSIVE, Activity.UNDECIDED

has_passive_views = False  # Without any, no request needs to be undecided.


def passive(view: View) -> View:
    """Marks a view whose requests extend neither the session nor its cookie, unless they change the
    session."""
    global has_passive_views
    has_passive_views = True
    setattr(getattr(view, "__func__", view), _MARK, True)  # A bound method takes no attributes.
    return view


def activity_of(view: object, method: str) -> Activity:
    """A class-based view can have the mark on its class, or on its handler for the HTTP method."""
    view_class = getattr(view, "view_class", view)
    handler = getattr(view_class, method.lower(), None)
    is_marked = any(getattr(each, _MARK, False) is True for each in (view, view_class, handler))
    return PASSIVE if is_marked else ORDINARY


def checked_predicate(option: Any, name: str = "passive") -> Any:
    if option is not None and not callable(option):
        raise TypeError(f"{name} must be a function of the request, not {option!r}")
    return option
