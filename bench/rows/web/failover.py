"""The Flask site of failover_rows.py, with the client options of client/python/README.md."""

import os

import flask
import flask_session  # type: ignore[import]
import redis

from cloakroom.flask import CloakroomInterface

TIMEOUT_S = 10

app = flask.Flask(__name__)
app.secret_key = "only for measuring"
if ports := os.environ["SENTINELS"]:
    sentinels = redis.Sentinel(
        [("127.0.0.1", int(port)) for port in ports.split(",")],
        sentinel_kwargs={"ssl": True, "password": os.environ["SENTINEL_PASSWORD"],
                         "socket_timeout": TIMEOUT_S})
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=sentinels.master_for(
        "site", ssl=True, username="shop", password=os.environ["STORE_PASSWORD"],
        socket_timeout=TIMEOUT_S))
    flask_session.Session(app)
else:
    app.session_interface = CloakroomInterface(
        redis.from_url(os.environ["STORE_URL"], socket_timeout=TIMEOUT_S), "shop")


@app.get("/<page>")
def view(page: str) -> dict[str, str | None]:
    if page == "login":
        flask.session["_user_id"] = flask.request.args["user"]
    return {"user": flask.session.get("_user_id")}


app.run("127.0.0.1", int(os.environ["PORT"]))
