"""Tests of the option `bearer` beyond those that tests/stores runs with each framework."""

import unittest
from typing import Any

import binding_sites as sites
from binding_sites import USER, BindingCase, Browser, Reply
from clients import StoreCase
from django.contrib import auth
from django.http import HttpResponse
from django.test import Client
from django.views.decorators.csrf import csrf_protect
from django_site import ANA, DjangoCase

from cloakroom.core import Sessions


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


class Sites(BindingCase):
    Site: Any

    def visit(self, token: str, *actions: str) -> Reply:
        phone = Browser(self.site)
        phone.headers = bearer(token)
        reply = phone.do(*actions)
        self.assertNotIn("session", reply.cookies)
        return reply

    def test_phone_logs_in_renews_and_logs_out(self) -> None:
        self.start_site(self.Site, bearer=True, record_addresses=True)
        first = self.visit("none", "login", "write").headers["Session-Token"]
        token = self.visit(first, "renew").headers["Session-Token"]
        self.assertEqual(self.visit(token, "look").json, [USER, 1, False])
        self.assertEqual(self.visit(token, "everywhere").headers["Session-Token"], "none")

    def test_cookie_in_the_phone_is_ignored(self) -> None:
        self.start_site(self.Site, bearer=True)
        phone = Browser(self.site)
        phone.do("login", "write")
        token = self.visit("none", "login").headers["Session-Token"]
        for presented, seen in (("none", [None, None]), (token, [USER, None])):
            phone.headers = bearer(presented)
            self.assertEqual(phone.do("look").json[:2], seen)
        phone.headers = {}
        self.assertEqual(phone.do("look").json[:2], [USER, 1])

    def test_socket_takes_a_token_despite_its_origin(self) -> None:
        self.start_site(self.Site, bearer=True)
        phone = Browser(self.site)
        phone.headers = bearer(self.visit("none", "login").headers["Session-Token"]) | {
            "Origin": "https://testserver", "Upgrade": "websocket"}
        self.assertEqual(self.site.socket(phone, lambda: None)[0], USER)

    def test_token_opens_no_bound_session_with_any_options(self) -> None:
        self.start_site(self.Site, bind_to_device=True)
        token = Browser(self.site).bind().cookies["session"]
        for options in ({}, {"bind_to_device": True}, {"record_addresses": True}):
            self.start_site(self.Site, bearer=True, **options)
            self.assertEqual(self.visit(token, "look").json[:2], [None, None], options)


class Flask(Sites, unittest.TestCase):
    Site = sites.FlaskSite


class Starlette(Sites, unittest.TestCase):
    Site = sites.StarletteSite


class Channels(Sites, unittest.TestCase):
    Site = sites.ChannelsSite


class Django(DjangoCase):
    def setUp(self) -> None:
        super().setUp()
        self.configure(BEARER=True)

    def test_only_a_bearer_request_needs_no_csrf_token(self) -> None:
        view = csrf_protect(lambda request: HttpResponse())
        cookie = {"HTTP_COOKIE": "sessionid=x"}
        for more, status in (({}, 200), (cookie, 200),
                             (cookie | {"HTTP_USER_AGENT": "Mozilla/5.0"}, 403),
                             ({"HTTP_SEC_FETCH_SITE": "cross-site"}, 403)):
            response = Client(enforce_csrf_checks=True).post(
                "/", view=view, HTTP_AUTHORIZATION="Bearer none", **more)
            self.assertEqual(response.status_code, status, more)

    def test_token_replaces_the_cache_headers_of_a_public_page(self) -> None:
        def view(request: Any) -> HttpResponse:
            auth.login(request, ANA)
            return HttpResponse(headers={"Cache-Control": "public, max-age=60", "X-Own": "1",
                                         "CDN-Cache-Control": "max-age=60"})

        response = self.browser.get("/", view=view, HTTP_AUTHORIZATION="Bearer none")
        names = "Cache-Control", "CDN-Cache-Control", "X-Own", "Vary"
        self.assertEqual([response.get(name) for name in names],
                         ["no-store", None, "1", "Cookie, Authorization"])
        self.assertRegex(response["Session-Token"], "^[a-z0-9]{32}$")


class Core(StoreCase, unittest.TestCase):
    def test_headers_take_the_place_of_the_cookie(self) -> None:
        sessions = Sessions(self.client, "shop", bearer=True)
        header = {"authorization": "Bearer none"}.get
        session = sessions.open(None, header=header)
        session.login("ana")
        self.assertIsNone(session.commit())
        self.assertEqual(session.bearer_headers,
                         {"session-token": session.id, "cache-control": "no-store"})
        with_cookie = sessions.open(session.id, header=header)
        self.assertEqual((with_cookie.is_bearer, with_cookie.user), (True, None))
        self.assertFalse(Sessions(self.client, "shop").open(None, header=header).is_bearer)

    def test_option_must_be_a_boolean(self) -> None:
        with self.assertRaisesRegex(ValueError, "bearer is 'no', must be True or False"):
            Sessions(self.client, "shop", bearer="no")
