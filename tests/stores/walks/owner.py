"""The second judge: where the framework's usual store keeps the owner logged in, so must ours,
unless somebody has ended her login, or no store with one cookie could have kept it."""

import dataclasses
from collections.abc import Callable, Collection

from .excuses import Excuse, Excuses
from .history import NEVER, History, Request
from .rules import Violation
from .steps import FORMS, LOGINS, OWNERS, PAST_GRACE, REMEMBERS, REVOCATIONS

LOGGED_OUT = "the owner is logged out, but not with the usual store"
# Besides an excuse, this is why she may be logged out: she has no login, or somebody has ended it.
ENDED = None
Reasons = set[Excuse | None]
# How the entries of "What no store with one cookie can prevent" in the manual begin.
LIMITS = [each.reason for each in (Excuse.MISSED_ID, Excuse.LATE_SESSION, Excuse.MISSED_EXTENSION,
                                   Excuse.OWN_DEVICE)]


@dataclasses.dataclass
class Owner:
    """What one of the owner's browsers may expect."""
    reasons: Reasons  # why she may be logged out, until her next login
    # Why she may be logged out after a restart or a long wait.
    after_pause: Reasons = dataclasses.field(default_factory=set)
    newest_id: int = -1  # when her id was last replaced
    cookie_id: int = -1  # when the id in her cookie was issued
    login_arrived: int = -1  # when the browser last took the cookie of a login
    began_anew: int = -1  # when a form may last have begun a new session, with a superseded id
    was_remembered: bool = False


