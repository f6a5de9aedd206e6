"""`manage.py check` imports no session engine, so it finds our check only by INSTALLED_APPS."""

from django.apps import AppConfig


class CloakroomConfig(AppConfig):  # type: ignore[misc]
    name = "cloakroom.django"
    label = "cloakroom"
