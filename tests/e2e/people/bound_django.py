"""The Django site of bound_owner_test.py. Arguments: its port, the store's URL, the settings."""

import json
import sys

from django.conf import settings
from django.contrib import auth
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, HttpResponseRedirect
from django.middleware.csrf import get_token
from django.urls import path

USERS = ["none", "ana", "bob"]


class Backend:
    def get_user(self, id):
        return auth.get_user_model()(id=id, username=USERS[id])


def me(request):
    return HttpResponse("refused" if request.session.wrong_device
                        else auth.get_user(request).username or "none")


def api(request):
    session = type(request.session)(request.GET["token"])
    return HttpResponse(USERS[int(session.get(auth.SESSION_KEY, 0))])


def form(request):
    return HttpResponse("<form method=post><input type=hidden name=csrfmiddlewaretoken "
                        f"value={get_token(request)}><button>Go</button>")


def log_in(request):
    if request.method == "GET":
        return form(request)
    request.session["pending"] = USERS.index(request.GET["user"])
    return HttpResponseRedirect("confirm")


def confirm(request):
    if request.method == "GET":
        return form(request)
    auth.login(request, Backend().get_user(request.session.pop("pending")))
    return HttpResponseRedirect("me")


def handler500(request):
    return HttpResponse("unavailable", status=503)


port, url, binding = sys.argv[1:]
settings.configure(
    SECRET_KEY="test", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, CSRF_USE_SESSIONS=True,
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    AUTHENTICATION_BACKENDS=[f"{__name__}.Backend"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.middleware.csrf.CsrfViewMiddleware"],
    SESSION_ENGINE="cloakroom.django", SESSION_COOKIE_NAME="sid", SESSION_COOKIE_SECURE=True,
    CLOAKROOM={"CLIENT": url, "BIND_TO_DEVICE": json.loads(binding)})
urlpatterns = [path("me", me), path("api", api), path("login", log_in), path("confirm", confirm),
               path("token", lambda request: HttpResponse(request.session.session_key))]
application = get_wsgi_application()
auth.user_logged_in.disconnect(dispatch_uid="update_last_login")  # there is no database
run("127.0.0.1", int(port), application, threading=True)
