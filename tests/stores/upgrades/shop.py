"""usage: shop.py KIND PORT [COOKIE]: visits a site that runs on the installed libraries. Without a
cookie it logs in first. Prints the cookie and the user as JSON."""

import json
import sys

import redis

kind, port, *given_cookie = sys.argv[1:]
client = redis.Redis("127.0.0.1", int(port))
urlpatterns = []


def django_site():
    import django.conf
    import django.core.wsgi
    import django.http
    import django.urls

    def page(request, name):
        if name == "login":
            request.session.cycle_key()
            request.session["_auth_user_id"] = "ana"
        return django.http.HttpResponse(request.session.get("_auth_user_id", ""))

    urlpatterns.append(django.urls.path("<name>", page))
    django.conf.settings.configure(
        SECRET_KEY="made up", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__,
        DEBUG_PROPAGATE_EXCEPTIONS=True,
        INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
        MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
        SESSION_ENGINE="cloakroom.django", CLOAKROOM={"CLIENT": client, "NAMESPACE": "shop"})
    return django.core.wsgi.get_wsgi_application()


def flask_site():
    import flask
    from cloakroom.flask import CloakroomInterface

    app = flask.Flask(__name__)
    app.config.update(SECRET_KEY="made up", PROPAGATE_EXCEPTIONS=True)
    app.session_interface = CloakroomInterface(client, "shop")

    @app.route("/<name>")
    def page(name):
        if name == "login":
            flask.session["_user_id"] = "ana"
        return flask.session.get("_user_id", "")

    return app


def get(site, path, cookie=""):
    """Returns the page's text and the cookie that it sets."""
    import wsgiref.util
    environment, headers = {"PATH_INFO": path, "SCRIPT_NAME": "", "HTTP_COOKIE": cookie}, {}
    wsgiref.util.setup_testing_defaults(environment)
    body = b"".join(site(environment, lambda status, lines: headers.update(lines)))
    return body.decode(), headers.get("Set-Cookie", "").split(";")[0].strip()


if __name__ == "__main__":
    site = {"django": django_site, "flask": flask_site}[kind]()
    cookie = given_cookie[0] if given_cookie else get(site, "/login")[1]
    print(json.dumps({"cookie": cookie, "user": get(site, "/me", cookie)[0]}))
