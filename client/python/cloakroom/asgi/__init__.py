"""ASGI middleware: sessions for FastAPI and Starlette, and WebSockets that close at a logout."""

from ._session import Session, SessionMiddleware
from ._sockets import CloakroomSocketMiddleware

__all__ = ["CloakroomSocketMiddleware", "Session", "SessionMiddleware"]
