#!/usr/bin/env python3
"""EVAL and its family: every reply must be the bytes that redis-server answers.

CLOAKROOM_SCRIPT_PEER=redis compares redis-server with redis-server, which shows whether a case is
stable. CLOAKROOM_TEST_SEEDS multiplies the random scripts.

Not compared, because two servers differ there: addresses (what tostring makes of a table, function
or coroutine), how much memory Lua holds, the order of the subcommands of SCRIPT in COMMAND INFO and
DOCS, and the order of a set or hash that is a hash table. newproxy exists in neither server.
"""

import os
import re
import select
import unittest

import script_cases
import script_command_cases
import script_grammar
import script_library_cases
import script_sandbox_cases
import servers
from resp import Connection, encode
from slow import slow

RANDOM_PATTERNS = r"""
local function draw(pieces, most)
  local text = ''
  for _ = 1, math.random(0, most) do text = text .. pieces[math.random(#pieces)] end
  return text
end
local function all(s, p)
  local found = {}
  for a, b in s:gmatch(p) do found[#found + 1] = tostring(a) .. tostring(b) end
  return table.concat(found, ',')
end
local letters = {'a', 'a', 'b', 'B', '1', ' ', '(', ')', ']', '-', '%', '^', '\0', '\255'}
local items = {'a', 'b', '.', '.', '*', '+', '-', '?', '^', '$', '(', ')', '()', '(.)', '(a*)', '[',
  ']', '[^', '[ab]', '[^a]', '[a-\255]', '%', '%a', '%D', '%s', '%p', '%U', '%z', '%1', '%2',
  '%b()', '%baa', '%f', '%f[%w]', '\0'}
local replacements = {'x', '%0', '%1', '%2', '%%', '%'}
math.randomseed(ARGV[1])
local lines = {}
for i = 1, 1000 do
  local s, p, n = draw(letters, 8), draw(items, 5), math.random(-4, 9)
  local calls = {{string.find, s, p}, {string.find, s, p, n, n % 2 == 0}, {string.match, s, p, n},
    {all, s, p}, {string.gsub, s, p, draw(replacements, 2)}, {string.gsub, s, p, {a = 1}, n},
    {string.gsub, s, p, function(_, second) return second end}}
  local words = {s, p, n}
  for _, call in ipairs(calls) do
    for _, result in pairs({pcall(unpack(call))}) do words[#words + 1] = tostring(result) end
  end
  lines[i] = table.concat(words, '|')
end
return lines
"""
KEYS = ("s", "h", "i", "t", "n", "none")
ARGV = ("one", "2", "3.50", "", b"\x00\xff\r\n")
FIXTURE = (("SCRIPT", "FLUSH"), ("FLUSHALL",), ("SELECT", 0), ("SET", "s", "hello"),
           ("HSET", "h", "a", 1, "b", 2), ("SADD", "i", 1, 2, 3), ("SADD", "t", "m"),
           ("SET", "n", 10))
OPTIONS = ("--slowlog-log-slower-than", -1)  # which commands are slow depends on the machine
DRAW = ("EVAL", "return {math.random(1000), math.random(1000)}", 0)


def start_ours() -> servers.Server:
    if os.environ.get("CLOAKROOM_SCRIPT_PEER") == "redis":
        return servers.redis(*OPTIONS)
    return servers.cloakroom(*OPTIONS, "--redis-version", "7.0")


