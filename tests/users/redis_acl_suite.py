"""redis_acl_suite.py SOURCE: runs Redis 7.0's tests of ACL and AUTH against this server.

SOURCE is a folder with the source of Redis 7.0. The tests need tclsh and redis-cli.

Some of them try a right with a command that this server does not have, such as FCALL. In a copy of
the tests, a command with the same rights takes its place. Assertions about such a command itself
are left out. `--unchanged` runs the tests as they are."""

import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

import servers  # noqa: E402

UNITS = ("unit/acl", "unit/acl-v2", "unit/auth")
STAND_INS = {
    r"debug\|object": "debug|digest",
    r"DEBUG OBJECT key": "DEBUG DIGEST",
    r"function\|list": "script|load",
}
ABSENT = "FCALL_RO|MIGRATE|GEORADIUS"
ABOUT_ABSENT = rf"(?m)^.*\[r ACL DRYRUN \S+ ({ABSENT}) .*\n"


def replace(file: pathlib.Path, changes: dict[str, str]) -> None:
    text = file.read_text()
    for pattern, replacement in changes.items():
        text = re.sub(pattern, replacement, text)
    file.write_text(text)


def prepare(source: pathlib.Path, folder: pathlib.Path, unchanged: bool) -> None:
    tests = folder / "tests"
    shutil.copytree(source / "tests", tests)
    (folder / "src").mkdir()
    (folder / "src/redis-server").symlink_to((servers.BUILD / "cloakroom-server").resolve())
    (folder / "src/redis-cli").symlink_to(shutil.which("redis-cli") or "redis-cli")
    # Keep the harness from writing to /var/run and from waiting for Redis's startup banner.
    replace(tests / "assets/default.conf", {r"pidfile .*\n": ""})
    replace(tests / "support/server.tcl", {r'" PID: \$pid"': '"Ready to accept"'})
    for unit in () if unchanged else UNITS:
        replace(tests / f"{unit}.tcl", {**STAND_INS, ABOUT_ABSENT: ""})


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("source", type=pathlib.Path)
    parser.add_argument("--unchanged", action="store_true")
    options = parser.parse_args()
    if not (options.source / "tests/unit/acl-v2.tcl").exists():
        parser.error(f"{options.source} does not have the tests of Redis 7.0")
    with tempfile.TemporaryDirectory() as folder:
        prepare(options.source, pathlib.Path(folder), options.unchanged)
        # The harness looks for free ports by itself.
        command = ["tclsh", "tests/test_helper.tcl", "--durable", "--clients", "1",
                   *(word for unit in UNITS for word in ("--single", unit))]
        return subprocess.run(command, cwd=folder, env={**os.environ, "TERM": "dumb"}).returncode


if __name__ == "__main__":
    sys.exit(main())
