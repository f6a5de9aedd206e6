"""Plays recorded logins again and again, with other users, agents, addresses and random values."""

import binascii
import functools
import itertools
import random
import re
import string
import typing
from collections.abc import Sequence

from resp import Connection, encode

from .recording import ADDRESS, AGENT, Visit

# What one place of a command holds in each recording. Equal places hold the same variable.
Place = tuple[bytes, ...]
Part = bytes | Place

URL_SAFE = string.ascii_letters + string.digits + "-_"
ALPHABETS = [each.encode() for each in (
    string.digits, string.hexdigits[:16], string.digits + string.ascii_lowercase,
    string.digits + string.ascii_letters, URL_SAFE, URL_SAFE + "+/=.%")] + [bytes(range(256))]
ISSUED = re.compile(rb"[\w-]{16,}")  # a token, handle or secret in a reply
ANY_AGENT = r"user\d".join(map(re.escape, AGENT.split("{}")))
KNOWN = re.compile(f"({ANY_AGENT}|{re.escape(ADDRESS)})".encode())
UNIX_TIME = re.compile(rb"(?<!\d)1[789]\d{4}(\d{4})")  # The group differs within an idle timeout.
SYSTEMS = ["Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7",
           "Linux; Android 10; K", "X11; Linux x86_64", "X11; CrOS x86_64 14541.0.0"]
SLOTS = 16384
END = b"$12\r\nend of batch\r\n"


def slot_of(key: bytes) -> int:
    return binascii.crc_hqx(key, 0) % SLOTS


@functools.cache
def suffixes() -> dict[int, bytes]:
    """CRC16 is linear, so three letters from this table put an id in any slot."""
    return {slot_of(each): each
            for each in map(bytes, itertools.product(URL_SAFE.encode(), repeat=3))}


def draw_agent(draw: random.Random) -> bytes:
    """A few hundred agents, of which the newest are the most common, and 3 % that name a device."""
    system = f"Linux; Android 14; SM-{draw.getrandbits(24):X}" if draw.random() < 0.03 else (
        draw.choice(SYSTEMS))
    version = 160 - min(int(draw.expovariate(0.15)), 60)
    return (f"Mozilla/5.0 ({system}) AppleWebKit/537.36 (KHTML, like Gecko) "
            f"Chrome/{version}.0.0.0 Safari/537.36").encode()


def draw_address(draw: random.Random) -> bytes:
    """One in five is IPv6."""
    if draw.random() < 0.2:
        return b"2a02:" + draw.randbytes(14).hex(":", 2).encode()
    return b"%d.%d.%d.%d" % tuple(draw.randbytes(4))


def differences(texts: Place) -> list[Part]:
    """Splits texts of equal length into what they have in common, and the places that differ."""
    differs = [len(set(column)) > 1 for column in zip(*texts)]
    for time in UNIX_TIME.finditer(texts[0]):
        differs[time.start(1):time.end(1)] = [True] * 4
    parts: list[Part] = []
    at = 0
    for is_variable, run in itertools.groupby(differs):
        end = at + len(list(run))
        parts.append(tuple(text[at:end] for text in texts) if is_variable else texts[0][at:end])
        at = end
    return parts


