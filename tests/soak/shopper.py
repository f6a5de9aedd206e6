"""A customer of the example site, who logs in, looks at pages, and logs out."""

import http.client
import http.cookies
import re
import time
import urllib.parse

from deployment import ABSOLUTE_S, SITE_PORT, Fault
from ledger import Ledger, Session, Span

ANA = {"email": "ana@example.org", "username": "Ana", "password": "a coat and a hat"}
IDLE_S = 14 * 86400  # the example site's idle timeout
PAGES = 20  # pages per login, because hashing a password is expensive


class Unavailable(Exception):
    pass


class Shopper:
    def __init__(self, ledger: Ledger, errors: list[tuple[float, str]]) -> None:
        self._ledger, self._errors = ledger, errors
        self._cookie = ""
        self._session: Session | None = None
        self._former: Session | None = None
        self._pages_left = 0
        self.last_login = 0.0  # when the latest successful login began

    def step(self) -> None:
        try:
            if self._former:
                self._look(self._former)
            if self._session is None:
                self._log_in()
            elif self._pages_left and not self._session.ended:
                self._pages_left -= 1
                self._look(self._session)
            else:
                self._log_out(self._session)
        except Unavailable:
            self._errors.append((time.monotonic(), "site: 503"))

    def _request(self, path: str, form: dict[str, str] | None = None) -> tuple[int, str, str]:
        """Returns the status, the target of a redirect, and the page."""
        link = http.client.HTTPConnection("127.0.0.1", SITE_PORT)
        link.request("POST" if form else "GET", path, form and urllib.parse.urlencode(form),
                     {"Cookie": f"shop={self._cookie}",
                      "Content-Type": "application/x-www-form-urlencoded"})
        with link.getresponse() as response:
            page = response.read().decode()
        link.close()
        if response.status == 503:
            raise Unavailable
        if response.status >= 500:
            raise Fault(f"site: {path} has status {response.status}")
        if cookie := http.cookies.SimpleCookie(response.getheader("Set-Cookie", "")).get("shop"):
            self._cookie = cookie.value
        return response.status, response.getheader("Location", ""), page

    def _submit(self, path: str, fields: dict[str, str]) -> tuple[int, str, str]:
        token = re.search(r'name="csrf_token" value="(.*?)"', self._request("/")[2])
        return self._request(path, {"csrf_token": token[1] if token else "", **fields})

    def _log_in(self) -> None:
        self._cookie, begin = "", time.monotonic()
        status, target, _ = self._submit("/login", ANA)
        if status == 200 and not self.last_login:
            status, target, _ = self._submit("/signup", ANA)
        if target != "/":
            self._errors.append((time.monotonic(), "site: no login"))
            return
        self._session = Session("Ana", self._cookie, IDLE_S, Span(begin, time.monotonic()),
                                ABSOLUTE_S)
        self._session.confirm()  # the site logs in by ROTATE
        self.last_login, self._pages_left = begin, PAGES

    def _look(self, session: Session) -> None:
        self._cookie, begin = session.token, time.monotonic()
        status = self._request("/account")[0]
        self._ledger.observe(session, Span(begin, time.monotonic()),
                             session.user if status == 200 else None)

    def _log_out(self, session: Session) -> None:
        self._cookie = session.token
        self._session = None  # after a failed logout, the session's state is unknown
        if self._submit("/logout", {})[1] == "/login":
            session.ended, self._former = "a logout at the site", session
