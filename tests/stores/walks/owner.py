"""The second judge: where the framework's usual store keeps the owner logged in, so must ours,
unless somebody has ended her login, or no store with one cookie could have kept it."""

import dataclasses
from collections.abc import Callable, Collection

from .history import NEVER, History, Request
from .rules import Violation
from .steps import FORMS, LOGINS, OWNERS, PAST_GRACE, REMEMBERS, REVOCATIONS

LOGGED_OUT = "the owner is logged out, but not with the usual store"
LOGIN_ENDED = "somebody has ended the login"
AT_LIMIT = "the session limit may have refused the login"
# How the entries of "What no store with one cookie can prevent" in the manual begin.
LIMITS = (
    MISSED_ID := "The browser misses the newest id",
    LATE_SESSION := "A visitor's session arrives last",
    MISSED_EXTENSION := "The browser misses an extension of its cookie",
    OWN_DEVICE := "A browser ends its own new session",
)


@dataclasses.dataclass
class Owner:
    """What one of the owner's browsers may expect."""
    excuse: str = "she has not logged in"  # why she may be logged out, until her next login
    excuse_after_pause: str = ""  # why she may be logged out after a restart or a long wait
    newest_id: int = -1  # when her id was last replaced
    cookie_id: int = -1  # when the id in her cookie was issued
    login_arrived: int = -1
    began_anew: int = -1  # when a form may last have begun a new session, with a superseded id
    was_remembered: bool = False


