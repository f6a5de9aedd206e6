"""Users and friendships for tests, and the checks that a server still has them."""

import typing
import unittest

from holdings import call_all, named
from resp import Connection


def pages(client: Connection, *words: str | int) -> list[typing.Any]:
    """The items of all pages of a command that has the option CURSOR."""
    cursor, items = client.call(*words)
    while cursor != b"0":
        cursor, more = client.call(*words, "CURSOR", cursor)
        items += more
    return items


def holder(client: Connection, ns: str, field: str, value: str | bytes) -> bytes | None:
    """The id of the user who has a unique value."""
    found = client.call("USER.FIND", ns, field, value)
    return found and named(found)[b"id"]


def figures(client: Connection) -> dict[str, int]:
    """What INFO tables says, by the names after "table_"."""
    lines = client.call("INFO", "tables").decode().replace("table_", "").split()
    return {line.split(":")[0]: int(line.split(":")[1]) for line in lines if ":" in line}


class Tables(unittest.TestCase):
    """Stores `count` users in the namespace `ns`. They stand in a ring, in which each is a friend
    of the next, and has asked the one after that."""

    def __init__(self, client: Connection, ns: str, count: int = 20) -> None:
        super().__init__()
        self.ns = ns
        first, self.last = client.call("ID.BLOCK", ns, count)
        self.ids = [b"%d" % each for each in range(first, self.last + 1)]
        call_all(client, [("USER.CREATE", ns, each, "FIELDS", 2, *self.fields(each))
                          for each in self.ids])
        call_all(client, [("FRIEND.ADD", ns, each, self.near(at, step), "SINCE", 1000, *option)
                          for at, each in enumerate(self.ids)
                          for step, option in ((1, ()), (2, ("ASK",)))])

    @staticmethod
    def fields(user: bytes) -> list[bytes]:
        return [b"email", user + b"@example.org", b"text", b"About me, the user %s. " % user * 20]

    def near(self, at: int, step: int) -> bytes:
        return self.ids[(at + step) % len(self.ids)]

    def check(self, client: Connection, writes: bool = True) -> None:
        """With `writes`, it also takes an id, which must be a new one."""
        self.check_users(client)
        states = call_all(client, [
            ("FRIEND.CHECK", self.ns, each, *(self.near(at, step) for step in (-2, -1, 1, 2, 3)))
            for at, each in enumerate(self.ids)])
        self.assertEqual(set(map(tuple, states)),
                         {(b"received", b"friends", b"friends", b"sent", b"none")})
        self.assertEqual(set(pages(client, "FRIEND.SCAN", self.ns, "COUNT", 7)), set(self.ids))
        if writes:
            self.assertGreater(client.call("ID.NEXT", self.ns), self.last)

    def check_users(self, client: Connection) -> None:
        found = call_all(client, [("USER.FIND", self.ns, "email", each + b"@EXAMPLE.org")
                                  for each in self.ids])
        rows = [[b"id", each, b"version", 1, b"fields", self.fields(each)] for each in self.ids]
        self.assertEqual([each and each[:6] for each in found], rows)
        listed = pages(client, "USER.SCAN", self.ns, "COUNT", 7)
        self.assertEqual({row[1]: row for row in listed}, dict(zip(self.ids, rows)))
        self.assertEqual(client.call("USER.COUNT", self.ns), len(rows))
        self.assertIn(self.ns.encode(), client.call("SESSION.NAMESPACES"))
