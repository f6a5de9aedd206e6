"""Logs in and out of real applications over HTTP. A folder of sites/ configures one, with the
set-up of the store's README. Its `steps.py` has log_in, is_logged_in, work and log_out, which take
a `Person`, and USER, the name that the store must know."""

import html.parser
import http.cookiejar
import os
import runpy
import unittest
import urllib.error
import urllib.parse
import urllib.request

from apps import HERE, NAMESPACE, PATIENCE, App, description
from places import Place, Shards


class Page(html.parser.HTMLParser):
    def __init__(self, url: str, text: str) -> None:
        super().__init__()
        self.url, self.text = url, text
        self.links: list[str] = []
        self.forms: list[tuple[str, dict[str, str | None]]] = []  # only hidden fields have values
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        has = dict(attrs)
        if tag == "a":
            self.links.append(has.get("href") or "")
        elif tag == "form":
            self.forms.append((has.get("action") or "", {}))
        elif tag in ("input", "textarea", "button") and self.forms and "name" in has:
            hidden = has.get("type") == "hidden"
            self.forms[-1][1][has["name"]] = has.get("value") if hidden else None


class Person:
    """A browser that follows redirects and fills in forms. Each call returns the page's text."""

    def __init__(self, app: App, like: "Person | None" = None) -> None:
        self.app, self.page = app, Page(f"http://127.0.0.1:{app.port}/", "")
        self.cookies = http.cookiejar.CookieJar()
        for cookie in like.cookies if like else ():
            if cookie.name == app.about["cookie"]:
                self.cookies.set_cookie(cookie)
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(self.cookies))

    def open(self, path: str, fields: dict[str, str] | None = None) -> str:
        url = urllib.parse.urljoin(self.page.url, path)
        assert url.startswith(f"http://127.0.0.1:{self.app.port}/"), url
        body = None if fields is None else urllib.parse.urlencode(fields).encode()
        try:
            with self.opener.open(url, body, PATIENCE) as response:
                self.page = Page(response.url, response.read().decode())
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{error.url}: {error}\n{self.app.log()[-3000:]}") from None
        return self.page.text

    def follow(self, part: str) -> str:
        return self.open(next(link for link in self.page.links if part in link))

    def submit(self, typed: dict[str, str]) -> str:
        """Sends the first form that has all these fields."""
        for action, fields in self.page.forms:
            if typed.keys() <= fields.keys():
                return self.open(action, {k: v for k, v in fields.items() if v is not None} | typed)
        raise AssertionError(f"{self.page.url} has no such form:\n{self.page.text[-2000:]}")


class Site:
    def use(self, place_type: type[Place], mode: str, kind: str = "managed") -> None:
        folder = HERE / "sites" / type(self).__name__.lower()
        needed = os.environ.get("CLOAKROOM_SYSTEM", "") + description(folder).get("needs", "/")
        if not os.path.exists(needed):
            self.skipTest(f"{needed} is not installed")
        steps = runpy.run_path(str(folder / "steps.py"))
        log_in, is_logged_in = steps["log_in"], steps["is_logged_in"]
        with place_type() as place, App(folder, place.port, mode, kind=kind) as app:
            def assert_devices(count: int) -> None:
                if mode == "cloakroom" and steps["USER"]:
                    listed = place.call("SESSION.LIST", NAMESPACE, steps["USER"])[1]
                    self.assertEqual(len(listed), count)

            phone, laptop = Person(app), Person(app)
            log_in(laptop)
            for _ in range(2):
                self.assertFalse(is_logged_in(phone))
                planted = Person(app, like=phone)
                log_in(phone)
                self.assertTrue(is_logged_in(phone))
                self.assertFalse(is_logged_in(planted))
                steps["work"](phone)
                assert_devices(2)
                stolen = Person(app, like=phone)
                steps["log_out"](phone)
                assert_devices(1)
                self.assertEqual(list(map(is_logged_in, (phone, stolen, laptop))),
                                 [False, False, True])
            if mode == "cloakroom":  # the laptop returns with a cookie whose session has ended
                place.call("SESSION.REVOKEALL", NAMESPACE)
                self.assertFalse(is_logged_in(laptop))
                log_in(laptop)
                steps["work"](laptop)

    def test_login_and_logout_work_with_the_standard_store(self) -> None:
        self.use(Place, "usual")

    def test_login_and_logout_work_on_a_standalone_server(self) -> None:
        self.use(Place, "cloakroom")

    def test_login_and_logout_work_on_three_shards(self) -> None:
        self.use(Shards, "cloakroom")


class PhpSite(Site):
    def test_login_and_logout_work_with_the_drop_in_store(self) -> None:
        self.use(Place, "cloakroom", "drop-in")


if __name__ == "__main__":
    for name, base in (("Allauth", Site), ("Devise", Site), ("DokuWiki", PhpSite),
                       ("SimpleSAMLphp", PhpSite)):
        globals()[name] = type(name, (base, unittest.TestCase), {})
    unittest.main(verbosity=2)
