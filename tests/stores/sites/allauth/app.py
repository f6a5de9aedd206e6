"""Django's admin with allauth. Newer versions of allauth also keep a table of session keys."""

import importlib.util
import os

import django
from django.conf import settings
from django.contrib import admin, auth
from django.core.management import call_command
from django.urls import include, path

tracks = importlib.util.find_spec("allauth.usersessions") is not None
store = {} if os.environ["STORE_MODE"] == "usual" else {
    "SESSION_ENGINE": "cloakroom.django",
    "CLOAKROOM": {"CLIENT": f"redis://127.0.0.1:{os.environ['STORE_PORT']}",
                  "NAMESPACE": os.environ["STORE_NAMESPACE"]}}
settings.configure(
    **store, SECRET_KEY="only for tests", ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__,
    DEBUG=True, SITE_ID=1, STATIC_URL="/static/", ACCOUNT_EMAIL_VERIFICATION="none",
    LOGIN_REDIRECT_URL="/admin/", ACCOUNT_LOGOUT_REDIRECT_URL="/accounts/login/",
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}},
    AUTHENTICATION_BACKENDS=["django.contrib.auth.backends.ModelBackend",
                             "allauth.account.auth_backends.AuthenticationBackend"],
    INSTALLED_APPS=[
        *(f"django.contrib.{name}" for name in
          ("admin", "auth", "contenttypes", "sessions", "messages", "sites", "humanize")),
        "allauth", "allauth.account",
        "allauth.usersessions" if tracks else "allauth.socialaccount"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.middleware.csrf.CsrfViewMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware",
                "django.contrib.messages.middleware.MessageMiddleware",
                *["allauth.account.middleware.AccountMiddleware"] * tracks],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True,
                "OPTIONS": {"context_processors": [
                    "django.template.context_processors.request",
                    "django.contrib.auth.context_processors.auth",
                    "django.contrib.messages.context_processors.messages"]}}])
django.setup()
urlpatterns = [path("admin/", admin.site.urls), path("accounts/", include("allauth.urls"))]
call_command("migrate", verbosity=0)
auth.get_user_model().objects.create_superuser("ana", "ana@example.org", "only for tests")
call_command("runserver", f"127.0.0.1:{os.environ['PORT']}", "--noreload")
