"""Tests of the Starlette session middleware beyond those in tests/stores."""

import asyncio
import contextlib
import http.cookies
import threading
import unittest
from unittest import mock

import redis
from clients import StoreCase, result
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Route

from cloakroom import CookieNotSendable, Sessions
from cloakroom.asgi import SessionMiddleware


class AsgiCase(StoreCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.jar = http.cookies.SimpleCookie("session=unknown")
        await self.visit(lambda session: session.login("ana"))

    async def visit(self, action, scheme="http", proxy=(), **options):
        async def view(request):
            return await result(action(request.session)) or JSONResponse(request.session)

        async def send(message):
            if "headers" in message:
                self.headers = Headers(raw=message["headers"])
                if line := self.headers.get("set-cookie"):
                    self.line, self.jar = line, http.cookies.SimpleCookie(line.split(";")[0])

        app = Starlette(routes=[Route("/", view)])
        app.add_middleware(SessionMiddleware, client=self.client, namespace=self._testMethodName,
                           **options)
        headers = [(b"cookie", b'odd="\xff; x'), (b"cookie", f"session={self.cookie}".encode())]
        await app({"type": "http", "method": "GET", "path": "/", "scheme": scheme,
                   "headers": [*headers, *proxy]}, asyncio.Future, send)

    @property
    def cookie(self):
        return self.jar["session"].value

    def sees(self, cookie):
        session = Sessions(self.client, self._testMethodName).open(cookie)
        return session.user, session.data


class AsgiTest(AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_late_request_drops_its_changes_without_an_error(self):
        old = self.cookie
        await self.visit(lambda session: session.reauth())
        self.jar["session"] = old
        await self.visit(lambda session: session.update(flash="Please log in"))
        self.assertNotIn("set-cookie", self.headers)

    async def test_float_as_max_age_asks_for_an_integer(self):
        with self.assertRaisesRegex(ValueError, "max_age is 3600.0, must be an integer"):
            SessionMiddleware(None, self.client, "shop", max_age=3600.0)

    async def test_cookie_attributes_follow_the_options_and_the_scheme(self):
        usual = "Path=/; HttpOnly; SameSite=Lax; Max-Age=1209600"
        for options, attributes in (
                ({}, usual), ({"scheme": "https"}, f"{usual}; Secure"),
                ({"proxy": [(b"x-forwarded-proto", b"https")]}, f"{usual}; Secure"),
                ({"proxy": [(b"forwarded", b"for=_a;proto=https")]}, f"{usual}; Secure"),
                ({"scheme": "https", "https_only": False}, usual),
                ({"max_age": None, "same_site": "none", "path": "/a", "domain": "b.example"},
                 "Path=/a; Domain=b.example; HttpOnly; SameSite=None; Secure")):
            await self.visit(lambda session: session.renew(), **options)
            self.assertEqual(self.line, f"session={self.cookie}; {attributes}")

    async def test_session_clear_logs_out(self):
        old = self.cookie
        await self.visit(lambda session: session.clear() or session.update(flash="bye"))
        self.assertEqual(self.sees(old), (None, {}))
        self.assertEqual(self.sees(self.cookie), (None, {"flash": "bye"}))
        await self.visit(lambda session: session.clear())
        self.assertEqual(self.cookie, "")

    async def test_deleting_the_cookie_logs_out(self):
        old, response = self.cookie, Response()
        response.delete_cookie("session")
        await self.visit(lambda _: response)
        self.assertEqual(self.sees(old), (None, {}))

    async def test_changing_the_user_key_invalidates_the_old_cookie(self):
        for options, user in (({}, None), ({"user": "user"}, "bob")):
            await self.visit(lambda session: session.clear() or session.update(cart=1), **options)
            old = self.cookie
            await self.visit(lambda session: session.update(user={"sub": "bob"}), **options)
            self.assertEqual(self.sees(old), (None, {}))
            self.assertEqual(self.sees(self.cookie), (user, {"cart": 1, "user": {"sub": "bob"}}))
            await self.visit(lambda session: session.pop("user") and None, **options)
            self.assertEqual(self.sees(self.cookie), (None, {"cart": 1}))

    async def test_late_change_of_the_user_key_does_not_undo_a_logout(self):
        for options in ({}, {"user": "user"}):
            async def refresh(session):
                await self.visit(lambda other: other.clear(), **options)
                session["user"]["token"] = "newer"

            await self.visit(lambda session: session.clear() or session.update(user={"id": 1}),
                             **options)
            await self.visit(refresh, **options)
            self.assertEqual(self.cookie, "")

    async def test_nested_middleware_shares_the_session(self):
        async def log_in(scope, receive, send):
            await scope["session"].login("bob")
            await Response()(scope, receive, send)

        await self.visit(lambda _: SessionMiddleware(log_in, self.client, self._testMethodName))
        self.assertEqual(self.sees(self.cookie), ("bob", {}))

    async def test_user_option_rejects_a_profile_without_an_id(self):
        with self.assertRaisesRegex(TypeError, "must find an id"):
            await self.visit(lambda session: session.update(user={"name": "Bob"}), user="user")

    async def test_error_page_sets_the_renewed_cookie(self):
        async def fail(session):
            await session.renew()
            session["unsaved"] = 1
            raise KeyError

        with self.assertRaises(KeyError):
            await self.visit(fail)
        self.assertEqual(self.sees(self.cookie), ("ana", {}))
        for executed in (False, True):
            with self.outage(1, executed), self.assertRaises(redis.ConnectionError):
                await self.visit(lambda session: session.renew())
            await self.visit(lambda session: self.assertEqual(session.user, "ana"))

    async def test_stream_can_save_but_not_log_in(self):
        async def body(session):
            yield "begun"
            with contextlib.suppress(CookieNotSendable):
                await session.login("bob")
            session["sent"] = True

        await self.visit(lambda session: StreamingResponse(body(session)))
        self.assertEqual(self.sees(self.cookie), ("ana", {"sent": True}))

    async def test_stream_saves_a_nested_change_and_a_logout(self):
        async def body(change):
            yield "begun"
            change()

        await self.visit(lambda session: session.update(cart=[1]))
        await self.visit(lambda session: StreamingResponse(body(session["cart"].clear)))
        self.assertEqual(self.sees(self.cookie), ("ana", {"cart": []}))
        await self.visit(lambda session: StreamingResponse(body(session.clear)))
        self.assertEqual(self.sees(self.cookie), (None, {}))

    async def test_stream_ends_other_devices_after_a_renewal_or_another_login(self):
        async def body(session, meanwhile):
            yield "begun"
            other = Sessions(self.client, self._testMethodName).open(self.cookie)
            meanwhile(other)
            self.jar["session"] = other.id
            if await session.end_other_devices() == 1:
                await session.logout()

        def stream(meanwhile):
            return self.visit(lambda session: StreamingResponse(body(session, meanwhile)))

        await stream(lambda other: other.login("ana"))
        self.assertEqual(self.sees(self.cookie)[0], "ana")
        (room := Sessions(self.client, self._testMethodName).cloakroom).login("ana")
        self.enterContext(mock.patch("cloakroom._core.GRACE_MS", 1))
        await stream(lambda other: (other.renew(), other.renew()))
        self.assertEqual(room.devices("ana"), [])

    async def test_stream_logout_by_user_key_raises_after_another_login(self):
        async def body(session):
            yield "begun"
            Sessions(self.client, self._testMethodName).open(self.cookie).login("ana")
            del session["name"]

        await self.visit(lambda session: session.clear() or session.update(name="ana"), user="name")
        with self.assertRaises(Exception) as raised:
            await self.visit(lambda session: StreamingResponse(body(session)), user="name")
        self.assertIn("NOSESSION", repr(raised.exception))

    async def test_logout_with_keep_data_removes_the_user_key(self):
        await self.visit(lambda session: session.clear() or session.update(user="ana", cart=1))
        await self.visit(lambda session: session.logout(keep_data=True))
        self.assertEqual(self.sees(self.cookie), (None, {"cart": 1}))

    async def test_blocking_client_does_not_block_the_event_loop(self):
        loop, turns = asyncio.get_running_loop(), []

        def hold(_):
            loop.call_soon_threadsafe((ran := threading.Event()).set)
            turns.append(ran.wait(30))

        with self.tap.calling(hold):
            await self.visit(lambda session: session.update(cart=1))
        self.assertEqual(turns, [True, True])
