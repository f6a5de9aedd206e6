"""The third judge: once the ordinary sessions have timed out, each listed device can come back."""

from collections.abc import Iterator

from .excuses import Excuse, Excuses
from .history import Cookie, History
from .rules import Violation
from .steps import BROWSERS, REMEMBERS

STRANDED = "a listed device cannot come back"


def _losses(history: History) -> Iterator[Excuse]:
    """Each time that a browser may have lost a login's cookie, without the store seeing that."""
    jars: dict[str, dict[str, Cookie]] = {browser: {} for browser in BROWSERS}
    for event in history:
        request = event.request
        if event.name == "steal":
            if any(each.origin.renews for each in jars["thief"].values()):
                yield Excuse.DROPPED_COOKIE
            jars["thief"] = {}
        elif event.name == "finish" and request.has_unknown_key:
            yield Excuse.UNREADABLE_COOKIE
        elif event.name == "discard" and request.is_logged_in and request.sets:
            yield Excuse.DISCARDED_COOKIE
        elif event.name == "deliver":
            jar = jars[request.browser]
            replaced = [jar[name] for name in jar.keys() & request.sets.keys()]
            if not request.is_alone and any(
                    each.origin.renews and each not in request.cookies.values()
                    for each in replaced):
                yield Excuse.OVERWRITTEN_COOKIE
            jar |= request.sets


def check(history: History, excuses: Excuses | None = None) -> None:
    """A walk that remembers a login ends with a long wait, and a request from each browser."""
    excuses = excuses or Excuses()
    requests = [each.request for each in history if each.name == "finish"]
    if not any(each.page in REMEMBERS for each in requests):
        return
    last_of = {each.browser: each for each in requests}
    returned = sum(each.is_logged_in for each in last_of.values())
    lost = sum(excuses.grant(each) for each in _losses(history))
    if history[-1].devices > returned + lost:
        raise Violation(STRANDED, len(history) - 1)
