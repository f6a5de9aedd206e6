"""Keeps two test workers from sharing a server. As in the Node package, a worker reserves its
server by opening a named connection."""

import contextlib
import os
import re
from collections.abc import Iterator
from typing import Any

import redis

_NAME = "cloakroom-test-worker"
TIMEOUT_S = 30


class InUse(RuntimeError):
    """Raised when another worker has already claimed the test server."""


def configured_urls(workers: int) -> list[str]:
    """Returns the URLs in CLOAKROOM_TEST_URLS, or none if each worker starts its own server."""
    urls = os.environ.get("CLOAKROOM_TEST_URLS", "").replace(",", " ").split()
    if 0 < len(urls) < workers:
        raise RuntimeError(f"Workers cannot share a server: {workers} workers need {workers} URLs "
                           f"in CLOAKROOM_TEST_URLS, which has {len(urls)}.")
    return urls


@contextlib.contextmanager
def claim(url: str) -> Iterator[Any]:
    """Claims a server and yields its client. Raises RuntimeError unless the server is free and in
    test mode."""
    address = re.sub(r"^.*@|\?.*", "", url)  # Strip the password from the URL.
    with contextlib.ExitStack() as cleanup:
        try:
            client = redis.from_url(url, client_name=_NAME, socket_timeout=TIMEOUT_S)
            cleanup.callback(client.connection_pool.disconnect)
            if not client.info("server").get("test_mode"):
                raise RuntimeError(f"{address} is not a Cloakroom server in test mode, so tests do "
                                   "not empty it. Start one with --test-mode yes.")
            cleanup.callback(_release, client)
            if sum(each["name"] == _NAME for each in client.client_list()) > 1:
                raise InUse(f"Workers cannot share a server: {address} is in use by another test "
                            "run, or is in CLOAKROOM_TEST_URLS twice.")
        except (redis.RedisError, ValueError) as error:
            raise RuntimeError(f"Cannot use the test server {address}: {error}") from None
        yield client


def _release(client: Any) -> None:
    """Releases the claim explicitly, since the server may be slow to notice a disconnect."""
    with contextlib.suppress(redis.RedisError):
        client.client_setname("")
