"""Django's sessions in Cloakroom: `SESSION_ENGINE = "cloakroom.django"`."""

from ..asgi import CloakroomSocketMiddleware
from ._hooks import SessionMiddleware
from ._passive import passive
from ._session import SessionStore
from ._settings import cloakroom

__all__ = ["CloakroomSocketMiddleware", "SessionMiddleware", "SessionStore", "cloakroom", "passive"]
