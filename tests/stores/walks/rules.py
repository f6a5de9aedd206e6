"""The first judge: what the rules of the stores forbid. It follows each cookie back to the
login that it came from. Where a store may decide either way, it demands nothing."""

import dataclasses

from .excuses import Excuse, Excuses
from .history import NEVER, Event, History, Request
from .steps import ENDINGS, FORMS, LIFETIME, LOGINS, RENEWALS, REVOCATIONS

ENDED = "an ended device lives on"
EXTRA = "one browser is several devices"
FACTOR = "an old cookie gains the second factor"
OVERWRITTEN = "a request with a replaced id overwrites the cookie"
UNDONE = "an update is undone"
REFUSED = "a login is refused without a reason"
ERROR_PAGE = "a public page fails"
SHARED = "two computers share a session"
COPY = "a copied remember cookie outlives the end of all other devices"
SURVIVES = "the cookies of a logout still log in"


@dataclasses.dataclass
class Violation(Exception):
    kind: str
    time: int


@dataclasses.dataclass(eq=False)
class Device:
    renewed: int  # when its id was last replaced
    ended: int = NEVER
    entries: int = 1  # how often it may be listed
    may_survive: bool = False  # it may have a session that its browser's logout does not reach
    has_remember_cookie: bool = False
    may_be_rejected: bool = False  # the framework may no longer accept its remember cookie
    rehashed: int = -1  # the framework may reject a session from before this time too
    used: int = -1  # when a request last showed it as logged in
    updated: int = -1
    # Its remember cookie is from before the switch. Only a revocation ends all copies of that.
    is_older: bool = False


def owner_of(request: Request) -> str:
    return "laptop" if request.browser == "thief" else request.browser


