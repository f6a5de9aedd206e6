"""A socket closes when its session ends, and only then. Two web processes hold the sockets:
`listening` checks so rarely that only a message can close one, and `polling` checks often."""

import itertools
import pathlib
import time
import typing
import unittest

from apps import NAMESPACE, App, Browser
from cases import POLICY, named
from matrix import basic
from on_disk import wait_for
from places import Place, Shards
from socket_clients import PROTOCOLS, Closed, WebSocket

HOUR_MS = 3_600_000


class SocketCase(unittest.TestCase):
    folder: pathlib.Path
    client: str
    place_type: type[Place]

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(cls.place_type())
        cls.apps = [cls.start(HOUR_MS), cls.start(100)]
        cls.listening, cls.polling = map(cls.enterClassContext, cls.apps)

    @classmethod
    def start(cls, check_every_ms: int, max_outage_ms: int = 2 * HOUR_MS) -> App:
        app = App(cls.folder, cls.place.port, "cloakroom", cls.client, sockets={
            "CHECK_EVERY_MS": str(check_every_ms), "MAX_OUTAGE_MS": str(max_outage_ms)})
        cls.addClassCleanup(app.close)
        return app

    def setUp(self) -> None:
        self.place.mend()
        self.policy(POLICY | {"on-reuse": "revoke"})
        self.name = self.place.new_user()

    def policy(self, values: dict[str, typing.Any]) -> None:
        self.place.call("SESSION.POLICY", NAMESPACE, "SET", *itertools.chain(*values.items()))

    def connect(self, browser: Browser, *apps: App) -> list[WebSocket]:
        """A socket of each protocol to each of these processes, by default to both."""
        return [self.enterContext(PROTOCOLS[protocol](browser.copy(app)))
                for app in apps or self.apps for protocol in app.about["protocols"]]

    def login(self, name: str, *apps: App) -> tuple[Browser, list[WebSocket]]:
        browser = Browser(self.listening)
        browser.get("/login", user=name)
        sockets = self.connect(browser, *apps)
        self.assertEqual({each.user for each in sockets}, {name})
        return browser, sockets

    def token(self) -> bytes:
        """The token with which the last socket was opened. Cookies may hide it."""
        return self.polling.tap.last[b"SESSION.GET"][1]

    def renew(self, token: bytes, times: int = 1) -> bytes:
        """Returns the new token, when the grace period of the old one is over."""
        for _ in range(times):
            token = named(self.place.call("SESSION.ROTATE", token, "GRACE", 1))["token"]
        self.await_checks()
        return token

    def assert_acts_after_renewals(self) -> None:
        self.policy({"history": 60})
        for protocol in self.polling.about["protocols"]:
            for renewals in (8, 9):  # the server remembers 8 tokens
                name = self.place.new_user()
                browser, other = Browser(self.polling), Browser(self.polling)
                for each in (other, browser):
                    each.get("/login", user=name)
                socket = self.enterContext(PROTOCOLS[protocol](browser))
                token = self.renew(self.token(), renewals)
                socket.ask("write" if renewals == 8 else "me")
                socket.ask("end-others")
                session = named(self.place.call("SESSION.GET", token))
                self.assertEqual(("cart" in named(session["fields"]), other.user),
                                 (renewals == 8, None))
                socket.send("logout")
                wait_for(lambda: not self.place.call("SESSION.LIST", NAMESPACE, name)[1])
                ended = self.place.call("SESSION.ENDED", NAMESPACE, name)
                self.assertEqual(named(ended[0])["reason"],
                                 b"logout" if renewals == 8 else b"revoked")

    def deadline(self) -> int:
        return named(self.place.call("SESSION.LIST", NAMESPACE, self.name)[1][0])["deadline"]

    def revoke(self, name: str) -> None:
        self.place.call("SESSION.REVOKE", NAMESPACE, name, "ALL")

    def assert_closed(self, sockets: list[WebSocket], reason: str = "ended") -> None:
        self.assertEqual({each.close_reason() for each in sockets}, {reason})

    def await_checks(self, app: App | None = None) -> None:
        last = (app or self.polling).tap.last
        for _ in range(3):
            last.pop(b"SESSION.CHECK", None)
            wait_for(lambda: b"SESSION.CHECK" in last)

    def assert_open(self, sockets: list[WebSocket]) -> None:
        """Another user's logout first proves that both processes have handled earlier messages."""
        name = self.place.new_user()
        _, others = self.login(name)
        self.await_checks()
        self.revoke(name)
        self.assert_closed(others)
        self.assertEqual([each.ask() for each in sockets], [each.user for each in sockets])


