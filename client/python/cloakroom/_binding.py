"""Implements the options `bind_to_device` and `record_addresses`. The server checks device proofs
and issues device cookies, so this module only translates between its commands and HTTP."""

import dataclasses
import json
import re
import time
import urllib.parse
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ._bearer import FindHeader
from ._cookies import BROWSER_AGE_MAX_S, needs_secure
from ._core import RequestSession
from ._device_state import NO_DEVICE
from ._errors import Error, RefreshPending, warn
from ._redis_py import CLIENT_ERRORS
from ._replies import named, text, texts
from ._wire import Arg, Plan, option, send

Headers = list[tuple[str, str]]

# Two more cookies are named after the session cookie, plus these suffixes. The guest cookie holds
# an anonymous session for a browser that failed the device check. The wait cookie holds the time at
# which the browser first failed to refresh its device cookie.
GUEST, _WAIT = ".guest", ".wait"
_WAIT_MAX_S = 600  # Chrome can delay refreshing the device cookie by up to 9 minutes.
_REFRESH_FAILED = re.compile(r"(^|,)\s*(unreachable|server_error|quota_exceeded)\b")
_STORE_ERRORS: tuple[type[Exception], ...] = (Error, *CLIENT_ERRORS)
_STATUS_OF_ERROR = {"BADPROOF": 401, "RATELIMIT": 429}


def _matches(pattern: str) -> Callable[[object], object]:
    return lambda value: isinstance(value, str) and re.fullmatch(pattern, value, re.ASCII)


_is_id = _matches(r"[\w-]{1,2048}")
_is_path = _matches(r"(/(?!\.\.?(/|$))[\w.~-]+)+/?")
_is_time = _matches(r"\d{1,12}")
_is_host_pattern = _matches(r"\*|(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*|\[[0-9a-f:]+\]")
_VALID_OPTIONS: dict[str, tuple[Callable[[Any], object], str]] = {
    "report_only": (lambda value: type(value) is bool, "True or False"),
    "max_age": (lambda value: type(value) is int and 0 < value <= BROWSER_AGE_MAX_S,
                f"1 to {BROWSER_AGE_MAX_S} seconds"),
    "path": (_is_path, "a path such as /.cloakroom/device"),
    "cookie": (_matches(r"[\w!#$%&'*+.^`|~-]+"), "the name of a cookie"),
    "allowed_refresh_initiators": (
        lambda value: isinstance(value, list | tuple) and all(map(_is_host_pattern, value)),
        "a list of lowercase hosts, such as id.example.com, *.example.com or *"),
}


@dataclasses.dataclass(frozen=True)
class DeviceOptions:
    binds: bool
    records_addresses: bool
    report_only: bool = False
    max_age: int = 600
    path: str = "/.cloakroom/device"
    cookie: str = ""
    allowed_refresh_initiators: Sequence[str] = ("*",)
    session_cookie: str = ""
    attributes: str = ""

    def checks(self, cookies: Mapping[str, str]) -> list[Arg]:
        """The options of SESSION.GET that enforce the binding."""
        checks: list[Arg] = ["DEVICE", cookies.get(self.cookie, "")]
        if self.report_only:
            checks.append("REPORTONLY")
        return checks

    def for_session_cookie(self, session_cookie: str, flags: Mapping[str, Any]
                           ) -> "DeviceOptions":
        """Returns options with the device cookie's name and the session cookie's scope. Raises
        ValueError if browsers would reject that cookie."""
        if not self.binds:
            return self
        name = self.cookie or f"{session_cookie}.device"
        if name in (session_cookie, session_cookie + GUEST, session_cookie + _WAIT):
            raise ValueError(f"The device cookie needs another name than the session's, {name}")
        if flags.get("partitioned"):
            raise ValueError("Browsers cannot bind a session with a partitioned cookie to a device")
        needs_secure(name, {**flags, "httponly": True})
        scope = [f"{each}={flags[each.lower()]}" for each in ("Path", "Domain", "SameSite")
                 if flags[each.lower()]]
        return dataclasses.replace(self, cookie=name, session_cookie=session_cookie,
                                   attributes="; ".join([*scope, "Secure", "HttpOnly"]))


