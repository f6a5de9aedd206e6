"""Tests the stores with libraries that Debian lacks, or has only in old versions."""

import asyncio
import pathlib
import re
import unittest

import fastapi
import flask
import flask_security
import flask_sqlalchemy
import freezegun
import redis.asyncio
import sqladmin
import sqlalchemy
import time_machine
import valkey.asyncio
from clients import StoreCase
from fastapi.testclient import TestClient
from flask_security.models import fsqla_v3
from sqladmin.authentication import AuthenticationBackend
from starlette.websockets import WebSocketDisconnect

import cloakroom
from cloakroom.flask import CloakroomInterface

README = (pathlib.Path(__file__).parents[2] / "README.md").read_text()


class AdminLogin(AuthenticationBackend):
    async def login(self, request):
        request.session["token"] = "admin"
        return True

    async def logout(self, request):
        request.session.clear()
        return True

    async def authenticate(self, request):
        return "token" in request.session


class FastApiTest(StoreCase, unittest.TestCase):
    def setUp(self):
        setup = re.search(r"## FastAPI.*?```python\n(.*?)```", README, re.S)[1]
        self.app = app = fastapi.FastAPI()
        exec(setup.replace("6379", str(self.port)), {
            "app": app, "cloakroom": cloakroom, "redis": redis, "Request": fastapi.Request,
            "user_id": "ana"})
        app.add_middleware(cloakroom.asgi.CloakroomSocketMiddleware)

        @app.get("/{action}")
        async def act(action: str, request: fastapi.Request):
            if action == "logout":
                request.session.clear()
            return request.session.user

        @app.websocket("/")
        async def socket(websocket: fastapi.WebSocket):
            await websocket.accept()
            await websocket.send_json(websocket.session.user)
            await websocket.receive()

        self.browser = TestClient(app, follow_redirects=False)

    def test_starlette_test_client_works_with_a_new_loop_per_request(self):
        self.browser.post("/login")
        with self.browser.websocket_connect("/") as socket:
            self.assertEqual([socket.receive_json(), self.browser.get("/me").json()], ["ana"] * 2)
            self.browser.get("/logout")
            with self.assertRaises(WebSocketDisconnect) as closed:
                socket.receive_json()
        self.assertEqual((closed.exception.code, self.browser.get("/me").json()), (4401, None))

    def test_sqladmin_keeps_a_session_of_its_own(self):
        sqladmin.Admin(self.app, sqlalchemy.create_engine("sqlite://"),
                       authentication_backend=AdminLogin("made up"))

        def logins():
            return self.browser.get("/me").json(), self.browser.get("/admin/").status_code == 200

        for method, path, expected in (
                ("POST", "/login", ("ana", False)), ("POST", "/admin/login", ("ana", True)),
                ("GET", "/logout", (None, True)), ("POST", "/login", ("ana", True)),
                ("GET", "/admin/logout", ("ana", False))):
            self.browser.request(method, path)
            self.assertEqual(logins(), expected, path)


class FlaskSecurityTest(StoreCase, unittest.TestCase):
    def test_password_change_keeps_remember_me_unchanged(self):
        app = flask.Flask(__name__)
        app.config.update(
            SECRET_KEY="made up", SQLALCHEMY_DATABASE_URI="sqlite://", WTF_CSRF_ENABLED=False,
            SECURITY_PASSWORD_HASH="plaintext", SECURITY_PASSWORD_SALT="made up",
            SECURITY_CHANGEABLE=True, SECURITY_SEND_PASSWORD_CHANGE_EMAIL=False,
            SECURITY_EMAIL_VALIDATOR_ARGS={"check_deliverability": False})
        app.session_interface = CloakroomInterface(self.client, "shop")
        db = flask_sqlalchemy.SQLAlchemy(app)
        fsqla_v3.FsModels.set_db_info(db)
        users = flask_security.SQLAlchemyUserDatastore(
            db, type("User", (db.Model, fsqla_v3.FsUserMixin), {}),
            type("Role", (db.Model, fsqla_v3.FsRoleMixin), {}))
        flask_security.Security(app, users)
        for remember in (True, False):
            account = {"email": f"{remember}@example.org".lower(), "password": "the first one"}
            with app.app_context():
                db.create_all()
                users.create_user(**account)
                db.session.commit()
            browser = app.test_client()
            browser.post("/login", json=account | {"remember": remember})
            changed = browser.post("/change", json=account | dict.fromkeys(
                ("new_password", "new_password_confirm"), "the second one"))
            self.assertEqual((changed.status_code, bool(browser.get_cookie("session").expires)),
                             (200, remember))
            self.assertIsNone(browser.get_cookie("remember_token"))


class FakeClocksTest(StoreCase, unittest.TestCase):
    def test_login_ignores_a_clock_that_jumps_during_the_request(self):
        sessions = cloakroom.Sessions(self.client, "shop")
        self.client.execute_command("SESSION.REVOKE", "shop", "ana", "ALL")
        for travel in (freezegun.freeze_time, time_machine.travel):
            session = sessions.open(None)
            with travel("2090-01-01"):
                session.login("ana")
        self.assertEqual(len(sessions.cloakroom.devices("ana")), 2)


class ValkeyTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    async def test_valkey_client_handles_errors_lost_replies_and_watches(self):
        for module in (valkey, valkey.asyncio):
            client = module.Valkey(host="127.0.0.1", port=self.tap.port)
            sessions, reasons = cloakroom.AsyncSessions(client, "shop"), asyncio.Queue()
            session = await sessions.open(None)
            await session.login("ana")
            with self.outage(0, True), self.assertRaises(valkey.ConnectionError):
                await session.increment("n")
            slow = await sessions.open(session.id)
            await cloakroom.AsyncWatcher(check_every=3600).watch(slow, reasons.put)
            await session.logout(keep_data=True)
            self.assertEqual(await asyncio.wait_for(reasons.get(), 30), "ended")
            with self.assertRaises(cloakroom.NoSession):
                slow.data["cart"] = 1
                await slow.save()
            await session.increment("n")
            self.assertEqual((await sessions.open(session.id)).data, {"n": 2})
