"""The rule "other devices include copies": a copy of the caller's own cookie or bearer token does
not survive "log out other devices". With a drop-in store, it survives neither that call nor
"log out everywhere" if the same request has renewed the id before."""

import contextlib
import itertools
import time

from apps import NAMESPACE, App
from tap import RESET

from .case import StoreCase, not_for

ROTATE = b"SESSION.ROTATE"
REFUSALS = (b"OOM command not allowed when used memory > 'maxmemory'.",
            b"MISCONF Errors writing to the log: No space left on device",
            b"QUOTA The namespace has reached its max-memory", b"TOOBIG 1024")
FORMS = list(itertools.product(("/reauth", "/login"), ("before", "after")))
AGE_MARGIN_S = 0.05  # The server orders logins and revocations only if they lie this far apart.
FIELDS = {"user": "ana", "key": "factor", "value": "1"}


class DropInCopies(StoreCase):
    def test_recipe_ends_the_copy(self) -> None:
        owner, phone = self.logged_in(), self.logged_in()
        thief = owner.copy()
        owner.get("/renew", others="before")
        self.assertEqual([owner.sees("cart"), thief.user, phone.user], [("ana", "3"), None, None])

    def test_renewal_before_the_call_ends_the_copy_too(self) -> None:
        owner, phone = self.logged_in(), self.logged_in()
        thief = owner.copy()
        owner.get("/end-others", renewed=1)
        self.assertEqual([owner.sees("cart"), thief.user, phone.user], [("ana", "3"), None, None])

    @not_for("spring")  # There the call also ends the renewed session.
    def test_password_change_that_renews_first_keeps_the_caller_logged_in(self) -> None:
        owner, phone = self.logged_in(), self.logged_in()
        thief = owner.copy()
        owner.get("/end-all", renewed=1, then="set-user")
        self.assertEqual([owner.user, thief.user, phone.user, len(self.devices())],
                         ["ana", None, None, 1])

    def test_page_that_renews_first_logs_the_caller_out_by_destroying_the_session(self) -> None:
        owner, phone = self.logged_in(), self.logged_in()
        thief = owner.copy()
        owner.get("/end-all", renewed=1, then="logout")
        self.assertEqual([owner.user, thief.user, phone.user, self.devices()], [None] * 3 + [[]])

    def test_login_after_log_out_everywhere_works_despite_an_earlier_renewal(self) -> None:
        for begin in (self.visitor, self.logged_in):
            owner = begin()
            thief, phone = owner.copy(), self.logged_in()
            owner.get("/reset", user="ana", renewed=1)
            self.assertEqual([owner.user, thief.user, phone.user], ["ana", None, None])


