"""Tests of passive requests beyond those in tests/stores: views that are known only after the read,
and the ways in which the usual stores leave a session unextended."""

import asyncio
import contextlib
import logging
import unittest
from unittest import mock

import fastapi
import flask_login
import flask_session
import redis
from clients import ClockCase, example
from django.conf import settings
from django.contrib import auth
from django.contrib.auth.decorators import login_required
from django.contrib.sessions.backends import db
from django.contrib.sessions.middleware import SessionMiddleware
from django.http import HttpResponse, JsonResponse
from django.test import AsyncClient, override_settings
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from django_site import ANA, DjangoCase, urlpatterns
from flask import Blueprint, jsonify, request, session
from flask.views import MethodView
from flask_site import FlaskCase, User, who
from on_disk import wait_for
from starlette.endpoints import HTTPEndpoint

import cloakroom.asgi
import cloakroom.django
import cloakroom.flask
from cloakroom.flask import CloakroomInterface


def reading_middleware(get_response):
    return lambda request: (bool(request.user), get_response(request))[1]


def stamping_middleware(get_response):
    def middleware(request):
        request.session["last_request"] = f"secret {request.GET['at']}"
        if "save" in request.GET:
            request.session.save()
        return get_response(request)
    return middleware


def hiding(view):
    """A decorator without functools.wraps."""
    return lambda *args: view(*args)


@contextlib.contextmanager
def warnings():
    """Collects what a new process would log of passive requests."""
    def collect(text, *args):
        if "passive" in text:
            said.append(text % args)

    said = []
    with (mock.patch("cloakroom._errors._warned", set()),
          mock.patch.object(logging.getLogger("cloakroom"), "warning", collect)):
        yield said


class SkippingMiddleware(SessionMiddleware):
    def process_response(self, request, response):
        return response if "poll" in request.GET else super().process_response(request, response)


