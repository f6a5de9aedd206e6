"""A site without a framework, whose sessions follow docs/frameworks/writing-a-store.md.
In the mode `plain` it has a session as JSON in a key, so that there is something to take over."""

import binascii
import contextlib
import email.message
import hashlib
import http.server
import itertools
import json
import os
import secrets
import socket
import time
import typing
import urllib.parse

from resp import Connection, ReplyError

NS, MODE = os.environ["STORE_NAMESPACE"], os.environ["STORE_MODE"]
HAS_LABELS = os.environ.get("STORE_LABEL") == "1"
AGE = 14 * 86400
logged_once: set[str] = set()


def call(*words: typing.Any) -> typing.Any:
    """A function among the words gives its value at the last moment."""
    with contextlib.closing(Connection(int(os.environ["STORE_PORT"]))) as client:
        return client.call(*(word() if callable(word) else word for word in words))


def retried(*words: typing.Any) -> typing.Any:
    try:
        return call(*words)
    except (OSError, EOFError):
        return call(*words)


def new_id(beside: str) -> str:
    """A random id in the slot of a user or of another id."""
    slot, start = binascii.crc_hqx(beside.encode(), 0) % 16384, secrets.token_hex(16).encode()
    ids = (b"%s%x" % (start, number) for number in itertools.count())
    return next(each for each in ids if binascii.crc_hqx(each, 0) % 16384 == slot).decode()


def named(flat: list[typing.Any] | None) -> dict[str, typing.Any]:
    words = [word.decode() if isinstance(word, bytes) else word for word in flat or []]
    return dict(zip(words[::2], words[1::2]))


def pairs(option: str, values: dict[str, str]) -> list[typing.Any]:
    words = [word for pair in values.items() for word in pair]
    return [option, len(values), *words] if values else []


def lifetime(seconds: int) -> list[typing.Any]:
    return ["IDLE", seconds, "ABS", seconds]


def cookie_note(seconds: int) -> dict[str, str]:
    return {".lifetime": json.dumps({"maxAge": seconds, "sentAt": int(time.time() * 1000)})}


def login_marker(token: str) -> str:
    return "~login:" + hashlib.sha256(f"{NS}\0{token}".encode()).hexdigest() + "{" + token + "}"


def is_background_request(headers: email.message.Message) -> bool:
    if any("prefetch" in headers.get(name, "")
           for name in ("Sec-Purpose", "Purpose", "X-Sec-Purpose")):
        return True
    accept = headers.get("Accept", "")
    if "html" in accept:
        return False
    return (headers.get("Sec-Fetch-Dest", "document") not in ("document", "frame", "iframe")
            or headers.get("X-Requested-With") == "XMLHttpRequest" or accept not in ("", "*/*"))


def revoke(user: str, reason: str, *which: str) -> None:
    call("SESSION.REVOKE", NS, user, *which,
         "REASON", reason.encode()[:200].decode(errors="ignore"))


def update_all(user: str, key: str, value: str | None) -> None:
    """A session in which the user acts as another only loses the key."""
    removal = ["DEL", 1, key]
    change = removal if value is None else ["FIELDS", 1, key, value]
    acting_as = {each["handle"]: named(each["meta"]).get("acting_as")
                 for each in map(named, call("SESSION.LIST", NS, user, "COUNT", 1000)[1])}
    if not any(acting_as.values()):
        call("SESSION.UPDATE", NS, user, "ALL", *change)
        return
    for handle, customer in acting_as.items():
        call("SESSION.UPDATE", NS, user, "HANDLE", handle, *(removal if customer else change))


