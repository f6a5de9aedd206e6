"""A Flask application with nothing but sessions."""

import flask
import flask_session  # type: ignore[import]
import redis

import wsgi
from cloakroom.flask import CloakroomInterface

app = flask.Flask(__name__)
app.add_url_rule("/<page>", "page", lambda page: wsgi.view(flask.session, page, "_user_id"))
if wsgi.IS_CLOAKROOM:
    app.session_interface = CloakroomInterface(redis.from_url(wsgi.URL), "shop")
else:
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.from_url(wsgi.URL))
    flask_session.Session(app)
wsgi.serve(app)
