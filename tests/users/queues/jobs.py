"""The job and the client loop that the Python queues share. ../queues_test.py has the protocol."""

import contextlib
import json
import os
import socket
import sys
from collections.abc import Callable

IMPATIENT = "QUEUE_IMPATIENT" in os.environ


def url_of(port: str) -> str:
    account = os.environ.get("QUEUE_ACCOUNT")
    return f"redis://{f'{account}:secret@' if account else ''}127.0.0.1:{port}/0"


def square(number: int, gate: int) -> int:
    if gate:
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(
                ("127.0.0.1", gate)) as link:
            link.recv(1)
    return number * number


def serve(**calls: Callable[..., object]) -> None:
    for line in sys.stdin:
        name, *values = json.loads(line)
        try:
            answer = calls[name](*values)
        except Exception as error:
            answer = {"error": repr(error)}
        print(json.dumps(answer), flush=True)
