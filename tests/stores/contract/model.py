"""What the rules of the stores allow after a case. It knows no store and no server command."""

import dataclasses
import typing
from collections.abc import Collection

from . import differences as permitted
from .differences import Difference
from .rules import Rule, more_specific
from .table import CELLS, EVENTS, KEYS, STATES, Case, Event

ALL_KEYS = [key for keys in KEYS.values() for key in keys]


class Allowed(typing.NamedTuple):
    values: set[typing.Any]
    rule: Rule


Data = dict[str, Allowed]


class Impossible(Exception):
    """The case cannot occur, as when the table has a dash for one of its events."""


@dataclasses.dataclass(eq=False)
class Session:
    user: str | None  # "user", or "other" after a switch
    data: Data
    rule: Rule  # that has last decided on its user


@dataclasses.dataclass(eq=False)
class Id:
    session: Session
    rule: Rule  # that has given it its state
    state: str = "current"  # or "superseded" or "ended"
    is_renewed: bool = False  # and no login or logout has followed
    hidden: set[str] = dataclasses.field(default_factory=set)
    after_login: "Id | None" = None  # the id with which the page /login has replaced it

    def view(self) -> Data:
        if self.state == "ended":
            return dict.fromkeys(["user", *ALL_KEYS], Allowed({None}, self.rule))
        user = Allowed({self.session.user}, more_specific(self.rule, self.session.rule))
        return (dict.fromkeys(ALL_KEYS, Allowed({None}, self.session.rule)) | self.session.data
                | dict.fromkeys(self.hidden, Allowed({None}, Rule.RENEWAL)) | {"user": user})


def no_id(rule: Rule) -> Id:
    return Id(Session(None, {}, rule), rule, "ended")


def optional(rule: Rule, *views: Data) -> Data:
    """Data of which the framework may keep or clear any key."""
    return {key: Allowed({None}.union(*(view[key].values for view in views)), rule)
            for key in ALL_KEYS}


class Request:
    def __init__(self, name: str, event: Event, cookie: Id, opens: bool) -> None:
        self.name, self.event = name, event
        self.sent = self.cookie = cookie  # before and after the response
        self.id = cookie if opens else no_id(Rule.SAVES)
        self.is_new, self.user, self.read = not opens, self.id.session.user, self.id.view()
        self.latest = self.read  # what its id shows when it acts
        self.key = KEYS[name][event.action == "renewal"]
        self.wanted = "other" if event.action == "switch" else "user"
        self.is_revoked = False
        self.began_late = False  # its id had been replaced when it read
        self.status: int | None = 200  # None allows any
        self.rule = Rule.SAVES

    @property
    def state(self) -> str:
        if self.is_new:
            return "new"
        if self.id.state == "ended" or self.id.session.user != self.user:
            return "ended"
        if self.id.state == "superseded":
            return "superseded"
        return "logged_in" if self.user else "anonymous"


