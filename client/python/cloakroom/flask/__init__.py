"""Flask's sessions in Cloakroom: `app.session_interface = CloakroomInterface(client, "shop")`."""

from .._versions import require

require("Flask", (2, 0))

from ._interface import CloakroomInterface  # noqa: E402
from ._session import CloakroomSession  # noqa: E402

__all__ = ["CloakroomInterface", "CloakroomSession"]
