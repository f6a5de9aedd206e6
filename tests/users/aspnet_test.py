"""Replays the commands that ASP.NET Core's Redis libraries send, because neither Debian nor npm
packages those libraries."""

import secrets
import typing

from clusters import Node
from growing import USERS, GrowingCase
from resp import Connection

KEY_RING = "DataProtection-Keys"
STORE = """redis.call('HSET', KEYS[1], 'absexp', -1, 'sldexp', 12000000000, 'data', ARGV[1])
return redis.call('EXPIRE', KEYS[1], 1200)"""


class AspNetCase(GrowingCase):
    def setUp(self) -> None:
        super().setUp()
        self.set_rule("role", "master")
        self.client = self.multiplexer(self.entry)
        self.send = self.client.call

    def multiplexer(self, node: Node) -> Connection:
        """Sends the handshake with which StackExchange.Redis detects a standalone primary."""
        client = self.connect(node)
        client.call("CLIENT", "SETINFO", "lib-name", "SE.Redis-aspnet-DC")
        self.assertIn(b"\nrole:master\r", client.call("INFO", "replication"))
        self.assertIn(b"\nredis_mode:standalone\r", client.call("INFO", "server"))
        for question in (("SENTINEL", "MASTERS"), ("CLUSTER", "NODES")):
            self.assertRegex(client.raw(*question), b"^-ERR ")
        self.assertIsNone(client.call("GET", "__Booksleeve_TieBreak"))
        return client


class Sessions(AspNetCase):
    """Sessions in the distributed cache, and the keys of Data Protection, which sign cookies."""
    SESSIONS = "shop:*"

    def store(self, key: str, user: str) -> None:
        self.send("HMSET", key, "absexp", -1, "sldexp", 12_000_000_000, "data", user)
        self.send("EXPIRE", key, 1200)

    def log_in(self, user: str) -> str:
        key = f"shop:{secrets.token_hex()}"
        self.store(key, user)
        return key

    def user_of(self, key: str) -> str | None:
        _, sliding, data = self.send("HMGET", key, "absexp", "sldexp", "data")
        if sliding is not None:
            self.assertEqual(self.send("EXPIRE", key, 1200), 1)
        return data and data.decode()

    def log_out(self, key: str) -> None:
        self.assertEqual(self.send("UNLINK", key), 1)

    def test_aspnet_logins_survive_resharding_and_failover(self) -> None:
        self.send("RPUSH", KEY_RING, "<key/>")
        self.check_logins_outlast_growth_and_failover()
        for node in self.nodes:
            self.assertEqual(self.multiplexer(node).call("LRANGE", KEY_RING, 0, -1), [b"<key/>"])


class SessionsByScript(Sessions):
    """Older versions of the cache write with a script, which the client loads once."""

    def setUp(self) -> None:
        super().setUp()
        self.script = self.send("SCRIPT", "LOAD", STORE)

    def store(self, key: str, user: str) -> None:
        self.assertEqual(self.send("EVALSHA", self.script, 1, key, user), 1)


class IdentityServerGrants(AspNetCase):
    """Contrib.RedisStore keeps each grant in a key, and lists it in four sets."""
    SESSIONS = "grant:*"

    @staticmethod
    def sets_of(user: str) -> list[str]:
        return [user, f"{user}:shop", f"{user}:shop:refresh_token", f"{user}:shop:sid"]

    def commit(self, *commands: tuple[str | bytes | int, ...]) -> list[typing.Any]:
        for words in (("MULTI",), *commands, ("EXEC",)):
            self.client.send(*words)
        replies = [self.client.read() for _ in range(len(commands) + 2)]
        self.assertIsInstance(replies[-1], list, replies)
        return replies[-1]

    def log_in(self, user: str) -> str:
        grant, sets = f"grant:{secrets.token_hex()}", self.sets_of(user)
        self.assertEqual(self.commit(("SETEX", grant, 3600, user),
                                     *(("SADD", each, grant) for each in sets),
                                     *(("EXPIRE", each, 3600) for each in sets)), [b"OK"] + [1] * 8)
        return grant

    def user_of(self, grant: str) -> str | None:
        user = self.send("GET", grant)
        return user and user.decode()

    def log_out(self, grant: str) -> None:
        sets = self.sets_of(self.user_of(grant))
        self.assertEqual(self.commit(("UNLINK", grant), *(("SREM", each, grant) for each in sets)),
                         [1] * 5)

    def test_identityserver_grants_survive_resharding_and_failover_until_revoked(self) -> None:
        self.set_rule("multi", "split")
        self.check_logins_outlast_growth_and_failover()

        user = USERS[0]
        for _ in range(23):
            self.log_in(user)
        grants = self.send("SMEMBERS", user)
        self.assertEqual(self.send("MGET", *grants), [user.encode()] * 24)
        self.assertEqual(self.commit(("UNLINK", *grants, user),
                                     *(("SREM", each, *grants) for each in self.sets_of(user))),
                         [25, 0, 24, 24, 24])
        self.assertEqual(self.send("EXISTS", *grants, *self.sets_of(user)), 0)
