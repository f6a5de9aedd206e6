"""A site without a framework, whose sessions follow "Writing a session store" in docs/clients.md.
In the mode `plain` it has a session as JSON in a key, so that there is something to take over."""

import contextlib
import http.server
import json
import os
import secrets
import socket
import time
import typing
import urllib.parse

from resp import Connection, ReplyError

NS, MODE = os.environ["STORE_NAMESPACE"], os.environ["STORE_MODE"]
AGE = 14 * 86400
logged_once: set[str] = set()


def call(*words: typing.Any) -> typing.Any:
    with contextlib.closing(Connection(int(os.environ["STORE_PORT"]))) as client:
        return client.call(*words)


def named(flat: list[typing.Any] | None) -> dict[str, typing.Any]:
    words = [word.decode() if isinstance(word, bytes) else word for word in flat or []]
    return dict(zip(words[::2], words[1::2]))


def pairs(option: str, values: dict[str, str]) -> list[typing.Any]:
    words = [word for pair in values.items() for word in pair]
    return [option, len(values), *words] if values else []


def lifetime(seconds: int) -> list[typing.Any]:
    return ["IDLE", seconds, "ABS", seconds]


class Session:
    """The session of one request. If `cookie` is set, the response must send it."""

    def __init__(self, token: str, meta: dict[str, str]) -> None:
        self.meta, self.cookie = meta, ""
        found = token and call("SESSION.GET", token, "BRIEF", "NS", NS)
        if token and not found and MODE in ("keep", "move"):
            self.take_over(token)
            found = call("SESSION.GET", token, "BRIEF", "NS", NS)
        user, self.version, *fields = found or [b"", 0]
        self.token, self.user, self.data = token if found else "", user.decode(), named(fields)

    def take_over(self, token: str) -> None:
        text = call("GET", f"old:{token}")
        if not text or call("EXISTS", f"moved:{token}"):
            return
        data = json.loads(text)
        try:
            call("SESSION.PUT", NS, token, data.pop("user", ""), "NX", *lifetime(AGE), "AUTHAT",
                 os.environ["SWITCHED_AT"], *pairs("META", self.meta), *pairs("FIELDS", data))
        except ReplyError as error:
            if not str(error).startswith(("NOSESSION", "REVOKED", "BLOCKED")):
                raise
        if MODE == "keep":
            call("SET", f"moved:{token}", 1, "EX", AGE)
        else:
            call("DEL", f"old:{token}")

    def write(self, command: str, *words: typing.Any) -> typing.Any:
        """Changes the loaded session. None: it has ended meanwhile, or its login has."""
        guard = []
        while True:
            try:
                return call(command, self.token, *guard, *words, "NS", NS)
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
        if about["deadline"] / 1000 < time.time() + seconds - 60 and "cut" not in logged_once:
            logged_once.add("cut")
            print("a preset ends sessions before their cookies", flush=True)

    def set(self, fields: dict[str, str]) -> None:
        if self.token:
            self.write("SESSION.SET", *pairs("FIELDS", fields))
        else:
            self.begin(call("SESSION.ANON", NS, *lifetime(AGE), *pairs("FIELDS", fields)), AGE)

    def login(self, user: str, seconds: int) -> None:
        words = [*lifetime(seconds), *pairs("META", self.meta)]
        if self.user not in ("", user):
            self.logout()
        reply = self.token and self.write("SESSION.ROTATE", "USER", user, *words)
        self.forget_old_key()
        self.begin(reply or call("SESSION.CREATE", NS, user, *words), seconds)

    def renew(self) -> None:
        if self.token and (reply := self.write("SESSION.ROTATE", "GRACE", 10000)):
            self.begin(reply, round(named(reply)["abs"] / 1000 - time.time()))

    def forget_old_key(self) -> None:
        if self.token and MODE in ("keep", "move"):
            call("DEL", f"old:{self.token}")

    def leave(self, fields: dict[str, str]) -> None:
        self.forget_old_key()
        self.write("SESSION.SET", "LOGOUT", *pairs("FIELDS", fields))

    def logout(self) -> None:
        self.forget_old_key()
        call("SESSION.DESTROY", self.token, "NS", NS)
        self.token, self.cookie = "", "; Max-Age=0"


def serve(path: str, query: dict[str, str], session: Session, sent_token: str) -> typing.Any:
    match path:
        case "/me":
            return dict.fromkeys(("cart", "lang", "flash", "count")) | session.data | {
                "user": session.user or None}
        case "/set":
            session.set({query["key"]: query["value"]})
        case "/unset":
            session.write("SESSION.SET", "DEL", 1, query["key"])
        case "/incr":
            call("SESSION.INCR", session.token, "count", 1, "NS", NS)
        case "/login":
            session.login(query["user"], int(query.get("remember", AGE)))
        case "/renew":
            session.renew()
        case "/logout":
            session.logout()
        case "/leave":
            session.leave({"flash": "bye"})
        case "/devices":
            page = call("SESSION.LIST", NS, session.user, "CURRENT", session.token)[1]
            return [named(each["meta"]) | {"handle": each["handle"], "current": each["current"] > 0}
                    for each in map(named, page)]
        case "/end":
            call("SESSION.REVOKE", NS, session.user, "HANDLE", 1, query["handle"])
        case "/end-others":
            call("SESSION.REVOKE", NS, session.user, "ALL", "EXCEPT", session.token)
        case "/end-all":
            call("SESSION.REVOKE", NS, session.user, "ALL")
        case "/why":
            ended = named(call("SESSION.WHY", sent_token, "NS", NS) if sent_token else None)
            return {"reason": ended.get("reason")}
    return {}


def wait_at_gate(query: dict[str, str]) -> None:
    if "gate" in query:
        with socket.create_connection(("127.0.0.1", int(query["gate"]))) as gate:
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
        session = Session(token, {"agent": self.headers["User-Agent"],
                                  "ip": self.client_address[0]})
        wait_at_gate(query)
        return serve(path, query, session, token), session.cookie

    def do_GET(self) -> None:
        try:
            status, (body, cookie) = 200, self.answer()
        except (ReplyError, OSError, EOFError) as error:
            is_refused = str(error).startswith(("SESSLIMIT", "BLOCKED"))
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