class Session:
    """The session of one request. If `cookie` is set, the response must send it."""

    def __init__(self, token: str, meta: dict[str, str], began: float, is_page: bool,
                 is_passive: bool) -> None:
        self.sent_token, self.meta, self.began, self.cookie = token, meta, began, ""
        self.is_page, self.is_passive = is_page, is_passive
        self.is_refused = False  # then the request starts no session, unless it logs in
        found = token and self.load(token)
        if token and not found and not self.is_refused and MODE in ("keep", "move"):
            self.take_over(token)
            found = self.load(token)
        about = named(found or None)
        self.version, self.handle = about.get("version", 0), about.get("handle")
        self.token, self.user = token if found else "", about.get("user", "")
        self.acting_as = named(about.get("meta")).get("acting_as", "")
        self.data = named(about.get("fields"))
        note = json.loads(self.data.pop(".lifetime", None) or cookie_note(AGE)[".lifetime"])
        self.max_age, self.sent_at = note["maxAge"], note["sentAt"] / 1000

    @property
    def shown_user(self) -> str:
        """Whom the application sees. `user` is the session's owner."""
        return self.user and (self.acting_as or self.user)

    def get(self, token: str, *words: str) -> typing.Any:
        passive = ["NOTOUCH"] if self.is_passive else []
        return call("SESSION.GET", token, "NOGRACE", "DEVICE", "", *passive, *words, "NS", NS)

    def load(self, token: str) -> typing.Any:
        try:
            return self.get(token, "NOREUSE")
        except ReplyError as error:
            kind, age, *_ = str(error).split()
            if kind not in ("REPLACED", "WRONGDEVICE"):
                raise
        self.is_refused = kind == "WRONGDEVICE" or int(age) < 10_000
        return None if self.is_refused else self.get(token)

    def take_over(self, token: str) -> None:
        text = call("GET", f"old:{token}")
        if not text or call("EXISTS", f"cloakroom:moved:{token}"):
            return
        data = json.loads(text)
        try:
            call("SESSION.PUT", NS, token, data.pop("user", ""), "NX", *lifetime(AGE), "AUTHAT",
                 os.environ["SWITCHED_AT"], *pairs("META", self.meta), *pairs("FIELDS", data))
        except ReplyError as error:
            if not str(error).startswith(("NOSESSION", "REVOKED", "BLOCKED")):
                raise
        if MODE == "keep":
            call("SET", f"cloakroom:moved:{token}", 1, "EX", AGE)
        else:
            call("DEL", f"old:{token}")

    def write(self, command: str, *words: typing.Any) -> typing.Any:
        """Changes the loaded session. None: it has ended meanwhile, or its login has."""
        self.is_passive = False
        guard = []
        while True:
            try:
                return retried(command, self.token, *guard, *words, "SEEN", self.version, "NS", NS)
            except ReplyError as error:
                kind = str(error).split()[0]
                if kind not in ("NOSESSION", "VERCONFLICT"):
                    raise
                if kind == "NOSESSION" and words[0] == "LOGOUT":
                    call("SESSION.DESTROY", self.token, "NS", NS)
                if kind == "NOSESSION" or self.user or guard:
                    return None
                guard = ["IFVER", self.version]

    def begin(self, reply: list[typing.Any], seconds: int) -> None:
        about = named(reply)
        self.token = about["token"]
        self.cookie = f"{self.token}; Max-Age={seconds}"

    def set(self, fields: dict[str, str]) -> None:
        if self.token:
            self.write("SESSION.SET", *pairs("FIELDS", fields))
        elif not self.is_refused or self.is_page_after_anonymous_login():
            words = [*lifetime(AGE), *pairs("FIELDS", fields | cookie_note(AGE))]
            self.begin(call("SESSION.ANON", NS, *words), AGE)

    def is_page_after_anonymous_login(self) -> bool:
        if not self.is_page:
            return False
        try:
            call("SESSION.PUT", NS, login_marker(self.sent_token), "", "XX")
        except ReplyError as error:
            return str(error).startswith("NOSESSION")
        return False

    def mark_anonymous_login(self) -> None:
        if self.token and not self.user:
            with contextlib.suppress(ReplyError, OSError, EOFError):
                call("SESSION.PUT", NS, login_marker(self.token), "", "NX", "IDLE", 10)
                call("SESSION.DESTROY", login_marker(self.token), "NS", NS)

    def age(self) -> list[typing.Any]:
        return ["AUTHAGE", lambda: int((time.monotonic() - self.began) * 1000)]

    def login(self, user: str, seconds: int, fields: dict[str, str] | None = None) -> None:
        token = new_id(user)
        meta = self.meta | ({"user_label": f"{user}@Example.org"} if HAS_LABELS else {})
        if self.acting_as and self.user in ("", user):
            meta["acting_as"] = ""
        words = [*lifetime(seconds), *pairs("META", meta),
                 *pairs("FIELDS", (fields or {}) | cookie_note(seconds))]
        hers = ["DEL", len(self.data), *self.data] if self.acting_as and self.data else []
        reply = self.token and self.user in ("", user) and self.write(
            "SESSION.ROTATE", "TO", token, "USER", user, *self.age(), *hers, *words)
        self.forget_old_key()
        if not reply:
            reply = retried("SESSION.PUT", NS, token, user, "NX", *self.age(), *words)
            reply = reply or call("SESSION.GET", token, "NODATA", "NS", NS)
            if self.user:
                self.logout()
        self.mark_anonymous_login()
        self.begin([*reply, "token", token], seconds)
        if named(reply)["deadline"] / 1000 < time.time() + seconds - 60 and not logged_once:
            logged_once.add("cut")
            print("a preset ends sessions before their cookies", flush=True)

    def renew(self, fields: dict[str, str]) -> None:
        token = new_id(self.user or self.token)
        if reply := self.token and self.write(
                "SESSION.ROTATE", "TO", token, "GRACE", 10000 if self.user else 0,
                *pairs("FIELDS", fields | cookie_note(self.max_age))):
            self.begin([*reply, "token", token], self.max_age)
        elif fields:
            self.set(fields)

    def act_as(self, user: str, fields: dict[str, str]) -> None:
        """Enters an impersonation, or with "" leaves it."""
        token = new_id(self.user)
        if reply := self.user and self.write(
                "SESSION.ROTATE", "TO", token, "GRACE", 0, "META", 1, "acting_as", user,
                *pairs("FIELDS", fields | cookie_note(self.max_age))):
            self.begin([*reply, "token", token], self.max_age)

    def end_copies(self) -> None:
        token = new_id(self.user)
        if not self.user or self.acting_as:
            return
        try:
            reply = self.write("SESSION.ROTATE", "TO", token, "GRACE", 0,
                               "META", 1, "_reconnect", secrets.token_hex(4),
                               *pairs("FIELDS", cookie_note(self.max_age)))
        except ReplyError as error:
            if not str(error).startswith(("OOM", "MISCONF", "QUOTA", "TOOBIG")):
                raise
            return
        if reply:
            self.begin([*reply, "token", token], self.max_age)

    def ends_in(self) -> float | None:
        about = named(self.get(self.token, "NOREUSE", "NODATA", "WITHTTL") if self.token else None)
        return about["ttl"] / 1000 if about else None

    def extend_cookie(self) -> None:
        is_due = time.time() - self.sent_at > 60 and not self.is_passive
        if self.token and not self.cookie and is_due:
            with contextlib.suppress(ReplyError):
                self.write("SESSION.SET", *pairs("FIELDS", cookie_note(self.max_age)))
                if self.get(self.token, "NOREUSE", "NODATA"):
                    self.cookie = f"{self.token}; Max-Age={self.max_age}"

    def end_all(self, user: str, reason: str = "") -> None:
        revoke(user, reason or "logged out everywhere", "ALL")
        self.begin_login()

    def begin_login(self) -> None:
        self.began = time.monotonic()

    def forget_old_key(self) -> None:
        if self.token and MODE in ("keep", "move"):
            call("DEL", f"old:{self.token}")

    def leave(self, fields: dict[str, str]) -> None:
        self.forget_old_key()
        self.write("SESSION.SET", "LOGOUT", *pairs("FIELDS", fields))

    def logout(self) -> None:
        self.forget_old_key()
        if call("SESSION.DESTROY", self.token or self.sent_token, "NS", NS):
            self.cookie = "; Max-Age=0"
        self.token = ""


