"""The application of ../PROTOCOL.md in Django, with django.contrib.auth."""

import json
import os
import socket
from datetime import datetime, timezone
from importlib import import_module

import calls
import django
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.core.servers import basehttp
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse
from django.urls import path
from redis_options import CLIENT

from cloakroom import Blocked, Revoked, SessionLimit

KEYS = "cart", "lang", "flash", "count", "role", "factor", "sudo"
MODE = os.environ["STORE_MODE"]
ENGINES = {"plain": "django.contrib.sessions.backends.cache",
           "usual": "django.contrib.sessions.backends.db"}
OPTIONS = {"NAMESPACE": os.environ["STORE_NAMESPACE"], "IMPERSONATOR": "impersonator",
           "PASSIVE": lambda request: "passive" in request.GET or request.path == "/ends"}
if os.environ.get("STORE_BEARER"):
    OPTIONS |= {"BEARER": True, "BIND_TO_DEVICE": {"report_only": True}}
if os.environ.get("STORE_LABEL"):
    OPTIONS["LABEL"] = lambda user: f"{user.pk}@Example.org"
if MODE in ("keep", "move"):
    switched_at = datetime.fromtimestamp(int(os.environ["SWITCHED_AT"]) / 1000, timezone.utc)
    OPTIONS |= {"TAKE_OVER": {"since": switched_at, "keep": MODE == "keep"}}

settings.configure(
    SECRET_KEY="of the tests", ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_TZ=True,
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth",
                    "django.contrib.sessions", "shop"],
    AUTH_USER_MODEL="shop.User", AUTHENTICATION_BACKENDS=["shop.models.Backend"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware"],
    CACHES={"default": {
        "BACKEND": "django_redis.cache.RedisCache", "OPTIONS": {"CONNECTION_POOL_KWARGS": CLIENT},
        "LOCATION": f"redis://127.0.0.1:{os.environ['STORE_PORT']}"}},
    LOGGING={"version": 1, "disable_existing_loggers": False,
             "handlers": {"all": {"class": "logging.StreamHandler"}},
             "root": {"handlers": ["all"]}, "loggers": {"django.server": {"level": "ERROR"}}},
    # The JSON of older versions cannot hold the date of `set_expiry`.
    SESSION_SERIALIZER="django.contrib.sessions.serializers." + (
        "PickleSerializer" if MODE == "usual" and django.VERSION < (4, 1) else "JSONSerializer"),
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}},
    SESSION_ENGINE=ENGINES.get(MODE, "cloakroom.django"),
    CLOAKROOM=OPTIONS)

urlpatterns = []


def page(name, needs_cloakroom=False):
    def add(answer):
        def view(request):
            if needs_cloakroom and MODE == "plain":
                return HttpResponse(status=501)
            if "gate" in request.GET:
                bool(request.user)  # loads the session and its user
            if port := request.GET.get("gate") or request.GET.get("early"):
                with socket.create_connection(("127.0.0.1", port)) as gate:
                    gate.recv(1)
            try:
                if request.GET.get("others") == "before":
                    request.session.end_other_devices()
                found = answer(request)
                if request.GET.get("others") == "after":
                    request.session.end_other_devices()
            except (SessionLimit, Blocked, Revoked):
                if "uncaught" in request.GET:
                    raise
                return JsonResponse({}, status=409)
            return JsonResponse({} if found is None else found, safe=False)
        urlpatterns.append(path(name, view))
        return answer
    return add


@page("me")
def me(request):
    keys = {key: request.session.get(key) for key in KEYS}
    return {"user": request.user.pk, **keys}


@page("set")
def set_key(request):
    request.session[request.GET["key"]] = request.GET["value"]


@page("unset")
def unset_key(request):
    request.session.pop(request.GET["key"], None)


@page("login")
def login(request):
    if "begin" in request.GET:
        request.session.begin_login()
    auth.login(request, auth.get_user_model()(name=request.GET["user"]))
    if "remember" in request.GET:
        request.session.set_expiry(int(request.GET["remember"]))


def switch_to(request, name):
    data = {key: request.session[key] for key in KEYS if key in request.session}
    auth.login(request, auth.get_user_model()(name=name))
    request.session.update(data)


@page("impersonate", needs_cloakroom=True)
def impersonate(request):
    if request.user.is_authenticated:
        request.session["impersonator"] = request.user.pk
        switch_to(request, request.GET["user"])


@page("unimpersonate", needs_cloakroom=True)
def unimpersonate(request):
    if employee := request.session.pop("impersonator", None):
        switch_to(request, employee)


@page("ends", needs_cloakroom=True)
def ends(request):
    return {"seconds": request.session.ends_in()}


@page("renew")
def renew(request):
    request.session.cycle_key()
    if "key" in request.GET:
        set_key(request)


@page("reauth", needs_cloakroom=True)
def reauth(request):
    request.session.reauth()
    set_key(request)


@page("reset", needs_cloakroom=True)
def reset(request):
    import_module(settings.SESSION_ENGINE).cloakroom().end_all_devices(request.GET["user"])
    login(request)


@page("update-all", needs_cloakroom=True)
def update_all(request):
    user, key, value = map(request.GET.get, ("user", "key", "value"))
    change = {"remove": [key]} if value is None else {"set": {key: value}}
    import_module(settings.SESSION_ENGINE).cloakroom().update_all_devices(user, **change)


@page("logout")
def logout(request):
    auth.logout(request)


@page("leave")
def leave(request):
    request.session.pop(auth.SESSION_KEY, None)
    request.session["flash"] = "bye"


@page("incr", needs_cloakroom=True)
def increment(request):
    request.session.increment("count")


@page("devices", needs_cloakroom=True)
def devices(request):
    return [{"handle": each.handle, "current": each.current, **each.meta,
             "acting_as": each.acting_as}
            for each in request.session.devices()]


@page("listed", needs_cloakroom=True)
def listed(request):
    return request.session.devices()


@page("ended", needs_cloakroom=True)
def ended(request):
    return request.session.ended_devices()


@page("end", needs_cloakroom=True)
def end(request):
    request.session.end_device(request.GET["handle"], reason=request.GET.get("reason"))


@page("end-others", needs_cloakroom=True)
def end_others(request):
    request.session.end_other_devices(reason=request.GET.get("reason"))


@page("end-all", needs_cloakroom=True)
def end_all(request):
    request.session.end_all_devices(reason=request.GET.get("reason"))


@page("why", needs_cloakroom=True)
def why(request):
    ended = request.session.why_ended()
    detail = {"detail": ended.detail} if ended and ended.detail else {}
    return {"reason": ended and ended.reason, **detail}


urlpatterns.append(
    path("calls", lambda request: calls.answer(request, json.loads(request.GET["calls"]))))
application = get_wsgi_application()
if MODE == "usual":
    call_command("migrate", "sessions", verbosity=0)
if "CHECK_EVERY_MS" in os.environ:
    import consumers
    consumers.serve()
else:
    basehttp.run("127.0.0.1", int(os.environ["PORT"]), application, threading=True)
