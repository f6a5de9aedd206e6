"""Reads the sessions of Flask-Session, to migrate them."""

import json
import pickle
from collections.abc import Mapping
from typing import Any

from itsdangerous import BadSignature, Signer

from .._calls import Cloakroom
from .._codec import Data
from .._markers import MARKER_PREFIX
from .._redis_py import ERROR_REPLIES
from .._wire import Arg, Client


class FlaskSessionKeys:
    """Accesses Flask-Session's Redis keys, according to its settings."""

    def __init__(self, client: Client, config: Mapping[str, Any]) -> None:
        self._client = client
        self._config = config

    def _send(self, command: str, cookie: str, *args: Arg, mark: bool = False) -> Any:
        config = self._config
        if config.get("SESSION_USE_SIGNER"):
            signer = Signer(config["SECRET_KEY"], salt="flask-session", key_derivation="hmac")
            try:
                cookie = signer.unsign(cookie).decode()
            except BadSignature:
                return None
        prefix = MARKER_PREFIX if mark else config.get("SESSION_KEY_PREFIX", "session:")
        server = Cloakroom(config.get("SESSION_REDIS") or self._client, "")
        return server.send(command, prefix + cookie, *args)

    def read(self, cookie: str) -> Data | None:
        try:
            value = self._send("GET", cookie)
        except ERROR_REPLIES as error:
            if str(error).startswith("WRONGTYPE"):
                raise TypeError("The key holds no string") from error
            raise
        if value is None:
            return None
        if value.startswith(b"{"):
            return dict(json.loads(value))
        # Pickles start with 0x80, but that byte alone is msgpack's empty map.
        if value.startswith(b"\x80") and len(value) > 1:
            return dict(pickle.loads(value))
        import msgspec.msgpack  # Flask-Session versions that write msgpack install msgspec.
        try:
            return dict(msgspec.msgpack.decode(value))
        except msgspec.DecodeError as error:
            raise ValueError("The session is not msgpack") from error

    def is_marked(self, cookie: str) -> bool:
        return bool(self._send("EXISTS", cookie, mark=True))

    def mark(self, cookie: str, seconds: int) -> None:
        self._send("SETEX", cookie, seconds, 1, mark=True)

    def may_roll_back(self, cookie: str) -> bool:
        return False

    def delete(self, cookie: str) -> None:
        self._send("DEL", cookie)
