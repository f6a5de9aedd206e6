"""Fixtures for device binding tests: a small site in each framework, and a simulated browser."""

import asyncio
import dataclasses
import gc
import http.cookies
import json
import re
import warnings

import flask
import flask_login
import werkzeug.test
from asgiref.sync import async_to_sync, sync_to_async
from clients import StoreCase, result
from device_keys import DeviceKey
from django.contrib import auth
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import JsonResponse
from django.test import override_settings
from django.urls import path as django_path
from django_site import ANA
from flask_site import User, who
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Route, WebSocketRoute
from werkzeug.datastructures import Headers

from cloakroom import RefreshPending
from cloakroom.asgi import SessionMiddleware
from cloakroom.flask import CloakroomInterface

KEY, USER = DeviceKey(), str(ANA.pk)


class BindingCase(StoreCase):
    SERVER_OPTIONS = "--test-mode", "yes"

    def start_site(self, kind, **options):
        self.site = kind(self, **options)
        self.site.advance = lambda seconds: self.client.execute_command("TEST.ADVANCE",
                                                                        seconds * 1000)


@dataclasses.dataclass
class Reply:
    status: int
    headers: Headers
    body: bytes

    @property
    def json(self):
        return json.loads(self.body)

    @property
    def cookies(self):
        return http.cookies.SimpleCookie("; ".join(self.headers.getlist("Set-Cookie")))


class Browser:
    def __init__(self, site, address="10.0.0.1", cookies=()):
        self.site, self.address, self.cookies = site, address, dict(cookies)
        self.id = self.url = None
        self.headers = {}

    def copy(self):
        """Returns another browser with copied cookies, whose device cookie has expired."""
        return Browser(self.site, "10.0.0.9", {**self.cookies, "session.device": "outdated"})

    @property
    def cookie_header(self):
        return {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items())}

    def request(self, method, url, headers=()):
        headers = self.cookie_header | self.headers | dict(headers)
        reply = self.site.call(method, url, headers, self.address)
        self.cookies |= {name: each.value for name, each in reply.cookies.items()}
        self.cookies = {name: value for name, value in self.cookies.items() if value}
        return reply

    def do(self, *actions):
        return self.request("GET", f"{self.site.mount}/do/{'-'.join(actions)}")

    def sees(self):
        """Returns the user, the cart and `wrong_device` as a page sees them."""
        return tuple(self.do("look").json)

    def register(self, login):
        url, challenge = re.fullmatch(r'\(ES256 RS256\);path="(.*)";challenge="(.*)"',
                                      login.headers["Secure-Session-Registration"]).groups()
        reply = self.request("POST", url, {"Secure-Session-Response": KEY.register(challenge)})
        self.id, self.url = reply.json["session_identifier"], reply.json["refresh_url"]
        return reply

    def prove(self, proof=None):
        return self.request("POST", self.url, {
            "Sec-Secure-Session-Id": f'"{self.id}"' if proof else self.id,
            **({"Secure-Session-Response": proof} if proof else {})})

    def challenge(self):
        reply = self.prove()
        assert reply.status == 403, reply
        return re.fullmatch(f'"(.*)";id="{self.id}"', reply.headers["Secure-Session-Challenge"])[1]

    def refresh(self):
        return self.prove(KEY.prove(self.challenge()))

    def bind(self):
        """Logs in, and skips the time in which requests need no device cookie yet."""
        self.register(self.do("login", "write"))
        self.site.advance(6)
        return self


class WsgiSite:
    mount = ""

    def call(self, method, url, headers, address):
        response = werkzeug.test.Client(self.app, use_cookies=False).open(
            url.removeprefix(self.mount), method=method, headers=headers, buffered=True,
            base_url=f"https://testserver{self.mount}", environ_base={"REMOTE_ADDR": address})
        return Reply(response.status_code, response.headers, response.data)


class AsgiSite:
    mount = ""

    def messages(self, app, url, headers, address, **scope):
        path, _, query = url.partition("?")
        sent, incoming = [], [{"type": "websocket.connect" if scope["type"] == "websocket"
                               else "http.request"}]

        async def receive():
            return incoming.pop() if incoming else await asyncio.Future()

        async def send(message):
            sent.append(message)

        async def run():
            await app({**scope, "path": path, "root_path": self.mount, "client": (address, 1),
                       "query_string": query.encode(), "server": ("testserver", 80),
                       "headers": [(name.lower().encode(), value.encode("latin-1"))
                                   for name, value in headers.items()]}, receive, send)
        async_to_sync(run)()
        return sent

    def call(self, method, url, headers, address):
        start, *rest = self.messages(self.app, url, headers, address, type="http", method=method)
        return Reply(start["status"],
                     Headers([(name.decode(), value.decode()) for name, value in start["headers"]]),
                     b"".join(each.get("body", b"") for each in rest))

    def socket(self, browser, meanwhile):
        """Opens a WebSocket, runs `meanwhile`, and returns the session as the socket sees it."""
        self.meanwhile = meanwhile
        sent = self.messages(self.socket_app, "/socket", browser.cookie_header | browser.headers,
                             browser.address, type="websocket")
        return tuple(json.loads(sent[-1]["text"]))


