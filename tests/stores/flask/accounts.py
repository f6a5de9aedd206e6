"""The site of ../walks/README.md, with Flask-Login, which knows no passwords."""

import logging
import os
import socket

import calls
import flask_login
import redis
from flask import Flask, request, session

from cloakroom import Error
from cloakroom.flask import CloakroomInterface

IS_OURS = os.environ["STORE_MODE"] != "usual"
KEY, *PREVIOUS_KEYS = os.environ["SECRET_KEYS"].split(",")
client = redis.from_url(f"redis://127.0.0.1:{os.environ['STORE_PORT']}")
app = Flask(__name__)
app.config.update(SECRET_KEY=KEY, SECRET_KEY_FALLBACKS=PREVIOUS_KEYS,
                  PERMANENT_SESSION_LIFETIME=1800)
if IS_OURS:
    app.session_interface = CloakroomInterface(client, os.environ["STORE_NAMESPACE"])
else:
    from flask_session import Session
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=client, SESSION_PERMANENT=False)
    Session(app)
manager = flask_login.LoginManager(app)
manager.user_loader(calls.User)
manager.login_view = "view"  # so `login_required` flashes a message
app.register_error_handler(Error, lambda error: ({}, 409))


def page(name, needs_login=False, loads_user=True):
    def add(act):
        def view():
            if loads_user:
                flask_login.current_user.get_id()
            with socket.create_connection(("127.0.0.1", request.headers["X-Gate"])) as gate:
                gate.recv(1)
            act()
            return {"user": flask_login.current_user.get_id(), "factor": session.get("factor"),
                    "profile": session.get("profile")}
        guarded = flask_login.login_required(view) if needs_login else view
        app.add_url_rule(f"/{name}", name, guarded, methods=["GET", "POST"])
        return act
    return add


page("view")(lambda: None)
page("private", needs_login=True)(lambda: None)
page("logout")(flask_login.logout_user)
page("renew", needs_login=True)(calls.regenerate)


@page("save")
def save():
    now = int(request.headers["X-Time"])
    session["profile"] = {"since": now, **session.get("profile", {}), "seen": now}


@page("login")
def login():
    flask_login.login_user(calls.User(request.form["username"]), "remember" in request.form)


@page("reset", loads_user=False)
def reset():
    if hasattr(session, "begin_login"):
        session.begin_login()
    login()


@page("end-others", needs_login=True)
def end_others():
    if IS_OURS:
        session.end_other_devices()


@page("end-all", needs_login=True)
def end_all():
    if IS_OURS:
        session.end_all_devices()


@page("password", needs_login=True)
def change_password():
    flask_login.confirm_login()
    end_others()


@page("factor", needs_login=True)
def factor():
    getattr(session, "reauth", flask_login.confirm_login)()
    session["factor"] = True


@app.post("/signup")
def sign_up():
    return {"user": request.form["username"]}


@app.post("/update")
def update():
    app.session_interface.cloakroom.update_all_devices(
        request.form["username"], {"profile": {"since": int(request.headers["X-Time"])}})
    return {}


logging.getLogger("werkzeug").setLevel(logging.ERROR)
app.run("127.0.0.1", int(os.environ["PORT"]))
