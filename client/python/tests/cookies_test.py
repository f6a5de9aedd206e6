"""Tests cache headers, cookie attribute rules and skipped routes in both Flask and Starlette."""

import unittest

import flask
import flask_login
from asgi_test import AsgiCase
from clients import later
from flask_site import FlaskCase, User, who
from starlette.responses import Response

DAY = 86400
SHARED = {"Cache-Control": "public, max-age=60", "CDN-Cache-Control": "max-age=9"}
NOT_SHARED = {"Cache-Control": "no-cache", "CDN-Cache-Control": "no-store", "Expires": "0"}


def caching(headers):
    return "set-cookie" in headers, headers.get("cache-control"), headers.get("cdn-cache-control")


class FlaskCookies(FlaskCase):
    def log_in(self):
        flask_login.login_user(User("ana"), remember=True)

    def test_cookie_is_never_cached_and_is_renewed_within_400_days(self):
        self.app.config["REMEMBER_COOKIE_DURATION"] = 200 * 365 * DAY
        response = self.visit(lambda: self.log_in() or flask.Response(headers=SHARED))
        self.assertEqual(caching(response.headers), (True, "max-age=60, private", None))
        self.visit(lambda: flask.session.update(_permanent=True))
        self.room.send("SESSION.INCR", self.cookies["session"], "_cookie_expires", -300 * DAY)
        response = self.visit(lambda: flask.Response(headers=SHARED))
        self.assertEqual(caching(response.headers), (False, *SHARED.values()))
        response = self.visit(lambda: flask.Response(headers=NOT_SHARED))
        self.assertEqual(caching(response.headers), (True, "no-cache, private", "no-store"))

    def test_event_source_request_does_not_extend_the_session(self):
        self.room.send("SESSION.POLICY", self.room.namespace, "SET", "quantum-ms", 0)
        self.visit(self.log_in)
        before, self.action = self.room.devices("ana"), who
        self.app.test_client(use_cookies=False).get("/", headers={
            "accept": "text/event-stream", "cookie": f"session={self.cookies['session']}"})
        self.assertEqual((self.found, self.room.devices("ana")), ("ana", before))

    def test_host_cookie_prefix_requires_secure_and_the_root_path(self):
        self.app.config["SESSION_COOKIE_NAME"] = "__Host-s"
        self.visit(self.log_in)
        self.assertEqual(["; Secure" in line for line in self.sent], [True, True])
        self.app.config["SESSION_COOKIE_PATH"] = "/shop"
        with self.assertRaisesRegex(ValueError, "path"):
            self.visit(who)

    def test_skipped_request_sends_no_command_and_cannot_log_out(self):
        self.visit(self.log_in)
        self.configure(skip=lambda request: True)
        with self.tap.calling(self.fail):
            self.assertEqual((self.visit(who), self.sent), (None, []))
            for action in (flask_login.logout_user, lambda: flask.session.update(n=1),
                           lambda: flask.session.end_other_devices(),
                           lambda: flask.session.renew()):
                with self.assertRaisesRegex(RuntimeError, "skip"):
                    self.visit(action)

    def test_remember_cookie_does_not_log_in_on_a_skipped_route(self):
        self.configure(remember_cookie=True)
        self.visit(self.log_in)
        self.configure(remember_cookie=True, skip=lambda request: True)
        self.assertEqual((self.visit(who), self.sent), (None, []))


class AsgiCookies(AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_cookie_is_kept_out_of_shared_caches(self):
        async def log_in(session):
            await session.login("ana")
            return Response(headers=SHARED)

        await self.visit(log_in)
        self.assertEqual(caching(self.headers), (True, "max-age=60, private", None))
        with later(DAY):
            await self.visit(lambda _: Response(headers=SHARED))
            self.assertEqual(caching(self.headers), (False, *SHARED.values()))
            await self.visit(lambda _: None)
            self.assertEqual(caching(self.headers), (True, "private", None))

    async def test_cookie_options_that_browsers_would_reject_raise(self):
        await self.visit(lambda session: session.renew(), partitioned=True)
        self.assertRegex(self.line, "Partitioned.*Secure")
        for options in ({"session_cookie": "__Host-s", "path": "/a"},
                        {"session_cookie": "__host-s", "domain": "a.example"},
                        {"session_cookie": "__Secure-s", "https_only": False},
                        {"partitioned": True, "https_only": False}):
            with self.assertRaisesRegex(ValueError, "Browsers accept"):
                await self.visit(lambda _: None, **options)

    async def test_skipped_request_sends_no_command_and_cannot_log_out(self):
        with self.tap.calling(self.fail):
            await self.visit(lambda session: self.assertIsNone(session.user), skip=bool)
            for action in (lambda session: session.clear(), lambda session: session.update(n=1)):
                with self.assertRaisesRegex(RuntimeError, "skip"):
                    await self.visit(action, skip=bool)