COMMON = {"look": lambda session: None, "write": lambda session: session.update({"cart": 1}),
          "count": lambda session: session.increment("visits"),
          "everywhere": lambda session: session.end_all_devices()}


class FlaskSite(WsgiSite):
    ACTIONS = COMMON | {"login": lambda _: flask_login.login_user(User(USER)),
                        "logout": lambda _: flask_login.logout_user(),
                        "pop": lambda session: session.pop("name", None),
                        "name": lambda session: session.update(name=USER),
                        "renew": lambda session: session.renew()}

    def __init__(self, case, **options):
        self.app = app = flask.Flask(__name__)
        app.config.update(SECRET_KEY="of the tests", SESSION_COOKIE_SAMESITE="Lax", TESTING=True,
                          SESSION_PROTECTION=None)
        app.session_interface = CloakroomInterface(case.client, case.id(), **options)
        flask_login.LoginManager(app).user_loader(User)
        app.register_error_handler(RefreshPending, lambda _: (str(who()), 503))
        app.before_request(lambda: flask.abort(400) if flask.request.method == "POST" else None)
        app.add_url_rule("/do/<actions>", view_func=self.view)
        app.add_url_rule("/socket", view_func=self.socket_view, websocket=True)

    def view(self, actions="look"):
        for action in actions.split("-"):
            self.ACTIONS[action](flask.session)
        return [who(), flask.session.get("cart"), flask.session.wrong_device]

    def socket_view(self):
        self.meanwhile()
        return self.view()

    def socket(self, browser, meanwhile):
        """Simulates a flask-sock WebSocket, whose view runs for as long as the socket is open."""
        self.meanwhile = meanwhile
        return tuple(browser.request("GET", "/socket", {
            "Connection": "Upgrade", "Upgrade": "websocket"}).json)


class StarletteSite(AsgiSite):
    ACTIONS = FlaskSite.ACTIONS | {"login": lambda session: session.login(USER),
                                   "logout": lambda session: session.logout(keep_data=True)}

    def __init__(self, case, **options):
        routes = [Route("/do/{actions}", self.view), WebSocketRoute("/socket", self.socket_view)]
        self.app = self.socket_app = SessionMiddleware(Starlette(routes=routes), case.client,
                                                       case.id(), **options)

    async def view(self, request):
        session = request.session
        for action in request.path_params["actions"].split("-"):
            await result(self.ACTIONS[action](session))
        return JSONResponse([session.user, session.get("cart"), session.wrong_device])

    async def socket_view(self, socket):
        await socket.accept()
        await sync_to_async(self.meanwhile)()
        session = socket.session
        await socket.send_json([session.user, session.get("cart"), session.wrong_device])


def in_django(session, actions, request=None):
    known = COMMON | {
        "login": lambda _: auth.login(request, ANA) if request else session.update(
            {auth.SESSION_KEY: USER}),
        "logout": lambda _: auth.logout(request) if request else session.flush(),
        "renew": lambda _: session.cycle_key(),
        "create": lambda _: session.create(), "fail": lambda _: 1 / 0,
        "key": lambda _: (session.save(), session.session_key.lower())}
    for action in actions.split("-"):
        known[action](session)
    return [session.get(auth.SESSION_KEY), session.get("cart"), session.wrong_device]


urlpatterns = [django_path("do/<actions>", lambda request, actions: JsonResponse(
    in_django(request.session, actions, request), safe=False))]


class DjangoSite(WsgiSite):
    def __init__(self, case, **options):
        case.enterContext(override_settings(
            ROOT_URLCONF=__name__, SESSION_COOKIE_NAME="session",
            MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                        "django.middleware.csrf.CsrfViewMiddleware",
                        "django.contrib.auth.middleware.AuthenticationMiddleware"],
            CLOAKROOM={"CLIENT": case.client, "NAMESPACE": case.id(),
                       **{name.upper(): value for name, value in options.items()}}))
        self.app = WSGIHandler()


class AsyncDjangoSite(AsgiSite, DjangoSite):
    def __init__(self, case, **options):
        super().__init__(case, **options)
        self.app = ASGIHandler()
        case.enterContext(warnings.catch_warnings())  # Django 3.2 does not close a request's body.
        warnings.filterwarnings("ignore", "Unclosed file <tempfile", ResourceWarning)
        case.addCleanup(gc.collect)


class ChannelsSite(AsgiSite, DjangoSite):
    def __init__(self, case, **options):
        from channels.sessions import SessionMiddlewareStack
        super().__init__(case, **options)
        self.app = SessionMiddlewareStack(self.consumer)
        self.socket_app = SessionMiddlewareStack(self.socket_consumer)

    async def consumer(self, scope, receive, send):
        found = await sync_to_async(in_django)(scope["session"], scope["path"].rpartition("/")[2])
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": json.dumps(found).encode()})

    async def socket_consumer(self, scope, receive, send):
        await sync_to_async(self.meanwhile)()
        await sync_to_async(scope["session"].load)()
        await send({"type": "websocket.send",
                    "text": json.dumps(in_django(scope["session"], "look"))})