class DjangoTest(ClockCase, DjangoCase):
    def setUp(self):
        super().setUp()
        views = {"JsonResponse": JsonResponse, "HttpResponse": HttpResponse,
                 "login_required": login_required, "__name__": __name__}
        exec(example("frameworks/django.md", "Passive requests"), views)
        routes = [path(name, views[name]) for name in ("time_left", "stay")]
        self.enterContext(override_settings(
            ROOT_URLCONF=type("Urls", (), {"urlpatterns": [*urlpatterns, *routes]}),
            MIDDLEWARE=[*settings.MIDDLEWARE, f"{__name__}.reading_middleware"]))

    def check_polls_and_pages(self):
        self.log_in()
        before = self.last_use(ANA.pk)
        self.advance(600)
        response = self.browser.get("/time_left")
        self.assertEqual((response.cookies, response["Vary"]), ({}, "Cookie"))
        self.assertEqual(self.last_use(ANA.pk), before)
        self.assertGreater(self.visit(lambda _: self.last_use(ANA.pk)), before)
        return response.json()

    def test_view_is_passive_although_middleware_reads_the_session_first(self):
        self.assertAlmostEqual(self.check_polls_and_pages(), 3000, delta=60)
        with self.commands() as sent:
            self.assert_sees(ANA, None)
        self.assertEqual(len(sent), 1)

    @override_settings(SESSION_SAVE_EVERY_REQUEST=True)
    def test_passive_view_is_not_saved_with_every_request(self):
        self.check_polls_and_pages()

    def test_method_of_a_class_is_passive_by_itself(self):
        class Unread(View):
            def post(self, _):
                return HttpResponse()

            get = method_decorator(cloakroom.django.passive)(post)

        settings.ROOT_URLCONF.urlpatterns.append(path("unread", Unread.as_view()))
        self.log_in()
        self.advance(600)
        for send, is_used in ((self.browser.get, False), (self.browser.post, True)):
            self.assertEqual(send("/unread").status_code, 200)
            self.assertEqual(self.last_use(ANA.pk) > 500_000, is_used)

    def test_passive_view_stays_so_for_head_in_a_subclass_and_as_an_action(self):
        mark = method_decorator(cloakroom.django.passive)

        class Plain(View):
            def get(self, _):
                return HttpResponse()

        class Unread(Plain):
            get = mark(Plain.get)

        class Poll(Plain):
            dispatch = mark(View.dispatch)

        class Private(Poll):
            def dispatch(self, request):
                return super().dispatch(request)

        class ViewSet:
            list = mark(Plain.get)

        def inbox(request):
            return ViewSet().list(request)

        inbox.cls, inbox.actions = ViewSet, {"get": "list"}  # as Django REST framework sets them
        views = {"unread": Unread.as_view(), "private": Private.as_view(), "inbox": inbox}
        settings.ROOT_URLCONF.urlpatterns[:0] = [path(*each) for each in views.items()]
        self.log_in()
        self.advance(600)
        for name in views:
            for send in (self.browser.get, self.browser.head):
                self.assertEqual(send(f"/{name}").status_code, 200)
                self.assertLess(self.last_use(ANA.pk), 500_000, name)

    def test_hidden_mark_works_when_its_function_runs(self):
        poll = hiding(cloakroom.django.passive(lambda _: HttpResponse()))

        def router(request):
            return poll(request) if request.method == "GET" else HttpResponse()

        settings.ROOT_URLCONF.urlpatterns.append(path("router", router))
        self.log_in()
        self.advance(600)
        for send, is_used in ((self.browser.get, False), (self.browser.post, True)):
            self.assertEqual(send("/router").status_code, 200)
            self.assertEqual(self.last_use(ANA.pk) > 500_000, is_used)

    def test_ordinary_view_that_calls_a_passive_one_stays_ordinary_with_a_warning(self):
        self.log_in()
        self.advance(600)
        with warnings() as said:
            self.visit(cloakroom.django.passive(lambda _: None))
        self.assertGreater(self.last_use(ANA.pk), 500_000)
        self.assertIn("passive has no effect", *said)
        self.assertRaisesRegex(TypeError, "takes a view", cloakroom.django.passive, urlpatterns)

    def test_change_in_a_passive_request_gets_one_warning_with_its_key(self):
        self.log_in()
        self.enterContext(override_settings(
            MIDDLEWARE=[*settings.MIDDLEWARE, f"{__name__}.stamping_middleware"]))
        self.browser.handler.load_middleware()
        for query in ("", "&save"):
            with warnings() as said:
                self.browser.get(f"/stay?at=0{query}")
                self.browser.get(f"/time_left?at=0{query}")
                self.assertEqual(said, [])
                for minute in (1, 2):
                    self.browser.get(f"/time_left?at={minute}{query}")
            self.assertRegex(*said, "passive.*'last_request'")
            self.assertNotIn("secret", *said)

    def test_passive_login_or_logout_gets_no_warning(self):
        self.configure(PASSIVE=lambda _: True)
        with warnings() as said:
            self.log_in()
            self.visit(auth.logout)
        self.assertEqual(said, [])

    def test_request_without_a_view_is_ordinary(self):
        self.log_in()
        self.advance(600)
        with self.assertLogs("django.request"):
            self.browser.get("/missing")
        self.assertGreater(self.last_use(ANA.pk), 500_000)

    def test_asgi_handler_tells_the_views_apart(self):
        self.log_in()
        browser = AsyncClient()
        browser.cookies = self.browser.cookies
        self.advance(600)
        for url, is_used in (("/time_left", False), ("/stay", True)):
            asyncio.run(browser.get(url))
            self.assertEqual(self.last_use(ANA.pk) > 500_000, is_used)

    @override_settings(SESSION_COOKIE_AGE=900)
    def test_session_ends_when_django_would_expire_it_and_staying_extends_that(self):
        self.log_in()
        with mock.patch("cloakroom._clock.advanced_s", 600):
            self.assertAlmostEqual(self.browser.get("/time_left").json(), 300, delta=60)
            self.browser.get("/stay")
            self.assertAlmostEqual(self.browser.get("/time_left").json(), 900, delta=60)

    def test_asking_outside_of_a_request_extends_nothing(self):
        self.log_in()
        self.advance(600)
        self.assertAlmostEqual(self.browser.session.ends_in(), 3000, delta=60)

    def test_middleware_that_skips_the_save_extends_nothing_as_with_the_db_engine(self):
        self.enterContext(override_settings(
            SESSION_SAVE_EVERY_REQUEST=True,
            MIDDLEWARE=[f"{__name__}.SkippingMiddleware", *settings.MIDDLEWARE[1:]]))
        for engine, use in (
                ("django.contrib.sessions.backends.db",
                 lambda: db.SessionStore.get_model_class().objects.get(pk=self.key).expire_date),
                ("cloakroom.django", lambda: self.last_use(ANA.pk))):
            with self.subTest(engine), override_settings(SESSION_ENGINE=engine):
                self.browser = type(self.browser)()
                self.log_in()
                before = use()
                self.advance(600)
                self.browser.get("/?poll", view=lambda _: HttpResponse())
                self.assertEqual(use(), before)
                self.assert_sees(ANA, None)
                self.assertGreater(use(), before)
        before = self.last_use(ANA.pk)
        self.advance(3594)
        self.visit(lambda _: wait_for(lambda: self.last_use(ANA.pk) > before))


