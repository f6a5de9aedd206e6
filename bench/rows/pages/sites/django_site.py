"""A Django application with only the session middleware. It queries no database."""

from django import http, urls  # type: ignore[import]
from django.conf import settings  # type: ignore[import]
from django.contrib import auth  # type: ignore[import]
from django.core.wsgi import get_wsgi_application  # type: ignore[import]

from python_data import IS_CLOAKROOM, LIFETIME_S, NAMESPACE, URL, change  # type: ignore[import]


def view(request: http.HttpRequest, page: str) -> http.HttpResponse:
    if page == "login":
        auth.login(request, auth.get_user_model()(pk=request.GET["user"]))
    elif page == "logout":
        auth.logout(request)
    elif page != "read":
        change(request.session, page, request.GET)
    return http.HttpResponse(request.session.get(auth.SESSION_KEY, "nobody"))


urlpatterns = [urls.path("<page>", view)]
store: dict[str, object]
if IS_CLOAKROOM:
    store = {"SESSION_ENGINE": "cloakroom.django",
             "CLOAKROOM": {"CLIENT": URL, "NAMESPACE": NAMESPACE}}
else:  # django-redis reads as fast as Django's own RedisCache, and writes faster.
    store = {"SESSION_ENGINE": "django.contrib.sessions.backends.cache",
             "CACHES": {"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL}}}
settings.configure(
    ROOT_URLCONF=__name__, SECRET_KEY="of the benchmark", ALLOWED_HOSTS=["127.0.0.1"],
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth",
                    *(["cloakroom.django"] if IS_CLOAKROOM else [])],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    SESSION_COOKIE_AGE=LIFETIME_S, **store)
app = get_wsgi_application()
auth.user_logged_in.disconnect(dispatch_uid="update_last_login")
