"""Spoils each reply of each kind of request in turn, on one long-lived worker. No request may see
another session, and no failure may look like a success or like a logout, or log a token.
A page that only reads survives the loss of its connection, and fails in time during an outage."""

import contextlib
import http.client
import itertools
import json
import pathlib
import subprocess
import threading
import time
import typing
import unittest
from collections.abc import Iterator
from unittest import mock

import servers
from apps import NAMESPACE, PATIENCE, App, Browser
from matrix import basic
from on_disk import wait_for
from places import Place, one_shard
from tap import RESET, Fault, Send, Words

TIMEOUT_MS = 250
DELAY = 3 * TIMEOUT_MS / 1000
SWITCH_S = 0.3  # for how long a proxy refuses connections
OUTAGE_S_MAX = 5.5  # a store repeats commands for 3 seconds, so two such waits exceed this


class State(typing.NamedTuple):
    user: str | None
    cart: str | None
    count: int
    devices: int  # of the user, according to the server


def faults_for(client: str) -> list[Fault]:
    """phpredis 5 loops forever in its C code after a timeout in the middle of a string."""
    loops = client.startswith("phpredis") and subprocess.check_output(
        ["php", "-r", "echo phpversion('redis');"]).startswith(b"5.")
    return [fault for fault in Fault if not (loops and fault is Fault.STALLED)]


def patiently(browser: Browser, path: str) -> typing.Any:
    """Repeats a read while the client reconnects, or times out on a busy machine."""
    bodies = []

    def served() -> bool:
        status, body = browser.receive(browser.send(path))
        bodies.append(body)
        return status < 500

    wait_for(served)
    return json.loads(bodies[-1])


