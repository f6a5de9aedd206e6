"""A Flask application with nothing but sessions. By Flask's default, each request extends them."""

import redis
from flask import Flask, request, session

from python_data import IS_CLOAKROOM, LIFETIME_S, NAMESPACE, URL, change  # type: ignore[import]

app = Flask(__name__)
app.config.update(SECRET_KEY="of the benchmark", PERMANENT_SESSION_LIFETIME=LIFETIME_S)
if IS_CLOAKROOM:
    from cloakroom.flask import CloakroomInterface
    app.session_interface = CloakroomInterface(redis.from_url(URL, socket_timeout=10), NAMESPACE,
                                               user="user_id")
else:
    import flask_session  # type: ignore[import]
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.from_url(URL))
    flask_session.Session(app)


@app.get("/<page>")
def view(page: str) -> str:
    if page == "login":
        session["user_id"] = request.args["user"]
        session.permanent = True
        # Cloakroom replaces the id by itself. Flask-Session can since its version 0.7.
        if not IS_CLOAKROOM and hasattr(app.session_interface, "regenerate"):
            app.session_interface.regenerate(session)
    elif page == "logout":
        session.clear()
    elif page != "read":
        change(session, page, request.args)
    return str(session.get("user_id", "nobody"))