def device_options(bind_to_device: bool | Mapping[str, Any], record_addresses: bool,
                   spell: Callable[[str], str] = str) -> DeviceOptions | None:
    """Validates the binding and address options. Returns None if both are off. In a ValueError,
    `spell` formats the option's name."""
    if type(record_addresses) is not bool:
        raise ValueError(f"{spell('record_addresses')} is {record_addresses!r}, must be True or "
                         "False")
    name = spell("bind_to_device")
    given = {} if type(bind_to_device) is bool else bind_to_device
    if not isinstance(given, Mapping):
        raise ValueError(f"{name} is {given!r}, must be True, False or a dict")
    for key, value in given.items():
        if key not in _VALID_OPTIONS:
            raise ValueError(f"{name} has no option {key!r}, only {', '.join(_VALID_OPTIONS)}")
        is_valid, expected = _VALID_OPTIONS[key]
        if not is_valid(value):
            raise ValueError(f"{key} of {name} is {value!r}, must be {expected}")
    binds = bind_to_device is not False
    return DeviceOptions(binds, record_addresses, **given) if binds or record_addresses else None


class Answer(NamedTuple):
    status: int
    headers: Headers
    body: bytes


def _answer(status: int, *headers: tuple[str, str], body: str = "") -> Answer:
    return Answer(status, [("Cache-Control", "no-store"), ("Content-Type", "application/json"),
                           ("Content-Length", str(len(body))), *headers], body.encode())


def unavailable(error: RefreshPending) -> Answer:
    """Builds a 503 response, for frameworks whose error page cannot set a cookie."""
    return Answer(503, [("Cache-Control", "no-store"), ("Content-Type", "text/plain"),
                        *error._headers], f"Service Unavailable: {error}".encode())


