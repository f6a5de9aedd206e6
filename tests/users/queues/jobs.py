"""The job and the client loop that the Python queues share. ../queues_test.py has the protocol."""

import json
import socket
import sys
from collections.abc import Callable


def square(number: int, gate: int) -> int:
    if gate:
        with socket.create_connection(("127.0.0.1", gate)) as link:
            link.recv(1)
    return number * number


def serve(**calls: Callable[..., object]) -> None:
    for line in sys.stdin:
        name, *values = json.loads(line)
        print(json.dumps(calls[name](*values)), flush=True)
