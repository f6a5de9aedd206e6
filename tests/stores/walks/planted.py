"""Faults that the walks must find. Each changes the commands of Laravel's store on their way to the
server, so the package needs no hook."""

import dataclasses
from collections.abc import Callable

from tap import Send, Words

from . import devices, owner, rules

STORE = "laravel"
NIL, ZERO, ONE = b"$-1\r\n", b":0\r\n", b":1\r\n"
# Takes a command, the way to the server, and a list that lasts for the walk. Returns the reply, or
# None to pass the command on.
Change = Callable[[Words, Send, list[bytes]], bytes | None]


@dataclasses.dataclass(frozen=True)
class Fault:
    change: Change
    verdict: str
    walk: str  # one of the fixed walks


FAULTS: list[Fault] = []


def found_as(verdict: str, walk: str) -> Callable[[Change], Change]:
    def plant(change: Change) -> Change:
        FAULTS.append(Fault(change, verdict, walk))
        return change
    return plant


def _is(words: Words, command: bytes, *options: bytes) -> bool:
    return words[0] == b"SESSION." + command and set(options) <= set(words)


def _destroys_session(words: Words) -> bool:
    """A login marker is destroyed too, but without FOLLOW."""
    return _is(words, b"DESTROY", b"FOLLOW")


def _without(words: Words, option: bytes) -> Words:
    """Removes an option and its value."""
    at = words.index(option)
    return words[:at] + words[at + 2:]


@found_as(rules.ENDED, "laptop remember; phone login; phone logout; steal all; laptop logout")
def only_the_first_logout_works(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    if _destroys_session(words) and not kept:
        kept.append(send(words))
    return ONE if _destroys_session(words) or _is(words, b"FORGET") else None


@found_as(rules.ENDED, "laptop remember; steal remember; restart laptop; wait 2700; laptop logout")
def logout_keeps_the_secret(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    if _destroys_session(words):
        send([b"SESSION.SET", words[1], b"IDLE", b"1"])
        return ONE
    return ZERO if _is(words, b"FORGET") else None


@found_as(rules.EXTRA, "laptop remember; phone login; steal remember; phone end-others")
def other_devices_stay(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return ONE if _is(words, b"REVOKE", b"EXCEPTHANDLE") else None


@found_as(rules.ENDED, "laptop remember; phone remember; rehash; phone login; phone end-all")
def logout_everywhere_ends_nothing(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return ONE if _is(words, b"REVOKE", b"ALL") else None


@found_as(rules.ENDED, "send a laptop remember; hold a; revoke")
def login_hides_its_age(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return send(_without(words, b"AUTHAGE")) if b"AUTHAGE" in words else None


@found_as(rules.COPY, "laptop remember; steal remember; laptop end-others")
def secret_is_never_replaced(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    if not _is(words, b"REMEMBER"):
        return None
    if not kept:
        kept.append(send(words))
    return kept[0]


@found_as(rules.FACTOR, "laptop login; steal all; laptop factor")
def reauth_has_a_grace_period(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    if not _is(words, b"ROTATE", b"REAUTH"):
        return None
    words = _without(words, b"AUTHAGE") if b"AUTHAGE" in words else words
    return send([each for each in words if each != b"REAUTH"] + [b"GRACE", b"30000"])


@found_as(rules.UNDONE, "laptop login; laptop save; send a laptop save; hold a; update")
def save_hides_what_it_has_read(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return send(_without(words, b"SEEN")) if _is(words, b"SET", b"SEEN") else None


@found_as(rules.OVERWRITTEN, "laptop login; send a laptop private; laptop factor")
def replaced_id_counts_as_unknown(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    reply = send(words)
    return NIL if reply.startswith(b"-REPLACED") else reply


@found_as(rules.EXTRA, "laptop remember; restart laptop; wait 2700; laptop remember")
def login_leaves_the_earlier_device(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return NIL if _is(words, b"RESUME") else ZERO if _is(words, b"FORGET") else None


@found_as(owner.LOGGED_OUT, "laptop login; wait 720; laptop view; wait 1260")
def session_ends_despite_its_use(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return send([*words, b"ABS", b"1800"]) if _is(words, b"PUT", b"NX", b"AUTHAGE") else (
        ONE if _is(words, b"SET", b"ABS") else None)


@found_as(devices.STRANDED, "laptop remember; phone login; phone logout; wait 2700; laptop view")
def rejected_cookie_leaves_its_device(words: Words, send: Send, kept: list[bytes]) -> bytes | None:
    return ZERO if _is(words, b"FORGET") else None