class Template:
    """The commands of a login. Each argument is a list of constant bytes and places."""

    def __init__(self, visits: list[Visit]) -> None:
        self.users = tuple(visit.user.encode() for visit in visits)
        self.numbers = {tuple(user[-1:] for user in self.users)}
        self.ids: set[Place] = set()  # those that a store has put in its user's slot
        self.issued: dict[Place, tuple[int, int]] = {}  # the step, and the index in its reply
        self.steps: list[list[list[Part]]] = []
        sent: set[Place] = set()
        for exchanges in zip(*(visit.until_logged_in() for visit in visits), strict=True):
            arguments = list(zip(*(each.words for each in exchanges), strict=True))
            self.steps.append([self._parts(each) for each in arguments])
            sent.update(arguments)
            for index, place in enumerate(zip(*(ISSUED.findall(it.reply) for it in exchanges))):
                if len(set(place)) > 1 and not any(place[0] in each[0] for each in sent):
                    self.issued.setdefault(place, (len(self.steps) - 1, index))
        used = {part for step in self.steps for argument in step for part in argument}
        self.issued = {place: where for place, where in self.issued.items() if place in used}

    def _parts(self, texts: Place) -> list[Part]:
        if texts in self.issued:
            return [texts]
        if texts != self.users and texts[0].isdigit():  # an age or a deadline
            return [texts[0]]
        if texts != self.users and list(map(slot_of, texts)) == list(map(slot_of, self.users)):
            self.ids.add(texts)
            return [texts]
        parts: list[Part] = []
        for pieces in zip(*(KNOWN.split(text) for text in texts), strict=True):
            if KNOWN.fullmatch(pieces[0]):
                parts.append(pieces)
            else:
                parts += differences(pieces) if len(set(map(len, pieces))) == 1 else [pieces]
        return parts


class Batch:
    """Logins that are sent together, one step at a time."""

    def __init__(self, template: Template, users: Sequence[int], draw: random.Random) -> None:
        self.template, self.draw = template, draw
        self.numbers = [b"%d" % user for user in users]
        self.columns: dict[Place, list[bytes]] = {}

    def play(self, server: Connection) -> None:
        for number, step in enumerate(self.template.steps):
            server.send_bytes(self._commands(step) + encode(("ECHO", "end of batch")))
            replies = bytearray(b"\r\n")
            while not replies.endswith(END):
                replies += server.socket.recv(1 << 20) or b"\r\n-EOF" + END
            if error := re.search(rb"\r\n-[A-Z]+ [^\r]*\r\n", replies):
                raise RuntimeError(f"{step[0][0]!r} has failed: {error[0]!r}")
            self._bind(number, replies)

    def _bind(self, step: int, replies: bytearray) -> None:
        for place, (its_step, index) in self.template.issued.items():
            if its_step == step:
                found = ISSUED.findall(replies)
                self.columns[place] = found[index::len(found) // len(self.numbers)]

    def _commands(self, step: list[list[Part]]) -> bytes:
        form = b"*%d\r\n" % len(step)
        columns: list[typing.Iterable[bytes | int]] = []
        for argument in step:
            if all(isinstance(part, bytes) for part in argument):
                text = b"".join(typing.cast(list[bytes], argument))
                form += (b"$%d\r\n%s\r\n" % (len(text), text)).replace(b"%", b"%%")
            else:
                texts = list(map(b"".join, zip(*map(self._column, argument))))
                form += b"$%d\r\n%s\r\n"
                columns += [map(len, texts), texts]
        return b"".join(map(form.__mod__, zip(*columns) if columns else [()] * len(self.numbers)))

    def _column(self, part: Part) -> list[bytes]:
        if isinstance(part, bytes):
            return [part] * len(self.numbers)
        if part not in self.columns:
            self.columns[part] = self._drawn(part)
        return self.columns[part]

    def _drawn(self, place: Place) -> list[bytes]:
        if place in self.template.numbers:
            return self.numbers
        if KNOWN.fullmatch(place[0]):
            draw_one = draw_address if place[0] == ADDRESS.encode() else draw_agent
            return [draw_one(self.draw) for _ in self.numbers]
        if place not in self.template.ids:
            return self._random(place, len(place[0]))
        name, table = self.template.users[0][:-1], suffixes()
        return [head + table[slot_of(name + number) ^ slot_of(head + b"\0\0\0")]
                for head, number in zip(self._random(place, len(place[0]) - 3), self.numbers)]

    def _random(self, place: Place, size: int) -> list[bytes]:
        letters = set(b"".join(place))
        alphabet = next(each for each in ALPHABETS if letters <= set(each))
        text = self.draw.randbytes(size * len(self.numbers)).translate((alphabet * 26)[:256])
        return [text[at:at + size] for at in range(0, len(text), size)]
