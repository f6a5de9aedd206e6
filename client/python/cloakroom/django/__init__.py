"""Django's sessions in Cloakroom: `SESSION_ENGINE = "cloakroom.django"`."""

from .._versions import require
from ..asgi import CloakroomSocketMiddleware

require("Django", (3, 2))
require("Channels", (3, 0, 1), works_from=(0, 0),
        risk="Its consumers get no device binding, and stay open after a logout")

from ._hooks import SessionMiddleware  # noqa: E402
from ._passive import passive  # noqa: E402
from ._session import SessionStore  # noqa: E402
from ._settings import cloakroom  # noqa: E402

__all__ = ["CloakroomSocketMiddleware", "SessionMiddleware", "SessionStore", "cloakroom", "passive"]