class Sockets(SocketCase):
    @basic
    def test_logout_closes_only_the_sockets_of_its_device(self) -> None:
        _, others = self.login(self.name)
        for path in ("/logout", "/leave"):
            browser, sockets = self.login(self.name)
            browser.get(path)
            self.assert_closed(sockets)
        self.assert_open(others)
        browser, sockets = self.login(self.name)
        browser.get("/end-all")
        self.assert_closed(sockets + others)

    def test_sockets_close_whichever_command_ends_their_session(self) -> None:
        for words in (("SESSION.SET", None, "LOGOUT"),
                      ("SESSION.CREATE", NAMESPACE, self.name, "MAX", 1, "EVICT"),
                      ("USER.DELETE", NAMESPACE, self.name),
                      ("SESSION.REVOKEALL", NAMESPACE), ("FLUSHALL",),
                      ("SESSION.BLOCK", NAMESPACE, self.name)):
            with self.subTest(words[0]):
                _, sockets = self.login(self.name)
                self.place.call(*(word or self.token() for word in words))
                self.assert_closed(sockets)

    def test_token_reuse_closes_the_sockets_of_the_session(self) -> None:
        _, sockets = self.login(self.name)
        old = self.token()
        self.place.call("SESSION.ROTATE", old, "GRACE", 0)
        self.assert_open(sockets)
        self.place.call("SESSION.GET", old)
        self.assert_closed(sockets)

    def test_idle_socket_does_not_extend_its_session(self) -> None:
        sockets = []
        for lifetime in ("IDLE", "ABS"):
            sockets += self.login(self.name, self.polling)[1]
            self.place.call("SESSION.SET", self.token(), lifetime, 1)
        self.assert_closed(sockets)

    def test_socket_touch_extends_the_session_even_after_an_id_renewal(self) -> None:
        self.policy({"quantum-ms": 0})
        _, sockets = self.login(self.name, self.polling)
        self.place.call("SESSION.ROTATE", self.token(), "GRACE", 0, "IDLE", 600)
        before = self.deadline()
        self.assert_open(sockets)
        self.assertEqual(self.deadline(), before)
        sockets[0].ask("touch")
        wait_for(lambda: self.deadline() > before)

    def test_session_id_renewal_keeps_sockets_open(self) -> None:
        browser, sockets = self.login(self.name)
        for _ in range(20):
            browser.get("/renew")
        self.assert_open(sockets)
        self.assertEqual(browser.user, self.name)
        browser.get("/logout")
        self.assert_closed(sockets)

    def test_reauthentication_closes_the_sockets_of_the_old_token(self) -> None:
        _, sockets = self.login(self.name)
        self.place.call("SESSION.ROTATE", self.token(), "REAUTH")
        self.assert_closed(sockets, "reauth")

    @basic
    def test_ending_other_devices_closes_the_sockets_of_the_old_id(self) -> None:
        browser, sockets = self.login(self.name)
        for _ in range(2):
            browser.get("/end-others")
            self.assert_closed(sockets, "reauth")
            sockets = self.connect(browser)
        for each in sockets:
            each.ask("end-others")  # A socket cannot replace the id.
        self.assert_open(sockets)
        self.assertEqual(browser.user, self.name)

    def test_sockets_close_when_an_impersonation_begins_or_ends(self) -> None:
        customer = self.place.new_user()
        browser, sockets = self.login(self.name)
        for path, user in (("/impersonate", customer), ("/unimpersonate", self.name),
                           ("/impersonate", customer)):
            self.assert_open(sockets)
            browser.get(path, user=customer)
            self.assert_closed(sockets, "reauth")
            sockets = self.connect(browser)
            self.assertEqual({each.user for each in sockets}, {user})
        self.revoke(self.name)
        self.assert_closed(sockets)

    def test_socket_can_write_and_log_out_after_id_renewals(self) -> None:
        self.assert_acts_after_renewals()

    def test_socket_can_touch_and_log_out_on_a_full_disk(self) -> None:
        self.policy({"quantum-ms": 0})
        logins = [self.login(self.name, self.polling)[1] for _ in self.polling.about["protocols"]]
        with self.place.with_full_disk():
            for number, sockets in enumerate(logins):
                sockets[number].ask("touch")
                sockets[number].send("logout")
            wait_for(lambda: not self.place.call("SESSION.LIST", NAMESPACE, self.name)[1])

    def test_socket_that_reconnects_with_a_just_replaced_cookie_is_told_to_retry(self) -> None:
        browser, _ = self.login(self.name, self.polling)
        token = named(self.place.call("SESSION.ROTATE", self.token(), "REAUTH"))["token"]
        for protocol in self.polling.about["protocols"]:
            with self.assertRaisesRegex(Closed, "^reauth$"):
                self.enterContext(PROTOCOLS[protocol](browser.copy(self.polling)))
        self.assertIsNotNone(self.place.call("SESSION.GET", token))

    def test_socket_that_opens_during_a_grace_period_is_not_logged_out(self) -> None:
        """Node keeps such a socket open. The other packages have it reconnect."""
        browser, _ = self.login(self.name, self.polling)
        for protocol in self.polling.about["protocols"]:
            old = browser.copy(self.polling)
            browser.get("/renew")
            if self.polling.about["package"] == "client/node":
                self.assertEqual(self.enterContext(PROTOCOLS[protocol](old)).user, self.name)
            else:
                with self.assertRaisesRegex(Closed, "^reauth$"):
                    self.enterContext(PROTOCOLS[protocol](old))

    def test_socket_handshake_does_not_extend_the_session(self) -> None:
        self.policy({"quantum-ms": 0})
        browser, _ = self.login(self.name, self.polling)
        before = self.deadline()
        self.await_checks()
        self.connect(browser)
        self.assertEqual(self.deadline(), before)

    def test_anonymous_socket_stays_anonymous_after_a_login(self) -> None:
        browser = Browser(self.listening)
        browser.get("/set", key="cart", value="3")
        sockets = self.connect(browser)
        browser.get("/login", user=self.name)
        self.assert_open(sockets + self.connect(browser))
        self.assertEqual({each.ask("touch") for each in sockets}, {None})

    @basic
    def test_polling_closes_sockets_when_a_logout_message_is_lost(self) -> None:
        _, others = self.login(self.place.new_user())
        browser, polled = self.login(self.name, self.polling)
        told = self.connect(browser, self.listening)
        with self.listening.tap.without_subscribers(), self.polling.tap.without_subscribers():
            self.await_checks()
            self.revoke(self.name)
            self.assert_closed(polled)
        self.assert_closed(told)
        self.assert_open(others)

    def test_transient_store_errors_keep_sockets_open(self) -> None:
        _, sockets = self.login(self.name)
        errors = [b"-PARTIAL a shard is away\r\n", b"-TRYAGAIN later\r\n", b"-ERR out of order\r\n"]
        with self.polling.tap.calling(lambda _: errors.pop() if errors else None):
            wait_for(lambda: not errors)
        self.assert_open(sockets)

    def test_long_store_outage_closes_sockets_but_keeps_the_user_logged_in(self) -> None:
        with self.start(HOUR_MS, max_outage_ms=3500) as app:
            browser, sockets = self.login(self.name, app)
            sockets += self.login(self.name, app)[1]
            self.await_checks(app)
            with app.tap.stalled():
                began = time.monotonic()
                self.assert_closed(sockets, "unavailable")
            self.assertGreater(time.monotonic() - began, 1)
        self.assertEqual(browser.user, self.name)