class FlaskTest(ClockCase, FlaskCase):
    def setUp(self):
        super().setUp()
        exec(example("frameworks/flask.md", "Passive requests"),
             {"app": self.app, "session": session, "jsonify": jsonify})
        self.app.before_request(lambda: who() and None)

    def poll(self, url="/time-left", **headers):
        cookies = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        return self.app.test_client(use_cookies=False).get(url, headers={"Cookie": cookies,
                                                                         **headers})

    def log_in(self, **options):
        self.visit(lambda: flask_login.login_user(User("ana"), **options))

    def test_passive_view_saves_no_bookkeeping_and_extends_no_cookie(self):
        self.log_in(remember=True)
        before = self.last_use("ana")
        self.advance(600)
        with mock.patch("cloakroom._clock.advanced_s", 30 * 86400):
            # Flask-Login marks the login as stale if the address or the agent changes.
            response = self.poll(**{"User-Agent": "another"})
        self.assertAlmostEqual(response.json, 3000, delta=60)
        self.assertEqual((response.headers.getlist("Set-Cookie"), self.last_use("ana")),
                         ([], before))
        self.assertGreater(self.visit(lambda: self.last_use("ana")), before)
        with self.commands() as sent:
            self.visit(who)
        self.assertEqual(len(sent), 1)

    def test_method_of_a_class_is_passive(self):
        class Unread(MethodView):
            @cloakroom.flask.passive
            def get(self):
                return who()

        self.app.add_url_rule("/unread", view_func=Unread.as_view("unread"))
        self.log_in()
        before = self.last_use("ana")
        self.advance(600)
        self.assertEqual((self.poll("/unread").text, self.last_use("ana")), ("ana", before))

    def test_change_in_a_passive_request_gets_a_warning_with_only_its_key(self):
        self.configure(passive=lambda _: True)
        with warnings() as said:
            self.log_in(remember=True)
            self.headers["User-Agent"] = "another"  # Flask-Login marks the login as stale.
            self.visit(lambda: session.update(seen=1))
        self.assertRegex(*said, "passive.* key 'seen', so")

    def test_mark_that_cannot_work_says_so(self):
        self.app.add_url_rule("/hidden", "hidden", hiding(cloakroom.flask.passive(lambda: "")))
        with warnings() as said:
            self.visit(who)
            self.assertEqual(said, [])
            self.poll("/hidden")
        self.assertIn("passive has no effect", *said)
        for routes in (Blueprint("polls", __name__), fastapi.APIRouter()):
            self.assertRaisesRegex(TypeError, "takes a view", cloakroom.flask.passive, routes)

    def test_mark_that_is_applied_during_a_request_says_that_it_is_late(self):
        with warnings() as said, self.app.test_request_context():
            cloakroom.flask.passive(lambda: "")
        self.assertIn("passive has no effect", *said)

    def test_whole_class_or_bound_method_is_passive(self):
        @cloakroom.flask.passive
        class Unread(MethodView):
            def get(self):
                return who()

        self.app.add_url_rule("/class", view_func=Unread.as_view("unread"))
        self.app.add_url_rule("/bound", view_func=cloakroom.flask.passive(Unread().get))
        self.log_in()
        before = self.last_use("ana")
        self.advance(600)
        for url in ("/class", "/bound"):
            self.assertEqual((self.poll(url).text, self.last_use("ana")), ("ana", before))

    def test_remember_cookie_is_neither_renewed_nor_used(self):
        self.configure(remember_cookie=True)
        self.app.config["REMEMBER_COOKIE_REFRESH_EACH_REQUEST"] = True
        self.log_in(remember=True)
        for is_over in (False, True):
            self.advance(2000)
            response = self.poll()
            self.assertEqual((response.json is None,
                              response.headers.getlist("Set-Cookie")), (is_over, []))
        self.assertEqual(self.visit(who), "ana")

    def test_subclass_that_skips_the_save_extends_nothing_as_with_flask_session(self):
        def skipping(base, name):
            def method(*args):
                return "poll" not in request.args and getattr(base, name)(*args)
            return type("Skipping", (base,), {name: method})

        self.action = who
        self.app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.Redis(port=self.port))
        flask_session.Session(self.app)
        usual = self.app.session_interface
        usual.__class__ = skipping(type(usual), "save_session")
        self.log_in()
        self.advance(600)
        self.poll("/?poll")
        ttl = self.client.ttl(f"session:{self.cookies['session']}")
        self.assertAlmostEqual(ttl, 31 * 86400 - 600, delta=60)
        for name in ("save_session", "should_set_cookie", "should_set_storage"):
            self.app.session_interface = skipping(CloakroomInterface, name)(
                self.client, self.room.namespace)
            self.log_in()
            self.visit(lambda: setattr(session, "permanent", True))
            before = self.last_use("ana")
            self.advance(600)
            self.action = who
            self.poll("/?poll")
            self.assertEqual(self.last_use("ana"), before, name)
            self.visit(who)
            self.assertGreater(self.last_use("ana"), before, name)
        before = self.last_use("ana")
        self.advance(3594)
        self.visit(lambda: wait_for(lambda: self.last_use("ana") > before))