def serve(path: str, query: dict[str, str], session: Session) -> typing.Any:
    match path:
        case "/me":
            keys = ("cart", "lang", "flash", "count", "role", "factor", "sudo")
            return dict.fromkeys(keys) | session.data | {"user": session.shown_user or None}
        case "/set":
            session.set({query["key"]: query["value"]})
        case "/unset":
            session.write("SESSION.SET", "DEL", 1, query["key"])
        case "/incr":
            call("SESSION.INCR", session.token, "count", 1, "NS", NS)
        case "/login":
            if "begin" in query:
                session.begin_login()
            session.login(query["user"], int(query.get("remember", AGE)))
        case "/reauth" if session.acting_as:
            session.act_as(session.acting_as, {query["key"]: query["value"]})
        case "/reauth":
            session.login(session.user, AGE, {query["key"]: query["value"]})
        case "/renew":
            session.renew({query["key"]: query["value"]} if "key" in query else {})
        case "/reset":
            session.end_all(query["user"])
            session.login(query["user"], AGE)
        case "/logout":
            session.logout()
        case "/leave":
            session.leave({"flash": "bye"})
        case "/impersonate":
            session.act_as(query["user"], {})
        case "/unimpersonate" if session.acting_as:
            session.act_as("", {})
        case "/ends":
            return {"seconds": session.ends_in()}
        case _:
            return serve_devices(path, query, session)
    return {}


