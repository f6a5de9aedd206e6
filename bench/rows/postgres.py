"""A private PostgreSQL server with default settings, on a socket in a temporary folder."""

import contextlib
import os
import pathlib
import pwd
import shutil
import subprocess
import tempfile
import typing

NAME = "postgresql"
MISSING = "PostgreSQL is not installed (apt install postgresql), so there is nothing to compare"


def programs() -> pathlib.Path | None:
    """Finds the folder of PostgreSQL's programs, which Debian keeps out of PATH."""
    if found := shutil.which("initdb"):
        return pathlib.Path(found).resolve().parent
    installed = [path.parent for path in pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")]
    return max(installed, key=lambda each: float(each.parent.name)) if installed else None


def versions() -> dict[str, str]:
    if (folder := programs()) is None:
        return {}
    return {NAME: run(folder / "postgres", "--version").split()[2]}


def run(*command: str | pathlib.Path, **options: typing.Any) -> str:
    # Variables such as PGHOST must not redirect the tools to another database.
    clean = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=clean,
                          **options)
    if done.returncode != 0:
        raise RuntimeError(f"{command[0]}: {done.stderr}")
    return str(done.stdout)


@contextlib.contextmanager
def started(folder: pathlib.Path) -> typing.Iterator[typing.Callable[[str], str]]:
    """Starts the PostgreSQL in `folder`. Yields a function that runs a command in psql."""
    with tempfile.TemporaryDirectory(prefix="cloakroom-bench-") as home:
        owner: dict[str, typing.Any] = {"cwd": home}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            nobody = pwd.getpwnam("nobody")
            os.chown(home, nobody.pw_uid, nobody.pw_gid)
            owner |= {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        run(folder / "initdb", "-D", "data", "-U", "bench", "-A", "trust", "-E", "UTF8",
            "--locale", "C", "--no-sync", **owner)
        control = (folder / "pg_ctl", "-D", "data", "-l", "log")
        run(*control, "-o", f"-k '{home}' -c listen_addresses=", "start", **owner)
        try:
            yield lambda command: run(folder / "psql", "-XAt", "-h", home, "-U", "bench", "-d",
                                      "postgres", "-c", command)
        finally:
            run(*control, "-m", "immediate", "stop", **owner)