class Rules:
    def __init__(self, joins_duplicates: bool, excuses: Excuses | None = None) -> None:
        self.excuses = excuses or Excuses()
        self.joins_duplicates = joins_duplicates  # if not, a repeated form may make two devices
        self.now = 0
        self.devices: list[Device] = []
        self.devices_of: dict[Request, set[Device]] = {}  # whom the cookies of its reply may log in
        self.ids_of: dict[Request, int] = {}  # those cookies have the ids of this time
        self.revoked = -1  # when the user was last logged out everywhere
        self.disturbed = -1  # when something last happened that may refuse a running login
        self.is_blocked = False
        self.on_limit = ""  # the step that has set the session limit: "limit" or "reject"
        self.may_be_running = False  # some session of the user may not have timed out
        self.has_long_session = False  # a site without remember cookies has remembered her
        self.waited = -1  # when time has last passed
        self.timed_out = -1  # when all ordinary sessions have last timed out
        self.logged_out: dict[str, int] = {}  # when a logout has ended each cookie, by its value
        self.copies_ended = -1  # when the laptop has last ended the other devices
        self.saved_by: dict[int, str] = {}  # the owner whose request began at each time
        self.older_cookie_senders: set[str] = set()  # the browsers, since the last quiet moment
        self.first_factor = NEVER
        self.thief_has_factor = False  # he has copied cookies that were issued after it

    def check(self, history: History) -> None:
        """Raises the first violation."""
        for self.now, event in enumerate(history):
            if event.name == "finish":
                self.check_reply(event.request)
                self.apply(event.request)
            elif event.name == "quiet":
                self.older_cookie_senders.clear()
                allowed = sum(each.entries for each in self.alive())
                self.demand(event.devices <= allowed, EXTRA if allowed else ENDED)
            else:
                self.note(event)

    def demand(self, holds: bool, kind: str) -> None:
        if not holds:
            raise Violation(kind, self.now)

    def alive(self) -> set[Device]:
        return {each for each in self.devices if each.ended == NEVER}

    def end(self, devices: set[Device]) -> None:
        for each in devices:
            if not (each.is_older and self.excuses.grant(Excuse.OLDER_COPY)):
                each.ended = min(each.ended, self.now)

    def split(self, devices: set[Device], excuse: Excuse) -> None:
        """The browser may get a second session, while the first goes on without it. A cookie that
        may be rejected splits nothing, until the browser comes without a session."""
        for each in devices & self.alive():
            if self.excuses.grant(excuse):
                each.entries += 1
                each.may_survive = True

    def end_all(self) -> None:
        for each in self.alive():
            each.ended = self.now

    def revoke(self) -> None:
        self.end_all()
        self.revoked = self.disturbed = self.now

    def note(self, event: Event) -> None:
        if event.name in REVOCATIONS:
            self.revoke()
        elif event.name == "update":
            for each in self.alive():
                each.updated = self.now
        elif event.name == "rehash":
            for each in self.alive():
                each.may_be_rejected, each.rehashed = True, self.now
        elif event.name in ("limit", "reject"):
            self.on_limit = event.name
        elif event.name == "wait":
            self.waited = self.now
            if int(event.step[1]) > LIFETIME:
                self.may_be_running, self.timed_out = self.has_long_session, self.now
        elif event.name == "start":
            self.saved_by[self.now] = owner_of(event.request)
        self.is_blocked |= event.name == "block"
        self.thief_has_factor |= any(
            each.origin.finished >= self.first_factor for each in event.loot)

    def read_by(self, request: Request) -> set[Device]:
        """The devices of the request's cookies that had not ended when it began."""
        return {device for cookie in request.cookies.values()
                for device in self.devices_of[cookie.origin] if device.ended > request.started}

    def ids_in(self, request: Request) -> int:
        return max((self.ids_of[each.origin] for each in request.cookies.values()
                    if each.kind != "other"), default=-1)

    def own_device(self, request: Request) -> Device | None:
        """The device that the store must recognize, because the request has its latest ids."""
        match list(self.read_by(request) & self.alive()):
            case [device] if not device.may_survive:
                is_outdated = self.ids_in(request) < device.renewed
                return None if is_outdated and self.excuses.grant(Excuse.OUTDATED_IDS) else device
        return None

    def check_reply(self, request: Request) -> None:
        has_failed = request.status == 409 or request.status >= 500
        if request.page in ("view", "form"):
            self.demand(not has_failed, ERROR_PAGE)
        if profile := request.shown.get("profile"):
            own = owner_of(request)
            self.demand(self.saved_by.get(profile["since"], own) == own, SHARED)
        if request.page in (*LOGINS, "older"):
            self.demand(self.may_be_refused(request) or not has_failed, REFUSED)
        elif request.is_logged_in:
            devices, profile = self.read_by(request), request.shown["profile"]
            self.demand(bool(devices), ENDED)
            self.demand(not profile or any(
                each.may_survive or not profile["since"] < each.updated < request.started
                for each in devices), UNDONE)
            self.demand(not self.has_only_ended_copy(request), COPY)
            self.demand(not self.has_only_logged_out_cookies(request), SURVIVES)
        elif request.has_replaced_id and not request.may_start_session and not (
                request.reached_gate and request.page in (*FORMS, "logout")):
            self.demand(all(each.kind != "session" for each in request.sets.values()), OVERWRITTEN)
        if request.browser == "thief" and not self.thief_has_factor:
            self.demand(not request.shown.get("factor"), FACTOR)

    def may_be_refused(self, login: Request) -> bool:
        if self.is_blocked or self.revoked > login.started:
            return True
        if self.on_limit == "reject" and self.may_be_running:
            return True
        return self.disturbed > login.started and self.excuses.grant(Excuse.RACING_LOGIN)

    def has_only_logged_out_cookies(self, request: Request) -> bool:
        """However uncertain its device is, a logout ends the cookies that it has carried."""
        return all(self.logged_out.get(each.value, NEVER) < request.started
                   for each in request.cookies.values() if each.kind != "other")

    def has_only_ended_copy(self, request: Request) -> bool:
        copy = request.remember_cookie
        if request.browser != "thief" or request.session or not copy:
            return False
        return (copy.origin.page != "older"
                and copy.origin.finished < self.copies_ended < request.started)

    def apply(self, request: Request) -> None:
        if request.page == "older":
            device = Device(self.now, entries=0, has_remember_cookie=True, is_older=True)
            self.devices.append(device)
            self.devices_of[request], self.ids_of[request] = {device}, self.now
            return
        self.count_older_cookie(request)
        self.may_be_running |= request.is_logged_in or bool(request.sets or request.remember_cookie)
        if request.has_unknown_key:
            self.split(self.read_by(request), Excuse.UNKNOWN_KEY)
        self.split({each for each in self.read_by(request) if self.may_have_lost(request, each)},
                   Excuse.REJECTED_COOKIE)
        own = self.own_device(request) if request.page in (*FORMS, *ENDINGS) else None
        succeeded = request.is_logged_in
        self.devices_of[request], self.ids_of[request] = self.read_by(request), self.ids_in(request)
        if request.page == "factor" and request.reached_gate:
            self.first_factor = min(self.first_factor, self.now)
        if request.page == "reset" and request.reached_gate:
            self.end_all()
        if request.page in FORMS and (succeeded or request.renews):
            self.log_in(request, own)
        if request.renews:
            self.ids_of[request] = (request.duplicate_of or request).finished
            for each in self.devices_of[request]:
                each.renewed = self.ids_of[request]
        for each in self.devices_of[request] if succeeded else ():
            each.used = self.now
        # These pages need a user, and nothing can end the session of a request that is alone.
        must_act = request.status == 200 and (own or request.is_alone)
        if request.page == "logout" and request.status < 400:
            self.log_out(request, own)
        elif request.page == "end-all" and must_act:
            self.revoke()
        elif request.page in ("password", "end-others") and must_act and succeeded:
            self.end(self.alive() - ({own} if own else self.devices_of[request]))
            if request.browser == "laptop" and request.is_alone and request.remember_cookie:
                self.copies_ended = request.started
        elif request.page == "reset" and request.reached_gate:
            self.revoked = self.now
        if request.page in ("logout", "password"):
            # After both pages, some frameworks reject the remember cookies of all browsers.
            for each in self.alive():
                each.may_be_rejected |= each.has_remember_cookie
        if request.page in (*RENEWALS, *ENDINGS):
            self.disturbed = self.now

    def may_have_lost(self, request: Request, device: Device) -> bool:
        """Whether the framework may have turned the browser away from a running session."""
        if not device.may_be_rejected or device.used < self.timed_out:
            return False
        if request.is_logged_in and request.page not in LOGINS:
            return False
        origin = request.session.origin if request.session else None
        return not (origin and origin.is_logged_in and device.used > self.waited
                    and origin.started > device.rehashed)

    def log_out(self, request: Request, own: Device | None) -> None:
        if own:
            self.end({own})
        for cookie in () if request.has_unknown_key else request.cookies.values():
            if cookie.origin.page != "older":
                self.logged_out.setdefault(cookie.value, self.now)

    def count_older_cookie(self, request: Request) -> None:
        """Each use of a cookie from before the switch may add a device, but tabs share one."""
        cookie = request.remember_cookie
        if not cookie or cookie.origin.page != "older":
            return
        if request.browser not in self.older_cookie_senders or request.page in RENEWALS + ENDINGS:
            for each in self.devices_of[cookie.origin]:
                if each.entries:
                    self.split({each}, Excuse.OLDER_COOKIE)
                else:
                    each.entries = 1
        self.older_cookie_senders.add(request.browser)

    def log_in(self, request: Request, own: Device | None) -> None:
        """A request that has checked a credential continues its device, or begins a new one."""
        devices = self.devices_of[request.duplicate_of or request] & self.alive()
        if not devices:
            devices = {new := Device(self.now)}
            if self.is_blocked or (self.revoked > request.started
                                   and request.page not in ("reset", "password")):
                new.ended = self.now  # A revocation refuses earlier logins.
            elif self.on_limit == "limit" and request.page in LOGINS and self.is_stored(request):
                self.end(self.alive())
            self.devices.append(new)
        elif request.duplicate_of:
            if not self.joins_duplicates:
                self.split(devices, Excuse.SENT_TWICE)
        elif not own:
            self.split(devices, Excuse.UNCERTAIN_LOGIN)
        elif request.browser == "thief":
            self.split(devices, Excuse.THIEFS_LOGIN)
        sets_cookie = any(each.kind == "remember" for each in request.sets.values())
        self.has_long_session |= request.page == "remember" and not sets_cookie
        for each in devices:
            each.has_remember_cookie |= request.page == "remember" and sets_cookie
            if request.page in LOGINS and each.updated < request.started:
                each.updated = -1  # the login may bring an anonymous session's data
        self.devices_of[request] = devices

    def is_stored(self, login: Request) -> bool:
        """A store may drop a revoked login without an error."""
        return login.is_logged_in and login.sets_session and self.disturbed < login.started
