"""Loads a Django SessionStore that release 0.6.0 has pickled, as in a cache or a task's arguments.

Such a pickle names private classes and attributes of that release. The session gets a new core,
with what the old one knew about the stored session. So a save still merges, and undoes no logout.
"""

import enum
import sys
import types
from typing import Any

from .._core import RequestSession
from .._socket_access import SocketAccess
from .._state import Snapshot

# The attributes that are copied to the new core.
_SAME = ("context", "state", "token", "user", "handle", "meta", "valid_until", "read_options",
         "can_send_cookie", "is_guest", "is_skipped", "bearer", "_version", "_saved")
_RENAMED = {"seen": "seen_version", "kept": "updated_keys", "refused": "refused_token",
            "_replaced": "_replaced_digests", "_is_tagged": "_has_newest_field",
            "_unconfirmed": "_unconfirmed_id"}


class _Claim(enum.Enum):
    NONE = "none"
    OPENED = "opened"
    RENEWED = "renewed"
    CLOSED = "closed"


class _Discarded:
    """Stands for a class or function that is gone, and that the new core does not need."""

    def __init__(self, *_: object) -> None:
        pass


def _add(module: str, **classes: type) -> None:
    vars(sys.modules.setdefault(module, types.ModuleType(module))).update(classes)


def register_old_names(request_state: type) -> None:
    """Lets `pickle` find each name that 0.6.0 has written."""
    _add("cloakroom._arrival", Claim=_Claim)
    _add("cloakroom._hold", Hold=_Discarded)
    _add("cloakroom._migration", Switch=_Discarded)
    _add("cloakroom._origin", Latest=_Discarded, Origin=_Discarded)
    _add("cloakroom.django._session", _usual_lifetime=_Discarded)
    _add("cloakroom.django._visit", Visit=request_state)
    setattr(Snapshot, "prints", vars(Snapshot)["fingerprints"])
    setattr(Snapshot, "named", vars(Snapshot)["user_in_data"])


def upgrade(session: Any) -> None:
    """Upgrades a session that has just been unpickled, if 0.6.0 has pickled it."""
    if "_fallback" not in vars(session):
        return
    old = vars(session._core)
    core: RequestSession = session._new_core()
    vars(core).update({name: old[name] for name in _SAME if name in old})
    vars(core).update({new: old[name] for name, new in _RENAMED.items() if name in old})
    if old["hold"]:
        core.socket_access = SocketAccess(core.store, old["hold"].token)
    session._core = core
    session._data_after_undo = vars(session).pop("_fallback")
    session._device = None  # It only builds a response's headers, and `read_options` has the check.