class Compared(unittest.TestCase):
    """Sends the same to both servers and keeps count of what differs, to tell it all at the end."""

    def setUp(self) -> None:
        servers.need_model()
        self.ours = self.enterContext(start_ours())
        self.theirs = self.enterContext(servers.redis(*OPTIONS))
        self.differing: list[str] = []
        self.both: tuple[Connection, Connection] = (self.ours.connect(), self.theirs.connect())
        for connection in self.both:
            self.addCleanup(connection.close)
        self.fresh()

    def fresh(self, protocol: int = 2) -> None:
        """Both servers hold what the scripts expect, and both clients speak `protocol`."""
        for connection in self.both:
            connection.send_bytes(encode(("HELLO", protocol)) + b"".join(map(encode, FIXTURE)))
            for _ in range(len(FIXTURE) + 1):
                connection.read()

    def same(self, *words: str | bytes | int) -> bytes:
        """Sends one command; returns the reply of redis-server."""
        for connection in self.both:
            connection.send(*words)
        try:
            ours, theirs = (connection.read_raw() for connection in self.both)
        except (EOFError, OSError) as error:
            raise AssertionError(f"no reply to {words}") from error
        # Only Cloakroom names an unknown command.
        ours = re.sub(rb"(called from script): '[^']*'", rb"\1", ours)
        if ours != theirs:
            self.differing.append(f"{words}\n  ours   {ours[:600]!r}\n  theirs {theirs[:600]!r}")
        return theirs

    def same_scripts(self, table: str) -> None:
        for protocol in (2, 3):
            for script in script_cases.scripts(table):
                self.fresh(protocol)
                self.same("EVAL", script, len(KEYS), *KEYS, *ARGV)
        self.same_keyspaces()

    def same_keyspaces(self) -> None:
        for database in (0, 1):
            self.same("SELECT", database)
            keys = sorted(self.both[1].call("KEYS", "*"))
            if sorted(self.both[0].call("KEYS", "*")) != keys:
                self.differing.append(f"database {database} has other keys than {keys}")
            for key in keys:
                self.same_value(key)

    def same_value(self, key: bytes) -> None:
        kind = self.both[1].call("TYPE", key)
        self.same("TYPE", key)
        self.same("PERSIST", key)
        if kind == b"string":
            self.same("GET", key)
            return
        command = {b"hash": "HGETALL", b"set": "SMEMBERS"}[kind]
        ours, theirs = (connection.call(command, key) for connection in self.both)
        if kind == b"hash" and isinstance(ours, list) and isinstance(theirs, list):
            ours = list(zip(ours[::2], ours[1::2]))
            theirs = list(zip(theirs[::2], theirs[1::2]))
        ours, theirs = (sorted(v.items() if isinstance(v, dict) else v) for v in (ours, theirs))
        if ours != theirs:
            self.differing.append(f"{key!r}\n  ours   {ours}\n  theirs {theirs}")

    def tell(self) -> None:
        """Fails if anything has differed since it was last told."""
        differing, self.differing = self.differing, []
        if differing:
            self.fail(f"{len(differing)} differ:\n" + "\n".join(differing))

    def tearDown(self) -> None:
        self.tell()


class Scripts(Compared):
    @slow
    def test_lua_value_conversions_match_redis(self) -> None:
        self.same_scripts(script_cases.CONVERSIONS)

    def test_script_error_messages_match_redis(self) -> None:
        self.same_scripts(script_cases.ERRORS)

    def test_lua_server_api_matches_redis(self) -> None:
        self.same_scripts(script_cases.REDIS_API)

    @slow
    def test_lua_standard_libraries_match_redis(self) -> None:
        self.same_scripts(script_library_cases.LUA)

    def test_lua_random_patterns_give_the_same_results_as_in_redis(self) -> None:
        for seed in range(5):
            self.same("EVAL", RANDOM_PATTERNS, 0, seed)

    @slow
    def test_lua_extension_libraries_match_redis(self) -> None:
        self.same_scripts(script_library_cases.ADDED)

    def test_lua_sandbox_restrictions_match_redis(self) -> None:
        self.same_scripts(script_sandbox_cases.SANDBOX)

    def test_eval_and_script_commands_match_redis(self) -> None:
        for name, row in script_command_cases.ROWS.items():
            for protocol in (2, 3):
                self.fresh(protocol)
                for words in row:
                    self.same(*words)
            with self.subTest(name):
                self.tell()

    def test_math_random_matches_redis(self) -> None:
        """Each goes on where the script before has stopped, also after SCRIPT FLUSH."""
        for words in (DRAW, DRAW, ("SCRIPT", "FLUSH"), DRAW):
            self.same(*words)

    def test_random_scripts_give_the_same_results_as_in_redis(self) -> None:
        for seed in range(4 * int(os.environ.get("CLOAKROOM_TEST_SEEDS", "1"))):
            scripts = script_grammar.Scripts(seed)
            self.fresh(2 + seed % 2)
            for _ in range(100):
                self.same("EVAL", scripts.script(), 3, "k1", "k2", "h1", "one", "2")
            self.same_keyspaces()
            with self.subTest(seed=seed):
                self.tell()

    def test_deeply_nested_script_replies_match_redis(self) -> None:
        """Lua's stack sets the depth; the table within itself is cut off there."""
        for script in ("local t = {} t[1] = t return t",
                       "local t = {} t[1] = {map = {a = t}} return t",
                       "local t = {} for i = 1, 3000 do t = {t} end return t"):
            self.assertEqual(*(all_of(connection, script) for connection in self.both))

    @slow
    def test_busy_script_errors_and_script_kill_match_redis(self) -> None:
        """Meanwhile other clients are refused. The script can be killed until it has written."""
        other = (self.ours.connect(), self.theirs.connect())
        for connection in (*self.both, *other):
            self.addCleanup(connection.close)
            connection.call("CONFIG", "SET", "busy-reply-threshold", 1)
        writes = "redis.call('SET', 'n', 1) " \
                 "repeat until redis.call('INFO', 'errorstats'):find('UNKILLABLE') return 'done'"
        replies = []
        for runs, asks in zip(self.both, other):
            got = []
            for script in ("while true do end", "while true do pcall(error) end", writes):
                runs.send("EVAL", script, 0)
                while not asks.raw("PING").startswith(b"-BUSY"):
                    if select.select([runs.socket], [], [], 0)[0]:
                        self.fail(f"never busy, but {runs.read_raw()!r} to {script}")
                got += [asks.raw(*words) for words in (
                    ("GET", "n"), ("EVAL", "return 1", 0), ("SCRIPT", "EXISTS", "x"), ("MULTI",),
                    ("SCRIPT", "FLUSH"), ("DISCARD",), ("SCRIPT", "KILL"))]
                got.append(runs.read_raw())
            replies.append([*got, asks.raw("SCRIPT", "KILL"), asks.raw("GET", "n")])
        self.assertEqual(*replies)


