"""Formats and checks the example that docs/commands.md shows for each command.

The `transcript` of an entry in command_reference.toml is a script as in command_examples.py. The
page shows only the lines `COMMAND -> REPLY`, and the other lines prepare the servers. A reply is
JSON, in which `...`, tokens, handles and times match as in examples.py."""

import contextlib
import json
import re
from typing import Any

import command_examples
import examples
from resp import ReplyError

ARROW = " -> "


def shown(transcript: str) -> str:
    """The commands and replies as they appear on the page."""
    text = ""
    for line in transcript.splitlines():
        command, _, reply = line.partition(ARROW)
        if reply:
            command = re.sub(r"^(retry )?(\w+> )?", "", command)
            text += f"> {command}\n{reply}\n"
    return text


def as_json(reply: Any) -> str:
    """A reply on one line. A string that holds a JSON object is not quoted again."""
    if isinstance(reply, ReplyError):
        return f"(error) {reply}"
    if isinstance(reply, list):
        return "[" + ", ".join(map(as_json, reply)) + "]"
    if isinstance(reply, dict):
        return "{" + ", ".join(f"{as_json(key)}: {as_json(reply[key])}" for key in reply) + "}"
    if isinstance(reply, bytes):
        text = reply.decode(errors="replace")
        return json.dumps(json.loads(text) if text.startswith('{"') else text)
    return json.dumps(reply)


def faults(name: str, transcript: str) -> list[str]:
    """Where the transcript of the command `name` differs from what real servers reply."""
    if not re.search(rf"^> {re.escape(name)}( |$)", shown(transcript), re.MULTILINE):
        return [f"the transcript does not show {name}"]
    received = examples.Received()
    with contextlib.ExitStack() as stack:
        script = command_examples.Script(stack)
        for line in transcript.splitlines():
            command, _, expected = line.partition(ARROW)
            reply = script.run(command)[1]
            pattern, names = received.pattern([expected or "..."])
            found = re.fullmatch(pattern, as_json(reply) + "\n")
            if not found or (isinstance(reply, ReplyError) and not expected):
                return [f"`{command}` returns {as_json(reply)}"]
            received.take(names, found)
    return []
