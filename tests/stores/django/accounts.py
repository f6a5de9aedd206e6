"""The site of ../walks/README.md, with Django's own views for logins, logouts and passwords."""

import os
import socket

import django
from django.conf import settings
from django.contrib import auth, messages
from django.core.management import call_command
from django.core.servers import basehttp
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import JsonResponse
from django.urls import path

from cloakroom import Error

ENGINES = {"cloakroom": "cloakroom.django", "usual": "django.contrib.sessions.backends.db",
           "plain": "django.contrib.sessions.backends.cache"}
IS_OURS = os.environ["STORE_MODE"] == "cloakroom"
URL = f"redis://127.0.0.1:{os.environ['STORE_PORT']}"
KEY, *PREVIOUS_KEYS = os.environ["SECRET_KEYS"].split(",")
settings.configure(
    SECRET_KEY=KEY, SECRET_KEY_FALLBACKS=PREVIOUS_KEYS,
    ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_TZ=True,
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("contenttypes", "auth", "sessions")],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware",
                "django.contrib.messages.middleware.MessageMiddleware"],
    MESSAGE_STORAGE="django.contrib.messages.storage.session.SessionStorage",
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    LOGGING={"version": 1, "disable_existing_loggers": False,
             "handlers": {"all": {"class": "logging.StreamHandler"}},
             "root": {"handlers": ["all"]}, "loggers": {"django.server": {"level": "ERROR"}}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3",
                           "NAME": f"{os.environ['USERS']}/site.db"}},
    SESSION_COOKIE_AGE=1800,
    SESSION_ENGINE=ENGINES[os.environ["STORE_MODE"]], SESSION_CACHE_ALIAS="sessions",
    CACHES={"default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"},
            "sessions": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL}},
    CLOAKROOM={"CLIENT": URL, "NAMESPACE": os.environ["STORE_NAMESPACE"]})
django.setup()

from django.contrib.auth import models, views  # noqa: E402

urlpatterns = []


def wait_at_gate(request):
    with socket.create_connection(("127.0.0.1", request.headers["X-Gate"])) as gate:
        gate.recv(1)


def show(request):
    return JsonResponse({"user": request.user.pk, "factor": request.session.get("factor"),
                         "profile": request.session.get("profile")})


def page(name, needs_login=False, waits=True):
    def add(act):
        def view(request):
            request._dont_enforce_csrf_checks = True
            if needs_login and not request.user.is_authenticated:
                messages.info(request, "Please log in.")
                return JsonResponse({}, status=401)
            if waits:
                bool(request.user)  # loads the session and its user
                wait_at_gate(request)
            try:
                return act(request) or show(request)
            except Error:
                return JsonResponse({}, status=409)
        urlpatterns.append(path(name, view))
    return add


class Login(views.LoginView):
    def form_valid(self, form):
        bool(self.request.user)
        wait_at_gate(self.request)
        response = super().form_valid(form)
        if "remember" in self.request.POST:
            self.request.session.set_expiry(14 * 86400)
        return response


class PasswordChange(views.PasswordChangeView):
    success_url = "/view"

    def get_form_kwargs(self):
        fields = "old_password", "new_password1", "new_password2"
        return super().get_form_kwargs() | {
            "data": dict.fromkeys(fields, self.request.POST["password"])}

    def form_valid(self, form):
        wait_at_gate(self.request)
        return super().form_valid(form)


@page("login", waits=False)
def login(request):
    Login.as_view()(request)


@page("password", needs_login=True, waits=False)
def change_password(request):
    PasswordChange.as_view()(request)


page("logout")(views.LogoutView.as_view(next_page="/view"))
page("view")(show)
page("private", needs_login=True)(show)


@page("save")
def save(request):
    now = int(request.headers["X-Time"])
    request.session["profile"] = {"since": now, **request.session.get("profile", {}), "seen": now}


@page("renew", needs_login=True)
def renew(request):
    request.session.cycle_key()


@page("factor", needs_login=True)
def factor(request):
    getattr(request.session, "reauth", request.session.cycle_key)()
    request.session["factor"] = True


@page("reset", waits=False)
def reset(request):
    """Needs no `begin_login`, because Django shows when it reads the password's hash."""
    wait_at_gate(request)
    auth.login(request, auth.authenticate(request, **request.POST.dict()))


@page("end-others", needs_login=True)
def end_others(request):
    if IS_OURS:
        request.session.end_other_devices()


@page("end-all", needs_login=True)
def end_all(request):
    if IS_OURS:
        request.session.end_all_devices()


@page("signup", waits=False)
def sign_up(request):
    if not connection.introspection.table_names():
        call_command("migrate", verbosity=0)
    return JsonResponse({"user": models.User.objects.create_user(**request.POST.dict()).pk})


@page("update", waits=False)
def update(request):
    from cloakroom.django import cloakroom
    user = models.User.objects.get(username=request.POST["username"])
    cloakroom().update_all_devices(
        str(user.pk), {"profile": {"since": int(request.headers["X-Time"])}})


basehttp.run("127.0.0.1", int(os.environ["PORT"]), get_wsgi_application(), threading=True)