class Faults(unittest.TestCase):
    folder: pathlib.Path
    client: str
    kind = "managed"

    @classmethod
    def setUpClass(cls) -> None:
        """The sessions are prepared at a second worker, which has no short timeout. A browser must
        outwait it: if a connection closes right after a write, phpredis 5 opens a new one, and
        waits there for the reply."""
        cls.faults = faults_for(cls.client)
        cls.place = cls.enterClassContext(Place())
        starting = [cls.enterClassContext(contextlib.closing(
            App(cls.folder, cls.place.port, "cloakroom", cls.client, worker=True, timeout_ms=ms,
                kind=cls.kind)))
            for ms in (TIMEOUT_MS, PATIENCE * 1000 // 2)]
        cls.app, cls.steady = map(cls.enterClassContext, starting)
        cls.bystanders = {name: cls.prepared(name, "user") for name in ("ann", "bob")}

    @classmethod
    def prepared(cls, name: str, start: str) -> Browser:
        """A visitor or user has the name in the cart. A user has a second device."""
        browser = Browser(cls.steady)
        if start != "stranger":
            browser.get("/set", key="cart", value=name)
        if start == "user":
            browser.get("/login", user=name)
            cls.place.call("SESSION.CREATE", NAMESPACE, name)
        return browser.copy(cls.app)

    def tearDown(self) -> None:
        """Looks for the start of each token, because stack traces shorten their arguments."""
        for app in (self.app, self.steady):
            log = app.log()
            for start in {token[:12].decode() for token in app.tap.tokens}:
                if (at := log.find(start)) >= 0:
                    self.fail(f"the token {start} is logged: {log[max(0, at - 600):at + 100]}")

    def state(self, me: dict[str, typing.Any], name: str) -> State:
        return State(me["user"], me["cart"], int(me["count"] or 0),
                     len(self.place.call("SESSION.LIST", NAMESPACE, name)[1]))

    def check(self, start: str, path: str, effect: dict[str, typing.Any], **query: str) -> None:
        """`effect` is how the request changes the state. In it, `...` is the user's name."""
        for fault in self.faults:
            with self.subTest(fault.name):
                spared = 0
                while self.spoil_one(fault, spared, start, path, effect, query):
                    spared += 1
                self.assertTrue(spared, "the request has sent no command")

    def spoil_one(self, fault: Fault, spared: int, start: str, path: str,
                  effect: dict[str, typing.Any], query: dict[str, str]) -> bool:
        """Returns whether the request had that many replies. A busy machine can add timeouts of its
        own, so a request that fails after another command than the spoiled one is made anew."""
        for _ in range(3):
            name, tap, sent = self.place.new_user(), self.app.tap, []
            browser = self.prepared(name, start)
            before = self.state(patiently(browser, "/me"), name)
            with tap.calling(sent.append), tap.spoiling(fault, spared, DELAY) as plan:
                status, body = browser.receive(browser.send(path, user=name, **query))
            note = f"status {status} after {sent}, with a fault in reply {spared}"
            for other, bystander in self.bystanders.items():
                me = patiently(bystander, "/me")
                self.assertEqual((me["user"], me["cart"]), (other, other), note)
            if status < 500 or len(sent) == spared + 1:
                break
        after = before._replace(**{k: name if v is ... else v for k, v in effect.items()})
        found = self.state(patiently(browser, "/me"), name)
        self.assertIn(found, [before, after] if status >= 500 else [after], note)
        if status < 500 and path == "/me":
            self.assertEqual(self.state(json.loads(body), name), before, note)
        if status < 500 and path == "/devices":
            self.assertEqual(len(json.loads(body)), before.devices, note)
        if path == "/renew":
            self.check_cookie_outlives_grace(browser.copy(self.steady), before)
        return bool(plan.command)

    def check_cookie_outlives_grace(self, browser: Browser, state: State) -> None:
        """The server refuses to renew an id that only works through its grace."""
        cookie = browser.cookie
        browser.get("/renew")
        self.assertNotEqual(browser.cookie, cookie, "the browser has not got the newest id")
        self.assertEqual(browser.sees("cart"), (state.user, state.cart))

    @basic
    def test_store_reports_a_clear_error_when_connected_to_redis(self) -> None:
        app, name = self.steady, self.place.new_user()
        user = self.prepared(name, "user").copy(app)
        with servers.redis() as redis, mock.patch.object(app.tap, "store_port", redis.port):
            for browser, path in ((user, "/me"), (Browser(app), "/set"), (Browser(app), "/login")):
                known = len(app.log())
                # express-session saves after the headers, so the response may be anything.
                with contextlib.suppress(http.client.HTTPException, ConnectionError):
                    browser.status(path, key="cart", value="3", user=name)
                wait_for(lambda: "is not a Cloakroom server" in app.log()[known:])
        self.assertEqual(patiently(user, "/me")["user"], name)

    def check_read(self, browser: Browser, path: str, name: str) -> None:
        """The user has two devices."""
        answer = browser.get(path)
        if path == "/me":
            self.assertEqual((answer["user"], answer["cart"]), (name, name))
        else:
            self.assertEqual(len(answer), 2)

    def reader(self, app: App) -> tuple[Browser, str]:
        name = self.place.new_user()
        browser = self.prepared(name, "user").copy(app)
        patiently(browser, "/me")
        return browser, name

    @contextlib.contextmanager
    def outage(self, seconds: float | None) -> Iterator[None]:
        """From the next command on, connections are reset and refused: for that long, or until the
        block ends. A site's own code may have to connect before that command."""
        def refuse() -> None:
            struck.wait()
            with tap.refusing_connections():
                refusing.set()
                over.wait(seconds)
            over.set()

        def reset(_: bytes) -> bytes | None:
            struck.set()
            refusing.wait()
            return None if over.is_set() else RESET

        tap, (struck, refusing, over) = self.steady.tap, (threading.Event() for _ in range(3))
        proxy = threading.Thread(target=refuse)
        proxy.start()
        try:
            with tap.calling(reset):
                yield
            self.assertTrue(struck.is_set(), "the request has sent no command")
        finally:
            struck.set()
            over.set()
            proxy.join()

    def check_fails_in_time(self, browser: Browser) -> None:
        cookie, began = browser.cookie, time.monotonic()
        self.assertGreaterEqual(browser.status("/me"), 500)
        self.assertLess(time.monotonic() - began, OUTAGE_S_MAX)
        self.assertEqual(browser.cookie, cookie)

    @basic
    def test_reading_page_survives_the_loss_of_each_reply(self) -> None:
        browser, name = self.reader(self.steady)
        for path, fault in itertools.product(("/me", "/devices"),
                                             (Fault.DROPPED, Fault.CUT, Fault.CLIPPED)):
            for spared in itertools.count():
                with (self.subTest(path=path, fault=fault.name, spared=spared),
                      self.steady.tap.spoiling(fault, spared, 0) as plan):
                    self.check_read(browser, path, name)
                if not plan.command:
                    self.assertTrue(spared, "the request has sent no command")
                    break

    @basic
    def test_reading_page_survives_a_proxy_that_resets_and_refuses_connections(self) -> None:
        browser, name = self.reader(self.steady)
        resets = [RESET] * 3
        with self.steady.tap.calling(lambda _: resets.pop() if resets else None):
            self.check_read(browser, "/me", name)
        self.assertFalse(resets)
        with self.outage(SWITCH_S):
            self.check_read(browser, "/me", name)

    def test_reading_page_survives_a_killed_primary(self) -> None:
        """The primary dies under the page's first command, and the proxy turns to a replica."""
        def kill(_: bytes) -> None:
            tap.hook, tap.store_port = None, replica.port
            primary.kill()

        tap, name = self.steady.tap, self.place.new_user()
        with one_shard() as (primary, replica, _), mock.patch.object(tap, "store_port",
                                                                     primary.port):
            browser = self.prepared(name, "visitor").copy(self.steady)
            browser.get("/login", user=name)
            with contextlib.closing(primary.connect()) as client:
                client.call("SESSION.CREATE", NAMESPACE, name)
                client.call("WAIT", 2, 0)
            with tap.calling(kill):
                self.check_read(browser, "/me", name)
            self.assertEqual(tap.store_port, replica.port)
            self.check_read(browser, "/devices", name)

    def test_reading_page_fails_in_time_during_an_outage(self) -> None:
        browser, name = self.reader(self.steady)
        with self.outage(None):
            self.check_fails_in_time(browser)
        self.assertEqual(patiently(browser, "/me")["user"], name)

    def test_reading_page_fails_in_time_while_the_server_hangs(self) -> None:
        if "defaults" in self.client:
            self.skipTest("the client has no timeout")
        browser, name = self.reader(self.app)
        with self.app.tap.stalled():
            self.check_fails_in_time(browser)
        self.assertEqual(patiently(browser, "/me")["user"], name)

    @basic
    def test_increment_and_revocation_are_not_repeated_after_a_lost_reply(self) -> None:
        def lose_first_reply(words: Words, send: Send) -> None:
            if words[0].upper() == command:
                runs.append(words)
                if len(runs) == 1:
                    send(words)
                    raise EOFError

        paths = {"/end-others": b"SESSION.REVOKE", "/end-all": b"SESSION.REVOKE"}
        if self.kind == "managed":
            paths["/incr"] = b"SESSION.INCR"
        for path, command in paths.items():
            (browser, _), runs = self.reader(self.steady), []
            with self.subTest(path), self.steady.tap.changing(lose_first_reply):
                status = browser.status(path)
                patiently(browser, "/me")  # a client may resend as soon as it has reconnected
                self.assertEqual(runs.count(runs[0]), 1)
                self.assertGreaterEqual(status, 500)

    @basic
    def test_session_read_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/me", {})

    def test_session_creation_fails_safely_on_store_faults(self) -> None:
        self.check("stranger", "/set", {"cart": "full"}, key="cart", value="full")

    @basic
    def test_session_write_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/set", {"cart": "full"}, key="cart", value="full")

    @basic
    def test_counter_increment_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/incr", {"count": 1})

    def test_login_without_a_session_fails_safely_on_store_faults(self) -> None:
        self.check("stranger", "/login", {"user": ..., "devices": 1})

    @basic
    def test_login_from_an_anonymous_session_fails_safely_on_store_faults(self) -> None:
        self.check("visitor", "/login", {"user": ..., "devices": 1})

    def test_repeated_login_with_remember_me_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/login", {}, remember=str(60 * 86400))

    def test_session_id_renewal_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/renew", {})

    @basic
    def test_logout_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/logout", {"user": None, "cart": None, "devices": 1})

    def test_logout_that_keeps_the_session_fails_safely_on_store_faults(self) -> None:
        model = self.prepared(self.place.new_user(), "user").copy(self.steady)
        model.get("/leave")
        cart = ... if model.get("/me")["cart"] else None  # some login libraries clear the data
        self.check("user", "/leave", {"user": None, "cart": cart, "devices": 1})

    def test_device_listing_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/devices", {})

    def test_logout_of_other_devices_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/end-others", {"devices": 1})

    def test_logout_of_all_devices_fails_safely_on_store_faults(self) -> None:
        self.check("user", "/end-all", {"user": None, "cart": None, "devices": 0})
