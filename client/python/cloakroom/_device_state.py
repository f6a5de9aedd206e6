"""What one request knows about the binding of its session to a device."""

from collections.abc import Sequence

from ._bearer import FindHeader, bearer_id
from ._errors import RefreshPending
from ._wire import Arg

NO_DEVICE = "DEVICE", ""  # The option of SESSION.GET that refuses every bound session.


class DeviceState:
    # The request's details, which DeviceCheck fills in.
    read_options: Sequence[Arg] = ()  # The DEVICE and FROM options of SESSION.GET.
    has_device_cookie = False
    # The id in the header of a bearer request, which is "" if the client has none yet.
    bearer: str | None = None
    guest_cookie: str | None = None  # The guest session's cookie. A login or logout clears it.
    # Set if the browser could not refresh its device cookie and still has time to retry. These are
    # the headers for the error response.
    wait_headers: list[tuple[str, str]] | None = None

    # The state from which DeviceCheck builds the response headers.
    refused_token: str | None = None  # The cookie's token, if it is bound to another device.
    is_guest = False  # Whether the token belongs in the guest cookie.
    _was_guest = False  # Whether it did until this request's login.
    has_logged_in = False  # Whether the response must offer to bind a new login.
    deletes_device_cookie = False

    def detect_bearer(self, header: FindHeader, *cookies: str | None) -> None:
        """Recognizes a bearer request. Call it before DeviceCheck is created.

        cookies  the session cookie and the guest cookie, each None if the request lacks it
        """
        self.bearer = bearer_id(header, has_cookie=any(each is not None for each in cookies))
        if self.bearer is not None:
            self.read_options = NO_DEVICE

    def presented_id(self, cookie: str | None) -> str | None:
        """Returns the id that the client presents. A bearer request's cookies do not count."""
        if self.bearer is not None:
            return self.bearer or None
        return cookie or self.guest_cookie

    def _end_guest(self) -> None:
        self.is_guest = False
        self.refused_token = None
        self.guest_cookie = None

    def _raise_if_refresh_pending(self) -> None:
        if self.refused_token and self.wait_headers is not None:
            raise RefreshPending(headers=self.wait_headers)
