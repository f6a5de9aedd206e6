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
    """A class-based view can have the mark on its class, on a dispatcher, or on its handler for the
    HTTP method. A ViewSet of Django REST framework maps the methods to actions."""
    view_class = getattr(view, "view_class", None) or getattr(view, "cls", view)
    name = method.lower()
    if name == "head" and not hasattr(view_class, name):
        name = "get"
    if isinstance(actions := getattr(view, "actions", None), dict):
        name = str(actions.get(name, name))
    handler = getattr(view_class, name, None)
    dispatchers = [vars(base).get(each) for base in getattr(view_class, "__mro__", ())
                   for each in ("dispatch", "dispatch_request")]
    is_marked = any(getattr(each, _MARK, False) is True
                    for each in (view, view_class, handler, *dispatchers))
    return PASSIVE if is_marked else ORDINARY


def checked_predicate(option: Any, name: str = "passive") -> Any:
    if option is not None and not callable(option):
        raise TypeError(f"{name} must be a function of the request, not {option!r}")
    return option
