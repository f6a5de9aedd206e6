#!/usr/bin/env python3
"""Sends the same seeded random commands to cloakroom-server and to redis-server and compares the
replies byte for byte. Prints how often each option of each command was sent. Then users with random
rights send such commands: see rights.py.

  differential_test.py [--seed N] [--rounds N] [--times N] [--keep-going]

CLOAKROOM_TEST_SEEDS multiplies the rounds. A failure prints its seed and the commands before it.
"""

import argparse
import collections
import functools
import os
import random
import re
import sys
import time
import unittest

import servers
from grammar import EVERY_KEY, KEYS, Generator
from isolation import SKIPPED
from resp import ReplyError, decode, encode
from rights import Rights

USERS = 8  # with random rights, for each round

# Replies in any order: those of UNORDERED always, those of the other set only if the value is a
# hash table.
UNORDERED = {"SINTER", "SUNION", "SDIFF", "KEYS"}
UNORDERED_TABLES = {"SMEMBERS", "HKEYS", "HVALS", "HGETALL"}
# Replies that are drawn at random: their shape and origin are compared, then both made equal again.
DRAWN = {"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "RANDOMKEY"}
SCANS = {"SCAN", "SSCAN", "HSCAN", "ZSCAN"}
# Integers that say how much time is left. They may differ by the time between the two replies.
CLOCKS = {"TTL": 60, "PTTL": 60_000, "EXPIRETIME": 60, "PEXPIRETIME": 60_000}
SHAPE_ONLY = {"TIME", "ROLE"}  # ROLE tells the offset in the log, which is each server's own
# What reads a whole value of each type, with the words behind the key.
READS = {b"string": [b"GET"], b"hash": [b"HGETALL"], b"set": [b"SMEMBERS"],
         b"list": [b"LRANGE", 0, -1], b"zset": [b"ZRANGE", 0, -1, b"WITHSCORES"],
         b"stream": [b"XRANGE", b"-", b"+"]}
# What is tried on a large list and on a large sorted set, before others shrink them.
OF_LARGE = {"l": set("LPUSH RPUSH LPOP RPOP LINDEX LSET LINSERT LREM LPOS LMOVE".split()),
            "z": set("ZADD ZINCRBY ZREM ZRANK ZREVRANK ZCOUNT ZPOPMIN ZPOPMAX".split())}
# What may differ in the replies about consumer groups: times, the fields that Redis 7.2 has added,
# and the counters that Redis 7.4 has corrected. stream_groups_test.cc checks these.
OF_GROUPS = [(rb"(\n(?:idle|seen-time|entries-read|lag)\r\n)\S+", rb"\1:0"),
             (rb"(\n\d+-\d+\r\n(?:\$\d+\r\n.*\r\n)?):\d+(?=\r\n:)", rb"\1:0"),
             (rb"\$\d+\r\n(?:inactive|active-time)\r\n\S+\r\n", b""),
             (rb"[*%]\d+(?=\r\n\$4\r\nname\r\n.*\n.*\n\$\d\r\n(?:pending|seen-time))", b"*0")]
GROUP_COMMANDS = set("XGROUP XREADGROUP XACK XPENDING XCLAIM XAUTOCLAIM XINFO XDEL XADD".split())


class Mismatch(Exception):
    pass


class Pair:
    """One client at each server, told the same things."""

    def __init__(self, ours, theirs, protocol):
        self.both = (ours.connect(), theirs.connect())
        self.protocol = protocol
        if protocol == 3:
            for connection in self.both:
                connection.call("HELLO", 3)

    def raw(self, *words):
        return self.pipeline([words])[0]

    def pipeline(self, commands):
        """Both replies to each command."""
        request = b"".join(map(encode, commands))
        ours, theirs = self.both
        ours.send_bytes(request)
        theirs.send_bytes(request)
        replies = []
        for _ in commands:
            model = theirs.read_raw()
            if ours.buffer.startswith(model, ours.at):  # saves parsing it again
                ours.at += len(model)
                replies.append((model, model))
            else:
                replies.append((ours.read_raw(), model))
        return replies

    def call(self, *words):
        return tuple(decode(reply) for reply in self.raw(*words))

    def close(self):
        for connection in self.both:
            connection.close()


def name_of(words):
    return words[0].decode("latin-1").upper()


def pairs_of(items):
    return sorted(zip(items[::2], items[1::2]))


def normal(words, reply, is_table):
    """The reply in a form that must be equal."""
    name = name_of(words)
    # The tree of a stream is each server's own, and Redis 7.2 has reworded an error of XREAD.
    reply = re.sub(rb"(radix-tree-\w+\r\n:)\d+", rb"\g<1>0", reply)
    reply = re.sub(rb"Unbalanced \S+ (list .* or )'[$>]'", rb"Unbalanced \1", reply)
    # Unlike Redis, Cloakroom names an unknown command that a script calls.
    reply = re.sub(rb"(called from script): '[^']*'", rb"\1", reply)
    value = decode(reply)
    if isinstance(value, ReplyError):
        return reply
    for pattern, replacement in OF_GROUPS if name in ("XINFO", "XPENDING", "EXEC") else ():
        reply = re.sub(pattern, replacement, reply)
    if name in UNORDERED or (name in UNORDERED_TABLES and is_table):
        head = reply[:reply.index(b"\r\n")]
        if isinstance(value, dict):
            return head, sorted(value.items())
        return head, pairs_of(value) if name == "HGETALL" else sorted(value)
    if name in CLOCKS and isinstance(value, int) and value > 0:
        return "time"
    if name == "OBJECT" and words[1].upper() in (b"IDLETIME", b"REFCOUNT") and isinstance(
            value, int):
        return "a number of each server's own"  # REFCOUNT: small integers are shared in Redis
    if name == "MEMORY":
        return "bytes"  # or nil: Redis still weighs a key that has expired
    if name in SHAPE_ONLY:
        return type(value), len(value)
    if name == "HELLO":
        return re.sub(rb"\r\nid\r\n:\d+|\r\nversion\r\n\$\d+\r\n[\d.]+", b"", reply)
    return reply


def compare(words, ours, theirs, is_table=False):
    if ours == theirs:
        return
    name = name_of(words)
    a, b = normal(words, ours, is_table), normal(words, theirs, is_table)
    if a != b:
        raise Mismatch(f"{words}\n  ours   {ours!r}\n  theirs {theirs!r}")
    # A deadline is kept in 48 bits of milliseconds: what lies beyond the year 10889 is that year.
    milliseconds = decode(theirs) * 60_000 // CLOCKS[name] if a == "time" else 0
    if milliseconds < 1 << 47 and a == "time" and abs(decode(ours) - decode(theirs)) > CLOCKS[name]:
        raise Mismatch(f"{words}\n  ours   {ours!r}\n  theirs {theirs!r} (too far apart)")


def in_pairs(reply):
    """Names with their values, which RESP2 and RESP3 give in three shapes."""
    if isinstance(reply, dict):
        return list(reply.items())
    return reply if isinstance(reply[0], list) else list(zip(reply[::2], reply[1::2]))


def read_whole(pair, key, kind):
    """Compares two values. Returns that of redis-server."""
    words = [READS[kind][0], key, *READS[kind][1:]]
    replies = pair.raw(*words)
    compare(words, *replies, True)
    return replies[1]


def drawn(pair, words):
    """SPOP and its like: the drawn must stand in the value, and be as many as Redis draws."""
    name = name_of(words)
    key = words[1] if len(words) > 1 else b""
    if name == "RANDOMKEY":
        replies = pair.raw(*words)
        values = [decode(reply) for reply in replies]
        if isinstance(values[0], bytes) and isinstance(values[1], bytes):
            if any(decode(c.raw("EXISTS", v)) != 1 for c, v in zip(pair.both, values)):
                raise Mismatch(f"{words}: no such key: {values}")
            return
        compare(words, *replies)
        return
    kind = {"H": b"hash", "S": b"set", "Z": b"zset"}[name[0]]
    before = decode(read_whole(pair, key, kind))
    replies = pair.raw(*words)
    ours, theirs = (decode(reply) for reply in replies)
    if any(isinstance(reply, ReplyError) or reply in (None, []) for reply in (ours, theirs)):
        compare(words, *replies)
        return
    if type(ours) is not type(theirs):
        raise Mismatch(f"{words}\n  ours   {replies[0]!r}\n  theirs {replies[1]!r}")
    if isinstance(ours, bytes):
        ours, theirs = [ours], [theirs]
    if len(ours) != len(theirs):
        raise Mismatch(f"{words}: {len(ours)} drawn, Redis {len(theirs)}")
    if kind != b"set":
        before = dict(in_pairs(before))
    if len(words) > 3:
        bad = [each for each in in_pairs(ours) if before.get(each[0]) != each[1]]
        ours = [each[0] for each in in_pairs(ours)]
    else:
        bad = [member for member in ours if member not in before]
    if bad:
        raise Mismatch(f"{words}: drew {bad}, which is not there")
    distinct = len(words) > 2 and int(words[2]) > 0
    if distinct and len(set(ours)) != len(ours):
        raise Mismatch(f"{words}: drew one twice: {ours}")
    if name == "SPOP":
        members = list(set(ours) | set(theirs))
        pair.raw("SREM", key, *members)


def scanned(pair, words):
    """A whole iteration at each server must give the same elements."""
    at = 1 if name_of(words) == "SCAN" else 2
    first = pair.raw(*words)
    values = [decode(reply) for reply in first]
    if any(isinstance(value, ReplyError) for value in values):
        compare(words, *first)
        return
    if words[at] != b"0":
        return  # somebody's made-up cursor: that both accept it is all there is to say
    found = []
    for connection, value in zip(pair.both, values):
        items = list(value[1])
        steps = 0
        while value[0] != b"0":
            value = connection.call(*words[:at], value[0], *words[at + 1:])
            items += value[1]
            steps += 1
            if steps > 100_000 or int(value[0]) >= 1 << 53 and connection is pair.both[0]:
                raise Mismatch(f"{words}: a scan that does not end, or a cursor beyond 2^53")
        found.append(pairs_of(items) if name_of(words) in ("HSCAN", "ZSCAN") else sorted(items))
    # A scan may repeat an element; ours and Redis's must cover the same ones.
    if sorted(set(found[0])) != sorted(set(found[1])):
        raise Mismatch(f"{words}\n  ours   {found[0]!r}\n  theirs {found[1]!r}")


def dumped(pair, words):
    """Payloads may differ in how they are packed: each server must restore the other's."""
    replies = pair.raw(*words)
    payloads = [decode(reply) for reply in replies]
    if not all(isinstance(payload, bytes) for payload in payloads):
        compare(words, *replies)
        return
    copy = b"restored"
    for connection, payload in zip(pair.both, reversed(payloads)):
        connection.call("RESTORE", copy, 0, payload)
    for check in ([b"TYPE", copy], [b"OBJECT", b"ENCODING", copy]):
        compare(check, *pair.raw(*check))
    read_whole(pair, copy, pair.call("TYPE", copy)[1])
    pair.raw("DEL", copy)


def counted(pair, words):
    """DBSIZE counts what has expired until it is swept: both must come to agree by themselves."""
    replies = pair.raw(*words)
    waited_until = time.monotonic() + 30
    while replies[0] != replies[1] and time.monotonic() < waited_until:
        replies = pair.raw(*words)
    compare(words, *replies)


def bits_written(pair, words):
    """A write that changes no bit makes Redis's string raw. Here it leaves no trace."""
    compare(words, *pair.raw(*words))
    if len(words) > 1 and pair.call("OBJECT", "ENCODING", words[1]) in (
            (b"int", b"raw"), (b"embstr", b"raw")):
        pair.raw("APPEND", words[1], "")


def sorted_(pair, words):
    """BY without a * leaves the members of a set in any order, unless they are stored.
    Redis makes a skiplist of a sorted set that it sorts. Here a read leaves no trace."""
    # Redis's SORT fails on an ERANGE that an earlier command, or making the skiplist, has left in
    # errno. ZADD clears it.
    pair.raw("SORT", *words[1:2], "BY", "nosort", "LIMIT", 0, 0)
    pair.raw("ZADD", "none", "XX", 1, 1)
    replies = pair.raw(*words)
    kind = pair.call("TYPE", words[1])[1] if len(words) > 1 else None
    if kind == b"zset":
        pair.raw("ZUNIONSTORE", words[1], 1, words[1])
    is_unsorted = any(word.upper() == b"BY" and b"*" not in pattern
                      for word, pattern in zip(words, words[1:]))
    if is_unsorted and replies[1][:1] == b"*" and kind == b"set":
        replies = [b"+%s\r\n" % reply.partition(b"\r")[0] for reply in replies]  # their lengths
    compare(words, *replies)


def stream_id_set(pair, words):
    """Since Redis 7.2, XSETID refuses an id below the greatest deleted one."""
    ours = pair.both[0].raw(*words)
    if b"smaller than current max_deleted_entry_id" not in ours:
        compare(words, ours, pair.both[1].raw(*words))
        return
    deleted = dict(in_pairs(pair.call("XINFO", "STREAM", words[1])[1]))[b"max-deleted-entry-id"]
    given, least = ([*map(int, re.findall(rb"\d+", each)), 0][:2] for each in (words[2], deleted))
    if given >= least:
        raise Mismatch(f"{words}: refused, but the greatest deleted id is {deleted}")


def consumed(pair, words):
    """Since Redis 7.2, a command creates its consumer even if it finds nothing."""
    ours, theirs = pair.raw(*words)
    compare(words, ours, theirs)
    for key in set(words) & set(EVERY_KEY):
        groups = decode(pair.both[0].raw("XINFO", "GROUPS", key))
        for group in [] if isinstance(groups, ReplyError) else groups:
            name = dict(in_pairs(group))[b"name"]
            for consumer in pair.both[0].call("XINFO", "CONSUMERS", key, name):
                if (created := dict(in_pairs(consumer))[b"name"]) in words:
                    pair.both[1].call("XGROUP", "CREATECONSUMER", key, name, created)


def work_in_group(pair, generator, recent):
    """Sends many commands to one group that has pending entries."""
    key = generator.rng.choice(KEYS["e"])
    flush(pair, [[b"DEL", key], [b"XGROUP", b"CREATE", key, b"g", b"0", b"MKSTREAM"],
                 *([b"XADD", key, generator.newid(), b"f", b"v"] for _ in range(30)),
                 [b"XREADGROUP", b"GROUP", b"g", b"ana", b"COUNT", b"24", b"STREAMS", key, b">"]])
    for _ in range(40):
        words = [key if word in KEYS["e"] else word for word in generator.command(GROUP_COMMANDS)]
        recent.append(words)
        if name_of(words) in SPECIAL:
            SPECIAL[name_of(words)](pair, words)
        else:
            flush(pair, [words])
    flush(pair, [[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"]])


def expire_some(pair, generator):
    """Lets a few keys run out and waits, by the servers' own clocks, until they have."""
    now = max(int(seconds) * 1000 + int(us) // 1000 for seconds, us in pair.call("TIME"))
    pair.pipeline([["PEXPIREAT", generator.rng.choice(KEYS[kind]), now + 4] for kind in KEYS])
    time.sleep(0.005)  # saves asking all that time
    while min(int(s) * 1000 + int(us) // 1000 for s, us in pair.call("TIME")) <= now + 5:
        pass


def grow(pair, generator):
    """Takes a value of each type past the sizes where Redis changes their encoding."""
    rng = generator.rng
    count = rng.choice((120, 127, 128, 129, 200, 513))
    key = rng.choice(KEYS["h"])
    pair.raw("DEL", key)
    compare([b"HSET"], *pair.raw("HSET", key, *(w for i in range(count) for w in (f"f{i}", i))))
    key = rng.choice(KEYS["t"])
    pair.raw("DEL", key)
    compare([b"SADD"], *pair.raw("SADD", key, *range(rng.choice((500, 512, 513, 600)))))
    key = b"zeros"  # only a skiplist keeps the sign of a zero
    flush(pair, [[b"ZADD", key, b"-0", b"a", b"-0", b"b" * 65, b"-0", b"c"],
                 [b"ZMSCORE", key, b"a", b"c"], [b"ZRANGESTORE", key, key, 0, -1, b"REV"],
                 [b"ZPOPMIN", key, 3]])
    count = rng.choice((126, 127, 128, 129, 300, 300, 600, 4000))
    members = [b"%d" % number for number in rng.sample(range(count), count)]
    scored = [word for member in members for word in (b"%g" % (rng.randint(-40, 40) / 8), member)]
    for letter, kind, verb, words in (("l", b"list", b"RPUSH", members),
                                      ("z", b"zset", b"ZADD", scored)):
        key = rng.choice(KEYS[letter])
        changes = [generator.command(OF_LARGE[letter]) for _ in range(30)]
        flush(pair, [[b"DEL", key], [verb, key, *words],
                     *([change[0], key, *change[2:]] for change in changes),
                     [b"OBJECT", b"ENCODING", key]])
        read_whole(pair, key, kind)
    key = rng.choice(KEYS["e"])
    adds = [[b"XADD", key, generator.newid(), generator.field(), b"v"] for _ in members[:600]]
    changes = [generator.command({"XDEL", "XRANGE", "XREVRANGE"}) for _ in range(30)]
    flush(pair, [[b"DEL", key], *adds, *([change[0], key, *change[2:]] for change in changes)])


def transaction(pair, other, generator, recent):
    """WATCH, perhaps a write by somebody else, MULTI, a few commands, EXEC or DISCARD."""
    rng = generator.rng
    script = []
    watched = rng.choice(KEYS["s"])
    if rng.random() < 0.6:
        script.append((pair, [b"WATCH", watched]))
        if rng.random() < 0.4:
            script.append((other, [b"SET", watched, b"other"]))
    script.append((pair, [b"MULTI"]))
    for _ in range(rng.randrange(5)):
        words = generator.command()
        if name_of(words) in APART:
            continue
        script.append((pair, words))
    script.append((pair, [rng.choice((b"EXEC", b"EXEC", b"EXEC", b"DISCARD"))]))
    for who, words in script:
        recent.append((["another client"] if who is other else []) + words)
        compare(words, *who.raw(*words))


SPECIAL = {"DBSIZE": counted, "DUMP": dumped, **dict.fromkeys(DRAWN, drawn),
           **dict.fromkeys(SCANS, scanned), "SETBIT": bits_written, "BITFIELD": bits_written,
           "SORT": sorted_, "SORT_RO": sorted_, "XSETID": stream_id_set,
           **dict.fromkeys(("XREADGROUP", "XCLAIM", "XAUTOCLAIM"), consumed)}
# Commands whose replies cannot be compared inside another reply, or that change the connection.
APART = set(SPECIAL) | UNORDERED | UNORDERED_TABLES | set(CLOCKS) | SHAPE_ONLY | {
    "OBJECT", "MEMORY", "EXEC", "DISCARD", "FLUSHALL", "FLUSHDB", "SELECT", "HELLO", "CLIENT"}


def run_round(ours, theirs, seed, arguments, coverage, failures):
    rng = random.Random(seed)
    generator = Generator(rng)
    generator.coverage = coverage
    pair = Pair(ours, theirs, rng.choice((2, 3)))
    other = Pair(ours, theirs, 2)
    recent = collections.deque(maxlen=30)

    def failed(mismatch):
        failures.append(str(mismatch))
        if not arguments.keep_going:
            print(f"seed {seed}; the commands before:")
            for words in recent:
                print("  ", words)
            raise mismatch
        pair.raw("DISCARD")
        pair.raw("FLUSHALL")

    for connection in pair.both:
        connection.call("FLUSHALL")
        connection.call("SELECT", 0)
    for _ in range(60):
        lacking = generator.lacking(arguments.times) if rng.random() < 0.3 else None
        batch = []
        for _ in range(60):
            words = generator.command(lacking)
            name = name_of(words)
            recent.append(words)
            if name in SPECIAL:
                try:
                    flush(pair, batch)
                    SPECIAL[name](pair, words)
                except Mismatch as mismatch:
                    failed(mismatch)
                batch = []
                continue
            if name == "HELLO" and len(words) > 1 and words[1] in (b"2", b"3"):
                continue
            if name in UNORDERED_TABLES and len(words) == 2:
                batch.append([b"OBJECT", b"ENCODING", words[1]])
            batch.append(words)
        try:
            flush(pair, batch)
            dice = rng.random()
            if dice < 0.2:
                expire_some(pair, generator)
            elif dice < 0.3:
                grow(pair, generator)
            elif dice < 0.7:
                transaction(pair, other, generator, recent)
            elif dice < 0.8:
                work_in_group(pair, generator, recent)
        except Mismatch as mismatch:
            failed(mismatch)
    pair.close()
    other.close()


def run_users(ours, theirs, seed, verdicts):
    rng = random.Random(seed)
    admin = Pair(ours, theirs, rng.choice((2, 3)))
    admin.raw("FLUSHALL")
    admin.raw("ACL", "LOG", "RESET")
    recent = []
    rights = Rights(rng, admin, lambda: Pair(ours, theirs, rng.choice((2, 3))), compare,
                    APART - {"SELECT", "FLUSHDB"} | {"AUTH", "XREAD"}, recent)
    try:
        rights.run(USERS)
    except Mismatch:
        print(f"seed {seed}; the rules of the user, and the commands before:")
        for words in [each for each in recent[:-6] if each[1:2] == [b"SETUSER"]] + recent[-6:]:
            print("  ", words)
        raise
    verdicts.update(rights.counts)
    admin.close()


def flush(pair, batch):
    """Sends a pipeline to both and compares the replies in order."""
    is_table = False
    for words, (ours, theirs) in zip(batch, pair.pipeline(batch)):
        compare(words, ours, theirs, is_table)
        is_table = words[0] == b"OBJECT" and b"hashtable" in theirs


def print_coverage(coverage):
    print(f"{'command':<14} sent   by option")
    rows = collections.defaultdict(dict)
    for label, count in coverage.items():
        name, _, option = label.partition(" ")
        rows[name][option] = count
    for name, options in sorted(rows.items()):
        rest = "  ".join(f"{option} {count}" for option, count in sorted(options.items()) if option)
        print(f"{name:<14} {options.get('', 0):<6} {rest}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--times", type=int, default=100,
                        help="how often each option must have been sent at least")
    parser.add_argument("--keep-going", action="store_true")
    parser.add_argument("--self-check", action="store_true",
                        help="compare redis-server with itself")
    arguments = parser.parse_args()
    try:
        servers.need_model()
    except unittest.SkipTest as skipped:
        print(skipped)
        sys.exit(SKIPPED)
    rounds = arguments.rounds * int(os.environ.get("CLOAKROOM_TEST_SEEDS", "1"))
    coverage, failures = dict(Generator(random.Random(0)).coverage), []
    # Which commands are slow depends on the machine, so none is logged as slow. Redis keeps no log
    # of writes by default. It notices timeouts `hz` times a second, and sorts by its locale.
    os.environ["LC_ALL"] = "C"
    options = ("--slowlog-log-slower-than", -1, "--save", "", "--appendonly", "no")
    redis = functools.partial(servers.redis, "--hz", 500)
    cloakroom = functools.partial(servers.cloakroom, "--redis-version", "7.0")
    start = redis if arguments.self_check else cloakroom
    with start(*options) as ours, redis(*options) as theirs:
        seed = arguments.seed
        while seed < arguments.seed + rounds or min(coverage.values()) < arguments.times:
            if seed >= arguments.seed + 10 * rounds:
                break
            try:
                run_round(ours, theirs, seed, arguments, coverage, failures)
            except Mismatch as mismatch:
                print(f"FAILED at seed {seed}: {mismatch}")
                return 1
            seed += 1
        verdicts = collections.Counter()
        for users_seed in range(arguments.seed, arguments.seed + rounds):
            try:
                run_users(ours, theirs, users_seed, verdicts)
            except Mismatch as mismatch:
                print(f"FAILED at seed {users_seed}: {mismatch}")
                return 1
    coverage.update({f"ACL {verdict.decode()}": count for verdict, count in verdicts.items()})
    print_coverage(coverage)
    for failure, count in collections.Counter(failures).most_common(60):
        print(count, failure)
    lacking = [label for label, count in coverage.items() if count < arguments.times]
    if lacking:
        print(f"FAILED: sent fewer than {arguments.times} times: {lacking}")
        return 1
    print(f"{sum(coverage.values())} words of coverage, {seed - arguments.seed} seeds, "
          f"{len(failures)} mismatches")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
