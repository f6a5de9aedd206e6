"""usage: traffic.py HOST:PORT...: logs half of the sample users in and out, so that the console's
plots show activity. STORE_PASSWORD is the admin account's password."""

import contextlib
import math
import os
import random
import sys
import time

import redis
from cloakroom import Cloakroom, Error, any_node

from seed import AGENTS, NAMES
from shop import NAMESPACE


def step(store: Cloakroom, tokens: list[str]) -> None:
    """Logs a user in or out, so that the session count rises and falls about once a minute."""
    if tokens and len(tokens) > random.gauss(15 + 12 * math.sin(time.monotonic() / 10), 3):
        store.logout(tokens[0])
        del tokens[0]
    elif user := store.find_user("username", random.choice(NAMES[len(NAMES) // 2:])):
        meta = {"agent": random.choice(AGENTS), "ip": f"198.51.100.{random.randrange(1, 255)}",
                "user_label": user.fields["email"]}
        tokens.append(store.login(user.id, meta=meta, auth_at=user.at))


def main(nodes: list[str]) -> None:
    if not nodes or "STORE_PASSWORD" not in os.environ:
        sys.exit(__doc__)
    store = Cloakroom(any_node(nodes, username="admin", password=os.environ["STORE_PASSWORD"]),
                      NAMESPACE)
    tokens: list[str] = []
    print("running", flush=True)
    while True:
        with contextlib.suppress(Error, redis.RedisError):  # Users of the demo may kill nodes.
            step(store, tokens)
        time.sleep(random.expovariate(4))


if __name__ == "__main__":
    main(sys.argv[1:])
