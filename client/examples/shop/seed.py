"""usage: seed.py HOST:PORT...: creates the demo's accounts and sample users. It is safe to run
again. It reads the passwords from the environment:

  STORE_PASSWORD    of the accounts default and admin
  SHOP_PASSWORD     of the account shop, which the site uses
  SUPPORT_PASSWORD  of the account support, for the console
  SITE_PASSWORD     of the people"""

import os
import sys

from cloakroom import Cloakroom, any_node

from shop import HASHER, NAMESPACE

ACCOUNTS = {
    "admin": ("STORE_PASSWORD", "+@all ~* &*"),
    "shop": ("SHOP_PASSWORD", "+@session +@id +@user +@friend -@dangerous ns:shop "
                              "+subscribe +incr +expire +del ~shop:*"),
    "support": ("SUPPORT_PASSWORD", "+session.list +session.scan +session.ended +session.revoke "
                                    "+session.blocked +session.block +session.unblock "
                                    "+session.namespaces +user.id +user.count +friend.list "
                                    "+cluster|status +time ns:*"),
}
PASSWORDS = ["SITE_PASSWORD", *(variable for variable, _ in ACCOUNTS.values())]
NAMES = "Ana Ben Chloe Dev Emil Farah Goran Hana Ivo Jun Kofi Lena".split()
AGENTS = [
    "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 "
    "(KHTML, like Gecko) Version/17.5 Mobile/15E148 Safari/604.1",
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:128.0) Gecko/20100101 Firefox/128.0",
    "Mozilla/5.0 (Linux; Android 14; Pixel 8) AppleWebKit/537.36 (KHTML, like Gecko) "
    "Chrome/126.0.0.0 Mobile Safari/537.36",
]


def add_person(store: Cloakroom, name: str, password_hash: str) -> str:
    """Creates a user with two active sessions and one ended session. Returns the user id."""
    email = f"{name.lower()}@example.org"
    if user := store.find_user("email", email) or store.find_user("username", name):
        return user.id
    number = store.next_id()
    store.create_user(number, {"email": email, "username": name, "pw": password_hash})
    tokens = [store.login(number, meta={"agent": agent, "ip": f"203.0.113.{number % 80 * 3 + i}",
                                        "user_label": email})
              for i, agent in enumerate(AGENTS)]
    store.logout(tokens[(number + 1) % len(tokens)])
    return str(number)


def main(nodes: list[str]) -> None:
    if not nodes or not all(map(os.environ.get, PASSWORDS)):
        sys.exit(__doc__)
    store = Cloakroom(any_node(nodes, username="default", password=os.environ["STORE_PASSWORD"]),
                      NAMESPACE)
    for name, (variable, rights) in ACCOUNTS.items():
        store.send("ACL", "SETUSER", name, "reset", "on", f">{os.environ[variable]}",
                   *rights.split())
    # Every visitor gets a session. The quota keeps bots from filling the store.
    store.send("SESSION.POLICY", NAMESPACE, "SET", "idle", "14d", "max-memory", "64mb")
    password_hash = HASHER.hash(os.environ["SITE_PASSWORD"])
    ids = [add_person(store, name, password_hash) for name in NAMES]
    for i, user in enumerate(ids):
        for distance in (1, 2, 5):
            store.add_friend(user, ids[i - distance], ask=distance == 5, nx=True)


if __name__ == "__main__":
    main(sys.argv[1:])
