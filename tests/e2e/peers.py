"""Redis 8 and Valkey 9 as peers: to start them, to write to them, and to read all they hold.

CLOAKROOM_PEERS names folders, with colons between them. Each may have a redis-server and a
valkey-server.
"""

import os
import pathlib
import random
import tempfile
import typing

import servers
from holdings import value_of
from resp import Connection, ReplyError, send_all

DATABASES = (0, 3)
FAR_MS = 4102444800000
LONG_S = 2_000_000_000
SOON = "0.002"  # the timeout of blocking commands
# Keys with this prefix get unsupported commands, so a copy may have to skip them.
DOUBTFUL = b"doubtful:"

Command = tuple[typing.Any, ...]
Contents = dict[str, list[typing.Any]]


def programs() -> list[pathlib.Path]:
    found = []
    for folder in filter(None, os.environ.get("CLOAKROOM_PEERS", "").split(":")):
        of_folder = [path for name in ("redis-server", "valkey-server")
                     if (path := pathlib.Path(folder).resolve() / name).exists()]
        if not of_folder:
            raise FileNotFoundError(f"CLOAKROOM_PEERS: {folder} has no server")
        # Valkey installs a link named redis-server, which must not be taken for Redis.
        found += {path.resolve(): path for path in of_folder}.values()
    return found


def start(program: pathlib.Path, *arguments: str) -> servers.Server:
    folder = tempfile.mkdtemp(prefix="peer-test-")
    port = servers.free_port()
    return servers.Server([str(program), "--port", str(port), "--bind", "127.0.0.1", "--save", "",
                           "--repl-diskless-sync-delay", "0", "--hz", "100", *arguments],
                          port, folder, True)


