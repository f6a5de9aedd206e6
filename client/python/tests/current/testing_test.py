"""Tests the `cloakroom.testing` API, and the session stores with mocked clocks."""

import asyncio
import functools
import itertools
import os
import pathlib
import subprocess
import sys
import unittest
from datetime import timedelta
from unittest import mock

import django.test
import fastapi
import flask
import flask_login
import freezegun
import httpx
import redis.asyncio
import servers
import time_machine
from django_site import ANA, saved, stored
from fastapi.testclient import TestClient
from flask_site import User
from on_disk import wait_for

from cloakroom import Cloakroom, testing
from cloakroom._replies import named
from cloakroom.asgi import SessionMiddleware
from cloakroom.flask import CloakroomInterface

NOWHERE = f"redis://127.0.0.1:{servers.free_port()}"
CLOCKS = [freezegun.freeze_time, functools.partial(freezegun.freeze_time, tz_offset=-4),
          time_machine.travel]


def is_running(pid):
    """Whether the process exists, and is no zombie. Not every Python has `os.pidfd_open`."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def setUpModule():
    unittest.enterModuleContext(mock.patch.dict(
        os.environ, CLOAKROOM_SERVER=str(servers.BUILD / "cloakroom-server"),
        CLOAKROOM_TEST_URLS=""))


def flask_app(**config):
    app = flask.Flask(__name__)
    app.config.update(SECRET_KEY="made up", SESSION_PROTECTION="strong", TESTING=True, **config)
    app.session_interface = CloakroomInterface(redis.from_url(NOWHERE), "shop")
    flask_login.LoginManager(app).user_loader(User)
    app.get("/")(flask_login.fresh_login_required(lambda: flask_login.current_user.id))
    return app


def fastapi_app(**options):
    app = fastapi.FastAPI()
    app.add_middleware(SessionMiddleware, client=redis.asyncio.from_url(NOWHERE), namespace="shop",
                       **options)

    @app.get("/")
    async def home(request: fastapi.Request, renew: bool = False):
        if renew:
            await request.session.renew()
        return [request.session.user, request.session.get("cart")]
    return app


class WithServer(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(testing.Server())
        self.enterContext(django.test.override_settings(CLOAKROOM={"CLIENT": NOWHERE}))


class LoginTest(WithServer):
    def test_login_helper_works_in_django(self):
        testing.login(client := django.test.Client(), ANA, {"cart": 3})
        self.assertEqual((client.session["cart"], len(client.session.devices())), (3, 1))

    def test_login_helper_makes_a_fresh_flask_login(self):
        client = flask_app().test_client()
        for user, name in ((User("ana"), "ana"), (7, "7")):
            testing.login(client, user)
            self.assertEqual(client.get("/").text, name)
            self.assertEqual(len(client.application.session_interface.cloakroom.devices(name)), 1)

    def test_login_helper_sets_a_fastapi_cookie_that_responses_can_replace(self):
        for options in ({}, {"user": "id", "session_cookie": "sid"}):
            client = TestClient(fastapi_app(**options))
            for user in ("ana", "bob"):
                testing.login(client, user, {"cart": 3})
                client.get("/?renew=1")
                self.assertEqual((client.get("/").json(), len(client.cookies)), ([user, 3], 1))

    def test_advance_makes_a_cookie_due_for_its_extension(self):
        permanent = flask_app()
        permanent.before_request(lambda: setattr(flask.session, "permanent", True))
        for client in (permanent.test_client(), TestClient(fastapi_app(max_age=14 * 86400))):
            testing.login(client, "ana")
            client.get("/")
            for seconds, is_extended in ((0, False), (86400, True), (0, False)):
                testing.advance(seconds)
                self.assertEqual("set-cookie" in client.get("/").headers, is_extended)

    def test_login_with_httpx_finds_a_mounted_application(self):
        outer = fastapi.FastAPI()
        outer.mount("/shop", fastapi_app(user=lambda data: data["profile"]))
        client = httpx.AsyncClient(transport=httpx.ASGITransport(outer), base_url="https://a.test")
        self.assertRaisesRegex(ValueError, "does not find 'ana'", testing.login, client, "ana")
        testing.login(client, "ana", {"profile": {"sub": "ana"}})
        self.assertEqual(asyncio.run(client.get("/shop/")).json(), ["ana", None])

    def test_login_helper_explains_a_missing_client_store_or_server(self):
        for client, words in ((None, "test client"), (TestClient(fastapi.FastAPI()), "Middleware"),
                              (flask.Flask(__name__).test_client(), "CloakroomInterface")):
            self.assertRaisesRegex(TypeError, words, testing.login, client, "ana")
        self.server.close()
        self.assertRaisesRegex(RuntimeError, "--cloakroom", testing.login, None, "ana")


class SharedSetupTest(WithServer):
    room = Cloakroom(redis.from_url(NOWHERE), "shop")

    def shared(self):
        return self.server._setups.recording(self.addCleanup)

    def test_reset_maps_handles_across_nested_shared_setups(self):
        with self.shared():
            tokens = [self.room.login(user) for user in range(3)]
            self.room.end_device(0, self.room.devices(0)[0].handle)
        self.server.reset()
        with self.shared():
            self.server.client.execute_command(
                f"session.revoke shop 1 HANDLE 1 {self.room.devices(1)[0].handle}")
        self.server.reset()
        self.assertEqual([*filter(self.room.get_session, tokens)], tokens[2:])

    def test_reset_keeps_the_order_and_age_of_password_checks(self):
        with self.shared():
            self.room.create_user(1, {"name": "ana"})
            self.room.end_all_devices(1)
            revoked_by = self.room.get_user(1).at
            while (now := self.room.get_user(1).at) <= revoked_by + 1:
                pass
            token = self.room.login(1, auth_at=now)
            older = self.room.login(2, auth_at=now - 3_600_000)
        self.server.reset()
        self.assertTrue(self.room.get_session(token))
        self.assertTrue(named(self.room.send("SESSION.GET", older, "MAXAUTHAGE", 3500))["reauth"])


class ClocksTest(WithServer):
    def under_each_clock(self, check):
        for clock, day in itertools.product(CLOCKS, ("2012-01-14", "2090-01-14")):
            with self.subTest(clock=clock, day=day), clock(day), self.assertNoLogs("cloakroom"):
                check()

    def assert_lasts(self, seconds, is_alive):
        testing.advance(seconds - 100)
        self.assertTrue(is_alive())
        testing.advance(200)
        self.assertFalse(is_alive())

    def test_frozen_clock_keeps_the_lifetime_of_set_expiry(self):
        def check():
            for expiry, seconds in ((timedelta(hours=1), 3600), (90 * 86400, 90 * 86400)):
                session = saved(_auth_user_id="1")
                testing.advance(7200)
                session.set_expiry(expiry)
                session.save()
                self.assert_lasts(seconds, lambda: stored(session.session_key))
        self.under_each_clock(check)

    def test_set_expiry_extends_a_session_under_a_frozen_clock(self):
        with freezegun.freeze_time("2012-01-14") as clock:
            session = saved(cart=3)
            for _ in range(3):
                testing.advance(2000)
                clock.tick()
                session.set_expiry(timedelta(hours=1))
                session.save()
            self.assert_lasts(3600, lambda: stored(session.session_key))

    def test_lifetime_can_exceed_the_policy_under_a_frozen_clock(self):
        def check():
            testing.login(wsgi := wsgi_app.test_client(), "ana")
            self.assert_lasts(31 * 86400, lambda: wsgi.get("/").status_code == 200)
            testing.login(asgi := TestClient(asgi_app), "ana")
            self.assert_lasts(60 * 86400, lambda: asgi.get("/").json()[0])
        wsgi_app, asgi_app = flask_app(), fastapi_app(max_age=60 * 86400)
        self.under_each_clock(check)

    def test_advance_rejects_invalid_durations(self):
        for duration in (-1, timedelta(-1), "30m", float("nan")):
            self.assertRaisesRegex(ValueError, "duration", testing.advance, duration)


class ServerTest(unittest.TestCase):
    def assert_refuses(self, words, **variables):
        with mock.patch.dict(os.environ, variables), testing.Server() as server:
            self.assertRaisesRegex(RuntimeError, words, server.reset)

    def test_server_ends_with_a_killed_worker(self):
        program = ("from cloakroom.testing import Server; server = Server();"
                   "print(server.client.info()['process_id']); input()")
        with subprocess.Popen([sys.executable, "-uBc", program], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as worker:
            server = int(worker.stdout.readline())
            self.assertTrue(is_running(server))
            worker.kill()
        wait_for(lambda: not is_running(server))

    def test_server_start_failure_is_explained(self):
        self.assert_refuses("Install its wheel", CLOAKROOM_SERVER="", PATH="")
        self.assert_refuses("Cannot run /missing", CLOAKROOM_SERVER="/missing")
        self.assert_refuses("did not start in test mode", CLOAKROOM_SERVER="false")
        self.assert_refuses("Cannot use the test server 127",
                            CLOAKROOM_TEST_URLS=NOWHERE.replace("//", "//:password@"))

    def test_server_outside_test_mode_is_never_emptied(self):
        for start in (servers.cloakroom, servers.redis):
            with start() as real, redis.Redis("127.0.0.1", real.port) as client:
                client.set("kept", 1)
                self.assert_refuses("in test mode",
                                    CLOAKROOM_TEST_URLS=f"redis://127.0.0.1:{real.port}")
                self.assertTrue(client.exists("kept"))

    def test_server_claimed_by_another_run_is_never_emptied(self):
        room = Cloakroom(own := redis.from_url(NOWHERE), "shop")
        with testing.Server() as first:
            token = room.login("ana")
            self.assert_refuses("in use", CLOAKROOM_TEST_URLS=first.url)
            self.assertTrue(room.get_session(token))
        self.assertIs(room.client, own)
