"""A Flask site whose only view is given by the test."""

import time
import unittest

import flask_login
from clients import StoreCase
from flask import Flask, Response
from werkzeug.http import parse_date

from cloakroom.flask import CloakroomInterface


class User(flask_login.UserMixin):
    def __init__(self, name):
        self.id = name


def who():
    return flask_login.current_user.get_id()


class FlaskCase(StoreCase, unittest.TestCase):
    def setUp(self):
        super().setUp()
        self.app = Flask(__name__)
        self.app.config.update(SECRET_KEY="of the tests", TESTING=True)
        flask_login.LoginManager(self.app).user_loader(User)
        self.app.add_url_rule("/", "page", self.page)
        self.configure()
        self.cookies = {}
        self.headers = {}

    def configure(self, **options):
        self.app.session_interface = CloakroomInterface(self.client, self._testMethodName,
                                                        **options)
        self.room = self.app.session_interface.cloakroom

    def page(self):
        self.found = self.action()
        return self.found if isinstance(self.found, Response) else ""

    def visit(self, action):
        """Runs `action` in a request and returns its result. `sent` gets the Set-Cookie lines."""
        self.action = action
        header = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        response = self.app.test_client(use_cookies=False).get(
            "/", headers={"Cookie": header, **self.headers})
        self.status, self.body = response.status_code, response.text
        self.sent = response.headers.getlist("Set-Cookie")
        self.cookies |= dict(line.split(";")[0].split("=", 1) for line in self.sent)
        self.cookies = {name: value for name, value in self.cookies.items() if value}
        return self.found

    def assert_cookie_lasts(self, days):
        line, = (each for each in self.sent if each.startswith("session="))
        end = parse_date(line.split("Expires=")[1].split(";")[0])
        self.assertAlmostEqual(end.timestamp(), time.time() + days * 86400, delta=10)
