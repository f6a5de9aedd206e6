"""Runs all servers of a row with Cloakroom's OpenSSL. Other builds of Valkey and Redis bring their
own, and a handshake's cost depends more on its version than on the server."""

import contextlib
import ctypes
import functools
import os
import pathlib
import re
import typing

from peers import OURS, Peer, servers  # type: ignore[attr-defined]  # see tls_rows.py


def loaded_by(pid: int) -> list[str]:
    """The paths of a process's libcrypto and libssl, in that order."""
    maps = pathlib.Path(f"/proc/{pid}/maps").read_text("utf-8")
    return sorted(set(re.findall(r"(?m) (/.*/lib(?:crypto|ssl)[.-][^/\n]*)$", maps)))


@functools.cache
def ours() -> list[str]:
    with Peer(OURS, servers.BUILD / "cloakroom-server").start() as server:
        return loaded_by(server.process.pid)


def version() -> dict[str, str]:
    """A Row.tools."""
    text_of = ctypes.CDLL(ours()[0]).OpenSSL_version
    text_of.restype = ctypes.c_char_p
    return {"OpenSSL": text_of(0).decode().split()[1]}


@contextlib.contextmanager
def preloaded() -> typing.Iterator[None]:
    """Programs that start meanwhile load our OpenSSL. Unlike LD_LIBRARY_PATH, LD_PRELOAD takes
    precedence over a program's RPATH."""
    before = os.environ.get("LD_PRELOAD", "")
    os.environ["LD_PRELOAD"] = " ".join([*ours(), before])
    try:
        yield
    finally:
        os.environ["LD_PRELOAD"] = before


def check(name: str, pid: int) -> None:
    """Raises unless the process has loaded our OpenSSL, and no other."""
    if (found := loaded_by(pid)) != ours():
        raise RuntimeError(f"{name} must run with Cloakroom's OpenSSL ({', '.join(ours())}), but "
                           f"has loaded {', '.join(found) or 'no shared OpenSSL'}")