class Model:
    def __init__(self, differences: Collection[Difference]) -> None:
        self.differences = differences
        self.cells = CELLS | {at: cell for each in differences for at, cell in each.cells.items()}
        self.ids: list[Id] = []
        self.requests: list[Request] = []
        self.is_blocked = False

    def expect(self, case: Case) -> dict[tuple[str, str], Allowed]:
        """Has the same keys as what driver.Driver observes."""
        if case.state == "unknown" and permitted.ONE_ID in self.differences:
            if (case.slow, case.fast) != ("read", "read"):
                raise Impossible  # the browser is in one of the other states
            return {("old cookie", "user"): Allowed({None, "user"}, Rule.LOST_REPLY)}
        own, pending = STATES[case.state]
        old = no_id(Rule.SAVES)
        for event in own:
            old = self.act(self.begin("earlier", event, old))
        newest = old
        for event in pending:
            newest = self.act(self.begin("earlier", event, newest))
        first = self.devices("user")
        slow = self.begin("slow", EVENTS[case.slow], old)
        fast = self.begin("fast", EVENTS[case.fast], old)
        cookies = {"old cookie": old, "earlier cookie": newest, "fast cookie": self.act(fast),
                   "slow cookie": self.act(slow)}
        facts = {(f"{each.name} response", "status"): Allowed({each.status}, each.rule)
                 for each in (fast, slow) if each.status and not each.event.is_outside}
        for user in ("user", "other"):
            facts["devices", user] = Allowed({len(self.devices(user))}, slow.rule)
        # Two logins that each begin a new session may be duplicates too.
        if (not fast.is_new and fast.event.action == slow.event.action in ("login", "switch")
                and permitted.TWO_DEVICES not in self.differences
                and 2 in facts["devices", slow.wanted].values):
            facts["devices", slow.wanted].values.add(1)
        if first and permitted.COPY not in self.differences:
            facts["devices", "first"] = Allowed({first <= self.devices("user")}, slow.rule)
        if self.must_keep_cookie(slow, newest if fast.cookie is old else fast.cookie):
            facts["slow response", "sets the cookie"] = Allowed({False}, Rule.LATE)
        for name, cookie in cookies.items():
            view = cookie.view() if self.opens(cookie) else no_id(cookie.rule).view()
            facts |= {(name, key): allowed for key, allowed in view.items()}
        if any(each.state == "superseded" for each in self.ids):
            for name, cookie in cookies.items():
                user = cookie.session.user if cookie.state == "current" else None
                facts[name, "user after the grace period"] = Allowed({user}, Rule.RENEWAL)
        return facts

    def must_keep_cookie(self, slow: Request, newest: Id) -> bool:
        return (slow.event.action in ("read", "save", "renewal") and not slow.is_new
                and slow.cookie is slow.sent and newest is not slow.sent
                and newest.session.user is not None
                and permitted.LATE_COOKIE not in self.differences)

    def devices(self, user: str) -> set[Session]:
        return {each.session for each in self.ids
                if each.state == "current" and each.session.user == user}

    def opens(self, cookie: Id) -> bool:
        return cookie.state == "current" or (
            cookie.state == "superseded" and permitted.RUNNING_ONLY not in self.differences)

    def is_replaced(self, cookie: Id) -> bool:
        """Whether its session goes on under another id, and the store can tell."""
        return permitted.LATE_COOKIE not in self.differences and any(
            each is not cookie and each.session is cookie.session and each.state == "current"
            for each in self.ids)

    def is_duplicate_login(self, request: Request) -> bool:
        first = request.sent.after_login
        return (request.event.action == "login" and permitted.TWO_DEVICES not in self.differences
                and first is not None and first.state == "current" and bool(first.session.user))

    def begin(self, name: str, event: Event, cookie: Id) -> Request:
        request = Request(name, event, cookie, self.opens(cookie))
        if CELLS[event.action, request.state] == "-":
            raise Impossible
        request.began_late = self.is_replaced(cookie)
        self.requests.append(request)
        return request

    def act(self, request: Request) -> Id:
        """Returns the request's cookie after the response."""
        action, state = request.event.action, request.state
        effect, rule = self.cells[action, state].split(":")
        request.rule = Rule[rule.upper()]
        request.latest = request.id.view()
        if self.is_duplicate_login(request):
            effect, request.rule = "join", Rule.SENT_TWICE
        elif effect == "create" and self.is_replaced(request.sent):
            effect, request.rule = "drop", Rule.REPLACED_ID
        if action == "reset":
            self.revoke(request)
            request.is_revoked = False
        if action in ("login", "reset") and (self.is_blocked or request.is_revoked):
            effect, request.rule = "refuse", Rule.REFUSAL
        for step in effect.split("+"):
            getattr(self, step)(request)
        return request.cookie

    def issue(self, request: Request, session: Session) -> None:
        request.cookie = Id(session, request.rule)
        self.ids.append(request.cookie)

    def end(self, sessions: Collection[Session], rule: Rule) -> None:
        for each in self.ids:
            if each.session in sessions:
                each.state, each.rule, each.is_renewed = "ended", rule, False

    def abandon(self, request: Request) -> None:
        """A request that starts anew may end its anonymous session, though that has a newer id."""
        session = request.id.session
        if request.id.is_renewed and not session.user:
            session.data = optional(request.rule, Id(session, session.rule).view())

    # The effects that the table names.

    def keep(self, request: Request) -> None:
        pass

    def drop(self, request: Request) -> None:
        request.status = None
        request.id.rule = request.rule
        request.id.session.data[request.key] = Allowed({None}, request.rule)

    def refuse(self, request: Request) -> None:
        request.status = 409 if self.is_blocked and request.state != "ended" else None
        request.sent.rule = request.rule
        if request.state == "anonymous":  # the framework may have replaced the id already
            data = request.id.session.data = optional(request.rule, request.latest)
            if permitted.REFUSAL not in self.differences:
                data = {key: request.latest[key]._replace(rule=request.rule) for key in ALL_KEYS}
            self.issue(request, Session(None, data, request.rule))
        elif request.state == "ended" and not request.user:
            self.issue(request, Session(None, optional(request.rule, request.read), request.rule))

    def create(self, request: Request) -> None:
        is_dropped = request.began_late and permitted.EARLY_CHECK in self.differences
        saved = Allowed({"1", None}, Rule.REPLACED_ID) if is_dropped else Allowed({"1"}, Rule.SAVES)
        self.issue(request, Session(None, {request.key: saved}, request.rule))

    def merge(self, request: Request) -> None:
        request.id.session.data[request.key] = Allowed({"1"}, request.rule)

    def hide(self, request: Request) -> None:
        if request.event.action == "renewal":
            self.merge(request)
            request.id.hidden.add(request.key)

    def renew(self, request: Request) -> None:
        self.hide(request)
        request.id.state, request.id.rule = "superseded", request.rule
        request.id.is_renewed = True
        self.issue(request, request.id.session)

    def move(self, request: Request) -> None:
        """Renews without a grace period."""
        self.renew(request)
        request.id.state = "ended"
        if permitted.COPY in self.differences:
            if not request.user or permitted.MISSED_LOGOUT in self.differences:
                request.id.is_renewed = False
            if not request.user:
                request.id.session.data |= {
                    key: Allowed(request.read[key].values | request.latest[key].values,
                                 Rule.RENEWAL)
                    for key in ALL_KEYS if key != request.key}

    def log_in(self, request: Request) -> None:
        self.move(request)
        session = request.id.session
        self.end([session], request.rule)
        self.issue(request, session)
        session.user, session.rule = request.wanted, request.rule
        if request.event.action == "login":
            request.id.after_login = request.cookie

    def join(self, request: Request) -> None:
        request.cookie = request.sent.after_login

    def restart(self, request: Request) -> None:
        """Logs in with a new session."""
        session = request.id.session
        data = optional(request.rule, request.read, request.latest)
        if request.wanted == request.user:
            data |= {key: Allowed(each.values | {None}, each.rule)
                     for key, each in session.data.items()
                     if each.rule is Rule.UPDATE
                     or (each.rule is Rule.SAVES and key not in request.id.hidden)}
        if request.state != "ended":
            self.end([session], request.rule)
        self.abandon(request)
        self.issue(request, Session(request.wanted, data, request.rule))

    def forget(self, request: Request) -> None:
        """A logout without a live session. It still reaches one whose id was only renewed."""
        is_unnoticed = request.is_new and permitted.MISSED_LOGOUT in self.differences
        if request.sent.is_renewed and not is_unnoticed:
            self.end([request.sent.session], Rule.LOGOUT)
        self.issue(request, Session(None, optional(request.rule, request.sent.view()),
                                    request.rule))

    def destroy(self, request: Request) -> None:
        self.end([request.id.session], request.rule)
        request.cookie = no_id(request.rule)

    def leave(self, request: Request) -> None:
        session = request.id.session
        session.data = optional(request.rule, Id(session, session.rule).view(), request.read)
        session.user, session.rule = None, request.rule
        request.id.is_renewed = False
        self.issue(request, Session(None, optional(Rule.LOGOUT, request.id.view()), request.rule))

    def go_on(self, request: Request) -> None:
        """Continues anonymously."""
        self.forget(request)
        request.status = None
        self.issue(request, Session(None, optional(request.rule, request.read), request.rule))

    def revoke(self, _: Request) -> None:
        self.end(self.devices("user"), Rule.LOGOUT)
        for each in self.requests:
            each.is_revoked = True

    def block(self, request: Request) -> None:
        self.revoke(request)
        self.is_blocked = True

    def update(self, request: Request) -> None:
        for session in self.devices("user"):
            session.data["role"] = Allowed({"guest"}, request.rule)

    def expire(self, request: Request) -> None:
        self.end([each.session for each in self.ids], request.rule)

    # Effects of permitted differences.

    def end_device(self, request: Request) -> None:
        if request.user and request.user == request.id.session.user:
            self.end([request.id.session], request.rule)

    def copy_if_anonymous(self, request: Request) -> None:
        if request.user or self.is_replaced(request.id):
            self.drop(request)
        else:
            data = request.read | {request.key: Allowed({"1"}, request.rule)}
            self.abandon(request)
            self.issue(request, Session(None, data, request.rule))

    def restart_unless_login_ended(self, request: Request) -> None:
        (self.drop if request.user else self.restart)(request)
