"""What the browsers saw during a walk. Times are positions in its list of events."""

import dataclasses
import typing

from .steps import ENDINGS, FORMS, LOGINS, PAST_GRACE, RENEWALS, REVOCATIONS, Step

NEVER = 10**9


@dataclasses.dataclass(frozen=True)
class Cookie:
    value: str  # empty if the reply deletes it
    end: float
    kind: str  # "session", "remember" or "other"
    origin: "Request"  # the request whose reply has set it


@dataclasses.dataclass(eq=False)
class Request:
    step: int  # the position in the walk of the step that has sent it
    browser: str
    page: str
    cookies: dict[str, Cookie]
    sent: int
    started: int = NEVER
    finished: int = NEVER
    keys: tuple[str, ...] = ()  # the secret keys of its worker, the current one first
    token: str = ""  # the CSRF token of the form that it submits
    is_alone: bool = False  # no other request or reply was under way at any time
    renews_for_key: bool = False  # the framework may replace its id because the key has changed
    reached_gate: bool = False
    status: int = 0
    shown: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    sets: dict[str, Cookie] = dataclasses.field(default_factory=dict)
    has_valid_id: bool = False  # it is certain that its id had a session
    has_replaced_id: bool = False  # it is certain that another request has just replaced its id
    may_start_session: bool = False  # a page that came with a visitor's id after her login
    duplicate_of: "Request | None" = None  # the first request, if this one repeats a form

    @property
    def is_logged_in(self) -> bool:
        return self.shown.get("user") is not None

    @property
    def is_forced_logout(self) -> bool:
        """Whether the framework has ended the login by itself, as Laravel does when a session has
        an outdated password hash. Like any logout, that ends the device's remember cookie."""
        return self.status == 401 and any(
            each.kind == "remember" and not each.value for each in self.sets.values())

    @property
    def session(self) -> Cookie | None:
        return next((each for each in self.cookies.values() if each.kind == "session"), None)

    @property
    def remember_cookie(self) -> Cookie | None:
        return next((each for each in self.cookies.values() if each.kind == "remember"), None)

    @property
    def has_unknown_key(self) -> bool:
        """Whether one of its cookies comes from a worker whose key this one does not accept."""
        return any(each.origin.keys[0] not in self.keys
                   for each in self.cookies.values() if each.kind != "other")

    @property
    def sets_session(self) -> bool:
        return any(each.kind == "session" and each.value for each in self.sets.values())

    @property
    def renews(self) -> bool:
        """Whether its reply may carry a new id of the user, or a new remember cookie."""
        may_renew = self.renews_for_key or (self.page in RENEWALS and self.reached_gate)
        return may_renew and any(
            each.kind != "other" and each.value for each in self.sets.values())

    def overlaps(self, other: "Request") -> bool:
        """Whether the workers ran both requests at once for the same browser."""
        return (self.browser == other.browser
                and self.started < other.finished and other.started < self.finished)

    def __str__(self) -> str:
        sets = [each.kind if each.value else f"no {each.kind}"
                for each in self.sets.values() if each.kind != "other"]
        return (f"{self.browser} {self.page}: {self.status} {self.shown or ''}"
                + f" sets {', '.join(sets)}" * bool(sets))


@dataclasses.dataclass(frozen=True)
class Event:
    """`name` is "send", "start", "finish", "deliver" or "discard" for a request, the first word of
    a step that is no request, or "quiet" when nothing is under way any more."""
    name: str
    request: Request | None = None
    step: Step = ()
    loot: tuple[Cookie, ...] = ()  # what "steal" has copied
    devices: int = 0  # how many the server lists at "quiet"


History = list[Event]


def _derive_one_id(first: Request, second: Request) -> bool:
    """A login derives its new id from the current key, and from the id that it replaces."""
    return (first.keys[0] == second.keys[0] and not second.has_unknown_key
            and not first.renews_for_key)


def find_duplicates(history: History) -> None:
    """Sets `has_valid_id` and `duplicate_of`. Both err on the side of demanding less."""
    last: Request | None = None  # the latest request that may have replaced or ended an id
    changed = -1  # ids that were issued before this time may be invalid
    for now, event in enumerate(history):
        if event.name == "wait":
            last, changed = None, changed if int(event.step[1]) <= PAST_GRACE else now
        elif event.name in REVOCATIONS:
            last, changed = None, now
        elif event.name == "start" and event.request.browser == "thief":
            if event.request.remember_cookie:  # He may resume the device before his gate.
                last, changed = None, now
        elif event.name == "finish":
            request, cookie = event.request, event.request.session
            if (last and last.has_valid_id and last.is_logged_in and cookie and request.reached_gate
                    and request.page in set(FORMS) - {"reset"}
                    and (request.browser, request.page) == (last.browser, last.page)
                    and cookie.value == last.session.value and _derive_one_id(last, request)):
                request.duplicate_of = last.duplicate_of or last
            request.has_valid_id = bool(request.duplicate_of or (
                cookie and cookie.origin.finished >= changed and cookie.origin.status == 200
                and cookie.origin.page != "logout" and not request.has_unknown_key))
            if ((request.reached_gate and request.page in (*RENEWALS, *ENDINGS))
                    or (request.sets_session and request.is_logged_in)):
                last, changed = request, now


def find_replaced_ids(history: History) -> None:
    """Sets `has_replaced_id` and `may_start_session`. The first ends with any wait, and whenever a
    session may end."""
    replaced: dict[str, str] = {}  # the browser that has replaced each cookie
    logged_in_at: dict[str, int] = {}  # when a password login has replaced each visitor's cookie
    for event in history:
        if event.name in ("wait", *REVOCATIONS):
            replaced.clear()
        elif event.name == "finish":
            request, cookie = event.request, event.request.session
            request.has_replaced_id = bool(
                cookie and cookie.value in replaced
                and not (request.has_unknown_key or request.renews_for_key))
            request.may_start_session = bool(
                cookie and request.page != "poll"
                and logged_in_at.get(cookie.value, NEVER) < request.started)
            if request.page in LOGINS and cookie and not cookie.origin.is_logged_in:
                logged_in_at.setdefault(cookie.value, request.finished)
            # By the rule "a superseded request can finish", its login may end the id's session.
            restarts = (request.page in FORMS and request.has_replaced_id
                        and not request.duplicate_of)
            if restarts or request.page in (*ENDINGS, "reset") or (
                    request.page in FORMS and set(replaced.values()) - {request.browser}):
                replaced.clear()
            elif (request.renews and request.sets_session and request.is_logged_in
                  and request.has_valid_id
                  and all(each.value != cookie.value for each in request.sets.values())):
                replaced[cookie.value] = request.browser