def all_of(connection: Connection, script: str) -> bytes:
    """The reply to a script, however deep, and that to a command after it."""
    connection.send("EVAL", script, 0)
    connection.send("ECHO", "still here")
    reply = b""
    while not reply.endswith(b"$10\r\nstill here\r\n"):
        data = connection.socket.recv(1 << 16)
        if not data:
            raise AssertionError(f"the server has ended of {script}")
        reply += data
    return reply


class UnknownCommands(unittest.TestCase):
    def test_script_error_names_the_unknown_command_but_no_secret(self) -> None:
        client = self.enterContext(servers.cloakroom()).connect()
        self.addCleanup(client.close)
        for words, name in ((["GEOADD", "secret"], b"GEOADD"), (["AUTH secret"], b"AUTH..."),
                            (["OBJECT", "size", "secret"], b"OBJECT size"),
                            (["secret" * 6], b"(redacted)")):
            self.assertEqual(client.raw("EVAL", "return redis.pcall(unpack(ARGV))", 0, *words),
                             b"-ERR Unknown Redis command called from script: '%s'\r\n" % name)


class Unharmed(unittest.TestCase):
    """What has harmed a Redis is refused or answered, and the server goes on."""

    def setUp(self) -> None:
        self.client = self.enterContext(start_ours()).connect()
        self.addCleanup(self.client.close)

    def run_all(self, table: str) -> None:
        for script in script_cases.scripts(table):
            with self.subTest(script):
                self.assertNotIn(b"harmed", all_of(self.client, script))

    def test_known_lua_exploits_do_not_harm_the_server(self) -> None:
        for fault, table in script_sandbox_cases.PUBLISHED.items():
            with self.subTest(fault):
                self.run_all(table)
                for how in ("SYNC", "ASYNC"):
                    self.assertEqual(self.client.call("SCRIPT", "FLUSH", how), b"OK")
                    self.assertEqual(self.client.call("EVAL", "return ('x'):upper()", 0), b"X")

    @unittest.skipIf(os.environ.get("CLOAKROOM_SCRIPT_PEER") == "redis", "Redis 7.0.15 ends")
    def test_scripts_that_crash_redis_do_not_crash_cloakroom(self) -> None:
        self.run_all(script_sandbox_cases.ENDS_REDIS)


if __name__ == "__main__":
    unittest.main()
