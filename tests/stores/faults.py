"""Spoils each reply of each kind of request in turn, on one long-lived worker. No request may see
another session, and no failure may look like a success or like a logout, or log a token."""

import contextlib
import http.client
import json
import pathlib
import subprocess
import typing
import unittest
from unittest import mock

import servers
from apps import NAMESPACE, App, Browser
from matrix import basic
from on_disk import wait_for
from places import Place
from tap import Fault

TIMEOUT_MS = 250
DELAY = 3 * TIMEOUT_MS / 1000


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
        """The sessions are prepared at a second worker, which has no short timeout."""
        cls.faults = faults_for(cls.client)
        cls.place = cls.enterClassContext(Place())
        starting = [cls.enterClassContext(contextlib.closing(
            App(cls.folder, cls.place.port, "cloakroom", cls.client, worker=True, timeout_ms=ms,
                kind=cls.kind)))
            for ms in (TIMEOUT_MS, 30000)]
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
