"""Makes session tokens: 35 URL-safe characters, in a chosen cluster slot."""

import base64
import binascii
import hmac
import itertools
import json
import secrets
import string
from collections.abc import Callable

from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot

_SUFFIXES = {binascii.crc_hqx(bytes(pair), 0) % REDIS_CLUSTER_HASH_SLOTS: bytes(pair).decode()
             for pair in itertools.product(string.ascii_letters.encode(), repeat=2)}


def new_token(beside: str) -> str:
    """Returns a random token in the same slot as `beside`, which is a user id or another token."""
    return _placed(beside, lambda _: secrets.token_urlsafe(25))


def derived_token(beside: str, secret: str | bytes, *parts: str, prefix: str = "") -> str:
    """Like `new_token`, but the same arguments give the same token: an HMAC of `parts`."""
    key = secret.encode("utf-8", "surrogateescape") if isinstance(secret, str) else secret

    def draw(attempt: int) -> str:
        message = json.dumps(["cloakroom token", attempt, *parts]).encode()
        return prefix + base64.urlsafe_b64encode(hmac.digest(key, message, "sha256")).decode()

    return _placed(beside, draw)


def _placed(beside: str, draw: Callable[[int], str]) -> str:
    slot, attempts = key_slot(beside.encode("utf-8", "surrogateescape")), itertools.count()
    while True:  # CRC16 is linear, so a table gives the suffix that puts a token in the slot.
        head = draw(next(attempts))[:33]
        if suffix := _SUFFIXES.get(slot ^ key_slot(head.encode() + b"\0\0")):
            return head + suffix
