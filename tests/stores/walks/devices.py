"""The third judge: once the ordinary sessions have timed out, each listed device can come back."""

from .history import History
from .rules import Violation
from .steps import ENDINGS, OWNERS, REMEMBERS, RENEWALS

STRANDED = "a listed device cannot come back"


def _may_strand(history: History) -> bool:
    """Whether a browser may have lost a cookie without the store ever seeing it again."""
    for event in history:
        if event.name == "discard":
            return True
        if event.name != "finish":
            continue
        request = event.request
        overlaps = request.page in (*RENEWALS, *ENDINGS) and not request.is_alone
        if overlaps or request.has_unknown_key or request.browser == "thief":
            return True
    return False


def check(history: History) -> None:
    """A walk that remembers a login ends with a long wait, and a request from each browser."""
    requests = [each.request for each in history if each.name == "finish"]
    if _may_strand(history) or not any(each.page in REMEMBERS for each in requests):
        return
    last_of = {each.browser: each for each in requests}
    returned = sum(each.is_logged_in for name, each in last_of.items() if name in OWNERS)
    if history[-1].devices > returned:
        raise Violation(STRANDED, len(history) - 1)
