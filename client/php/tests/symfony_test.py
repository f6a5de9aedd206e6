"""Tests Symfony's firewalls and the storage of its bags, using the application in tests/stores."""

import http.client
import itertools
import json
import re
import socket
import time
import typing
import unittest

from pages import NAMESPACE, ROOT, App, Browser, Place, details, labels, named, owners


def serialized(fields: dict[bytes, bytes]) -> bytes:
    entries = b"".join(b's:%d:"%s";%s' % (len(key), key, value) for key, value in fields.items())
    return b"a:%d:{%s}" % (len(fields), entries)


class SymfonyCase(unittest.TestCase):
    worker = False
    variables: dict[str, str] = {}

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        cls.app = cls.enterClassContext(cls.start(worker=cls.worker))

    @classmethod
    def start(cls, mode: str = "cloakroom", more: dict[str, str] | None = None,
              **options: typing.Any) -> App:
        return App(ROOT / "tests/stores/symfony", cls.place.port, mode,
                   more=cls.variables | (more or {}), **options)

    def setUp(self) -> None:
        self.place.call("FLUSHALL")
        self.policy("max", 0, "strict-login", "no")

    def policy(self, *words: object) -> None:
        self.place.call("SESSION.POLICY", NAMESPACE, "SET", *words)

    def login(self, **query: object) -> Browser:
        browser = Browser(self.app)
        browser.get("/login", user="ana", **query)
        return browser

    def calls(self, browser: Browser, *calls: list[typing.Any]) -> typing.Any:
        return browser.get("/calls", calls=json.dumps(calls))

    def handles(self, user: str = "ana") -> list[bytes]:
        _, page = self.place.call("SESSION.LIST", NAMESPACE, user)
        return [named(each)["handle"] for each in page]

    def fields(self, browser: Browser) -> dict[bytes, bytes]:
        reply = self.place.call("SESSION.GET", browser.cookie[4:], "BRIEF")
        return dict(zip(reply[2::2], reply[3::2]))

    def set_last_use(self, browser: Browser, seconds_ago: int) -> bytes:
        meta = re.sub(rb'(?<="u";i:)\d+', b"%d" % (time.time() - seconds_ago),
                      self.fields(browser)[b"_sf2_meta"])
        self.place.call("SESSION.SET", browser.cookie[4:], "FIELDS", 1, "_sf2_meta", meta)
        return meta


