"""Measures the time to import a file of users into Cloakroom and into PostgreSQL."""

import contextlib
import functools
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import typing

from peers import LOG, Peer  # type: ignore[attr-defined]  # see tls_rows.py
import postgres
import servers
from context import Context
from made_up_tables import COLUMNS, NS, user_of
from turns import in_turns

USERS = 250_000


def import_s(peer: Peer, file: pathlib.Path, count: int) -> float:
    with peer.start(*LOG, core=None) as server:
        begin_s = time.monotonic()
        done = subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(server.port), "table",
                               "import", "users", NS, file], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        took_s = time.monotonic() - begin_s
        held = server.info("tables")
        if done.returncode != 0 or (held["table_users"], held["table_unique_index_entries"]) != (
                str(count), str(2 * count)):
            raise RuntimeError(f"table import: {done.stdout}{done.stderr}{held}")
    return took_s


def copy_s(psql: typing.Callable[[str], str], file: pathlib.Path, count: int) -> float:
    psql("CREATE TABLE users (id bigint PRIMARY KEY, email text UNIQUE, username text UNIQUE, "
         "name text, pw text)")
    begin_s = time.monotonic()
    said = psql(f"\\copy users FROM '{file}' CSV HEADER")
    took_s = time.monotonic() - begin_s
    if said.split() != ["COPY", str(count)]:
        raise RuntimeError(f"psql: {said}")
    psql("DROP TABLE users; CHECKPOINT")
    return took_s


def run(context: Context) -> tuple[dict, dict]:
    count = context.count(USERS)
    with contextlib.ExitStack() as stack:
        file = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()), "users.csv")
        with file.open("w", encoding="ascii") as out:
            out.write(f"id,{','.join(COLUMNS)}\n")
            out.writelines(f"{user},{','.join(user_of(user))}\n" for user in range(1, count + 1))
            out.flush()
            os.fsync(out)  # unwritten data would delay the fsyncs being measured
        sides: dict[str, dict] = {
            peer.name: {"seconds": functools.partial(import_s, peer, file, count)}
            for peer in context.builds}
        if programs := postgres.programs():
            psql = stack.enter_context(postgres.started(programs))
            sides[postgres.NAME] = {"seconds": functools.partial(copy_s, psql, file, count)}
        else:
            print(postgres.MISSING, file=sys.stderr)
        measured = in_turns(context, 1, sides)
    return measured, {}
