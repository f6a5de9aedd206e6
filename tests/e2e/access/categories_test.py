#!/usr/bin/env python3
"""The categories of commands, on which the rights of users rest, are those of redis-server."""

import unittest

import servers
from resp import Connection


def by_command(client: Connection) -> dict[bytes, set[bytes]]:
    """The categories of each command and subcommand, as COMMAND INFO tells them."""
    rows = client.call("COMMAND", "INFO")
    return {row[0]: {category[1:] for category in row[6]}
            for command in rows for row in (command, *command[9])}


def by_category(client: Connection) -> dict[bytes, set[bytes]]:
    """The commands of each category, as ACL CAT tells them."""
    return {name: set(client.call("ACL", "CAT", name)) for name in client.call("ACL", "CAT")}


class Categories(unittest.TestCase):
    maxDiff = None

    def connect(self, server: servers.Server) -> Connection:
        self.addCleanup(server.stop)
        client = server.connect()
        self.addCleanup(client.close)
        return client

    def test_acl_categories_match_redis(self) -> None:
        servers.need_model()
        ours, theirs = self.connect(servers.cloakroom()), self.connect(servers.redis())
        here, there = by_command(ours), by_command(theirs)
        shared = here.keys() & there.keys()
        self.assertGreater(len(shared), 200)
        self.assertEqual({name: (here[name], there[name]) for name in shared
                          if here[name] != there[name]}, {})
        listed = by_category(ours)
        for category, commands in by_category(theirs).items():
            self.assertEqual(listed[category] & shared, commands & shared, category)

    def test_acl_categories_cover_every_command_and_control_access_to_it(self) -> None:
        client = self.connect(servers.cloakroom())
        commands, listed = by_command(client), by_category(client)
        self.assertEqual([name for name, categories in commands.items() if not categories], [])
        for name, categories in commands.items():
            self.assertEqual(categories, {each for each in listed if name in listed[each]}, name)
            if name.startswith(b"session."):
                self.assertTrue(categories & {b"session", b"admin"}, name)

        rows = {row[0]: row for command in client.call("COMMAND", "INFO")
                for row in command[9] or [command]}
        for category, members in listed.items():
            client.call("ACL", "SETUSER", "ana", "reset", "~*", "&*", "+@all", b"-@" + category)
            for name in members & rows.keys():
                words, arity, flags = name.split(b"|"), abs(rows[name][1]), rows[name][2]
                verdict = client.call("ACL", "DRYRUN", "ana", *words, *["1"] * (arity - len(words)))
                self.assertEqual(verdict == b"OK", b"no_auth" in flags, (category, name))


if __name__ == "__main__":
    unittest.main()
