"""Keeps a slow request's session alive in a blocking framework, if only the end of the request can
tell whether it extends the session."""

import threading

from ._core import RequestSession
from ._wire import Blocking

_REQUEST_S_MAX = 600  # A session that has more time left needs no timer, which takes a thread.


def extend_in_time(core: RequestSession, client: Blocking) -> threading.Timer | None:
    """Extends the session when half of its time has passed. The request's end cancels the timer."""
    left_s = core.due_within_s
    if left_s is None or left_s > _REQUEST_S_MAX:
        return None
    timer = threading.Timer(left_s / 2, lambda: client._run(core.extend()))
    timer.daemon = True
    timer.start()
    return timer
