"""A browser's WebSocket, and the protocols that the applications speak over it."""

import contextlib
import json
import socket
import sys
import typing

from apps import PATIENCE, Browser, Unexpected

sys.path.append("/usr/lib/python3/dist-packages")  # python3-wsproto, if this is not Debian's Python

import wsproto  # noqa: E402
from wsproto import events  # noqa: E402

CLOSE_CODES = {"ended": 4401, "reauth": 4409, "unavailable": 4503}


class Closed(AssertionError):
    """The application has closed the socket. The argument is its reason."""


class WebSocket(contextlib.ExitStack):
    path = "/socket"
    refusal = 0  # the status of a handshake after which the protocol's client tries again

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
        self.protocol = wsproto.WSConnection(wsproto.ConnectionType.CLIENT)
        host = f"127.0.0.1:{self.app.port}"
        self.write(events.Request(host, self.path, extra_headers=[
            (b"Origin", f"http://{host}".encode()), (b"Cookie", browser.cookie.encode())]))
        match self.read():
            case events.AcceptConnection():
                self.user = self.receive()["user"]
            case events.RejectConnection(status_code=self.refusal):
                raise Closed("reauth")
            case answer:
                raise Unexpected(f"{answer}\n{self.app.log()[-3000:]}")

    def write(self, event: events.Event) -> None:
        self.socket.sendall(self.protocol.send(event))

    def read(self) -> events.Event | None:
        """Returns the next event, or None at the end of the stream."""
        while (event := next(self.protocol.events(), None)) is None:
            if not (data := self.socket.recv(65536)):
                break
            self.protocol.receive_data(data)
        return event

    def read_text(self) -> str:
        text = ""
        while event := self.read():
            match event:
                case events.TextMessage(data=part, message_finished=is_finished):
                    text += part
                    if is_finished:
                        return text
                case events.Ping():
                    self.write(event.response())
                case events.CloseConnection(code=code, reason=reason):
                    is_known = CLOSE_CODES.get(reason or "") == code
                    raise Closed(reason if is_known else f"{code} {reason}")
        raise Closed("no close frame")

    def send(self, word: str) -> None:
        self.write(events.TextMessage(word))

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
    refusal = 400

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
