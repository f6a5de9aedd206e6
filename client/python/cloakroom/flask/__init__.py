"""Flask's sessions in Cloakroom: `app.session_interface = CloakroomInterface(client, "shop")`."""

from ._interface import CloakroomInterface
from ._session import CloakroomSession

__all__ = ["CloakroomInterface", "CloakroomSession"]
