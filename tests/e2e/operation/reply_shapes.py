"""The notation for replies that docs/commands.md explains, and whether a RESP3 reply fits it."""

import dataclasses
import json
import re
from collections.abc import Callable, Iterator
from typing import Any

SIMPLE: dict[str, Callable[[Any], bool]] = {
    "OK": lambda reply: reply == b"OK",
    "nil": lambda reply: reply is None,
    "string": lambda reply: isinstance(reply, bytes),
    "integer": lambda reply: isinstance(reply, int),
    "time": lambda reply: isinstance(reply, int) and (reply == 0 or 10**12 < reply < 10**13),
    "map": lambda reply: isinstance(reply, dict),
}


@dataclasses.dataclass(eq=False)
class Shape:
    kind: str  # one of SIMPLE, a "literal", or |, {, [ or json
    name: str = ""
    is_optional: bool = False
    repeats: bool = False
    parts: list["Shape"] = dataclasses.field(default_factory=list)

    def walk(self) -> Iterator["Shape"]:
        yield self
        for part in self.parts:
            yield from part.walk()


def parse(text: str) -> Shape:
    words = re.findall(r'\.\.\.|"\w*"|[\w-]+\??:?|\S', text)[::-1]
    shape = _named(words)
    assert not words, f"cannot read {text}"
    return shape


def _named(words: list[str]) -> Shape:
    name = words.pop() if words[-1].endswith(":") else ""
    choices = [_single(words)]
    while words and words[-1] == "|":
        words.pop()
        choices.append(_single(words))
    shape = choices[0] if len(choices) == 1 else Shape("|", parts=choices)
    shape.name, shape.is_optional = name.rstrip("?:"), name.endswith("?:")
    return shape


def _single(words: list[str]) -> Shape:
    shape = Shape(words.pop())
    if shape.kind not in ("{", "[", "json"):
        assert shape.kind in SIMPLE or shape.kind.startswith('"'), f"unknown type {shape.kind}"
        return shape
    if shape.kind == "json":
        words.pop()
    while words[-1] not in ("}", "]"):
        if words[-1] == ",":
            words.pop()
        elif words[-1] == "...":
            words.pop()
            shape.parts[-1].repeats = True
        else:
            shape.parts.append(Shape("", words.pop()) if shape.kind == "json" else _named(words))
    words.pop()
    return shape


def fit(shape: Shape, reply: Any) -> set[Shape]:
    """The parts of the shape that the reply shows. Empty if the reply does not fit."""
    if shape.kind in SIMPLE:
        return {shape} if SIMPLE[shape.kind](reply) else set()
    if shape.kind == "|":
        shown = set().union(*(fit(part, reply) for part in shape.parts))
        return shown | {shape} if shown else set()
    if shape.kind == "json":
        fits = isinstance(reply, bytes) and set(json.loads(reply)) == {
            part.name for part in shape.parts}
        return set(shape.walk()) if fits else set()
    if shape.kind == "{" and isinstance(reply, dict):
        parts = [part for part in shape.parts
                 if not part.is_optional or part.name.encode() in reply]
        if [part.name.encode() for part in parts] != list(reply):
            return set()
        return _fit_all(shape, parts, list(reply.values()))
    if shape.kind == "[" and isinstance(reply, list):
        parts = [part for part in shape.parts if not part.repeats]
        parts += [part for part in shape.parts if part.repeats] * (len(reply) - len(parts))
        return _fit_all(shape, parts, reply) if len(parts) == len(reply) else set()
    return {shape} if isinstance(reply, bytes) and shape.kind.encode() == b'"%s"' % reply else set()


def _fit_all(shape: Shape, parts: list[Shape], elements: list[Any]) -> set[Shape]:
    shown = [fit(part, element) for part, element in zip(parts, elements)]
    return {shape}.union(*shown) if all(shown) else set()
