"""Tests an application with a real server in test mode. `pytest --cloakroom` and the runner
`cloakroom.testing.django.Runner` give each worker one, and empty it before each test."""

from ._login import login
from ._server import Server, advance, server

__all__ = ["Server", "advance", "login", "server"]
