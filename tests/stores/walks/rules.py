"""The first judge: what the rules of the stores forbid. It follows each cookie back to the
login that it came from. Where a store may decide either way, it demands nothing."""

import dataclasses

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


@dataclasses.dataclass
class Violation(Exception):
    kind: str
    time: int


@dataclasses.dataclass(eq=False)
class Device:
    renewed: int  # when its id was last replaced
    ended: int = NEVER
    entries: int = 1  # above 1, the store may have split it, and a logout may miss a part
    is_remembered: bool = False
    updated: int = -1
    # Its remember cookie is from before the switch. Only a revocation ends all copies of that.
    is_older: bool = False


def owner_of(request: Request) -> str:
    return "laptop" if request.browser == "thief" else request.browser


class Rules:
    def __init__(self, joins_duplicates: bool) -> None:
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
            if not each.is_older:
                each.ended = min(each.ended, self.now)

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
            for each in self.alive():  # The framework may refuse its cookies from now on.
                each.entries += 1
        elif event.name in ("limit", "reject"):
            self.on_limit = event.name
        elif event.name == "wait" and int(event.step[1]) > LIFETIME:
            self.may_be_running = self.has_long_session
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
            case [device] if device.entries == 1 and self.ids_in(request) >= device.renewed:
                return device
        return None

    def check_reply(self, request: Request) -> None:
        has_failed = request.status == 409 or request.status >= 500
        if request.page in ("view", "form"):
            self.demand(not has_failed, ERROR_PAGE)
        if profile := request.shown.get("profile"):
            own = owner_of(request)
            self.demand(self.saved_by.get(profile["since"], own) == own, SHARED)
        if request.page in (*LOGINS, "older"):
            may_be_at_limit = self.on_limit == "reject" and self.may_be_running
            if not (self.is_blocked or may_be_at_limit) and self.disturbed < request.started:
                self.demand(not has_failed, REFUSED)
        elif request.is_logged_in:
            devices, profile = self.read_by(request), request.shown["profile"]
            self.demand(bool(devices), ENDED)
            self.demand(not profile or any(
                each.entries > 1 or not profile["since"] < each.updated < request.started
                for each in devices), UNDONE)
            self.demand(not self.has_only_ended_copy(request), COPY)
        elif request.has_replaced_id and not request.may_start_session and not (
                request.reached_gate and request.page in (*FORMS, "logout")):
            self.demand(all(each.kind != "session" for each in request.sets.values()), OVERWRITTEN)
        if request.browser == "thief" and not self.thief_has_factor:
            self.demand(not request.shown.get("factor"), FACTOR)

    def has_only_ended_copy(self, request: Request) -> bool:
        copy = request.remember_cookie
        if request.browser != "thief" or request.session or not copy:
            return False
        return (copy.origin.page != "older"
                and copy.origin.finished < self.copies_ended < request.started)

    def apply(self, request: Request) -> None:
        if request.page == "older":
            device = Device(self.now, entries=0, is_remembered=True, is_older=True)
            self.devices.append(device)
            self.devices_of[request], self.ids_of[request] = {device}, self.now
            return
        self.count_older_cookie(request)
        self.may_be_running |= request.is_logged_in or bool(request.sets or request.remember_cookie)
        if request.has_unknown_key:
            # The browser may have lost its device, which lives on beside its next login.
            for each in self.read_by(request):
                each.entries += 1
        own, succeeded = self.own_device(request), request.is_logged_in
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
        if request.page == "logout" and own and request.status < 400:
            self.end({own})
        elif request.page == "end-all" and own and request.status == 200:
            self.revoke()
        elif request.page in ("password", "end-others") and own and succeeded:
            self.end(self.alive() - {own})
            if request.browser == "laptop" and request.is_alone and request.remember_cookie:
                self.copies_ended = request.started
        elif request.page == "reset" and request.reached_gate:
            self.revoked = self.now
        if request.page in ("logout", "password"):
            # A logout may have ended an uncertain device, and frameworks reject remember cookies
            # after both pages. Such a browser's next login may be a new device.
            for each in self.alive():
                each.entries += each.is_remembered or (
                    request.page == "logout" and each in self.devices_of[request])
        if request.page in (*RENEWALS, *ENDINGS):
            self.disturbed = self.now

    def count_older_cookie(self, request: Request) -> None:
        """Each use of a cookie from before the switch may add a device, but tabs share one."""
        cookie = request.remember_cookie
        if not cookie or cookie.origin.page != "older":
            return
        if request.browser not in self.older_cookie_senders or request.page in RENEWALS + ENDINGS:
            for each in self.devices_of[cookie.origin]:
                each.entries += 1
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
        elif (not self.joins_duplicates if request.duplicate_of
              else not own or request.browser == "thief"):
            for each in devices:
                each.entries += 1
        if request.page == "remember":
            self.has_long_session |= all(each.kind != "remember" for each in request.sets.values())
        for each in devices:
            each.is_remembered |= request.page == "remember"
            if request.page in LOGINS and each.updated < request.started:
                each.updated = -1  # the login may bring an anonymous session's data
        self.devices_of[request] = devices

    def is_stored(self, login: Request) -> bool:
        """A store may drop a revoked login without an error."""
        return login.is_logged_in and login.sets_session and self.disturbed < login.started
