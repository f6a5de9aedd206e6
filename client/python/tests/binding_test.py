"""Tests `bind_to_device` and `record_addresses`: the same cases in each framework."""

import contextlib
import importlib.util
import time
import unittest
from datetime import datetime, timezone
from unittest import mock

import binding_sites as sites
import flask_login
from binding_sites import KEY, USER, Browser
from clients import Fault
from device_keys import DeviceKey
from django.core.exceptions import ImproperlyConfigured, SuspiciousOperation
from django.test import override_settings
from starlette import routing

from cloakroom import Cloakroom, NoSession, RefreshPending, SessionLimit
from cloakroom.django._settings import device_settings

OWNER, REFUSED = (USER, 1, False), (None, None, True)
OFFER = "Secure-Session-Registration"
SKIPPED = {"Secure-Session-Skipped": 'server_error;session_identifier="shop"'}


class Cases(sites.BindingCase):
    def start(self, bind_to_device=True, **options):
        self.room = Cloakroom(self.client, self.id())
        self.room.send("SESSION.POLICY", self.id(), "SET", "history", "1d")
        self.start_site(self.Site, bind_to_device=bind_to_device, **options)
        return Browser(self.site)

    @contextlib.contextmanager
    def commands(self):
        names = []
        with self.tap.calling(lambda name: names.append(name.decode().partition(".")[2])):
            yield names

    def test_binding_is_offered_only_in_the_login_response(self):
        owner = self.start()
        with self.commands() as sent:
            replies = [owner.do(*each) for each in (
                ["write"], ["login", "renew"], ["look"], ["count"], ["renew"], ["login", "logout"])]
        self.assertEqual([OFFER in each.headers for each in replies], [0, 1, 0, 0, 0, 0])
        self.assertEqual(sent.count("BIND"), 1)
        self.assertIn("private", replies[1].headers["Cache-Control"])

    def test_registration_and_refresh_set_the_device_cookie(self):
        owner = self.start()
        registered = owner.register(owner.do("login", "write"))
        self.assertEqual(registered.json, {
            "session_identifier": owner.id, "refresh_url": owner.url,
            "scope": {"include_site": False}, "allowed_refresh_initiators": ["*"],
            "credentials": [{"type": "cookie", "name": "session.device",
                             "attributes": "Path=/; SameSite=Lax; Secure; HttpOnly"}]})
        self.assertRegex(owner.id, r"^[\w./-]+/session\.device$")
        for reply in (registered, owner.refresh()):
            self.assertEqual((reply.status, reply.headers["Cache-Control"]), (200, "no-store"))
            [(name, cookie)] = reply.cookies.items()
            self.assertEqual((name, {key: value for key, value in cookie.items() if value}), (
                "session.device", {"max-age": "600", "path": "/", "samesite": "Lax",
                                   "secure": True, "httponly": True}))
        with self.commands() as sent:
            self.assertEqual(owner.sees(), OWNER)
            owner.refresh()
        self.assertEqual(sent, ["GET", "PROVE", "PROVE"])
        self.assertNotIn(b"FROM", self.tap.last[b"SESSION.GET"])
        self.assertEqual([(each.bound, each.addresses) for each in self.room.devices(USER)],
                         [(True, [])])

    def test_binding_options_and_mount_path_reach_the_browser(self):
        for path in ("/key", "/shop/key"):
            owner = self.start({"max_age": 90, "path": path, "cookie": "__Host-key"})
            self.site.mount = "/shop"
            offer = Browser(self.site).request("GET", self.mounted("/do/login"))
            self.assertEqual(owner.register(offer).cookies["__Host-key"]["max-age"], "90")
            self.assertEqual((owner.url[:13], owner.refresh().status), ("/shop/key?id=", 200))

    def mounted(self, path):
        return self.site.mount + path

    def test_binding_works_behind_a_proxy_that_strips_a_path_prefix(self):
        for options, prefix in (({}, "/app/"), ({"path": "/app/.cloakroom/device"}, "/app"),
                                ({"path": "/app/.cloakroom/device"}, '//bad"')):
            owner = self.start(options)
            owner.headers, call = {"X-Forwarded-Prefix": prefix}, self.site.call
            self.site.call = lambda method, url, *rest: call(
                method, url[4:] if method == "POST" else url, *rest)
            self.assertRegex(owner.bind().url, r"^/app/\.cloakroom/device\?")
            self.assertEqual((owner.refresh().status, owner.copy().sees()), (200, REFUSED))

    def test_allowed_refresh_initiators_reach_the_browser(self):
        for hosts in ([], ["*.bank.example", "id.example"]):
            owner = self.start({"allowed_refresh_initiators": hosts})
            self.assertEqual(owner.register(owner.do("login")).json["allowed_refresh_initiators"],
                             hosts)

    def test_guest_session_does_not_change_the_device_bound_session(self):
        owner = self.start().bind()
        guest, stored = owner.copy(), self.room.get_session(owner.cookies["session"])
        with self.commands() as sent:
            self.assertEqual(tuple(guest.do("everywhere").json), REFUSED)
        self.assertEqual((sent, guest.cookies.keys() - {"csrftoken"}), (["GET"], {"session"}))
        for action in ("count", "write", "renew", "count"):
            self.assertNotIn("session", guest.do(action).cookies)
        self.assertEqual(guest.sees(), (None, 1, True))
        own = self.room.get_session(guest.cookies["session.guest"])
        self.assertEqual(own.fields["visits"], "2")
        self.assertEqual(self.room.get_session(owner.cookies["session"]), stored)
        guest.cookies |= owner.cookies
        self.assertEqual(guest.sees(), OWNER)

    def test_guest_login_keeps_the_data_whatever_became_of_the_bound_session(self):
        for meanwhile in (lambda: None, lambda: self.room.end_all_devices(USER),
                          lambda: guest.cookies.pop("session")):
            (guest := self.start().bind().copy()).do("write")
            meanwhile()
            guest.do("renew")
            earlier = guest.cookies["session.guest"]
            self.assertIn(OFFER, guest.do("login").headers)
            self.assertEqual((guest.sees(), "session.guest" in guest.cookies), (OWNER, False))
            self.assertIsNone(self.room.get_session(earlier))

    def test_guest_login_at_the_session_limit_replaces_only_the_same_user(self):
        guest = self.start().bind().copy()
        self.room.send("SESSION.POLICY", self.id(), "SET", "max", 1, "on-limit", "reject")
        self.room.login(99)
        with (mock.patch.multiple(sites, USER="99", ANA=type(sites.ANA)(pk=99)),
              contextlib.suppress(SessionLimit)):
            guest.do("login")
        self.assertEqual(guest.sees(), REFUSED)
        self.assertEqual(guest.bind().sees(), OWNER)

    def test_guest_logout_ends_both_sessions(self):
        (guest := self.start().bind().copy()).do("write")
        tokens = guest.cookies["session"], guest.cookies["session.guest"]
        guest.do("logout")
        self.assertEqual(list(map(self.room.get_session, tokens)), [None, None])
        self.assertNotIn("session.guest", guest.cookies)

    def test_guest_cookie_cannot_open_a_logged_in_session(self):
        bound = self.start().bind().cookies["session"]
        for value in (bound, f"unknown~{bound}", self.room.login(USER, {"cart": 1})):
            for cookies in ({}, {"session": bound}):
                thief = Browser(self.site, cookies=cookies | {"session.guest": value})
                self.assertEqual(thief.sees()[:2], (None, None))

    def test_failed_cookie_refresh_is_an_outage_for_a_limited_time(self):
        owner = self.start().bind()
        late, before = owner.copy(), self.client.info("stats")["wrong_device_requests"]
        late.headers = owner.headers = SKIPPED
        for is_first in (True, False):
            reply = late.do("write")
            self.assertGreaterEqual(reply.status, 500)
            self.assertEqual(reply.cookies.keys() - {"session.device"},
                             {"session.wait"} if is_first else set())
        self.assertEqual(self.client.info("stats")["wrong_device_requests"], before + 2)
        late.cookies["session.wait"] = str(int(time.time()) - 600)
        self.assertEqual((late.sees(), late.sees(), owner.sees()), (REFUSED, REFUSED, OWNER))
        late.headers = {}
        self.assertEqual(late.do("look").cookies["session.wait"].value, "")

    def test_switching_logins_keeps_the_new_device_key(self):
        owner = self.start().bind()
        earlier, login = owner.cookies["session.device"], owner.do("logout", "login")
        cookie = login.cookies["session.device"]
        self.assertEqual((cookie.value, cookie["max-age"], OFFER in login.headers),
                         (earlier, "600", True))
        self.assertEqual(owner.prove().status, 503)

    def test_binding_cannot_be_bypassed_with_a_two_id_cookie(self):
        thief = self.start().bind().copy()
        thief.cookies["session"] = "unknown~" + thief.cookies["session"]
        self.assertEqual(thief.sees(), REFUSED)

    def test_report_only_admits_and_counts_wrong_device_requests(self):
        thief = self.start({"report_only": True}).bind().copy()
        before = self.client.info("stats")["wrong_device_requests"]
        self.assertEqual(thief.sees(), OWNER)
        self.assertEqual(self.client.info("stats")["wrong_device_requests"], before + 1)

    def test_logout_deletes_both_cookies_even_on_the_wrong_device(self):
        for action, is_copy in (("logout", True), ("logout", False), ("everywhere", False)):
            owner = self.start().bind()
            browser = owner.copy() if is_copy else Browser(self.site, cookies=owner.cookies)
            browser.do(action)
            self.assertNotIn("session.device", browser.cookies)
            self.assertFalse(is_copy and "session" in browser.cookies)
            del owner.cookies["session.device"]
            self.assertEqual((owner.sees()[::2], owner.prove().status), ((None, False), 401))
            self.assertTrue(self.room.ended_devices(USER)[0].bound)

    def test_login_from_the_wrong_device_keeps_the_bound_session(self):
        owner = self.start().bind()
        other = owner.copy().bind()
        self.assertNotEqual(other.cookies["session"], owner.cookies["session"])
        self.assertEqual((owner.sees(), other.sees(), other.copy().sees()), (OWNER, OWNER, REFUSED))

    def test_second_login_does_not_replace_an_ended_bound_session(self):
        def refuse(name):
            sent.append(name)
            return None if name in (b"SESSION.GET", b"SESSION.PUT") else b"-NOSESSION ended\r\n"

        owner, sent = self.start().bind(), []
        with self.tap.calling(refuse), contextlib.suppress(NoSession, SuspiciousOperation):
            self.assertNotIn(OFFER, owner.do("login").headers)
        self.assertEqual((len(sent) > 1, b"SESSION.PUT" in sent), (True, False))

    def test_renewals_and_second_logins_keep_the_binding(self):
        owner = self.start().bind()
        for action in ("renew", "login", "renew"):
            self.assertNotIn(OFFER, owner.do(action).headers)
            self.assertEqual((owner.sees(), owner.copy().sees()), (OWNER, REFUSED))
        self.assertEqual(owner.refresh().status, 200)

    def test_invalid_device_proofs_and_ids_are_rejected(self):
        owner = self.start().bind()
        for proof in (DeviceKey().prove(owner.challenge()), "\xff"):
            self.assertEqual(owner.prove(proof).status, 401)
        with self.tap.calling(lambda _: b"-RATELIMIT of the test\r\n"):
            self.assertEqual(owner.prove().status, 429)
        with self.commands() as sent:
            for query in ("", "?id=a%0d%0aSet-Cookie:b", "?id=%22", "?id=%c3%a9", "?id=a%0a"):
                path = owner.url.partition("?")[0]
                self.assertEqual(owner.request("POST", path + query).status, 401)
        self.assertEqual((sent, owner.sees()), ([], OWNER))

    def test_device_proof_gets_503_in_an_outage_and_is_not_resent(self):
        owner = self.start().bind()
        proof = KEY.prove(owner.challenge())
        with (self.commands() as sent, self.tap.spoiling(Fault.DROPPED, 0, 0),
              self.assertLogs("cloakroom")):
            reply = owner.prove(proof)
        self.assertEqual((reply.status, reply.cookies), (503, {}))
        self.assertEqual((sent, owner.refresh().status, owner.sees()), (["PROVE"], 200, OWNER))

    def test_login_succeeds_even_if_session_bind_fails(self):
        owner = self.start()
        with (self.tap.calling(lambda name: b"-ERR no\r\n" if name == b"SESSION.BIND" else None),
              self.assertLogs("cloakroom") as logs):
            self.assertNotIn(OFFER, owner.do("login", "write").headers)
        self.assertIn("not bound", logs.output[0])
        self.assertEqual(owner.sees(), OWNER)

    def test_record_addresses_needs_no_extra_command(self):
        owner = self.start(False, record_addresses=True)
        self.assertNotIn(OFFER, owner.do("login", "write").headers)
        owner.address = "2001:db8::7"
        with self.commands() as sent:
            self.assertEqual(owner.sees(), OWNER)
        self.assertEqual((sent, b"DEVICE" in self.tap.last[b"SESSION.GET"]), (["GET"], False))
        [device] = self.room.devices(USER)
        self.assertEqual((device.addresses[0].address, device.bound), ("2001:db8::7", False))
        self.assertLessEqual(device.created, device.addresses[0].seen)
        self.start(False, record_addresses=True, meta=lambda _: {"ip": "10.0.0.3"})
        Browser(self.site, cookies=owner.cookies).do("everywhere")
        self.assertEqual([each.address for each in self.room.ended_devices(USER)[0].addresses[:2]],
                         ["10.0.0.3", "2001:db8::7"])

    def test_invalid_binding_options_are_named_in_the_error(self):
        for options, fault in (
                ({"bind_to_device": "yes"}, "True, False or a dict"),
                ({"bind_to_device": {"maxAge": 1}}, "no option 'maxAge'"),
                ({"bind_to_device": {"max_age": 0}}, "max_age of .* is 0"),
                ({"bind_to_device": {"report_only": "no"}}, "report_only"),
                ({"bind_to_device": {"path": '/a"b'}}, "path"),
                ({"bind_to_device": {"path": "//a"}}, "path"),
                ({"bind_to_device": {"cookie": "a;b"}}, "name of a cookie"),
                ({"bind_to_device": {"cookie": "session"}}, "another name"),
                ({"bind_to_device": {"cookie": "session.guest"}}, "another name"),
                ({"bind_to_device": {"allowed_refresh_initiators": "*"}}, "a list"),
                ({"bind_to_device": {"allowed_refresh_initiators": ["https://a"]}}, "hosts"),
                ({"record_addresses": 1}, "(?i)record_addresses is 1")):
            with self.assertRaisesRegex((ValueError, ImproperlyConfigured), fault):
                self.meet_options(**options)

    def meet_options(self, **options):
        self.start(**options).sees()


