"""A site's store beside an app that follows docs/phones.md."""

import os
import re
import time
import typing
from unittest import mock

import servers
from places import HEAD_STARTS

from .case import StoreCase

PAGE = (servers.ROOT / "docs/phones.md").read_text("utf-8")
POLICY = re.findall(r"> (SESSION.POLICY .*)", PAGE)[0].split()


class Phones(StoreCase):
    def setUp(self) -> None:
        super().setUp()
        self.server.call(*POLICY)
        self.page: dict[str, typing.Any] = {}
        with mock.patch.dict(os.environ, JWT_KEY="made up " * 4,
                             CLOAKROOM_URL=f"redis://127.0.0.1:{self.port}"):
            exec(re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)[0], self.page)
        self.addCleanup(self.page["db"].close)

    def is_refused(self, function: str, *arguments: object) -> bool:
        try:
            self.page[function](*arguments)
        except self.page["LoggedOut"]:
            return True
        return False

    def test_site_lists_the_phone_and_logs_it_out(self) -> None:
        for path in ("/end", "/end-others", "/end-all"):
            user = "ana" + path[4:]
            browser = self.logged_in(user)
            phone = self.page["log_in"](user, "App", time.monotonic())
            phone = self.page["refresh"](phone["refresh_token"])
            listed, = (each for each in browser.get("/devices") if not each["current"])
            self.assertEqual(listed["agent"], "App")
            browser.get(path, handle=listed["handle"])
            self.assertTrue(self.is_refused("user_of", phone["access_token"]), path)
            self.assertTrue(self.is_refused("refresh", phone["refresh_token"]), path)

    def test_logout_everywhere_stops_a_login_that_is_under_way(self) -> None:
        def is_stopped(head_start: float) -> bool:
            browser, began = self.logged_in(), time.monotonic()
            time.sleep(head_start)
            browser.get("/end-all")
            return self.is_refused("log_in", "ana", "App", began)

        self.assertTrue(any(map(is_stopped, HEAD_STARTS)))

    def test_old_cookie_does_not_end_the_session_of_a_browser(self) -> None:
        browser = self.logged_in()
        old = browser.copy()
        browser.get("/renew")
        for is_new_cookie_used in (False, True):
            self.advance(120)
            self.assertIsNone(old.copy().user, is_new_cookie_used)
            self.assertEqual(browser.user, "ana")
