"""The application of ../PROTOCOL.md in Flask, with Flask-Login."""

import json
import logging
import os
import socket
from datetime import datetime, timedelta, timezone

import calls
import flask_login
import redis
from flask import Flask, jsonify, request, session
from redis_options import CLIENT

from cloakroom import Blocked, Revoked, SessionLimit
from cloakroom.flask import CloakroomInterface

KEYS = "cart", "lang", "flash", "count", "role", "factor", "sudo"
MODE = os.environ["STORE_MODE"]
client = redis.from_url(f"redis://127.0.0.1:{os.environ['STORE_PORT']}", **CLIENT)
app = Flask(__name__)
app.config.update(SECRET_KEY=None if os.environ.get("STORE_NO_SECRET") else "of the tests")
if not os.environ.get("STORE_NO_LIFETIME"):
    app.config.update(PERMANENT_SESSION_LIFETIME=timedelta(days=14))
if MODE in ("plain", "usual"):
    from flask_session import Session
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=client, SESSION_PERMANENT=MODE == "plain")
    Session(app)
else:
    since = datetime.fromtimestamp(int(os.getenv("SWITCHED_AT", 0)) / 1000, timezone.utc)
    take_over = None if MODE == "cloakroom" else {"since": since, "keep": MODE == "keep"}
    bearer = bool(os.environ.get("STORE_BEARER"))
    app.session_interface = CloakroomInterface(
        client, os.environ["STORE_NAMESPACE"], take_over=take_over,
        bearer=bearer, bind_to_device=bearer and {"report_only": True}, impersonator="impersonator",
        passive=lambda request: "passive" in request.args or request.path == "/ends",
        label=(lambda user: f"{user.get_id()}@Example.org") if os.getenv("STORE_LABEL") else None)


flask_login.LoginManager(app).user_loader(calls.User)


def page(name, needs_cloakroom=False):
    def add(answer):
        def view():
            if needs_cloakroom and MODE == "plain":
                return {}, 501
            if name != "me" or MODE == "plain":
                session.permanent = True
            if "gate" in request.args:
                flask_login.current_user.get_id()  # loads the user
            if port := request.args.get("gate") or request.args.get("early"):
                with socket.create_connection(("127.0.0.1", port)) as gate:
                    gate.recv(1)
            try:
                if request.args.get("others") == "before":
                    session.end_other_devices()
                found = answer()
                if request.args.get("others") == "after":
                    session.end_other_devices()
            except (SessionLimit, Blocked, Revoked):
                if "uncaught" in request.args:
                    raise
                return {}, 409
            return jsonify({} if found is None else found)
        app.add_url_rule(f"/{name}", name, view)
        return answer
    return add


@page("me")
def me():
    keys = {key: session.get(key) for key in KEYS}
    return {"user": flask_login.current_user.get_id(), **keys}


@page("set")
def set_key():
    session[request.args["key"]] = request.args["value"]


@page("unset")
def unset_key():
    session.pop(request.args["key"], None)


@page("login")
def login():
    if "begin" in request.args:
        session.begin_login()
    user = calls.User(request.args["user"])
    if MODE == "plain":  # "remember me" would be a second cookie
        renew()
        flask_login.login_user(user)
        return
    seconds = request.args.get("remember", 0, int)
    flask_login.login_user(user, remember=seconds > 0, duration=timedelta(seconds=seconds))


@page("impersonate", needs_cloakroom=True)
def impersonate():
    if employee := flask_login.current_user.get_id():
        session["impersonator"] = employee
        flask_login.login_user(calls.User(request.args["user"]))


@page("unimpersonate", needs_cloakroom=True)
def unimpersonate():
    if employee := session.pop("impersonator", None):
        flask_login.login_user(calls.User(employee))


@page("ends", needs_cloakroom=True)
def ends():
    return {"seconds": session.ends_in()}


@page("renew")
def renew():
    calls.regenerate()
    if "key" in request.args:
        set_key()


@page("reauth", needs_cloakroom=True)
def reauth():
    session.reauth()
    set_key()


@page("reset", needs_cloakroom=True)
def reset():
    app.session_interface.cloakroom.end_all_devices(request.args["user"])
    login()


@page("update-all", needs_cloakroom=True)
def update_all():
    user, key, value = map(request.args.get, ("user", "key", "value"))
    change = {"remove": [key]} if value is None else {"set": {key: value}}
    app.session_interface.cloakroom.update_all_devices(user, **change)


@page("logout")
def logout():
    session.clear()


@page("leave")
def leave():
    flask_login.logout_user()
    session["flash"] = "bye"


@page("incr", needs_cloakroom=True)
def increment():
    session.increment("count")


@page("devices", needs_cloakroom=True)
def devices():
    return [{"handle": each.handle, "current": each.current, **each.meta,
             "acting_as": each.acting_as}
            for each in session.devices()]


@page("listed", needs_cloakroom=True)
def listed():
    return session.devices()


@page("ended", needs_cloakroom=True)
def ended():
    return session.ended_devices()


@page("end", needs_cloakroom=True)
def end():
    session.end_device(request.args["handle"], reason=request.args.get("reason"))


@page("end-others", needs_cloakroom=True)
def end_others():
    session.end_other_devices(reason=request.args.get("reason"))


@page("end-all", needs_cloakroom=True)
def end_all():
    session.end_all_devices(reason=request.args.get("reason"))


@page("why", needs_cloakroom=True)
def why():
    ended = session.why_ended()
    detail = {"detail": ended.detail} if ended and ended.detail else {}
    return {"reason": ended and ended.reason, **detail}


app.add_url_rule("/calls", "calls", lambda: calls.answer(json.loads(request.args["calls"])))
logging.getLogger("werkzeug").setLevel(logging.ERROR)
app.run("127.0.0.1", int(os.environ["PORT"]))
