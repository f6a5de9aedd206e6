"""Flask's sessions in Cloakroom: `app.session_interface = CloakroomInterface(client, "shop")`."""

from ._interface import CloakroomInterface
from ._login import warn_of_unsafe_flask_login
from ._passive import passive
from ._session import CloakroomSession

__all__ = ["CloakroomInterface", "CloakroomSession", "passive"]

warn_of_unsafe_flask_login()
