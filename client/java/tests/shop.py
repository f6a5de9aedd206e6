"""Shared helpers for the Spring tests, which drive the application in tests/stores/spring."""

import base64
import http.client
import json
import re
import typing
import unittest
import urllib.parse

from apps import HERE, NAMESPACE, PATIENCE, App, Browser
from cases import POLICY, named
from on_disk import wait_for
from places import Place

PRINCIPAL = "org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME"
CONTEXT = "SPRING_SECURITY_CONTEXT"


def start(port: int, client: str = "lettuce", mode: str = "cloakroom",
          settings: dict[str, object] | None = None) -> App:
    """Starts the application. `client` lists options of shop/Host.java, and `settings` are Spring
    properties."""
    return App(HERE / "spring", port, mode, client, kind="drop-in",
               more={name: str(value) for name, value in (settings or {}).items()})


def id_of(browser: Browser) -> str:
    return base64.b64decode(browser.cookie.partition("=")[2]).decode()


def with_id(app: App, session_id: str) -> Browser:
    browser = Browser(app)
    browser.cookie = "SESSION=" + base64.b64encode(session_id.encode()).decode()
    return browser


def calls(browser: Browser, *each: list[object]) -> list[typing.Any]:
    """Runs calls that shop/Calls.java defines, and returns their results."""
    return browser.get("/calls", calls=json.dumps(each))


def ends_of(app: App, session_id: str) -> list[list[str]]:
    """Waits for a session's end events, and returns the type and the cart of each."""
    return wait_for(lambda: [each for each in Browser(app).get("/events", id=session_id)
                             if each[0] != "SessionCreatedEvent"])


def send_login_form(browser: Browser, user: str, more: str, password: str) -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("127.0.0.1", browser.app.port, timeout=PATIENCE)
    connection.request(
        "POST", "/sign-in", f"username={urllib.parse.quote(user)}&password={password}{more}",
        {"Content-Type": "application/x-www-form-urlencoded",
         "Cookie": "; ".join(filter(None, (browser.cookie, *browser.other_cookies.values())))})
    return browser.receive(connection)


def sign_in(browser: Browser, user: str, more: str = "", password: str = "secret") -> str:
    """Sends Spring Security's login form, and returns the path to which it redirects."""
    status, body = send_login_form(browser, user, more, password)
    assert status == 302, (status, body, browser.app.log()[-3000:])
    return re.sub(r"^http://[^/]+", "", dict(browser.headers)["Location"])


class ShopCase(unittest.TestCase):
    client = "lettuce"

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        cls.app = cls.enterClassContext(start(cls.place.port, cls.client))

    def setUp(self) -> None:
        self.name = self.place.new_user()
        for name, value in (POLICY | {"quantum-ms": 60000, "on-reuse": "count"}).items():
            self.policy(name, value)

    def policy(self, *args: object) -> None:
        self.place.call("SESSION.POLICY", NAMESPACE, "SET", *args)

    def other_app(self, client: str, mode: str = "cloakroom",
                  settings: dict[str, object] | None = None) -> App:
        return self.enterContext(start(self.place.port, client, mode, settings))

    def anonymous(self, app: App | None = None) -> Browser:
        browser = Browser(app or self.app)
        browser.get("/set", key="cart", value="3")
        return browser

    def login(self, app: App | None = None) -> Browser:
        browser = self.anonymous(app)
        self.assertEqual(sign_in(browser, self.name), "/")
        return browser

    def stored(self, browser: Browser) -> dict[str, typing.Any]:
        return named(self.place.call("SESSION.GET", id_of(browser), "NOTOUCH"))

    def sent_by(self, browser: Browser, path: str, **query: object) -> list[bytes]:
        sent: list[bytes] = []
        with browser.app.tap.calling(sent.append):
            browser.get(path, **query)
        return sent
