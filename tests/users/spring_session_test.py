"""The commands of Spring Session 4.1, sent by the test in the order in which its two repositories
for Redis send them. The library itself is packaged neither in Debian nor in npm."""

import time
import uuid

from growing import USERS, GrowingCase
from resp import Connection, ReplyError

IDLE_MS = 1_800_000
GRACE_MS = 300_000  # the indexed repository keeps an ended session so long, for its listeners
USER = b"sessionAttr:SPRING_SECURITY_CONTEXT"


def key(session: str) -> str:
    return f"spring:session:sessions:{session}"


def shadow(session: str) -> str:
    """The empty key whose end is the event of the session's end."""
    return key(f"expires:{session}")


def index(user: str) -> str:
    return f"spring:session:index:PRINCIPAL_NAME_INDEX_NAME:{user}"


class SpringCase(GrowingCase):
    SESSIONS = key("*")

    def setUp(self) -> None:
        super().setUp()
        self.send = self.lettuce().call

    def lettuce(self) -> Connection:
        connection = self.connect(self.entry)
        self.assertEqual(connection.call("HELLO", 3)[b"mode"], b"standalone")
        connection.call("CLIENT", "SETINFO", "lib-name", "Lettuce")
        return connection

    def user_of(self, session: str) -> str | None:
        fields = self.send("HGETALL", key(session))
        if not fields or fields[b"maxInactiveInterval"] == b"0":
            return None
        self.assertEqual(fields[b"sessionAttr:cart"], b"3")
        return fields[USER].decode()


class DefaultRepository(SpringCase):
    def save(self, session: str, *fields: str | bytes | int) -> None:
        self.send("HMSET", key(session), *fields)
        self.assertEqual(self.send("PEXPIREAT", key(session), int(time.time() * 1000) + IDLE_MS), 1)

    def log_in(self, user: str) -> str:
        visitor, session = str(uuid.uuid4()), str(uuid.uuid4())
        self.save(visitor, "maxInactiveInterval", 1800, "sessionAttr:cart", 3)
        self.assertEqual(self.send("EXISTS", key(visitor)), 1)
        self.send("RENAME", key(visitor), key(session))
        self.save(session, USER, user)
        self.assertIsNone(self.user_of(visitor))
        return session

    def log_out(self, session: str) -> None:
        self.assertEqual(self.send("DEL", key(session)), 1)

    def test_logins_outlast_growth_and_failover(self) -> None:
        self.check_logins_outlast_growth_and_failover()


class IndexedRepository(SpringCase):
    """All its sessions are due in one minute, whose set is `DUE`."""
    DUE = "spring:session:expirations:1800000000000"

    def setUp(self) -> None:
        super().setUp()
        letters = self.send("CONFIG", "GET", "notify-keyspace-events")[b"notify-keyspace-events"]
        self.send("CONFIG", "SET", "notify-keyspace-events", letters + b"Egx")
        self.listener = self.lettuce()
        self.listener.call("SUBSCRIBE", "__keyevent@0__:del")
        self.listener.call("SUBSCRIBE", "__keyevent@0__:expired")
        self.listener.call("PSUBSCRIBE", "spring:session:event:0:created:*")

    def hear(self) -> tuple[str, str]:
        """The channel and the text of the next message."""
        channel, text = self.listener.read()[-2:]
        return channel.decode(), text.decode()

    def hear_of_keys(self, count: int) -> list[tuple[str, str]]:
        """The next events about keys of sessions. Spring ignores those about its sets."""
        heard: list[tuple[str, str]] = []
        while len(heard) < count:
            channel, text = self.hear()
            if text.startswith(key("")) or not channel.startswith("__keyevent"):
                heard.append((channel, text))
        return heard

    def prolong(self, session: str, idle_ms: int) -> None:
        if idle_ms == 0:
            self.send("DEL", shadow(session))
        else:
            self.send("APPEND", shadow(session), "")
            self.send("PEXPIRE", shadow(session), idle_ms)
        self.send("PEXPIRE", key(session), idle_ms + GRACE_MS)
        self.send("PEXPIRE", self.DUE, idle_ms + GRACE_MS)
        self.send("SADD", self.DUE, f"expires:{session}")

    def log_in(self, user: str) -> str:
        visitor, session = str(uuid.uuid4()), str(uuid.uuid4())
        created = f"spring:session:event:0:created:{visitor}"
        self.send("HMSET", key(visitor), "maxInactiveInterval", 1800, "sessionAttr:cart", 3)
        self.send("PUBLISH", created, "the fields")
        self.prolong(visitor, IDLE_MS)
        self.assertEqual(self.hear_of_keys(1), [(created, "the fields")])

        self.send("RENAME", key(visitor), key(session))
        self.send("RENAME", shadow(visitor), shadow(session))
        self.assertGreater(self.send("PTTL", shadow(session)), IDLE_MS - GRACE_MS)
        # A second request of the visitor does the same. Spring forgives only this error.
        with self.assertRaisesRegex(ReplyError, "^ERR no such key"):
            self.send("RENAME", key(visitor), key(str(uuid.uuid4())))
        self.send("HMSET", key(session), USER, user)
        self.send("SADD", index(user), session)
        self.prolong(session, IDLE_MS)
        return session

    def log_out(self, session: str) -> None:
        user = self.user_of(session)
        self.assertEqual(self.send("SMEMBERS", index(user)), [session.encode()])
        self.send("SREM", index(user), session)
        self.send("SREM", self.DUE, f"expires:{session}")
        self.send("DEL", shadow(session))
        self.send("HMSET", key(session), "maxInactiveInterval", 0)
        self.prolong(session, 0)
        self.assertEqual(self.hear_of_keys(1), [("__keyevent@0__:del", shadow(session))])

    def test_logins_and_their_events_outlast_growth_and_failover(self) -> None:
        """Each event must be the next one heard: none comes twice, and a RENAME is no logout."""
        self.check_logins_outlast_growth_and_failover()
        sessions = [self.log_in(user) for user in USERS]
        for session in sessions:
            self.prolong(session, 1)
        self.assertCountEqual(self.hear_of_keys(len(sessions)),
                              [("__keyevent@0__:expired", shadow(each)) for each in sessions])
        # The listener reads whose session has ended.
        self.assertEqual([self.user_of(session) for session in sessions], USERS)
