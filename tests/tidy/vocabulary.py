"""The product's C++ uses the terms of the manual, in its identifiers and in its file names."""

import re
from collections.abc import Iterator

import rules

# A retired word, in all its forms, and what to use for it.
RETIRED = {
    "ahead_ms": "wall_offset_ms",
    "arriving": "incoming",
    "draw[sn]?": "random or pick",
    "facts?": "info",
    "far": "remote",
    "feeds?": "stream",
    "(?:un)?heard|hear(?:s|ing)?": "contact or received",
    "heirs?": "successor",
    "homes?": "owner or local",
    "image[sd]?|imaging": "snapshot",
    "in_step": "in_sync",
    "leaving": "outgoing",
    "mail": "outbox",
    "mint(?:s|ed|ing)?": "issue",
    "note[sd]?|noting": "record",
    "(?:un)?pack(?:ed|er|ing)?": "compact for an encoding, or compress",
    "rooms?": "capacity, space or memory",
    "silent|silence": "unreachable, since_contact or muted",
    "spent": "rotated",
    "strays?": "scattered",
    "survey(?:s|ed|ing)?": "scan",
    "turns?": "iteration",
    "verbs?": "operation",
    "visitors?": "anonymous",
    "words?": "arg",
}
# Where one of them stays: patterns for the beginning of a path, and for the word or the whole name.
ALLOWED = [
    # The installed headers have released these.
    ("", "kImagesFail"),
    ("client/", "MintedSession"),
    ("client/cpp/(include/client/)?link", "words"),
    ("store/base/time.h", "ahead_ms"),
    ("store/table/", "packed_value_is_whole"),  # the text of a failed CHECK
    # Machine words, and the words of a text.
    ("store/(base|hyperloglog|table)/|store/rdb/crc64|store/sessions/value/session_text", "words?"),
    ("store/operations/data/(bitmap|subsequence)|client/cli/(format|table/file)/", "words?"),
    ("client/cli/", "null_word"),
    # Other senses.
    ("store/table/", "homes?"),  # an entry's home bucket
    ("", "Feed(Dump|Line|Mark|Monitors|Reader|String)?|redisReaderFeed"),  # the verb
    ("redis_compat/script/", "(un)?pack"),  # Lua's functions
    ("client/cli/(ring/|commands/ring_)", "draw"),  # a picture
    ("client/cli/table/file/", r"\w*stray_quotes?"),
    ("store/sessions/deadline_counts.h", "packed"),  # the attribute
]

_WORD = re.compile("(?<![^_])(?:%s)(?![^_])" % "|".join(f"({word})" for word in RETIRED))
_PART = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")


def _check_name(path: str, name: str) -> Iterator[str]:
    for match in _WORD.finditer("_".join(_PART.findall(name)).lower()):
        if not any(re.match(where, path) and (re.fullmatch(what, match[0])
                                              or re.fullmatch(what, name))
                   for where, what in ALLOWED):
            use = next(use for use, word in zip(RETIRED.values(), match.groups()) if word)
            yield f'{name}: "{match[0]}" is retired, use {use}'


def check(path: str, text: str) -> Iterator[tuple[int, str]]:
    """Each name with a retired word, once. Comments and literals may have any word."""
    first_lines = dict.fromkeys(re.findall(r"\w+", path), 1)
    for number, line in enumerate(rules.without_words(text).split("\n"), 1):
        for name in re.findall(r"\w+", line):
            first_lines.setdefault(name, number)
    for name, number in first_lines.items():
        for message in _check_name(path, name):
            yield number, message
