"""Logins that Flask and Starlette store only after the view, and that the server refuses."""

import unittest

import flask
from clients import StoreCase
from starlette.applications import Starlette
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cloakroom import Blocked, Error
from cloakroom.asgi import SessionMiddleware
from cloakroom.flask import CloakroomInterface

# By the class or status that the application has a handler for.
STATUSES = {None: 403, 403: 418, Blocked: 418, Error: 418}


class Refusals(StoreCase, unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.client.execute_command("SESSION.BLOCK", "refusals", "ana")

    def test_flask_uses_the_handler_for_the_error_or_for_403(self) -> None:
        def view() -> flask.Response:
            flask.session["account"] = "ana"
            if flask.request.args:
                flask.session.save()
            return flask.redirect("/home")

        for key, status in STATUSES.items():
            app = flask.Flask("shop")
            app.session_interface = CloakroomInterface(self.client, "refusals", user="account")
            app.add_url_rule("/", view_func=view)
            if key:
                app.register_error_handler(key, lambda _: ("own page", 418))
            for path in ("/", "/?save=1"):
                response = app.test_client().get(path)
                self.assertEqual((response.status_code, response.location), (status, None), key)
                self.assertIn("own page" if key else "refused", response.text)

    async def test_starlette_uses_the_handler_for_the_error_or_for_403(self) -> None:
        async def view(request):
            request.session["account"] = "ana"
            if request.query_params:
                await request.session.save()
            return RedirectResponse("/home")

        async def send(message):
            sent.append(message.get("status"))

        for key, status in (STATUSES | {Exception: 403}).items():
            page = Response(status_code=500 if key is Exception else 418)
            app = Starlette(routes=[Route("/", view)],
                            exception_handlers={key: lambda *_: page} if key else {})
            app.add_middleware(SessionMiddleware, client=self.client, namespace="refusals",
                               user="account")
            for query in (b"", b"save=1"):
                sent = []
                await app({"type": "http", "method": "GET", "path": "/", "query_string": query,
                           "headers": []}, None, send)
                self.assertEqual(sent, [status, None], key)


if __name__ == "__main__":
    unittest.main()
