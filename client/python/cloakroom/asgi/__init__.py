"""ASGI middleware: sessions for FastAPI and Starlette, and WebSockets that close at a logout."""

from .._activity import passive
from ._middleware import SessionMiddleware
from ._session import Session
from ._sockets import CloakroomSocketMiddleware

__all__ = ["CloakroomSocketMiddleware", "Session", "SessionMiddleware", "passive"]
