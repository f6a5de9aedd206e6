"""The calls for a page of devices, as methods of a framework's session object."""

from collections.abc import Mapping
from typing import Any

from ._calls import Cloakroom
from ._core import RequestSession
from ._replies import Device, Ended


def device_meta(environ: Mapping[str, Any]) -> dict[str, str]:
    return {"agent": environ.get("HTTP_USER_AGENT", "")[:512],
            "ip": environ.get("REMOTE_ADDR") or ""}


class Devices:
    """A visitor has no devices."""

    _room: Cloakroom
    _cookie: str | None  # as the request has brought it

    def _opened(self) -> RequestSession:
        raise NotImplementedError

    def _logged_in(self) -> RequestSession:
        """First stores a login that the application has made by setting the user's key."""
        raise NotImplementedError

    def _drop(self) -> None:
        """Empties the request's session, which has ended."""
        raise NotImplementedError

    def devices(self) -> list[Device]:
        """The sessions of the user; this one is `current`."""
        own = self._logged_in()
        return self._room.devices(own.user, own.token) if own.user else []

    def end_device(self, handle: str) -> bool:
        """Logs out one device. False if the user has none with that handle."""
        own = self._logged_in()
        if not own.user or not own.token or not self._room.end_device(own.user, handle):
            return False
        if self._room.get_session(own.token) is None:
            self._drop()
        return True

    def end_other_devices(self) -> int:
        """Logs out all devices but this one, and returns how many."""
        own = self._logged_in()
        return self._room.end_all_devices(own.user, own.token) if own.user else 0

    def end_all_devices(self) -> int:
        """Logs out everywhere, also here, and returns on how many devices."""
        own = self._logged_in()
        if not own.user:
            return 0
        count = self._room.end_all_devices(own.user)
        self._drop()
        return count

    def ended_devices(self) -> list[Ended]:
        """The user's sessions that have ended, the newest first."""
        own = self._logged_in()
        return self._room.ended_devices(own.user) if own.user else []

    def why_ended(self) -> Ended | None:
        """Why the login of the request's cookie has ended."""
        self._opened()
        return self._room.why_ended(self._cookie) if self._cookie else None