class AsgiTest(ClockCase, unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        super().setUp()
        self.app = fastapi.FastAPI()
        self.app.add_middleware(cloakroom.asgi.SessionMiddleware, client=self.client,
                                namespace=self.room.namespace, max_age=3600)
        self.views = {"app": self.app, "Request": fastapi.Request}
        exec(example("frameworks/fastapi.md", "Passive requests"), self.views)
        opened = cloakroom.Sessions(self.client, self.room.namespace, max_age=3600).open(None)
        opened.login("ana")
        self.token = opened.id

    async def get(self, url):
        """Returns the response's header names and its body."""
        sent = asyncio.Queue()
        await self.app({"type": "http", "method": "GET", "path": url, "query_string": b"",
                        "headers": [(b"cookie", f"session={self.token}".encode())]},
                       asyncio.Future, sent.put)
        return dict(sent.get_nowait()["headers"]).keys(), sent.get_nowait()["body"]

    async def test_only_an_ordinary_endpoint_extends_the_session_and_its_cookie(self):
        self.app.get("/ordinary")(lambda: None)
        self.advance(600)
        with mock.patch("cloakroom._clock.advanced_s", 600):
            for url, is_used in (("/time-left", False), ("/ordinary", True)):
                headers, _ = await self.get(url)
                self.assertEqual((b"set-cookie" in headers, self.last_use("ana") > 500_000),
                                 (is_used, is_used))

    async def test_method_of_a_class_is_passive(self):
        class Unread(HTTPEndpoint):
            @cloakroom.asgi.passive
            async def get(self, request):
                return fastapi.Response(request.session.user)

        self.app.add_route("/unread", Unread)
        before = self.last_use("ana")
        self.advance(600)
        self.assertEqual(((await self.get("/unread"))[1], self.last_use("ana")), (b"ana", before))

    async def test_ordinary_endpoint_learns_the_end_after_its_own_extension(self):
        @self.app.get("/stay")
        async def stay(request: fastapi.Request):
            return await request.session.ends_in()

        self.advance(600)
        self.assertAlmostEqual(int((await self.get("/stay"))[1]), 3600, delta=60)

    async def test_change_in_a_passive_endpoint_gets_a_warning_with_its_key(self):
        async def count(request: fastapi.Request):
            await request.session.increment("polls")

        async def note(request: fastapi.Request):
            request.session["seen"] = 1

        for url, endpoint in (("/polls", count), ("/seen", note)):
            self.app.get(url)(cloakroom.asgi.passive(endpoint))
            with warnings() as said:
                await self.get(url)
            self.assertRegex(*said, f"passive.* key '{url[1:]}', so")

    async def test_mark_on_a_dependency_gets_a_warning(self):
        class Poll:
            @cloakroom.asgi.passive
            def __call__(self):
                pass

        marked = fastapi.Depends(cloakroom.asgi.passive(lambda: None))
        router = fastapi.APIRouter()
        router.get("/included")(lambda: None)
        self.app.include_router(router, dependencies=[marked])
        self.app.get("/direct")(lambda _=marked: None)
        self.app.get("/nested", dependencies=[fastapi.Depends(lambda _=marked: None)])(lambda: None)
        self.app.get("/object", dependencies=[fastapi.Depends(Poll())])(lambda: None)
        self.app.get("/both", dependencies=[marked])(cloakroom.asgi.passive(lambda: None))
        self.app.get("/unmarked", dependencies=[fastapi.Depends(lambda: None)])(lambda: None)
        for url in ("/included", "/direct", "/nested", "/object", "/both", "/unmarked"):
            with self.subTest(url), warnings() as said:
                await self.get(url)
                self.assertEqual(["no effect on the dependency" in text for text in said],
                                 [] if url in ("/both", "/unmarked") else [True])

    async def test_failing_endpoint_extends_the_session_too(self):
        self.app.get("/fail")(lambda: 1 / 0)
        self.advance(600)
        with self.assertRaises(ZeroDivisionError):
            await self.get("/fail")
        self.assertGreater(self.last_use("ana"), 500_000)
