"""A Django application with only the session middleware."""

from django import http, urls  # type: ignore[import]
from django.conf import settings  # type: ignore[import]
from django.core.wsgi import get_wsgi_application  # type: ignore[import]

import wsgi


def view(request: http.HttpRequest, page: str) -> http.HttpResponse:
    return http.HttpResponse(wsgi.view(request.session, page, "_auth_user_id"))


urlpatterns = [urls.path("<page>", view)]
settings.configure(
    ROOT_URLCONF=__name__, SECRET_KEY="of the benchmark", ALLOWED_HOSTS=["127.0.0.1"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": wsgi.URL}},
    SESSION_ENGINE=("cloakroom.django" if wsgi.IS_CLOAKROOM
                    else "django.contrib.sessions.backends.cache"))
wsgi.serve(get_wsgi_application())