class Copies(StoreCase):
    def test_copy_ends_at_once_and_the_login_stays_as_it_was(self) -> None:
        owner = self.logged_in()
        self.advance(3600)
        for query in ({}, {"passive": 1}):
            thief, (before,), phone = owner.copy(), self.devices(), self.logged_in()
            owner.get("/end-others", **query)
            self.assertEqual([thief.user, phone.user, owner.sees("cart")],
                             [None, None, ("ana", "3")])
            (after,) = self.devices()
            for key in ("handle", "created", "auth_at", "abs"):
                self.assertEqual(after[key], before[key], key)

    def test_copy_from_before_a_renewal_loses_its_grace_period(self) -> None:
        owner = self.logged_in()
        thief = owner.copy()
        with thief.copy().slow("/set", key="cart", value="stolen"):
            owner.get("/renew")
            owner.get("/end-others")
        self.assertEqual([thief.user, owner.sees("cart")], [None, ("ana", "3")])

    @not_for("recipe")
    def test_renewal_in_the_same_request_leaves_no_grace_period(self) -> None:
        for moment in ("before", "after"):
            owner = self.logged_in()
            thief = owner.copy()
            with thief.copy().slow("/set", key="cart", value="stolen"):
                owner.get("/renew", others=moment, key="lang", value="fr")
            self.assertEqual([thief.user, owner.sees("cart", "lang")], [None, ("ana", "3", "fr")])

    def test_second_request_with_the_old_id_never_gets_the_new_one(self) -> None:
        """That request is the second click, or the thief's own."""
        for overlaps in (True, False):
            with self.subTest(overlaps=overlaps):
                owner = self.logged_in()
                second = owner.copy()
                with second.slow("/end-others") if overlaps else contextlib.nullcontext():
                    owner.get("/end-others")
                if not overlaps:
                    second.status("/end-others")
                self.assertEqual([second.user, owner.user], [None, "ana"])

    def check_form(self, path: str, moment: str) -> None:
        first = self.logged_in()
        second, thief, phone = first.copy(), first.copy(), self.logged_in()
        with second.slow(path, others=moment, **FIELDS), self.app.tap.recording() as exchanges:
            first.get(path, others=moment, **FIELDS)
        self.assertEqual([each.words[0] for each in exchanges].count(ROTATE), 1)
        self.assertEqual([thief.user, phone.user, first.sees("cart")], [None, None, ("ana", "3")])
        # Where the same user's login goes unnoticed, it cannot be sent twice.
        if path == "/reauth" or self.folder.name not in ("php", "symfony"):
            self.assertEqual([second.sees("cart"), len(self.devices())], [("ana", "3"), 1])

    @not_for("recipe")
    def test_form_that_also_logs_in_replaces_the_id_once_and_can_be_sent_twice(self) -> None:
        for path, moment in FORMS:
            with self.subTest(path, moment=moment):
                self.setUp()
                self.check_form(path, moment)

    @not_for("recipe", "php", "symfony")  # There the same user's login goes unnoticed.
    def test_second_form_may_read_its_session_after_the_first_has_finished(self) -> None:
        """A lazy session is read only after the password check, which takes a while."""
        cases = (self.visitor, "after"), (self.logged_in, "before"), (self.logged_in, "after")
        # Rails's CSRF check, which its test site leaves out, reads a user's session at once.
        # An app reads both replies, so the stores need not join its second form to a user's first.
        is_visitors_only = self.folder.name == "rails" or isinstance(self, BearerCopies)
        for start, moment in cases[:1] if is_visitors_only else cases:
            with self.subTest(start.__name__, moment=moment):
                self.setUp()
                first = start()
                second, form = first.copy(), {"user": "ana", "others": moment}
                with contextlib.ExitStack() as first_form:
                    first_form.enter_context(first.slow("/login", "early", **form))
                    time.sleep(AGE_MARGIN_S)
                    with second.slow("/login", "early", **form) as status:
                        time.sleep(AGE_MARGIN_S)
                        first_form.close()
                self.assertEqual([status, first.user, second.user, len(self.devices())],
                                 [[200], "ana", "ana", 1])

    def test_id_stays_if_the_server_refuses_a_new_one(self) -> None:
        for error in REFUSALS:
            owner, phone = self.logged_in(), self.logged_in()
            thief = owner.copy()
            with self.subTest(error), self.app.tap.calling({ROTATE: b"-%s\r\n" % error}.get):
                owner.get("/end-others")
                self.assertEqual([owner.user, thief.user, phone.user], ["ana", "ana", None])

    def test_id_stays_at_full_memory(self) -> None:
        owner, phone = self.logged_in(), self.logged_in()
        limit = self.server.call("CONFIG", "GET", "maxmemory")
        self.addCleanup(self.server.call, "CONFIG", "SET", *limit)
        self.server.call("CONFIG", "SET", "maxmemory", 1)
        owner.get("/end-others")
        self.assertEqual([owner.user, phone.user], ["ana", None])

    def test_lost_reply_logs_nobody_out(self) -> None:
        owner = self.logged_in()
        thief = owner.copy()
        losses = [RESET]

        def lose_once(name: bytes) -> bytes | None:
            if name != ROTATE or not losses:
                return None
            self.server.call(*self.app.tap.last[ROTATE])
            return losses.pop()

        with self.app.tap.calling(lose_once):
            owner.status("/end-others")
        self.assertEqual([owner.user, thief.user], ["ana", None])

    def test_old_id_of_the_owners_late_request_counts_as_no_reuse(self) -> None:
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "on-reuse", "revoke")
        owner = self.logged_in()
        tab = owner.copy()
        owner.get("/end-others")
        tab.status("/set", key="flash", value="1")
        self.assertEqual((tab.got_cookie, owner.user), (False, "ana"))


class BearerCopies(Copies):
    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", cls.client, bearer=True)
