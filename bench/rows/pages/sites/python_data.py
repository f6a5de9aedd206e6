"""What the sites for Python share: their settings, and the pages that only change the session.
../README.md describes the routes."""

import os
import secrets
import sys
import time
from collections.abc import Mapping, MutableMapping
from typing import Any

URL = f"redis://127.0.0.1:{os.environ['STORE_PORT']}"
NAMESPACE = os.environ["STORE_NAMESPACE"]
IS_CLOAKROOM = os.environ["STORE_MODE"] == "cloakroom"
LIFETIME_S = 14 * 86400

sys.path.insert(0, f"{os.environ['CLIENT']}/python")


def values_of(shape: str) -> dict[str, Any]:
    keys = [f"key{number}" for number in range(300)] if shape == "keys" else list("abcdefghi")
    values: dict[str, Any] = {key: secrets.token_hex(15) for key in keys}
    if shape == "cart":
        values["cart"] = [{"id": id, "name": secrets.token_hex(10), "count": 2, "price": id + 0.99}
                          for id in range(600)]
    return values


def change(session: MutableMapping[str, Any], page: str, query: Mapping[str, str]) -> None:
    if page == "write":
        session["a"] = time.time()
    elif page == "form":
        session["csrf"] = secrets.token_hex(16)
    elif page == "fill":
        session.update(values_of(query["shape"]))
