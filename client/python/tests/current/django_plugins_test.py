"""Tests the Django engine's general hooks with django-loginas, Ninja and REST framework."""

import asyncio

from clients import ClockCase, example
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpRequest
from django.test import AsyncClient, Client, override_settings
from django.urls import include, path
from django_site import ANA, DjangoCase, urlpatterns
from ninja import NinjaAPI, Schema
from ninja.decorators import decorate_view
from ninja.security import django_auth
from rest_framework import decorators, response, viewsets

from cloakroom.django import passive

SAM = auth.get_user_model().objects.create_superuser("loginas")


class Count(Schema):
    unread: int = 0


class PluginCase(ClockCase, DjangoCase):
    def route(self, *routes):
        self.enterContext(override_settings(
            ROOT_URLCONF=type("Urls", (), {"urlpatterns": [*urlpatterns, *routes]})))


class LoginAsTest(PluginCase):
    def test_recipe_of_the_manual_keeps_the_session_his(self):
        self.enterContext(override_settings(
            INSTALLED_APPS=[*settings.INSTALLED_APPS, "django.contrib.admin"],
            MIDDLEWARE=[*settings.MIDDLEWARE,
                        "django.contrib.messages.middleware.MessageMiddleware"]))
        call_command("migrate", verbosity=0)
        self.route(path("as/", include("loginas.urls")))
        recipe = {"CLOAKROOM": {}}
        exec(example("frameworks/django.md", "Other plugins"), recipe)
        self.configure(**recipe["CLOAKROOM"])
        self.policy("max", 1)
        Client().force_login(ANA)
        self.browser.force_login(SAM)
        for is_revoked in (False, True):
            self.browser.post(f"/as/login/user/{ANA.pk}/")
            self.assert_sees(ANA, None)
            self.assertEqual((self.acting_as(SAM.pk), self.acting_as(ANA.pk)),
                             ([str(ANA.pk)], [None]))
            if is_revoked:
                self.room.end_all_devices(SAM.pk)
            self.browser.post("/as/logout/")
            self.assert_sees(None if is_revoked else SAM, None)


@override_settings(SESSION_SAVE_EVERY_REQUEST=True)
def extends(case, send, url):
    before = case.last_use(ANA.pk)
    case.advance(100)
    page = send(url)
    case.assertEqual(page.status_code, 200, (url, page.exc_info))
    return case.last_use(ANA.pk) > before + 50_000


class PassiveTest(PluginCase):
    def test_ninja_operation_is_passive_or_gets_a_warning(self):
        api = NinjaAPI(auth=django_auth)

        @api.get("/below")
        @passive
        def below(request: HttpRequest):
            return 0

        @api.put("/typed")
        @passive
        def typed(request, count: Count):
            return count.unread

        @api.post("/below")
        def ordinary(request):
            return 0

        @api.get("/decorated")
        @decorate_view(passive)
        def decorated(request):
            return 0

        @api.get("/async", auth=None)
        @passive
        async def awaiting(request):
            return (await request.auser()).pk

        with self.assertLogs("cloakroom") as logs:
            passive(api.get("/above")(lambda request: 0))
        self.assertIn("below the router's decorator", logs.output[0])
        self.route(path("api/", api.urls))
        self.log_in()
        asgi = AsyncClient()
        asgi.cookies = self.browser.cookies
        for send, url, is_used in (
                (self.browser.get, "below", False), (self.browser.get, "decorated", False),
                (lambda url: self.browser.put(url, "{}", "application/json"), "typed", False),
                (lambda url: asyncio.run(asgi.get(url)), "async", False),
                (self.browser.post, "below", True)):
            self.assertEqual(extends(self, send, f"/api/{url}"), is_used, url)

    def test_rest_framework_takes_the_mark_on_either_side_of_its_decorators(self):
        def poll(*_):
            return response.Response(0)

        api_view = decorators.api_view()
        with self.assertNoLogs("cloakroom"):
            class Inbox(viewsets.ViewSet):
                @passive
                @decorators.action(detail=False)
                def unread(self, request):
                    return poll()

            views = {"below": api_view(passive(poll)), "above": passive(api_view(poll)),
                     "action": Inbox.as_view({"get": "unread"}), "ordinary": api_view(poll)}
        self.route(*(path(*each) for each in views.items()))
        self.log_in()
        for name in views:
            self.assertEqual(extends(self, self.browser.get, f"/{name}"), name == "ordinary", name)
