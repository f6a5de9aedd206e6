"""Devices have names, and a site returns their lists as JSON without converting them."""

import datetime
import json
import time
import typing

from apps import NAMESPACE, Browser

from .case import StoreCase, not_for

CHROME = ("Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/537.36 (KHTML, like Gecko) "
          "Chrome/140.0.0.0 Safari/537.36")


def unix_seconds(shown: str | int) -> float:
    """PHP's times are milliseconds, and all others ISO 8601."""
    if isinstance(shown, int):
        return shown / 1000
    moment = datetime.datetime.fromisoformat(shown)
    assert moment.tzinfo, shown
    return moment.timestamp()


class DeviceLists(StoreCase):
    def setUp(self) -> None:
        super().setUp()
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "history", "1d")
        self.browser = Browser(self.app, CHROME)
        self.browser.get("/login", user="ana")

    def shown(self, path: str) -> dict[str, dict[str, typing.Any]]:
        """The devices of a list by name. Encoding the result fails on a lone surrogate."""
        status, body = self.browser.receive(self.browser.send(path))
        self.assertEqual(status, 200, self.app.log()[-3000:])
        devices = json.loads(body.decode())
        json.dumps(devices, ensure_ascii=False).encode()
        self.assertIsInstance(devices, list)
        return {each["name"]: each for each in devices}

    def other_login(self, *options: str | bytes | int) -> bytes:
        """Another service logs the user in."""
        token: bytes = self.server.call("SESSION.CREATE", NAMESPACE, "ana", *options)[1]
        return token

    def test_list_has_names_and_times(self) -> None:
        self.other_login()
        devices = self.shown("/listed")
        self.assertEqual({name: each["current"] for name, each in devices.items()},
                         {"Chrome on macOS": True, "Unknown device": False})
        self.assertEqual(devices["Unknown device"].get("meta", {}), {})
        own = devices["Chrome on macOS"]
        stored, = (each for each in self.devices() if each["handle"].decode() == own["handle"])
        for key in ("created", "deadline"):
            self.assertAlmostEqual(unix_seconds(own[key]), stored[key] / 1000, delta=1)

    def test_history_has_names_and_times(self) -> None:
        self.assertEqual(self.shown("/ended"), {})
        phone = Browser(self.app, "Shop/2.1 (iPhone)")
        phone.get("/login", user="ana")
        phone.get("/logout")
        ended = self.shown("/ended")["Shop on iPhone"]
        self.assertEqual(ended["reason"], "logout")
        self.assertAlmostEqual(unix_seconds(ended["ended"]), time.time(), delta=600)

    def test_remembered_device_keeps_its_name_after_its_session(self) -> None:
        token = self.other_login("IDLE", 60, "META", 1, "agent", "Shop/2.1 (iPad)")
        self.server.call("SESSION.REMEMBER", token, 86400)
        self.advance(120)
        self.assertIsNone(self.server.call("SESSION.GET", token))
        self.assertIn("Shop on iPad", self.shown("/listed"))

    def test_bytes_that_are_not_utf8_fail_no_list(self) -> None:
        Browser(self.app, "Caf\xe9/1 (iPad) " + "\xc3\xa4" * 300).get("/login", user="ana")
        self.other_login("META", 4, "agent", b"\xff\xc3", "ip", b"\xfe", b"\xfd", "3",
                         "acting_as", b"\xfc")
        self.assertEqual(len(self.shown("/listed")), 3)
        self.server.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL", "EXCEPTHANDLE",
                         self.shown("/listed")["Chrome on macOS"]["handle"])
        self.assertIn("\\xff\\xc3", self.shown("/ended"))

    @not_for("spring")  # Its devices have no addresses.
    def test_recent_addresses_are_objects(self) -> None:
        self.server.call("SESSION.GET", self.other_login(), "FROM", "203.0.113.5")
        addresses = self.shown("/listed")["Unknown device"]["addresses"]
        # Go has a map from each address to its time.
        (address, seen), = (addresses.items() if isinstance(addresses, dict)
                            else ((each["address"], each["seen"]) for each in addresses))
        self.assertEqual(address, "203.0.113.5")
        self.assertAlmostEqual(unix_seconds(seen), time.time(), delta=600)

    @not_for("spring")  # Its calls need a user.
    def test_visitor_has_empty_lists(self) -> None:
        self.browser.get("/logout")
        self.assertEqual([self.shown("/listed"), self.shown("/ended")], [{}, {}])

    def test_lists_have_neither_ids_nor_data(self) -> None:
        self.browser.get("/set", key="cart", value="confidential")
        live, ended = (self.other_login("FIELDS", 1, "cart", "confidential") for _ in range(2))
        secret = self.server.call("SESSION.REMEMBER", live, 86400)[1]
        self.server.call("SESSION.DESTROY", ended)
        shown = json.dumps([self.shown("/listed"), self.shown("/ended")])
        cookie = self.browser.cookie.partition("=")[2]
        for hidden in ("confidential", cookie[8:24], *map(bytes.decode, (live, ended, secret))):
            self.assertNotIn(hidden, shown)
