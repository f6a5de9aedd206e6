"""Tests device binding for tokens that a request presents outside of the session cookie."""

import base64
import importlib.util
import json
import unittest

import binding_sites as sites
import flask
from binding_sites import USER, Browser
from django.http import HttpResponse, StreamingHttpResponse
from django.test import Client, override_settings
from django_site import SessionStore

from cloakroom import Cloakroom, Sessions
from cloakroom.asgi import SessionMiddleware


def escaped(key, form):
    return "".join(form % each for each in key.encode())


class Case(sites.BindingCase, unittest.TestCase):
    def bind(self, kind):
        self.start_site(kind, bind_to_device=True)
        self.owner, self.laptop = (Browser(self.site).bind() for _ in range(2))
        self.key = self.owner.cookies["session"]


class Django(Case):
    def setUp(self):
        super().setUp()
        self.bind(sites.DjangoSite)
        self.enterContext(override_settings(ROOT_URLCONF="django_site"))

    def opens(self, path="/", read=lambda request: request.body, browser=None, **options):
        def view(request):
            read(request)
            request.session.get("cart")
            other = SessionStore(self.key)
            found = {other.exists(self.key), "cart" in other, other.session_key == self.key}
            self.assertEqual(len(found), 1)
            return HttpResponse(status=200 if found.pop() else 204)

        if browser:
            options["HTTP_COOKIE"] = browser.cookie_header["Cookie"]
        method = Client().post if "data" in options else Client().get
        return method(path, view=view, **options).status_code == 200

    def test_binding_applies_to_a_session_key_from_the_request(self):
        key, form = self.key, "application/x-www-form-urlencoded"
        hidden = '{"key": "%s"}' % escaped(key, r"\u%04x")
        for how in ({"HTTP_X_SESSION_TOKEN": key}, {"path": "/?key=" + escaped(key, "%%%02x")},
                    {"HTTP_COOKIE": 'other="%s"' % escaped(key, r"\%03o")},
                    {"HTTP_AUTHORIZATION": "Basic " + base64.b64encode(key.encode()).decode()},
                    {"HTTP_AUTHORIZATION": f"Bearer {key[:9]}Bearer {key[9:]}"},
                    {"data": {"key": key}, "read": lambda request: request.POST},
                    {"data": hidden.encode("utf-16"), "content_type": form},
                    {"data": hidden, "content_type": form, "read": lambda request: request.read()},
                    {"data": f"<a>{escaped(key, '&#%d;')}</a>", "content_type": form}):
            with self.subTest(how):
                self.assertFalse(self.opens(**how))
                self.assertTrue(self.opens(browser=self.owner, **how))

    def test_binding_does_not_apply_to_a_key_from_the_application(self):
        before = self.client.info("stats")["wrong_device_requests"]
        for how in ({}, {"data": {"a": 1}, "read": lambda request: request.POST},
                    {"data": "{}", "content_type": "application/json"},
                    {"data": {}, "read": lambda request: request.read(), "browser": self.laptop}):
            self.assertTrue(self.opens(**how), how)
        self.assertEqual(self.client.info("stats")["wrong_device_requests"], before)

    def test_binding_applies_until_a_streamed_response_ends(self):
        def body():
            yield json.dumps(SessionStore(self.key).get("cart"))

        response = Client().get("/", {"key": self.key},
                                view=lambda _: StreamingHttpResponse(body()))
        self.assertEqual((list(response), list(body())), ([b"null"], ["1"]))

    @unittest.skipUnless(importlib.util.find_spec("channels"), "needs Channels")
    def test_binding_applies_on_a_socket_without_session_middleware(self):
        from channels.routing import ProtocolTypeRouter

        async def consumer(scope, receive, send):
            await send(SessionStore(self.key).get("cart"))

        router = ProtocolTypeRouter({"websocket": consumer})
        self.assertEqual([sites.AsgiSite().messages(router, "/", headers, "", type="websocket")
                          for headers in ({}, self.owner.cookie_header)], [[None], [1]])


class TypedCallsAndCore(Case):
    def users(self):
        found = Cloakroom(self.client, self.id()).get_session(self.key)
        return {found and found.user, Sessions(self.client, self.id()).open(self.key).user}

    def test_binding_applies_to_a_token_in_a_flask_request(self):
        self.bind(sites.FlaskSite)
        token = {"key": self.key}
        for how, user in (({}, USER), ({"json": {}}, USER), ({"data": {"a": 1}}, USER),
                          ({"headers": token | self.owner.cookie_header}, USER),
                          *(({place: token}, None)
                            for place in ("headers", "query_string", "json", "data"))):
            with self.site.app.test_request_context(method="POST", **how):
                flask.request.get_json(silent=True) or flask.request.form
                self.assertEqual(self.users(), {user}, how)
        self.assertEqual(self.users(), {USER})

    def test_binding_applies_to_a_token_in_an_asgi_request(self):
        async def view(scope, receive, send):
            await send({"type": "users", "users": self.users()})

        self.bind(sites.StarletteSite)
        app = SessionMiddleware(view, self.client, self.id(), bind_to_device=True)
        for kind, url, headers, user in (
                ("http", "/", {}, USER), ("http", f"/?key={self.key}", {}, None),
                ("http", "/", {"Content-Length": "40"}, None), ("websocket", "/", {}, None),
                ("websocket", "/", self.laptop.cookie_header, USER)):
            [sent] = self.site.messages(app, url, headers, "", type=kind, method="GET")
            self.assertEqual(sent["users"], {user}, (kind, url, headers))
