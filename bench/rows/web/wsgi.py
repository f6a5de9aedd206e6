"""What the Django and Flask applications share: their pages, and the loop that times them."""

import os
import sys
import time
import wsgiref.util
from collections.abc import Callable, MutableMapping
from typing import Any

URL = f"redis://127.0.0.1:{os.environ['STORE_PORT']}"
IS_CLOAKROOM = os.environ["STORE_MODE"] == "cloakroom"


def view(session: MutableMapping[str, Any], page: str, user_key: str) -> str:
    if page == "login":
        session.update(dict.fromkeys("abcdefghi", "text " * 6) | {user_key: "ana"})
    elif page == "write":
        session["a"] = time.time()
    return session[user_key]


def serve(app: Callable[..., Any]) -> None:
    environ: dict[str, Any] = {}
    wsgiref.util.setup_testing_defaults(environ)

    def get(page: str) -> dict[str, str]:
        headers: dict[str, str] = {}
        body = app(environ | {"PATH_INFO": f"/{page}"}, lambda _, pairs: headers.update(pairs))
        if (text := b"".join(body)) != b"ana":
            raise RuntimeError(f"the page {page} is {text!r}")
        body.close()
        return headers

    environ["HTTP_COOKIE"] = get("login")["Set-Cookie"].partition(";")[0].strip()
    for page, count in map(str.split, sys.stdin):
        before_s = time.process_time()
        for _ in range(int(count)):
            get(page)
        print((time.process_time() - before_s) * 1e6 / int(count), flush=True)