class SocketsInShards(SocketCase):
    place: Shards

    def setUp(self) -> None:
        super().setUp()
        names = [self.name, self.place.new_user(near=True)]
        while len(set(map(self.place.shard_of, names))) < 3:
            names.append(self.place.new_user())
        self.sockets = {name: self.login(name)[1] for name in names}

    def assert_open_until_revoked(self) -> None:
        self.assert_open(sum(self.sockets.values(), []))
        for name, sockets in self.sockets.items():
            self.revoke(name)
            self.assert_closed(sockets)

    def test_failover_keeps_sockets_open(self) -> None:
        self.place.trouble(self.name)
        self.place.mend()
        self.assert_open_until_revoked()

    def test_logout_closes_sockets_while_an_unrelated_shard_is_down(self) -> None:
        name = self.place.new_user(near=True)
        _, sockets = self.login(name, self.polling)
        with self.polling.tap.without_subscribers(), self.place.without_another_shard():
            self.await_checks()
            self.revoke(name)
            self.assert_closed(sockets)
        self.place.mend()
        self.assert_open_until_revoked()

    def test_socket_can_write_and_log_out_after_id_renewals_across_shards(self) -> None:
        self.assert_acts_after_renewals()

    def test_slot_migration_keeps_sockets_open(self) -> None:
        shard = self.place.shard_of(self.name)
        self.place.node.manage("reweigh", shard, 0)
        wait_for(lambda: self.place.shard_of(self.name) != shard)
        self.place.node.manage("reweigh", shard, 1)
        self.assert_open_until_revoked()
