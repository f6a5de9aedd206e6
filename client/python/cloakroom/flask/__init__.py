"""Flask's sessions in Cloakroom: `app.session_interface = CloakroomInterface(client, "shop")`."""

from .._versions import require

require("Flask", (2, 0))
require("Flask_Login", (0, 5), works_from=(0, 0),
        risk='Its "remember me" cookie logs a device in again after "log out everywhere"')

from ._interface import CloakroomInterface  # noqa: E402
from ._passive import passive  # noqa: E402
from ._session import CloakroomSession  # noqa: E402

__all__ = ["CloakroomInterface", "CloakroomSession", "passive"]
