"""Finds the mark `passive` on a request's route."""

from collections.abc import Iterator

from .._activity import ORDINARY, Activity, is_marked, visible_activity_of
from .._errors import warn_once
from ._sockets import Scope


def _dependencies(dependant: object) -> Iterator[object]:
    for each in getattr(dependant, "dependencies", ()):
        yield each.call
        yield from _dependencies(each)


def activity_in(scope: Scope) -> Activity:
    """Only the endpoint decides, because ordinary routes often share a dependency."""
    activity = visible_activity_of(scope.get("endpoint"), scope.get("method", ""))
    if activity is ORDINARY:
        # In newer versions of FastAPI, the route itself lacks the dependencies of `include_router`.
        route = scope.get("fastapi", {}).get("effective_route_context") or scope.get("route")
        for call in _dependencies(getattr(route, "dependant", None)):
            if is_marked(call) or is_marked(type(call).__call__):
                warn_once("The mark passive has no effect on the dependency %s. Mark the endpoint "
                          "itself, or use the option passive",
                          getattr(call, "__qualname__", type(call).__qualname__))
    return activity