def contents(client: Connection) -> Contents:
    """{"db key": [type, deadline, value]} of Cloakroom's types, in a form that JSON keeps.
    A field of a hash is [name, value, deadline]."""
    found: Contents = {}
    for db in DATABASES:
        client.call("SELECT", db)
        keys = client.call("KEYS", "*")
        asked = ("TYPE", "PEXPIRETIME", "GET", "SMEMBERS", "HGETALL")
        replies = send_all(client, [(name, key) for key in keys for name in asked])
        for i, key in enumerate(keys):
            kind, deadline, text, members, flat = replies[5 * i:5 * i + 5]
            value: typing.Any = None
            if kind == b"string" and isinstance(text, bytes):
                value = text.decode("latin-1")
            elif kind == b"set" and members:
                value = sorted(member.decode() for member in members)
            elif kind == b"hash" and flat:
                ends = client.call("HPEXPIRETIME", key, "FIELDS", len(flat) // 2, *flat[::2])
                value = sorted([name.decode(), text.decode(), end]
                               for name, text, end in zip(flat[::2], flat[1::2], ends))
            elif kind == b"list":
                value = [each.decode("latin-1") for each in client.call("LRANGE", key, 0, -1)]
            elif kind == b"zset":
                value = [[member.decode(), score] for member, score in value_of(client, kind, key)]
            if value not in (None, []):
                found[f"{db} {key.decode()}"] = [kind.decode(), deadline, value]
    return found


def near(one: typing.Any, other: typing.Any, slack_ms: int) -> bool:
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(near(a, b, slack_ms) for a, b in zip(one, other))
    if isinstance(one, int) and isinstance(other, int):
        return abs(one - other) <= slack_ms
    return bool(one == other)


def differences(source: Contents, copy: Contents, slack_ms: int = 0) -> dict[str, typing.Any]:
    """Returns the keys that differ in the copy. Only DOUBTFUL keys may be missing, unless they are
    hashes or sets."""
    return {key: (source.get(key), copy.get(key)) for key in source.keys() | copy.keys()
            if not near(source.get(key), copy.get(key), slack_ms) and
            not (DOUBTFUL.decode() in key and key not in copy and
                 source[key][0] not in ("hash", "set"))}


class Load:
    """Random commands of Redis 8 and Valkey 9. A server that lacks one answers with an error."""

    def __init__(self, seed: int, other_types: bool = False, expires: bool = True) -> None:
        self.rng = random.Random(seed)
        self.other_types = other_types
        self.expires = expires  # whether some deadlines are within milliseconds
        self.prefix = b""

    def key(self, kind: str = "") -> bytes:
        """Returns a random key name, usually one reserved for the type `kind`."""
        if not kind or self.rng.random() < 0.15:
            kind = self.rng.choice("shtlzo")
        return self.prefix + b"%s%d" % (kind.encode(), self.rng.randrange(4))

    def one(self, *choices: typing.Any) -> typing.Any:
        return self.rng.choice(choices)

    def value(self) -> typing.Any:
        return self.one(1, 2, "a", "EX", "x" * 70)

    def millis(self) -> int:
        short = self.expires and self.rng.random() < 0.3
        return self.rng.randrange(1, 20) if short else LONG_S * 1000 + self.rng.randrange(9)

    def instant(self) -> int:
        return 1 if self.rng.random() < 0.1 else FAR_MS + self.rng.randrange(9)

    def expiry(self, *others: Command) -> Command:
        return self.one((), ("EX", LONG_S), ("PX", self.millis()), ("EXAT", FAR_MS // 1000),
                        ("PXAT", self.instant()), *others)

    def fields(self, values: bool = False) -> Command:
        names = self.rng.sample("fghij", self.rng.randint(1, 3))
        words = [word for name in names for word in ((name, self.value()) if values else (name,))]
        return ("FIELDS", len(names), *words)

    def of_strings(self) -> Command:
        key, key2, value = self.key("s"), self.key("s"), self.value()
        digest = "65cd25028f98f158"  # the DIGEST of the string "1"
        compared = self.one(("IFEQ", self.value()), ("IFNE", self.value()), ("IFDEQ", digest),
                            ("IFDNE", digest))
        exists = self.one((), ("NX",), ("XX",))
        expiry = self.expiry(("KEEPTTL",), ("KEEPTTL",))
        return self.one(
            ("SET", key, value, *exists, *expiry), ("SET", key, value, *compared, *expiry),
            ("SET", key, value, *expiry, *self.one(compared, exists), "GET"),
            ("MSETEX", 2, key, value, key2, self.value(), *exists, *expiry),
            ("DELEX", key, *self.one((), compared)), ("DELIFEQ", key, value), ("DIGEST", key),
            ("MSET", key, value, key2, value), ("APPEND", key, 1), ("INCRBYFLOAT", key, "0.5"),
            ("GETEX", key, *self.expiry(("PERSIST",))), ("GETDEL", key), ("SETBIT", key, 6, 1))

    def of_hashes(self) -> Command:
        key, field = self.key("h"), self.one(*"fghij")
        rule = self.one((), (), ("NX",), ("XX",), ("GT",), ("LT",), ("XX", "GT"))
        exists = self.one((), (), ("FNX",), ("FXX",), ("NX",), ("XX", "FXX"))
        expiry = self.expiry(("KEEPTTL",))
        return self.one(
            ("HSET", key, *self.fields(True)[2:]), ("HSETNX", key, field, self.value()),
            ("HSETEX", key, *exists, *expiry, *self.fields(True)),
            ("HSETEX", key, *self.fields(True), *expiry, *exists),
            ("HPEXPIRE", key, self.millis(), *rule, *self.fields()),
            ("HPEXPIREAT", key, self.instant(), *self.fields(), *rule),
            ("HEXPIREAT", key, FAR_MS // 1000, *rule, *self.fields()),
            ("HGETEX", key, *self.expiry(("PERSIST",)), *self.fields()),
            ("HPERSIST", key, *self.fields()), ("HGETDEL", key, *self.fields()),
            ("HDEL", key, field), ("HINCRBY", key, field, 2), ("HINCRBYFLOAT", key, field, "0.5"))

    def of_lists(self) -> Command:
        key, key2, value, count = self.key("l"), self.key("l"), self.value(), self.one(1, 2)
        end, end2 = self.one("LEFT", "RIGHT"), self.one("LEFT", "RIGHT")
        # If SORT reads a hash field that has just expired, even Valkey's own replicas diverge.
        pattern = b"s*" if self.expires else b"h*->f"
        blocking = self.one((f"B{end[0]}POP", key, key2, SOON), ("BRPOPLPUSH", key, key2, SOON),
                            ("BLMOVE", key, key2, end, end2, SOON), ("BLMPOP", SOON, 1, key, end))
        return self.one(
            *[(end[0] + "PUSH", key, value, *range(self.one(1, 2, 3, 150)))] * 3, blocking,
            (end[0] + "PUSHX", key, value), (end[0] + "POP", key, count), ("LSET", key, -1, value),
            ("LMPOP", 2, key, key2, end, "COUNT", count), ("LINSERT", key, "AFTER", 1, value),
            ("LREM", key, self.one(0, 1, -1), value), ("LTRIM", key, count, -count),
            ("LMOVE", key, key2, end, end2), ("RPOPLPUSH", key, key2),
            ("SORT", self.key(self.one(*"ltz")), "ALPHA", "DESC", "STORE", self.key()),
            ("SORT", key, "BY", "store", "GET", self.prefix + pattern, "STORE", key2))

    def of_sorted_sets(self) -> Command:
        key, key2, member, edge = self.key("z"), self.key("z"), self.value(), self.one("MIN", "MAX")
        score = self.one(1, 2, "0.1", "-inf", "1e300")
        blocking = self.one(("BZPOP" + edge, key, key2, SOON), ("BZMPOP", SOON, 1, key, edge))
        combined = (2, key2, self.key(self.one(*"tz")))
        lex = self.prefix + b"lex"  # lexicographic ranges need equal scores
        return self.one(
            *[("ZADD", key, score, member, *range(self.one(2, 4, 6, 300)))] * 3, blocking,
            ("ZADD", key, self.one("NX", "XX", "GT", "LT", "INCR"), score, member),
            ("ZINCRBY", key, score, member), ("ZREM", key, member), ("ZPOP" + edge, key, 2),
            ("ZMPOP", 2, key, key2, edge, "COUNT", 2), ("ZREMRANGEBYRANK", key, 1, 2),
            ("ZREMRANGEBYSCORE", key, "(0", score), ("ZDIFFSTORE", key, *combined),
            (self.one("ZUNIONSTORE", "ZINTERSTORE"), self.key(), *combined, "WEIGHTS", 2, score,
             "AGGREGATE", self.one("SUM", edge, "COUNT")),
            ("ZRANGESTORE", key, key2, score, 0, "BYSCORE", "REV"),
            self.one(("ZADD", lex, 0, member, 0, "b"), ("ZREMRANGEBYLEX", lex, "(1", "[a")))

    def of_keys(self) -> Command:
        key, key2, members = self.key(), self.key(), self.key("t")
        rule = self.one((), (), ("NX",), ("XX",), ("GT",), ("LT",))
        return self.one(
            ("PEXPIRE", key, self.millis(), *rule), ("PEXPIREAT", key, self.instant(), *rule),
            ("PERSIST", key), ("UNLINK", key), (self.one("RENAME", "RENAMENX"), key, key2),
            ("COPY", key, key2, "DB", self.one(*DATABASES), "REPLACE"),
            ("MOVE", key, self.one(*DATABASES)), ("SELECT", self.one(*DATABASES)),
            ("SADD", members, self.value(), self.value()), ("SPOP", members, 2),
            ("SUNIONSTORE", key, members, self.key("t")),
            ("INCREX", self.key("s"), "BYINT", 2, *self.expiry(("PERSIST",))),
            ("BITOP", self.one("OR", "DIFF"), key, self.key("s"), self.key("s")),
            ("EVAL", "local dump = redis.call('DUMP', KEYS[1]) return dump and "
             "redis.call('RESTORE', KEYS[2], ARGV[1], dump, 'REPLACE')", 2, key, key2,
             self.one(0, self.millis())))

    def of_other_types(self) -> Command:
        key, any_key = self.key("o"), self.key()
        commands = [
            ("XADD", key, "*", "f", "v"), ("XGROUP", "CREATE", key, "g", 0),
            ("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"),
            ("ARSET", key, 5, "a"), ("VADD", key, "VALUES", 2, 1, 2, "e")]
        if self.prefix == DOUBTFUL:
            commands += [("GEOADD", key, 1, 1, "store"), ("GEOADD", self.key("z"), 1, 1, "store"),
                         ("GEORADIUSBYMEMBER", key, "store", 1, "km", "STORE", any_key),
                         ("ARDEL", key, 5), ("PFADD", any_key, "a"),
                         ("PFMERGE", self.key("s"), any_key)]
        return self.one(*commands)

    def command(self) -> Command:
        self.prefix = self.one(b"", DOUBTFUL) if self.other_types else b""
        if self.rng.random() < 0.002:
            return self.one(("FLUSHDB",), ("SWAPDB", *DATABASES))
        families = [self.of_strings, self.of_hashes, self.of_lists, self.of_sorted_sets,
                    self.of_keys]
        return self.one(*families, *[self.of_other_types] * self.other_types)()

    def write(self, client: Connection, count: int) -> None:
        """Sends about `count` commands, some of them in transactions."""
        for _ in range(count // 20):
            commands = [self.command() for _ in range(20)]
            if self.rng.random() < 0.2:
                commands[5:8] = [("MULTI",), *commands[5:8], ("EXEC",)]
            send_all(client, commands)


def fill_rare_forms(client: Connection) -> None:
    """Stores the forms of streams and arrays that a random load does not reach."""
    replies = send_all(client, [
        *(("XADD", "stream", f"{i}-1", "f", "v") for i in range(1, 6)),
        ("XGROUP", "CREATE", "stream", "g", 0), ("XGROUP", "CREATE", "stream", "idle", "$"),
        ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"),
        ("XNACK", "stream", "g", "FAIL", "IDS", 2, "1-1", "2-1"),
        *(("XADD", "stream", "IDMP", f"producer {i % 2}", i, "*", "f", "v") for i in range(3)),
        ("ARSET", "array", 0, "short", 7, "3.5", "x" * 50), ("ARSET", "array", 100_000, "far"),
        ("ARINSERT", "array", "at the cursor")])
    assert not isinstance(replies[0], ReplyError), replies[0]
