"""Plays a case against an application, and reports what browsers and the server see afterwards."""

import contextlib
import http.client
import itertools
import time
import typing
import urllib.parse
from collections.abc import Iterator

from apps import NAMESPACE, App, Browser
from cases import named
from faults import patiently
from resp import Connection
from tap import Fault

from .table import EVENTS, KEYS, STATES, Case, Event

WRITES = (b"SESSION.CREATE", b"SESSION.PUT", b"SESSION.ROTATE", b"SESSION.SAVE")
PAST_GRACE_MS = 61_000
Facts = dict[tuple[str, str], typing.Any]


class Driver:
    numbers = itertools.count()

    def __init__(self, app: App, server: Connection) -> None:
        self.app, self.server = app, server
        self.users = {role: f"{role}{next(self.numbers)}" for role in ("user", "other")}

    def observe(self, case: Case, past_grace: bool, head_start: float) -> Facts:
        self.server.call("TEST.RESET")
        own, pending = STATES[case.state]
        old = Browser(self.app)
        for event in own:
            self.run("earlier", event, old)
        earlier, slow, fast = old.copy(), old.copy(), old.copy()
        for event in pending:
            self.run("earlier", event, earlier)
        first, facts = self.handles("user"), {}
        path, query = self.request("slow", EVENTS[case.slow])
        with contextlib.ExitStack() as later, slow.slow(path, **query) as status:
            time.sleep(head_start)
            facts["fast response", "status"] = self.run("fast", EVENTS[case.fast], fast)
            later.enter_context(self.losing(EVENTS[case.slow].loses))
        facts["slow response", "status"] = status[0]
        facts["slow response", "sets the cookie"] = slow.got_cookie
        handles = {role: self.handles(role) for role in self.users}
        facts |= {("devices", role): len(each) for role, each in handles.items()}
        facts["devices", "first"] = first <= handles["user"]
        browsers = {"old cookie": old, "earlier cookie": earlier, "fast cookie": fast,
                    "slow cookie": slow}
        for name, view in self.views(browsers):
            facts |= {(name, key): value for key, value in view.items()}
        if past_grace:
            self.server.call("TEST.ADVANCE", PAST_GRACE_MS)
            for name, view in self.views(browsers):
                facts[name, "user after the grace period"] = view["user"]
        return facts

    def views(self, browsers: dict[str, Browser]) -> Iterator[tuple[str, dict[str, typing.Any]]]:
        roles = {name: role for role, name in self.users.items()}
        seen = {"": dict.fromkeys(["user", *itertools.chain(*KEYS.values())])}
        for name, browser in browsers.items():
            if browser.cookie not in seen:
                me = patiently(browser.copy(), "/me")
                seen[browser.cookie] = me | {"user": roles.get(me["user"], me["user"])}
            yield name, seen[browser.cookie]

    def handles(self, role: str) -> set[bytes]:
        listed = self.server.call("SESSION.LIST", NAMESPACE, self.users[role])[1]
        return {named(each)["handle"] for each in listed}

    def request(self, name: str, event: Event) -> tuple[str, dict[str, str]]:
        key, privilege = KEYS[name]
        text = event.sends.format(key=key, privilege=privilege, namespace=NAMESPACE, **self.users)
        path, _, query = text.partition("?")
        return path, dict(urllib.parse.parse_qsl(query))

    def run(self, name: str, event: Event, browser: Browser) -> int | None:
        """Returns the status that the browser has got, if any."""
        path, query = self.request(name, event)
        if not path.startswith("/"):
            self.server.call(*path.split())
        elif event.is_outside:
            Browser(self.app).get(path, **query)
        else:
            with self.losing(event.loses), contextlib.suppress(http.client.IncompleteRead):
                return browser.status(path, **query)
        return None

    @contextlib.contextmanager
    def losing(self, what: str) -> Iterator[None]:
        def before(command: bytes) -> bytes | None:
            if plan.command:
                return b"-ERR out of order\r\n" if what == "server" else None
            names_user = self.users["user"].encode() in self.app.tap.last[command]
            is_lost = command in WRITES and (what == "reply" or (what == "server" and names_user))
            plan.spared = 0 if is_lost else 1
            return None

        with self.app.tap.spoiling(Fault.DROPPED, 1, 0) as plan, self.app.tap.calling(before):
            yield
