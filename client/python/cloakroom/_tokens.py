"""Makes session tokens in a chosen cluster slot."""

import binascii
import functools
import hmac
import itertools
import json
import secrets
import string
from collections.abc import Callable

from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot


class TokenForm:
    """The characters and the length of a store's tokens. The last two characters set the slot."""

    def __init__(self, alphabet: str, length: int) -> None:
        self._letters = (alphabet.encode() * 256)[:256]
        self._head_length = length - 2
        self._alphabet = alphabet.encode()

    @functools.cached_property
    def _suffixes(self) -> dict[int, bytes]:
        return {binascii.crc_hqx(pair, 0) % REDIS_CLUSTER_HASH_SLOTS: pair
                for pair in map(bytes, itertools.product(self._alphabet, repeat=2))}

    def random(self, slot_of: str) -> str:
        """Returns a random token in the slot of the given user id or token."""
        return self._placed(slot_of, lambda _: secrets.token_bytes(self._head_length))

    def derived(self, slot_of: str, secret: str | bytes, *parts: str, prefix: str = "") -> str:
        """Like `random`, but the same arguments give the same token: an HMAC of `parts`."""
        key = secret.encode("utf-8", "surrogateescape") if isinstance(secret, str) else secret

        def draw(attempt: int) -> bytes:
            message = json.dumps(["cloakroom token", attempt, *parts]).encode()
            return hmac.digest(key, message, "sha512")

        return self._placed(slot_of, draw, prefix.encode())

    def _placed(self, slot_of: str, draw: Callable[[int], bytes], prefix: bytes = b"") -> str:
        slot = key_slot(slot_of.encode("utf-8", "surrogateescape"))
        attempts = itertools.count()
        while True:  # CRC16 is linear, so a table gives the suffix that puts a token in the slot.
            head = (prefix + draw(next(attempts)).translate(self._letters))[:self._head_length]
            if suffix := self._suffixes.get(slot ^ key_slot(head + b"\0\0")):
                return (head + suffix).decode()


# The form of the server's own tokens. Those in one slot have over 190 random bits.
SERVER_TOKENS = TokenForm(string.ascii_letters + string.digits + "-_", 35)
