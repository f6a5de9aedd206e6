"""The rows of the session stores for Go. Their site is tests/stores/go/bench.go, because that
folder's module has the libraries."""

import peers
from pages.measure import Program, page_row
from row import Row

SERVE = str(peers.ROOT / "tests/stores/go/serve.sh")


def program(store: str) -> Program:
    return Program([SERVE, "bench", store], [SERVE, "versions"], pages=150)


ROWS: list[Row] = [
    page_row("go-page", "Go: the managed store against scs with its `redisstore`",
             program("managed")),
    page_row("scs-page", "Go: scs with the drop-in store against scs with its `redisstore`",
             program("drop-in")),
]
