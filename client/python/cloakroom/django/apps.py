"""The app for INSTALLED_APPS. `manage.py check` does not import the session engine, so it only
finds this package's system check if the app is installed."""

from django.apps import AppConfig


class CloakroomConfig(AppConfig):  # type: ignore[misc]
    name = "cloakroom.django"
    label = "cloakroom"