def serve_devices(path: str, query: dict[str, str], session: Session) -> typing.Any:
    user, reason = session.shown_user, query.get("reason", "")
    match path:
        case "/devices":
            page = call("SESSION.LIST", NS, user, "CURRENT", session.token)[1]
            return [(meta := named(each["meta"])) | {
                "handle": each["handle"], "current": each["current"] > 0,
                "acting_as": meta.get("acting_as") or None} for each in map(named, page)]
        case "/end":
            revoke(user, reason or "device logged out", "HANDLE", "1", query["handle"])
        case "/end-others" if user:
            revoke(user, reason or "other devices logged out",
                   "ALL", "EXCEPTHANDLE", session.handle)
            session.end_copies()
        case "/end-all":
            session.end_all(user, reason)
        case "/update-all":
            update_all(query["user"], query["key"], query.get("value"))
        case "/why":
            token = session.sent_token
            ended = named(call("SESSION.WHY", token, "NS", NS) if token else None)
            return {"reason": None} | {key: ended[key] for key in ("reason", "detail")
                                       if key in ended}
    return {}


def wait_at_gate(query: dict[str, str], name: str = "gate") -> None:
    if name in query:
        with socket.create_connection(("127.0.0.1", int(query[name]))) as gate:
            gate.recv(1)


def serve_plain(path: str, query: dict[str, str], token: str) -> tuple[typing.Any, str]:
    data = json.loads(call("GET", f"old:{token}") or "{}")
    wait_at_gate(query)
    if path == "/me":
        return {"user": None} | data, ""
    if path == "/login" or not data:
        call("DEL", f"old:{token}")
        token = secrets.token_hex(16)
    data |= {"user": query["user"]} if path == "/login" else {query["key"]: query["value"]}
    call("SET", f"old:{token}", json.dumps(data), "EX", AGE)
    return {}, f"{token}; Max-Age={AGE}"


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self) -> tuple[typing.Any, str]:
        path, _, words = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(words))
        token = self.headers.get("Cookie", "").removeprefix("sid=")
        if MODE == "plain":
            return serve_plain(path, query, token)
        began = time.monotonic()
        wait_at_gate(query, "early")
        meta = {"agent": self.headers["User-Agent"], "ip": self.client_address[0]}
        session = Session(token, meta, began, is_page=not is_background_request(self.headers),
                          is_passive=path == "/ends" or "passive" in query)
        wait_at_gate(query)
        body = serve(path, query, session)
        session.extend_cookie()
        return body, session.cookie

    def do_GET(self) -> None:
        try:
            status, (body, cookie) = 200, self.answer()
        except (ReplyError, OSError, EOFError) as error:
            is_refused = str(error).startswith(("SESSLIMIT", "BLOCKED", "REVOKED"))
            status, body, cookie = 409 if is_refused else 503, repr(error), ""
        self.send_response_only(status)
        if cookie:
            self.send_header("Set-Cookie", f"sid={cookie}; HttpOnly")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 64


if __name__ == "__main__":
    Server(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