class DeviceCheck:
    """Applies the device options to one request. Create it after `core.meta` is set, and before the
    session is read.

    header  finds a header of the request by its name in lowercase
    mount   the path at which the application is mounted
    """

    def __init__(self, options: DeviceOptions, core: RequestSession, cookies: Mapping[str, str],
                 header: FindHeader, mount: str) -> None:
        address = core.meta.get("ip") if options.records_addresses else None
        core.read_options = option("FROM", address or None)
        if core.bearer is not None:  # Such a client has no device key, and opens no bound session.
            options = dataclasses.replace(options, binds=False)
            core.read_options = [*core.read_options, *NO_DEVICE]
        self._options = options
        self._core = core
        self._mount = mount.rstrip("/")
        if options.binds:
            self._read_request(cookies, header)

    def _read_request(self, cookies: Mapping[str, str], header: FindHeader) -> None:
        options = self._options
        self._device_cookie = cookies.get(options.cookie, "")
        self._wait_cookie = cookies.get(options.session_cookie + _WAIT, "")
        self._guest_cookie = cookies.get(options.session_cookie + GUEST)
        self._prefix = header("x-forwarded-prefix") or ""
        self._refresh_failed = bool(_REFRESH_FAILED.search(header("secure-session-skipped") or ""))

        core = self._core
        core.guest_cookie = self._guest_cookie
        core.has_device_cookie = bool(self._device_cookie)
        core.read_options = [*core.read_options, *options.checks(cookies)]
        core.is_guest = bool(self._guest_cookie and not cookies.get(options.session_cookie))
        if self._refresh_failed:
            self._wait_for_refresh()

    def _wait_for_refresh(self) -> None:
        """The browser could not refresh its device cookie. For a while after the first such
        request, a failed device check is an outage rather than a sign of theft."""
        if not _is_time(self._wait_cookie):
            self._core.wait_headers = [self._set_cookie(str(int(time.time())), 86400, _WAIT)]
            return
        waited_s = abs(time.time() - int(self._wait_cookie))
        if waited_s < min(_WAIT_MAX_S, 10 * self._options.max_age):
            self._core.wait_headers = []

    def is_proof(self, method: str | None, path: str, header: FindHeader) -> bool:
        """Whether the request is for the endpoint at which a browser proves that it has the device
        key."""
        if method != "POST" or not self._options.binds:
            return False
        endpoint = self._options.path
        if self._mounted(path) == self._mounted(endpoint):
            return True
        # A proxy may have removed a prefix of the path. The protocol's headers then decide.
        if not path.strip("/") or not endpoint.endswith(path):
            return False
        return bool(header("secure-session-response") or header("sec-secure-session-id"))

    def answer(self, header: FindHeader, query: str) -> Plan[Answer]:
        """Registers a browser's key, or refreshes its device cookie."""
        id = dict(urllib.parse.parse_qsl(query)).get("id", "")
        if not _is_id(id):
            return _answer(401)
        try:
            reply = yield from send("SESSION.PROVE", self._core.store.namespace, id,
                                    *option("PROOF", header("secure-session-response") or None),
                                    "FOR", self._options.max_age, resend=False)
        except _STORE_ERRORS as error:
            if status := _STATUS_OF_ERROR.get(str(error).partition(" ")[0]):
                return _answer(status)
            warn("A device's proof cannot be checked", error)
            # Avoid a 4xx status, which would make the browser discard its device key.
            return _answer(503)
        is_refresh = bool(header("sec-secure-session-id"))
        if not reply:
            # The session has ended. A background refresh may overlap a new login, and a 401 would
            # make the browser delete that login's device key.
            return _answer(503 if is_refresh and self._device_cookie else 401)
        found = named(reply)
        name = self._binding_name(header)
        if "challenge" in found:
            challenge = f'"{text(found["challenge"])}";id="{name}"'
            return _answer(403, ("Secure-Session-Challenge", challenge))
        cookie = self._set_cookie(text(found["cookie"]), found["max_age"])
        return _answer(200, cookie, body="" if is_refresh else self._registration(name, id))

    def _binding_name(self, header: FindHeader) -> str:
        """All logins at a site use one name, so that a browser replaces its earlier binding."""
        name = header("sec-secure-session-id")
        if not name:
            site = (header("host") or "") + self._public(f"{self._mount}/")
            name = f"{site}{self._core.store.namespace}/{self._options.cookie}"
        return re.sub(r"[^\w./-]", "", name, flags=re.ASCII)

    def _registration(self, name: str, id: str) -> str:
        """Builds the body that tells a browser how to refresh its device cookie."""
        options = self._options
        credential = {"type": "cookie", "name": options.cookie, "attributes": options.attributes}
        return json.dumps({"session_identifier": name, "refresh_url": f"{self._url()}?id={id}",
                           "scope": {"include_site": False}, "credentials": [credential],
                           "allowed_refresh_initiators": options.allowed_refresh_initiators})

    def headers(self) -> Plan[Headers]:
        """Returns the binding headers to add after the last write. The response must then be kept
        out of shared caches."""
        if not self._options.binds:
            return []
        offer = yield from self._offer()
        return [*offer, *self._device_cookie_headers(has_offer=bool(offer)),
                *self._guest_cookie_headers(), *self._wait_cookie_headers()]

    def _device_cookie_headers(self, has_offer: bool) -> Headers:
        had_binding = self._device_cookie or self._refresh_failed
        if has_offer and had_binding:
            # Keep a device cookie set. Without one, the browser would try to refresh its previous
            # binding, get a 401, and delete the key that it has just registered.
            value = self._device_cookie if _is_id(self._device_cookie) else "none"
            return [self._set_cookie(value, self._options.max_age)]
        if self._core.deletes_device_cookie and self._device_cookie:
            return [self._set_cookie("", 0)]
        return []

    def _guest_cookie_headers(self) -> Headers:
        is_in_use = self._core.guest_cookie or self._core.is_guest
        if self._guest_cookie and not is_in_use:
            return [self._set_cookie("", 0, GUEST)]
        return []

    def _wait_cookie_headers(self) -> Headers:
        if self._core.refused_token and self._core.wait_headers:
            return self._core.wait_headers
        if self._wait_cookie and not self._refresh_failed:
            return [self._set_cookie("", 0, _WAIT)]
        return []

    def _offer(self) -> Plan[Headers]:
        """Asks the browser to register a key, once after each login."""
        core = self._core
        if not core.has_logged_in:
            return []
        core.has_logged_in = False
        if not core.user or not core.token:
            return []
        try:
            reply = yield from core.store.on("BIND", core.token, resend=False)
        except _STORE_ERRORS as error:
            warn("A login is not bound to its device", error)
            return []
        if not reply:
            return []
        offer = texts(reply)
        return [("Secure-Session-Registration",
                 f'(ES256 RS256);path="{self._url()}?id={offer["id"]}";'
                 f'challenge="{offer["challenge"]}"')]

    def _mounted(self, path: str) -> str:
        """Adds the mount path if it is missing. Servers differ in whether they include it."""
        return path if path.startswith(f"{self._mount}/") else self._mount + path

    def _public(self, path: str) -> str:
        """Adds X-Forwarded-Prefix to a path. A forged one only affects the sender's response."""
        prefix = self._prefix.rstrip("/")
        return prefix + path if _is_path(prefix) and not path.startswith(f"{prefix}/") else path

    def _url(self) -> str:
        return urllib.parse.quote(self._public(self._mounted(self._options.path)))

    def _set_cookie(self, value: str, max_age: int, suffix: str = "") -> tuple[str, str]:
        """Builds the Set-Cookie header for the device cookie, or for the guest or wait cookie."""
        options = self._options
        name = options.session_cookie + suffix if suffix else options.cookie
        return "Set-Cookie", f"{name}={value}; Max-Age={max_age}; {options.attributes}"