class SocketCases(Cases):
    def test_socket_binding_is_checked_only_at_the_handshake(self):
        owner = self.start().bind()
        self.assertEqual(self.site.socket(owner.copy(), lambda: None), REFUSED)
        self.assertEqual(self.site.socket(owner, lambda: self.site.advance(700)), OWNER)

    def test_socket_on_the_wrong_device_gets_the_guest_session(self):
        (guest := self.start().bind().copy()).do("write")
        self.assertEqual(self.site.socket(guest, lambda: None), (None, 1, True))

    def test_socket_fails_while_a_refresh_is_pending(self):
        late = self.start().bind().copy()
        late.headers = SKIPPED
        self.assertRaises(RefreshPending, self.site.socket, late, lambda: None)


class KeyCases(SocketCases):
    """Binding tests for the stores that have the options `skip` and `user`."""

    def test_skip_does_not_disable_the_device_proof_endpoint(self):
        owner = self.start().bind()
        owner.site = self.start(skip=lambda _: True).site
        self.assertEqual(owner.refresh().status, 200)

    def test_removing_the_user_key_logs_out_even_on_the_wrong_device(self):
        owner = self.start(user="name")
        owner.register(owner.do("name"))
        self.site.advance(6)
        (thief := owner.copy()).do("pop")
        self.assertEqual((thief.cookies, self.room.devices(USER)), ({}, []))


