"""A browser's WebSocket, and the protocols that the applications speak over it."""

import base64
import contextlib
import json
import socket
import typing

from apps import PATIENCE, Browser, Unexpected

TEXT, CLOSE, PING, PONG = 1, 8, 9, 10
CLOSE_CODES = {"ended": 4401, "reauth": 4409, "unavailable": 4503}


class Closed(AssertionError):
    """The application has closed the socket. The argument is its reason."""


class WebSocket(contextlib.ExitStack):
    path = "/socket"
    refusal = b""  # the status of a handshake after which the protocol's client tries again

    def __init__(self, browser: Browser) -> None:
        super().__init__()
        self.app = browser.app
        try:
            self.open(browser)
        except BaseException:
            self.close()
            raise

    def open(self, browser: Browser) -> None:
        self.socket = self.enter_context(
            socket.create_connection(("127.0.0.1", self.app.port), PATIENCE))
        self.stream = self.enter_context(self.socket.makefile("rb"))
        host = f"127.0.0.1:{self.app.port}"
        self.socket.sendall(
            f"GET {self.path} HTTP/1.1\r\nHost: {host}\r\nOrigin: http://{host}\r\n"
            f"Cookie: {browser.cookie}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            f"Sec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}\r\n"
            "Sec-WebSocket-Version: 13\r\n\r\n".encode())
        status = self.stream.readline()
        if self.refusal and self.refusal in status:
            raise Closed("reauth")
        if b" 101" not in status:
            raise Unexpected(f"{status!r}\n{self.app.log()[-3000:]}")
        while self.stream.readline().strip():
            pass
        self.user = self.receive()["user"]

    def write_frame(self, payload: bytes, opcode: int = TEXT) -> None:
        assert len(payload) < 126
        self.socket.sendall(bytes([0x80 | opcode, 0x80 | len(payload), 0, 0, 0, 0]) + payload)

    def read_text(self) -> str:
        while head := self.stream.read(2):
            opcode, size = head[0] & 15, head[1]
            payload = self.stream.read(int.from_bytes(self.stream.read(2)) if size == 126 else size)
            if opcode == TEXT:
                return payload.decode()
            if opcode == PING:
                self.write_frame(payload, PONG)
            if opcode == CLOSE:
                code, reason = int.from_bytes(payload[:2]), payload[2:].decode()
                raise Closed(reason if CLOSE_CODES.get(reason) == code else f"{code} {reason}")
        raise Closed("no close frame")

    def send(self, word: str) -> None:
        self.write_frame(word.encode())

    def receive(self) -> typing.Any:
        return json.loads(self.read_text())

    def ask(self, word: str = "me") -> str | None:
        """Sends a message, and returns the user for whom the application has answered."""
        self.send(word)
        return self.receive()["user"]

    def close_reason(self) -> str:
        """Waits until the application closes the socket."""
        try:
            raise Unexpected(f"an unasked message: {self.receive()}")
        except Closed as closed:
            return closed.args[0]


class SocketIo(WebSocket):
    path = "/socket.io/?EIO=4&transport=websocket"
    refusal = b" 400"

    def send(self, word: str) -> None:
        super().send("42" + json.dumps(["message", word]))

    def receive(self) -> typing.Any:
        while not (packet := self.read_text()).startswith("42"):
            if packet[0] == "0":  # the transport is open: join the main namespace
                super().send("40")
        event, value = json.loads(packet[2:])
        if event == "session:close":
            raise Closed(value)
        return json.loads(value)


class ActionCable(WebSocket):
    path = "/cable"

    def command(self, command: str, **more: str) -> None:
        channel = json.dumps({"channel": "UserChannel"})
        super().send(json.dumps({"command": command, "identifier": channel} | more))

    def send(self, word: str) -> None:
        self.command("message", data=json.dumps({"action": word}))

    def receive(self) -> typing.Any:
        for _ in range(PATIENCE // 3):  # a ping every 3 seconds restarts the socket's timeout
            match super().receive():
                case {"type": "welcome"}:
                    self.command("subscribe")
                case {"type": "disconnect", "reason": reason, "reconnect": reconnects}:
                    assert reconnects == (reason != "ended"), reason
                    raise Closed(reason)
                case {"identifier": _, "message": message}:
                    return message
        raise TimeoutError


PROTOCOLS = {"websocket": WebSocket, "socket.io": SocketIo, "actioncable": ActionCable}
