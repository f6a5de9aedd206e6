"""Finds out whether a request is passive. Flask opens the session before it has found the view, so
a request is undecided until then."""

import functools
from typing import Any

import flask
from flask import Flask, Request, Response

from .. import _activity
from .._activity import ORDINARY, View, visible_activity_of
from .._calls import Cloakroom
from .._core import RequestSession
from .._errors import warn_once
from .._timer import extend_in_time

_DECIDE = "cloakroom.decide"  # The key in the WSGI environ of a function that takes the view.


def passive(view: View) -> View:
    """Marks a view whose requests extend neither the session nor its cookie, unless they change the
    session."""
    if flask.has_request_context():
        warn_once("The mark passive has no effect on the request during which it is applied, as by "
                  "method_decorators. Put it on the view or its method, or use the option passive")
    _decide_before_views()
    return _activity.passive(view)


def await_view(request: Request, core: RequestSession, client: Cloakroom,
               awaits_save: bool) -> None:
    """Arranges for an undecided request to extend its session in time, unless its view is passive.

    awaits_save  only the save can tell that the request is ordinary
    """
    def decide(view: object) -> None:
        activity = visible_activity_of(view, request.method)
        if activity is not ORDINARY or not awaits_save:
            core.decide(activity)
            client._run(core.extend())

    def cancel(response: Response) -> Response:
        assert timer
        timer.cancel()
        return response

    request.environ[_DECIDE] = decide
    timer = extend_in_time(core, client) if awaits_save and flask.has_request_context() else None
    if timer:
        flask.after_this_request(cancel)


@functools.cache
def _decide_before_views() -> None:
    """Patches Flask, because a function of `before_request` could run after the application's."""
    preprocess = Flask.preprocess_request

    def decide_and_preprocess(app: Flask, *args: Any) -> Any:
        request = flask.request
        if decide := request.environ.pop(_DECIDE, None):
            decide(app.view_functions.get(request.endpoint or ""))
        return preprocess(app, *args)

    setattr(Flask, "preprocess_request", decide_and_preprocess)