class Flask(KeyCases, unittest.TestCase):
    Site = sites.FlaskSite

    def test_remember_cookie_cannot_log_in_on_the_wrong_device(self):
        take_over = {"since": datetime.now(timezone.utc)}
        for options in ({"remember_cookie": True}, {"take_over": take_over}):
            thief = self.start(**options).bind().copy()
            with self.site.app.app_context():
                thief.cookies["remember_token"] = flask_login.encode_cookie(USER)
            self.assertEqual(thief.sees(), REFUSED)

    def test_strong_session_protection_does_not_let_a_thief_log_the_owner_out(self):
        owner = self.start().bind()
        self.site.app.config["SESSION_PROTECTION"] = "strong"
        self.assertEqual((owner.copy().do("write").json[2], owner.sees()), (True, OWNER))

    def test_device_cookie_has_the_scope_of_the_session_cookie(self):
        owner = self.start()
        config = self.site.app.config
        config.update(SESSION_COOKIE_NAME="s", SESSION_COOKIE_DOMAIN="shop.example",
                      SESSION_COOKIE_PATH="/do", SESSION_COOKIE_SAMESITE=None)
        self.assertEqual(owner.register(owner.do("login")).json["credentials"], [{
            "type": "cookie", "name": "s.device",
            "attributes": "Path=/do; Domain=shop.example; Secure; HttpOnly"}])
        config["SESSION_COOKIE_PARTITIONED"] = True
        self.assertRaisesRegex(ValueError, "partitioned", owner.sees)

    @unittest.skipUnless(importlib.util.find_spec("flask_socketio"), "needs Flask-SocketIO")
    def test_socket_io_keeps_its_session_after_the_device_cookie_expires(self):
        from flask_socketio import SocketIO
        owner = self.start().bind()
        sockets = SocketIO(self.site.app, manage_session=False)
        sockets.on_event("connect", lambda: None)
        sockets.on_event("look", self.site.view)
        own, stolen = (sockets.test_client(self.site.app, headers=each.cookie_header)
                       for each in (owner, owner.copy()))
        self.site.advance(700)
        self.assertEqual([tuple(each.emit("look", callback=True)) for each in (own, stolen)],
                         [OWNER, REFUSED])


