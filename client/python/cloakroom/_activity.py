"""Tells passive requests from ordinary ones: the rule "a passive request extends nothing".

A session is often read before the framework has found the request's view, which may be passive.
That read then leaves the extension out, and the adapter makes up for it once it knows the view.
"""

import enum
import functools
import gc
from collections.abc import Collection, Iterable, Iterator
from types import FunctionType, ModuleType
from typing import Any, TypeVar

from ._errors import warn_once

View = TypeVar("View")

_MARK = "cloakroom_passive"
# The limits of the search for a mark that is hidden in a view.
_DEPTH_MAX = 8
_OBJECTS_MAX = 1000  # For each level.


class Activity(enum.Enum):
    ORDINARY = "ordinary"  # Reading extends the session. Any request that writes becomes ordinary.
    PASSIVE = "passive"
    UNDECIDED = "undecided"


ORDINARY, PASSIVE, UNDECIDED = Activity.ORDINARY, Activity.PASSIVE, Activity.UNDECIDED

has_passive_views = False  # Without any, no request needs to be undecided.


def check_view(view: object) -> None:
    is_router = hasattr(view, "routes") and not isinstance(view, type | FunctionType)
    if is_router or not callable(view):
        raise TypeError(f"passive takes a view, not a {type(view).__name__}. For a group of "
                        "routes, use the option passive")


def passive(view: View) -> View:
    """Marks a view whose requests extend neither the session nor its cookie, unless they change the
    session."""
    global has_passive_views
    check_view(view)
    has_passive_views = True
    setattr(getattr(view, "__func__", view), _MARK, True)  # A bound method takes no attributes.
    return view


def _parts(view: object, method: str) -> list[object]:
    """A class-based view can have the mark on its class, on a dispatcher, or on its handler for the
    HTTP method. A ViewSet of Django REST framework maps the methods to actions."""
    view_class = getattr(view, "view_class", None) or getattr(view, "cls", view)
    name = method.lower()
    if name == "head" and not hasattr(view_class, name):
        name = "get"
    if isinstance(actions := getattr(view, "actions", None), dict):
        name = str(actions.get(name, name))
    dispatchers = [vars(base).get(each) for base in getattr(view_class, "__mro__", ())
                   for each in ("dispatch", "dispatch_request")]
    return [view, view_class, getattr(view_class, name, None), *dispatchers]


def is_marked(part: object) -> bool:
    return getattr(part, _MARK, False) is True


def activity_of(view: object, method: str) -> Activity:
    return PASSIVE if any(map(is_marked, _parts(view, method))) else ORDINARY


def held_functions(holders: Iterable[object], *, in_objects: bool) -> Iterator[FunctionType]:
    """Finds the functions that decorators and routers keep in closures, and with `in_objects` in
    attributes. It runs none of their code, because an object may be lazy."""
    level = list(holders)
    seen = set()
    for _ in range(_DEPTH_MAX):
        held: list[object] = []
        for each in level[:_OBJECTS_MAX]:
            if id(each) in seen or issubclass(type(each), type | ModuleType):
                continue
            seen.add(id(each))
            if type(each) is FunctionType:
                yield each
                held += gc.get_referents(*each.__closure__ or ())
            elif in_objects or type(each) is functools.partial:
                held += filter(gc.is_tracked, gc.get_referents(each))
        level = held


@functools.lru_cache(4096)
def hides_mark(view: object, method: str, in_objects: bool) -> bool:
    """Whether an unmarked view holds a marked one, which it may call."""
    functions = held_functions(_parts(view, method), in_objects=in_objects)
    return any(_MARK in vars(each) for each in functions)


def visible_activity_of(view: object, method: str) -> Activity:
    """For the stores whose decorator only marks the view, and so cannot tell when that runs."""
    activity = activity_of(view, method)
    if activity is ORDINARY and type(view) is FunctionType and hides_mark(view, method, False):
        warn_of_hidden_mark(view)
    return activity


def warn_of_hidden_mark(view: object) -> None:
    warn_once("The mark passive has no effect inside of the ordinary view %s. Mark the view of the "
              "route itself, or use the option passive", getattr(view, "__qualname__", type(view)))


def warn_of_change(keys: Collection[str]) -> None:
    if keys:
        warn_once("A passive request has changed the session's key %s, so it counts as activity "
                  "and extends the session", ", ".join(sorted(map(repr, keys))))


def checked_predicate(option: Any, name: str = "passive") -> Any:
    if option is not None and not callable(option):
        raise TypeError(f"{name} must be a function of the request, not {option!r}")
    return option