class Excuses:
    """Finds the requests of the owner that were not logged in, although nothing excuses it.
    `forced_logouts` are the steps in which the framework logs out with the usual store too."""

    def __init__(self, history: History, joins_duplicates: bool,
                 forced_logouts: Collection[int] = ()) -> None:
        self.joins_duplicates = joins_duplicates
        self.forced_logouts = forced_logouts
        self.owners = {name: Owner() for name in OWNERS}
        self.is_blocked = self.has_limit = self.rejects = False
        self.others_ended = -1  # when a page has last ended the user's other devices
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
                             if each.cookie_id < each.newest_id], MISSED_ID)
            elif event.name == "rehash" and not is_quiet:
                # Whether a session gets the old or the new hash then depends on chance.
                self.excuse(list(self.owners.values()), LOGIN_ENDED)
            elif event.step:
                self.note(*event.step)

    def excuse(self, owners: list[Owner], reason: str) -> None:
        for each in owners:
            each.excuse = each.excuse or reason

    def owner_of(self, request: Request) -> Owner:
        return self.owners.get(request.browser, self.owners["laptop"])

    def note(self, name: str, *arguments: str) -> None:
        self.is_blocked |= name == "block"
        self.has_limit |= name in ("limit", "reject")
        self.rejects = name == "reject" or (self.rejects and name != "limit")
        if name in REVOCATIONS:
            self.excuse(list(self.owners.values()), LOGIN_ENDED)
        if name == "restart" or (name == "wait" and int(arguments[0]) > PAST_GRACE):
            for each in self.owners.values():
                self.excuse([each], each.excuse_after_pause)

    def begin_login(self, request: Request) -> None:
        if request.browser not in OWNERS or self.is_blocked:
            return
        before = self.owners[request.browser]
        owner = self.owners[request.browser] = Owner("", was_remembered=before.was_remembered)
        if before.was_remembered and request.page not in REMEMBERS:
            # This login does not bring back a remember cookie that has ended.
            owner.excuse_after_pause = before.excuse or before.excuse_after_pause

    def finish(self, request: Request) -> None:
        owner, page = self.owner_of(request), request.page
        others = [each for each in self.owners.values() if each is not owner]
        self.excuse_failed_login(request, owner)
        begins_device = page in FORMS or (request.remember_cookie
                                          and request.remember_cookie.origin.page == "older")
        if self.rejects and begins_device and not request.is_logged_in:
            self.excuse([owner], AT_LIMIT)
        if (request.is_alone and request.browser in OWNERS and not request.is_logged_in
                and page not in (*LOGINS, "logout", "end-all") and not owner.excuse):
            self.unexcused.append(request)
        # When the thief resumes her device, he replaces the id under her running requests.
        if request.renews or (request.browser == "thief" and request.is_logged_in
                              and request.sets_session and not request.is_alone):
            owner.newest_id = (request.duplicate_of or request).finished
        if page in ("logout", "end-all") or (page == "reset" and not request.is_logged_in):
            self.excuse([owner], LOGIN_ENDED)
        if request.is_forced_logout and request.step in self.forced_logouts:
            self.excuse([owner], LOGIN_ENDED)
        if page in ("password", "reset", "end-others", "end-all") or (
                self.has_limit and request.sets_session):
            self.excuse(others, LOGIN_ENDED)
        if page == "end-others" and request.sets_session:
            owner.newest_id = request.finished  # It has replaced both her id and her secret.
        issued = request.session.origin.finished if request.session else request.started
        if page in ("password", "end-others") and issued < owner.began_anew:
            self.excuse([owner], OWN_DEVICE)
        continues = self.joins_duplicates if request.duplicate_of else request.has_valid_id
        if page in FORMS and request.renews and not continues:
            owner.began_anew = request.finished
        # A login replaces the secret of the browser's remember cookie, which another request may
        # still carry. Any form is a new login if its session has ended.
        is_login = page in LOGINS or (page in FORMS and not request.has_valid_id)
        keeps_cookie = page in ("login", "relogin") and request.is_alone and request.remember_cookie
        if is_login and page != "remember" and owner.was_remembered and not keeps_cookie:
            owner.excuse_after_pause = LOGIN_ENDED
        # In Devise and Laravel, a logout ends the remember cookies of all browsers.
        for each in others if page == "logout" else ():
            each.excuse_after_pause = LOGIN_ENDED
        owner.was_remembered |= page in REMEMBERS

    def excuse_failed_login(self, request: Request, owner: Owner) -> None:
        if request.page == "form":
            # A user's replaced id starts no session, so this form's CSRF token is lost.
            self.has_sessionless_form[request.browser] = (
                owner.cookie_id < owner.newest_id and not request.may_start_session)
        if request.page in ("password", "end-others"):
            self.others_ended = request.finished
        if request.page not in LOGINS:
            return
        if request.started < self.others_ended:
            owner.excuse_after_pause = LOGIN_ENDED  # A refused login may delete the cookie.
        if not request.is_logged_in and self.has_sessionless_form.get(request.browser):
            self.excuse([owner], MISSED_ID)
        if request.page == "remember" and not (request.sets or request.remember_cookie):
            owner.excuse_after_pause = LOGIN_ENDED  # Devise ignores the form of a logged-in user.

    def arrive(self, request: Request, is_delivered: bool, now: int) -> None:
        owner = self.owner_of(request)
        if not is_delivered or request.browser == "thief":
            if request.sets or request.browser == "thief":
                owner.excuse_after_pause = MISSED_EXTENSION
            return
        if request.sets_session or request.renews or request.duplicate_of:
            owner.cookie_id = request.finished
        if request.is_logged_in and request.sets_session:
            owner.login_arrived = now
        elif (request.sets and not request.is_logged_in and owner.login_arrived > request.sent
              and (request.may_start_session or not request.has_replaced_id)):
            self.excuse([owner], LATE_SESSION)


def compare(history: History, joins_duplicates: bool, play_usual: Callable[[], History]) -> None:
    """Raises the first violation. The usual store only has to run if ours has lost a login."""
    if Excuses(history, joins_duplicates).unexcused:
        usual = [each.request for each in play_usual() if each.name == "finish"]
        kept = {each.step for each in usual if each.is_logged_in}
        forced_logouts = {each.step for each in usual if each.is_forced_logout}
        # A password change ends remember cookies, so the runs differ if only ours has made it.
        diverged = min((each.request.finished for each in history
                        if each.name == "finish" and each.request.page == "password"
                        and each.request.is_logged_in and each.request.step not in kept),
                       default=NEVER)
        for request in Excuses(history, joins_duplicates, forced_logouts).unexcused:
            if request.step in kept and request.finished < diverged:
                raise Violation(LOGGED_OUT, request.finished)
