"""Makes a refused login a PermissionDenied too, which Django answers with its page for 403."""

from django.core.exceptions import PermissionDenied

from .. import _errors


class Blocked(_errors.Blocked, PermissionDenied):  # type: ignore[misc]
    pass


class Revoked(_errors.Revoked, PermissionDenied):  # type: ignore[misc]
    pass


class SessionLimit(_errors.SessionLimit, PermissionDenied):  # type: ignore[misc]
    pass


_DENIED: dict[type, type[Exception]] = {
    _errors.Blocked: Blocked, _errors.Revoked: Revoked, _errors.SessionLimit: SessionLimit}


def raise_if_refusal(error: Exception) -> None:
    if denied := _DENIED.get(type(error)):
        raise denied(*error.args).with_traceback(error.__traceback__) from None
