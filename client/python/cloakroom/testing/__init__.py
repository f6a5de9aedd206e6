"""Helpers for testing an application against a real server. `pytest --cloakroom` and
`cloakroom.testing.django.Runner` give each worker its own server, and empty it before each test."""

from ._login import login
from ._server import Server, advance, server

__all__ = ["Server", "advance", "login", "server"]
