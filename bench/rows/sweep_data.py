"""The data on which the row `sweep` runs its commands, and the slots of sweep_commands.txt.

Data of size n has a value of each type with n elements, strings of 10 n bytes, and n small keys.
A slot such as {hash} names one of these values. With `+` it names a copy that several commands
change a little, and with `-` a copy that one command uses up. {out} is a key that does not exist.
"""

import hashlib
import itertools
import json
import random
import re
import shlex
import typing

from peers import Running  # type: ignore[attr-defined]  # see tls_rows.py
from resp import encode

Word = str | bytes | int
Words = list[Word]

SLOT = re.compile(r"\{(\w+)([+-]?)\}")
UNSIZED = {"new", "out", "script", "new_script", "sha"}
SCRIPT = "return 1"
COPIED_ELEMENTS_MAX = 20_000  # for one batch, because copying takes most of the row's time
NEW_NUMBERS = itertools.count()


def flat(rows: typing.Iterable[typing.Iterable[Word]]) -> Words:
    return list(itertools.chain.from_iterable(rows))


class Line:
    """A line of sweep_commands.txt."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.commands = [shlex.split(command) for command in text.split("; ")]
        slots = SLOT.findall(text)
        self.is_sized = any(name not in UNSIZED for name, _ in slots)
        self.copied = {name for name, mark in slots if mark}
        self.uses_up = any(mark == "-" for _, mark in slots)


class Data:
    """The values of one size. All servers get the same."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.value = random.Random(size).randbytes(10 * size)
        self.members: Words = [f"m{number}" for number in range(size)]
        keys = [f"key:{number}" for number in range(size)]
        new_keys = [f"new:{key}" for key in keys]
        self.constants: dict[str, Words] = {
            "size": [size], "half": [size // 2], "middle": [self.members[size // 2]],
            "value": [self.value], "members": self.members, "numbers": list(range(size)),
            "pairs": flat(zip(self.members, range(size))),
            "scored": flat(zip(range(size), self.members)),
            "json": [json.dumps([{"id": number, "name": "text"} for number in range(size)])],
            "keys": [*keys], "key_values": flat((key, "text") for key in keys),
            "new_keys": [*new_keys], "new_key_values": flat((key, "text") for key in new_keys),
            "prefix": ["key:77*"], "script": [SCRIPT],
            "sha": [hashlib.sha1(SCRIPT.encode()).hexdigest()]}

    def fill(self, server: Running) -> None:
        size, members, constants = self.size, self.members, self.constants
        shifted = [f"m{number + size // 2}" for number in range(size)]  # half are in `members`
        add_entries = "for id = 1, ARGV[1] do redis.call('XADD', KEYS[1], id, 'job', id) end"
        commands: list[Words] = [
            ["FLUSHALL", "SYNC"], ["SCRIPT", "LOAD", SCRIPT], ["MSET", *constants["key_values"]],
            ["MSET", "string", self.value, "zeros", bytes(len(self.value) - 1) + b"\1"],
            ["MSET", "short", "a short text " * 8, "short2", "another text " * 8],
            ["HSET", "hash", *constants["pairs"]], ["RPUSH", "list", *members],
            ["SADD", "set", *members], ["SADD", "set2", *shifted],
            ["SADD", "integers", *range(size)],
            ["PFADD", "hll", *members], ["PFADD", "hll2", *shifted],
            ["ZADD", "sorted", *constants["scored"]],
            ["ZADD", "sorted2", *flat(zip(range(size), shifted))],
            ["ZADD", "words", *flat((0, member) for member in members)],
            ["EVAL", add_entries, 1, "stream", size], ["XGROUP", "CREATE", "stream", "workers", 0],
            ["XREADGROUP", "GROUP", "workers", "ana", "COUNT", size // 2, "STREAMS", "stream", ">"]]
        for command in commands:
            server.call(*command)

    def copies_for(self, line: Line, repeats: int) -> int:
        return min(repeats, max(COPIED_ELEMENTS_MAX // self.size, 1)) if line.copied else 1

    def repeats_max(self, line: Line, wanted: int) -> int:
        """A copy serves one command that uses it up, or commands for half of its elements."""
        if not line.copied:
            return wanted
        return min(wanted, self.copies_for(line, wanted) * (1 if line.uses_up else self.size // 2))

    def batches(self, line: Line, repeats: int, server: Running) -> tuple[bytes, bytes, bytes]:
        """The commands that make the copies, those that are timed, and those that clean up."""
        count = self.copies_for(line, repeats)
        copies = {f"{name}:{number}": name for name in line.copied for number in range(count)}
        # A string is set, because a copy may share its memory until it changes.
        before = [("SET", copy, self.value) if name == "string" else ("COPY", name, copy)
                  for copy, name in copies.items()]
        constants = self.constants | {
            name: [server.call("DUMP", name.removesuffix("_dump"))]
            for name, _ in SLOT.findall(line.text) if name.endswith("_dump")}
        timed = [command for repeat in range(repeats)
                 for command in self.commands(line, constants, repeat, count)]
        after = ("DEL", *copies, *(f"out:{repeat}" for repeat in range(repeats)))
        return b"".join(map(encode, before)), b"".join(map(encode, timed)), encode(after)

    def commands(self, line: Line, constants: dict[str, Words], repeat: int,
                 copies: int) -> list[Words]:
        number, new = repeat // copies % self.size, next(NEW_NUMBERS)
        slots: dict[str, Words] = {
            **constants,
            "number": [number], "id": [number + 1], "member": [self.members[number]],
            "key": [f"key:{number}"], "new": [f"new{repeat}"], "out": [f"out:{repeat}"],
            "new_script": [f"return {new}"]}

        def filled(word: str) -> Words:
            if not (slot := SLOT.fullmatch(word)):
                return [word]
            name, mark = slot.groups()
            return [f"{name}:{repeat % copies}"] if mark else slots.get(name, [name])

        return [flat(map(filled, command)) for command in line.commands]
