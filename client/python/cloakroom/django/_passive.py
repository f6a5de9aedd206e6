"""Finds out whether a request is passive. Middleware may read the session before Django has found
the view, so such a request is undecided until then.

A router or decorator may hide the marked function inside of that view. The request then stays
undecided until that function runs, or else until the response.
"""

import asyncio
import contextlib
import functools
import inspect
from collections.abc import Callable, Hashable
from typing import Any, TypeVar, cast

from django.core.handlers.base import BaseHandler
from django.urls import get_resolver

from .. import _activity
from .._activity import ORDINARY, PASSIVE, UNDECIDED, activity_of
from .._context import shared
from .._errors import log
from ._old import storable
from ._session import SessionStore
from ._settings import has_request_options, option
from ._visit import RequestState

View = TypeVar("View", bound=Callable[..., Any])


def passive(view: View) -> View:
    """Marks a view whose requests extend neither the session nor its cookie, unless they change the
    session. The undecorated view stays ordinary, as with Django's own decorators."""
    if inspect.isclass(view):
        raise TypeError('passive takes a function. For a class, use method_decorator(passive, '
                        'name="dispatch")')
    _activity.check_view(view)
    if _is_registered(view):
        log().warning("The mark passive has no effect on %s, which a router has already taken. Put "
                      "it below the router's decorator", view.__qualname__)

    def call(*args: Any, **kwargs: Any) -> Any:
        _enter_passive_view()
        return view(*args, **kwargs)

    async def acall(*args: Any, **kwargs: Any) -> Any:
        _enter_passive_view()
        return await view(*args, **kwargs)

    wrapper = acall if inspect.iscoroutinefunction(view) else call
    return cast(View, _activity.passive(functools.wraps(view)(wrapper)))


def _is_registered(view: Callable[..., Any]) -> bool:
    """Whether a function has an attribute that leads back to it, as a router's decorator leaves.
    That does not matter for a method, which is looked up in its class."""
    if not inspect.isfunction(view) or "." in view.__qualname__.rpartition("<locals>.")[2]:
        return False
    return view in _activity.held_functions(vars(view).values(), in_objects=True)


def _enter_passive_view() -> None:
    state = shared()
    if not isinstance(state, RequestState):
        return
    session = getattr(state.request, "session", None)
    if state.ordinary_view:
        _activity.warn_of_hidden_mark(state.ordinary_view)
    elif isinstance(session, SessionStore) and state.request.resolver_match:
        session._core.decide(PASSIVE)


@functools.cache
def _import_views() -> None:
    """Django would import them only after the first request's middleware. It then also reports any
    error."""
    with contextlib.suppress(Exception):
        get_resolver().url_patterns


def begin(session: SessionStore, request: Any, may_skip_save: bool) -> None:
    """Sets the activity of a request whose session is still unread.

    may_skip_save  the site's middleware can leave SESSION_SAVE_EVERY_REQUEST out for a request,
                   which with Django's own engines then extends nothing
    """
    core = session._core
    is_passive = has_request_options() and option("PASSIVE")
    if is_passive and is_passive(request):
        core.activity = PASSIVE
    elif isinstance(core.context, RequestState):
        _import_views()
        core.context.awaits_save = may_skip_save
        if core.context.awaits_save or _activity.has_passive_views:
            core.activity = UNDECIDED


def stays_passive(session: SessionStore) -> bool:
    """Whether the request is passive, and the application has changed nothing."""
    if session._core.activity is not PASSIVE:
        return False
    return not session.modified or not session._opened().has_changed(storable(session._session))


def finish(session: SessionStore) -> None:
    """Extends the session of a request that is still undecided, as one that has found no view."""
    core = session._core
    core.decide(ORDINARY)
    if core.due_within_s is not None:
        session._client._run(core.extend())


def _decide(session: SessionStore, state: RequestState, view: object, method: str) -> None:
    core = session._core
    activity = activity_of(view, method)
    if activity is ORDINARY:
        if isinstance(view, Hashable) and _activity.hides_mark(view, method, True):
            state.awaits_save = True
        else:
            state.ordinary_view = view
        if state.awaits_save:
            return session._extend_in_time()
    core.decide(activity)
    if core.due_within_s is None:
        return
    extend = functools.partial(session._client._run, core.extend())
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:
        loop = None
    if loop:  # Under ASGI, Django finds the view on the event loop, which must not block.
        loop.run_in_executor(None, extend)
    else:
        extend()


def _resolve_request(self: Any, request: Any) -> Any:
    match = _django_resolve_request(self, request)
    session = getattr(request, "session", None)
    if isinstance(session, SessionStore) and isinstance(session._core.context, RequestState):
        if session._core.activity is UNDECIDED or session._core.early_changes:
            _decide(session, session._core.context, match.func, request.method)
    return match


_django_resolve_request = BaseHandler.resolve_request
BaseHandler.resolve_request = _resolve_request