class Logouts:
    """Finds the requests of the owner that were not logged in, although nothing excuses it.
    `forced_logouts` are the steps in which the framework logs out with the usual store too."""

    def __init__(self, history: History, joins_duplicates: bool, excuses: Excuses,
                 forced_logouts: Collection[int] = ()) -> None:
        self.joins_duplicates = joins_duplicates
        self.excuses = excuses
        self.forced_logouts = forced_logouts
        self.owners = {name: Owner({ENDED}) for name in OWNERS}
        self.is_blocked = self.has_limit = self.rejects = False
        self.unexcused: list[Request] = []
        self.has_sessionless_form: dict[str, bool] = {}  # by browser
        is_quiet = True
        for now, event in enumerate(history):
            if event.name == "send":
                if is_quiet and event.request.page in (*LOGINS, "older"):
                    self.begin_login(event.request)
                is_quiet = False
            elif event.name == "finish":
                self.finish(event.request)
            elif event.name in ("deliver", "discard"):
                self.arrive(event.request, event.name == "deliver", now)
            elif event.name == "quiet":
                is_quiet = True
                self.excuse([each for each in self.owners.values()
                             if each.cookie_id < each.newest_id], Excuse.MISSED_ID)
            elif event.name == "rehash" and not is_quiet:
                self.excuse(list(self.owners.values()), Excuse.RACING_REHASH)
            elif event.step:
                self.note(*event.step)

    def excuse(self, owners: list[Owner], reason: Excuse | None) -> None:
        for each in owners:
            each.reasons.add(reason)

    def must_be_logged_in(self, owner: Owner) -> bool:
        if ENDED in owner.reasons:
            return False
        return not [each for each in owner.reasons if each and self.excuses.grant(each)]

    def owner_of(self, request: Request) -> Owner:
        return self.owners.get(request.browser, self.owners["laptop"])

    def note(self, name: str, *arguments: str) -> None:
        self.is_blocked |= name == "block"
        self.has_limit |= name in ("limit", "reject")
        self.rejects = name == "reject" or (self.rejects and name != "limit")
        if name in REVOCATIONS:
            self.excuse(list(self.owners.values()), ENDED)
        if name == "restart" or (name == "wait" and int(arguments[0]) > PAST_GRACE):
            for each in self.owners.values():
                each.reasons |= each.after_pause

    def begin_login(self, request: Request) -> None:
        if request.browser not in OWNERS or self.is_blocked:
            return
        before = self.owners[request.browser]
        owner = self.owners[request.browser] = Owner(set(), was_remembered=before.was_remembered)
        if before.was_remembered and request.page not in REMEMBERS:
            # This login does not bring back a remember cookie that has ended.
            owner.after_pause = before.reasons | before.after_pause

    def finish(self, request: Request) -> None:
        owner, page = self.owner_of(request), request.page
        others = [each for each in self.owners.values() if each is not owner]
        self.excuse_failed_login(request, owner)
        begins_device = page in FORMS or (request.remember_cookie
                                          and request.remember_cookie.origin.page == "older")
        if self.rejects and begins_device and not request.is_logged_in:
            self.excuse([owner], Excuse.AT_LIMIT)
        if (request.is_alone and request.browser in OWNERS
                and page not in (*LOGINS, "logout", "end-all")
                and self.must_be_logged_in(owner) and not request.is_logged_in):
            self.unexcused.append(request)
        # When the thief resumes her device, he replaces the id under her running requests.
        if request.renews or (request.browser == "thief" and request.is_logged_in
                              and request.sets_session and not request.is_alone):
            owner.newest_id = (request.duplicate_of or request).finished
        if page in ("logout", "end-all") or (page == "reset" and not request.is_logged_in):
            self.excuse([owner], ENDED)
        if request.is_forced_logout and request.step in self.forced_logouts:
            self.excuse([owner], ENDED)
        if page in ("password", "reset", "end-others", "end-all") or (
                self.has_limit and request.sets_session):
            self.excuse(others, ENDED)
        issued = request.session.origin.finished if request.session else request.started
        if page in ("password", "end-others") and issued < owner.began_anew:
            self.excuse([owner], Excuse.OWN_DEVICE)
        continues = self.joins_duplicates if request.duplicate_of else request.has_valid_id
        if page in FORMS and request.renews and not continues:
            owner.began_anew = request.finished
        # A login replaces the secret of the browser's remember cookie, which another request may
        # still carry. Any form is a new login if its session has ended.
        is_login = page in LOGINS or (page in FORMS and not request.has_valid_id)
        keeps_cookie = page in ("login", "relogin") and request.is_alone and request.remember_cookie
        if is_login and page != "remember" and owner.was_remembered and not keeps_cookie:
            owner.after_pause.add(Excuse.REPLACED_SECRET)
        owner.was_remembered |= page in REMEMBERS

    def excuse_failed_login(self, request: Request, owner: Owner) -> None:
        if request.page == "form":
            self.has_sessionless_form[request.browser] = (
                owner.cookie_id < owner.newest_id and not request.may_start_session)
        if request.page not in LOGINS:
            return
        if not request.is_logged_in and self.has_sessionless_form.get(request.browser):
            self.excuse([owner], Excuse.SESSIONLESS_FORM)
        if request.page == "remember" and not (request.sets or request.remember_cookie):
            owner.after_pause.add(Excuse.IGNORED_FORM)

    def arrive(self, request: Request, is_delivered: bool, now: int) -> None:
        owner = self.owner_of(request)
        if not is_delivered or request.browser == "thief":
            if request.sets or request.browser == "thief":
                owner.after_pause.add(Excuse.MISSED_EXTENSION)
            return
        if request.sets_session or request.renews or request.duplicate_of:
            owner.cookie_id = request.finished
        if request.is_logged_in and request.sets_session:
            owner.login_arrived = now
        elif (request.sets and not request.is_logged_in and owner.login_arrived > request.sent
              and (request.may_start_session or not request.has_replaced_id)):
            self.excuse([owner], Excuse.LATE_SESSION)


def compare(history: History, joins_duplicates: bool, play_usual: Callable[[], History],
            excuses: Excuses | None = None) -> None:
    """Raises the first violation. The usual store only has to run if ours has lost a login."""
    excuses = excuses or Excuses()
    if Logouts(history, joins_duplicates, excuses).unexcused:
        usual = [each.request for each in play_usual() if each.name == "finish"]
        kept = {each.step for each in usual if each.is_logged_in}
        forced_logouts = {each.step for each in usual if each.is_forced_logout}
        # A password change ends remember cookies, so the runs differ if only ours has made it.
        diverged = min((each.request.finished for each in history
                        if each.name == "finish" and each.request.page == "password"
                        and each.request.is_logged_in and each.request.step not in kept),
                       default=NEVER)
        for request in Logouts(history, joins_duplicates, excuses, forced_logouts).unexcused:
            if request.step in kept and not (
                    request.finished >= diverged and excuses.grant(Excuse.DIVERGED)):
                raise Violation(LOGGED_OUT, request.finished)