class Symfony(SymfonyCase):
    def test_impersonated_session_still_belongs_to_the_impersonator(self) -> None:
        browser, before = self.login(), self.handles()
        for target, user in (("bob", "bob"), ("_exit", "ana"), ("cy", "cy")):
            self.assertEqual(browser.status("/me", _switch_user=target), 302)
            self.assertEqual((browser.user, self.handles(), self.handles(target)),
                             (user, before, []))
            self.assertEqual(owners(self.place), [("ana", "" if user == "ana" else user)])
        self.login().get("/end-others")
        self.assertIsNone(browser.user)

    def test_label_can_be_an_attribute_of_the_user(self) -> None:
        with self.start(more={"STORE_LABEL": "1", "LABEL_ATTRIBUTE": "userIdentifier"}) as app:
            Browser(app).get("/login", user="ana")
        self.assertEqual(labels(self.place), ["ana"])

    def test_history_tells_that_the_firewall_has_seen_a_new_password(self) -> None:
        self.policy("history", 600)
        with self.start(more={"PASSWORD": "old"}) as app:
            (browser := Browser(app)).get("/login", user="ana")
        with self.start(more={"PASSWORD": "new", "RELOADS_USERS": "1"}) as app:
            self.assertIsNone(browser.copy(app).user)
        self.assertEqual(details(self.place, "ana"), ["password changed"])

    def test_record_addresses_stores_the_client_address(self) -> None:
        browser = self.login()
        self.place.call("SESSION.SET", browser.cookie[4:], "META", 1, "ip", "192.0.2.1")
        with self.start(more={"RECORD_ADDRESSES": "1"}) as recording:
            self.assertEqual(browser.copy(recording).user, "ana")
        device, = self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]
        self.assertEqual(named(device)["addresses"][::2], [b"127.0.0.1", b"192.0.2.1"])

    def test_login_at_a_second_firewall_ends_the_old_id(self) -> None:
        logins = [("/login", "ana"), ("/staff/login", "root")]
        for order in (logins, logins[::-1]):
            browser = Browser(self.app)
            for path, user in order:
                old = browser.copy()
                browser.get(path, user=user)
            self.assertEqual([(each.user, each.get("/staff/me")["user"])
                              for each in (old, browser)], [(None, None), ("ana", "root")])
            self.assertEqual((len(self.handles()), self.handles("root")), (1, []))
            browser.get("/leave")
            self.assertEqual((browser.get("/staff/me")["user"], self.handles()), ("root", []))
            browser.get("/staff/logout")

    def test_slow_request_does_not_revive_the_login_of_another_firewall(self) -> None:
        browser = self.login()
        browser.get("/staff/login", user="root")
        with browser.slow("/leave"):
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.assertIsNone(browser.get("/staff/me")["user"])

    def test_restarting_the_session_does_not_restore_an_ended_login(self) -> None:
        browser = self.login()
        with browser.slow("/calls", calls='[["user"], ["save"], ["set", "a", 1]]'):
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, *self.handles())
        self.assertEqual((browser.user, self.handles()), (None, []))

    def test_get_id_matches_the_cookie(self) -> None:
        browser = Browser(self.app)
        for call in (["login", "ana"], ["migrate"], ["login", "bob"]):
            *_, seen = self.calls(browser, ["start"], call, ["id"])
            self.assertEqual(seen, f"<id>{browser.cookie[4:]}</id>")

    def test_reading_flash_messages_keeps_one_that_is_added_concurrently(self) -> None:
        browser = Browser(self.app)
        self.calls(browser, ["flash", "add", "error", "no"])
        with browser.slow("/calls", calls='[["flash", "all"]]'):
            self.place.call("SESSION.SET", browser.cookie[4:], "FIELDS", 1,
                            "_symfony_flashes/notice", 'a:1:{i:0;s:2:"hi";}')
        self.assertEqual(self.calls(browser, ["flash", "all"]), [{"notice": ["hi"]}])

    def test_last_used_time_is_stored_once_a_minute(self) -> None:
        browser = self.login()
        for age, stays in ((2, True), (61, False)):
            meta = self.set_last_use(browser, age)
            browser.get("/me")
            self.assertEqual(self.fields(browser)[b"_sf2_meta"] == meta, stays)

    def test_sessions_of_version_0_2_0_stay_valid_unless_logged_out(self) -> None:
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "ana")
        model = self.fields(self.login())
        bag = serialized({b"cart": b"i:3;",
                          b"_security_main": model[b"_sf2_attributes/_security_main"]})
        for owner, command, user in (
                ("ana", ["PING"], "ana"), ("", ["PING"], "ana"),
                ("", ["SESSION.POLICY", NAMESPACE, "SET", "strict-login", "yes"], "ana"),
                ("ana", ["SESSION.SET", "x" * 32, "LOGOUT"], None),
                ("", ["SESSION.REVOKE", NAMESPACE, "ana", "ALL"], None),
                ("", ["SESSION.BLOCK", NAMESPACE, "ana"], None)):
            with self.subTest(owner=owner, command=command):
                self.setUp()
                self.place.call("SESSION.PUT", NAMESPACE, "x" * 32, owner, "FIELDS", 2,
                                "_sf2_attributes", bag, "_sf2_meta", model[b"_sf2_meta"])
                self.place.call(*command)
                browser = Browser(self.app)
                browser.cookie = "sid=" + "x" * 32
                self.assertEqual([browser.sees("cart") for _ in range(2)], [(user, 3)] * 2)
                self.assertEqual(len(self.handles()), int(bool(user)))
                self.assertNotIn(b"_sf2_attributes", self.fields(browser))

    def test_dropped_login_of_the_same_user_is_logged(self) -> None:
        browser, known = self.login(), len(self.app.log())
        with browser.slow("/login", user="ana"):
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.assertEqual((browser.user, self.handles()), (None, []))
        self.assertIn("beginLogin", self.app.log()[known:])

    def test_login_age_includes_the_password_check_of_a_lazy_firewall(self) -> None:
        browser, gate = Browser(self.app), self.enterContext(socket.create_server(("127.0.0.1", 0)))
        gate.settimeout(60)
        words: list[bytes] = []
        with self.app.tap.calling(lambda name: words.extend(self.app.tap.last[name])):
            sent = browser.send("/login", user="ana", early=gate.getsockname()[1])
            with gate.accept()[0]:
                time.sleep(0.3)  # Simulate a slow password check.
            browser.answer(sent)
        self.assertGreaterEqual(int(words[words.index(b"AUTHAGE") + 1]), 300)