class Starlette(KeyCases, unittest.TestCase):
    Site = sites.StarletteSite

    def mounted(self, path):
        """Starlette's router expects the mount in the path from version 0.33 on."""
        return super().mounted(path) if hasattr(routing, "get_route_path") else path


class DjangoCases(Cases):
    def meet_options(self, **options):
        self.start(**options)
        device_settings()

    def test_save_every_request_sets_no_session_cookie_on_the_wrong_device(self):
        owner = self.start().bind()
        self.enterContext(override_settings(SESSION_SAVE_EVERY_REQUEST=True))
        for action in ("look", "key", "create"):
            self.assertNotIn("session", owner.copy().do(action).cookies)
        self.assertEqual(list(owner.refresh().cookies), ["session.device"])


class Django(DjangoCases, unittest.TestCase):
    Site = sites.DjangoSite

    def test_guest_session_survives_a_server_error_during_login(self):
        (guest := self.start().bind().copy()).do("write")
        self.assertNotIn("session", guest.do("login", "fail").cookies)
        self.assertEqual((guest.sees(), len(self.room.devices(USER))), ((None, 1, True), 1))

    def test_failed_refresh_sets_the_wait_cookie_even_if_the_error_page_fails(self):
        late = self.start().bind().copy()
        late.headers = SKIPPED
        with mock.patch.object(sites, "handler500", lambda request: request.user.pk, create=True):
            self.assertEqual((late.do("look").status, "session.wait" in late.cookies), (503, True))


class AsyncDjango(DjangoCases, unittest.TestCase):
    Site = sites.AsyncDjangoSite


@unittest.skipUnless(importlib.util.find_spec("channels"), "needs Channels")
class Channels(DjangoCases, SocketCases, unittest.TestCase):
    Site = sites.ChannelsSite
