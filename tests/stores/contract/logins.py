"""The rule "a revocation refuses earlier logins", also with a wrong clock."""

import contextlib
import itertools
import pathlib
import tempfile
import time

from apps import NAMESPACE, App, Browser
from cases import HOUR, named
from clocks import ApplicationClock
from faults import patiently
from places import HEAD_STARTS, Place
from tap import RESET

from .case import ContractCase, not_for
from .rules import Rule
from .driver import WRITES


def frozen(seconds: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(time.time() + seconds))


class Logins(ContractCase):
    def setUp(self) -> None:
        scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clock = ApplicationClock(scratch)
        self.place = self.enterContext(Place())
        self.app = self.enterContext(App(self.folder, self.place.port, "cloakroom", self.client,
                                         kind=self.kind, under=self.clock.under))

    def browser(self, has_session: bool) -> Browser:
        browser = Browser(self.app)
        if has_session:
            browser.get("/set", key="cart", value="3")
        return browser

    def outlives_revocation(self, has_session: bool, gate: str, head_start: float,
                            is_resent: bool = False) -> bool:
        def lose_login(command: bytes) -> bytes | None:
            """Delays the next attempt so much that the age of the first would let it in."""
            if command not in WRITES or user.encode() not in self.app.tap.last[command]:
                return None
            self.app.tap.hook = None
            time.sleep(time.time() - browser.sent_at)
            return RESET

        user, browser = self.place.new_user(), self.browser(has_session)
        with (self.app.tap.calling(lose_login) if is_resent else contextlib.nullcontext(),
              browser.slow("/login", gate, user=user)):
            time.sleep(head_start)
            self.place.call("SESSION.REVOKE", NAMESPACE, user, "ALL")
        return bool(patiently(browser, "/me")["user"]
                    or self.place.call("SESSION.LIST", NAMESPACE, user)[1])

    def check_logins(self, has_session: bool) -> None:
        for gate in ("gate", "early"):
            self.assertFalse(
                all(self.outlives_revocation(has_session, gate, each) for each in HEAD_STARTS),
                f"{Rule.REFUSAL}: a login that waited at `{gate}` has outlived a revocation")
        user, first, second = self.place.new_user(), *map(self.browser, [has_session] * 2)
        self.place.call("SESSION.REVOKE", NAMESPACE, user, "ALL")
        first.status("/login", user=user)
        self.assertEqual(first.user, user, f"{Rule.REFUSAL}: a login after a revocation")
        for _ in ("without a login", "logged in"):
            second.status("/reset", user=user)
            self.assertEqual((first.user, second.user), (None, user),
                             f"{Rule.REFUSAL}: a password reset")
            first = second.copy()

    def check_that_a_fast_clock_leaves_a_new_session_unread(self) -> None:
        """The deadline then seems too early, so a store asks for the session's times."""
        self.place.call("SESSION.POLICY", NAMESPACE, "SET", "anon-unread", HOUR)
        self.clock.set("+10m")
        self.browser(has_session=True)
        self.clock.set("+0")
        session, = map(named, self.place.call("SESSION.SCAN", NAMESPACE)[1])
        self.assertEqual(session["deadline"] - session["created"], HOUR * 1000)

    def test_begin_login_lets_a_login_follow_a_reset_by_another_service(self) -> None:
        for gate, has_session in itertools.product(("gate", "early"), (False, True)):
            with self.subTest(gate, has_session=has_session):
                user, browser = self.place.new_user(), self.browser(has_session)
                with browser.slow("/login", gate, user=user, begin=1) as status:
                    time.sleep(HEAD_STARTS[0])
                    self.place.call("SESSION.REVOKE", NAMESPACE, user, "ALL")
                self.assertEqual((status, browser.user), ([200], user))

    @not_for("recipe")
    def test_revoked_login_is_reported_with_the_name_of_begin_login(self) -> None:
        known = len(self.app.log())
        self.assertFalse(all(self.outlives_revocation(True, "gate", each) for each in HEAD_STARTS))
        self.app.wait_for_log("begin_login|[bB]eginLogin", known)

    def test_revocation_rejects_only_earlier_logins_despite_clock_skew(self) -> None:
        self.check_that_a_fast_clock_leaves_a_new_session_unread()
        for has_session in (False, True):
            with self.subTest("resent", has_session=has_session):
                self.assertFalse(all(self.outlives_revocation(has_session, "gate", each, True)
                                     for each in HEAD_STARTS),
                                 f"{Rule.REFUSAL}: a retry has the old age")
        clocks = ("+0", "-10m", "+10m", frozen(-600), frozen(600))
        for clock, has_session in itertools.product(clocks, (False, True)):
            with self.subTest(clock=clock, has_session=has_session):
                self.clock.set(clock)
                self.check_logins(has_session)