class SymfonyWorker(Symfony):
    worker = True


class Proxy(SymfonyCase):
    def test_address_is_the_one_that_a_trusted_proxy_reports(self) -> None:
        browser = Browser(self.app)
        browser.own_headers["X-Forwarded-For"] = "198.51.100.9, 192.0.2.7"
        browser.get("/login", user="ana")
        device, = self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]
        self.assertEqual(named(named(device)["meta"])["ip"], b"192.0.2.7")


class Deployment(SymfonyCase):
    def fields(self, browser: Browser) -> dict[bytes, bytes]:
        pairs = named(self.place.call("SESSION.GET", browser.cookie[4:]))["fields"]
        return dict(zip(pairs[::2], pairs[1::2]))

    def test_session_with_whole_bags_is_split_and_gets_its_user(self) -> None:
        for user, strict in itertools.product(("", "ana"), ("no", "yes")):
            self.setUp()
            browser = self.login()
            browser.get("/set", key="cart", value="3")
            fields, bag = self.fields(browser), b"_sf2_attributes"
            attributes = {name.removeprefix(bag + b"/"): value for name, value in fields.items()
                          if name.startswith(bag)}
            self.place.call("FLUSHALL")
            self.place.call("SESSION.PUT", NAMESPACE, browser.cookie[4:], user, "FIELDS", 2,
                            bag, serialized(attributes), "_sf2_meta", fields[b"_sf2_meta"])
            self.policy("strict-login", strict)
            self.assertEqual([browser.sees("cart") for _ in range(2)], [("ana", "3")] * 2)
            self.assertEqual(owners(self.place), [("ana", "")])
            self.assertEqual(self.fields(browser).keys() & {bag, bag + b"/cart"}, {bag + b"/cart"})

    def test_format_field_is_never_decoded(self) -> None:
        browser = self.login()
        self.place.call("SESSION.SET", browser.cookie[4:], "FIELDS", 1,
                        "_cloakroom_format", 'O:7:"Closure":0:{}')
        browser.get("/set", key="cart", value="3")
        self.assertEqual(browser.sees("cart"), ("ana", "3"))

    def test_cookie_has_safe_defaults(self) -> None:
        for headers in ({"X-Forwarded-Proto": "https"}, {"Forwarded": "for=_a;proto=https"}, {}):
            connection = http.client.HTTPConnection("127.0.0.1", self.app.port)
            self.addCleanup(connection.close)
            connection.request("GET", "/login?user=ana", headers=headers)
            line, = (each for each in connection.getresponse().headers.get_all("Set-Cookie")
                     if each.startswith("sid="))
            self.assertEqual(line.lower().partition("path=/; ")[2],
                             "secure; " * bool(headers) + "httponly; samesite=lax")
