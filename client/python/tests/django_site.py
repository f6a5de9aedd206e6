"""A Django site whose only view is given by the test."""

import unittest

import django
from clients import StoreCase
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpResponse
from django.http.response import HttpResponseBase
from django.test import Client, RequestFactory, override_settings
from django.urls import path

settings.configure(
    SECRET_KEY="of the tests", USE_TZ=True, SESSION_ENGINE="cloakroom.django",
    ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3",
                           "NAME": "file:site?mode=memory&cache=shared"}},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("contenttypes", "auth", "sessions")],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware"])
django.setup()
call_command("migrate", verbosity=0)
ANA, BOB = map(auth.get_user_model().objects.create_user, ("ana", "bob"))
urlpatterns = [path("", lambda request: request.META["view"](request))]


def early_receiver(request, **_):
    """A signal receiver that, like an application's, is connected before the engine loads."""
    if hasattr(request, "session"):
        key = request.session.session_key
        request.noted = key, request.session.exists(key)


auth.user_logged_in.connect(early_receiver)

from cloakroom.django import SessionStore  # noqa: E402


def saved(**data):
    session = SessionStore()
    session.update(data)
    session.save()
    return session


def stored(key):
    return dict(SessionStore(key).items())


def request_with(session):
    request = RequestFactory(HTTP_USER_AGENT="Phone").get("/")
    request.session = session
    return request


class DjangoCase(StoreCase, unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        super().setUp()
        self.configure()
        self.browser = Client(raise_request_exception=False)

    def configure(self, **options):
        self.enterContext(override_settings(
            CLOAKROOM={"CLIENT": self.client, "NAMESPACE": self._testMethodName, **options}))

    def visit(self, action, status=200):
        """Sends a request whose view runs `action`, and returns the action's result."""
        found = [None]

        def view(request):
            found[0] = action(request)
            return found[0] if isinstance(found[0], HttpResponseBase) else HttpResponse()

        self.response = self.browser.get("/", view=view)
        self.assertEqual(self.response.status_code, status, self.response.exc_info)
        return found[0]

    @property
    def key(self):
        return self.browser.cookies["sessionid"].value

    def fill_cart(self):
        self.visit(lambda request: request.session.update({"cart": 3}))

    def log_in(self, status=200):
        self.visit(lambda request: auth.login(request, ANA), status)

    def assert_sees(self, user, cart):
        self.assertEqual(self.visit(lambda request: (request.user.pk, request.session.get("cart"))),
                         (user and user.pk, cart))
