#!/usr/bin/env python3
"""Measures cloakroom-server side by side with Valkey and Redis, for bench/RESULTS.md."""

import argparse
import fcntl
import os
import pathlib
import platform
import re
import shutil
import signal
import subprocess
import sys
import time
import traceback

import cluster_rows
import collection_rows
import command_rows
import durability_rows
import failover_rows
import friend_rows
import id_rows
import large_rows
import memory_rows
import pack_rows
import page
import pause_rows
import peers
import replication_rows
import results
import scale_rows
import script_rows
import shard_rows
import shop_rows
import site_rows
import summary_rows
import sweep_rows
import throughput_rows
import tls_rows
import user_rows
from context import Context
from logins import rows as login_rows
from pages import go_pages, java_pages, node_pages, php_pages, python_pages, ruby_pages

# A file of rows for each kind of question.
PAGE_FILES = [node_pages, php_pages, python_pages, ruby_pages, go_pages, java_pages]
ROW_FILES = [command_rows, collection_rows, script_rows, large_rows, sweep_rows, throughput_rows,
             *PAGE_FILES, tls_rows, memory_rows, login_rows, pack_rows, pause_rows, durability_rows,
             replication_rows, cluster_rows, shard_rows, summary_rows, scale_rows, id_rows,
             user_rows, friend_rows, shop_rows, site_rows, failover_rows]
ROWS = [row for file in ROW_FILES for row in file.ROWS]
RUNS = 3
# The page compares with both of these, in this version or a later one.
PUBLISHED_PEERS = {"Valkey": (9, 1), "Redis": (8, 0)}
REPORT = peers.ROOT / "bench" / "RESULTS.md"
ASIDE = peers.ROOT / "build" / "bench" / "figures.md"


def parse_arguments(arguments):
    parser = argparse.ArgumentParser(
        prog="./dev bench",
        description=__doc__,
        epilog="`./dev bench list` lists the rows, `./dev bench micro` runs the microbenchmarks.")
    parser.add_argument("rows", nargs="*", metavar="ROW", help="rows to measure (default: all)")
    parser.add_argument("--peer", action="append", default=[], metavar="NAME=BINARY",
                        help="a server to compare with, started with redis-server's options; it "
                             "replaces one of the same name, such as redis or valkey")
    parser.add_argument("--baseline", metavar="BINARY",
                        help="another cloakroom-server, such as the last release, to measure in "
                             "every row; the ratios to it are printed, but not written to the page")
    parser.add_argument("--runs", type=int, default=RUNS, help=f"runs of each row (default {RUNS})")
    parser.add_argument("--scale", type=float, default=1.0,
                        help="fraction of the entries and requests, for a quick look (default 1)")
    parser.add_argument("--out", type=pathlib.Path,
                        help="the page for the figures, with the raw results beside it (default: "
                             "bench/RESULTS.md, or build/bench/figures.md for a quick look, old "
                             "peers or a tree with changes; raw results in build/bench)")
    parser.add_argument("--quiet", action="store_true", help="print the figures only")
    options = parser.parse_args(arguments)
    if options.rows == ["list"]:
        for row in ROWS:
            print(f"{row.name:20}{row.title}")
        parser.exit()
    known = {row.name: row for row in ROWS}
    for name in options.rows:
        if name not in known:
            parser.error(f"no row is called '{name}': ./dev bench list shows them")
    if options.runs < 1:
        parser.error(f"--runs {options.runs}: at least 1")
    if not 0 < options.scale <= 1:
        parser.error(f"--scale {options.scale:g}: above 0 and up to 1")
    options.rows = [known[name] for name in dict.fromkeys(options.rows)] or ROWS
    options.peers = all_peers(parser, options.peer)
    if options.baseline is not None:
        options.baseline = program(parser, "--baseline", options.baseline)
        # It goes last: the order is reversed in every other round, so both builds are at an end.
        options.peers.append(peers.Peer(peers.BASELINE, options.baseline))
    compared = [peer.version() for peer in options.peers if not peer.is_cloakroom]
    print(f"compares with: {'; '.join(compared)}", file=sys.stderr)
    options.conditions = {"runs": options.runs, "scale": options.scale,
                          "baseline": options.baseline, "commit": results.commit_of(peers.ROOT),
                          "versions": versions(options)}
    unfit = unfit_for_report(options.scale, compared)
    if options.out is None:
        options.out = ASIDE if unfit else REPORT
        if unfit:
            print(f"{unfit}. So this report is {ASIDE.relative_to(peers.ROOT)}", file=sys.stderr)
    elif unfit and options.out.resolve() == REPORT:
        parser.error(f"{unfit}; name another report with --out")
    options.raw = (ASIDE if options.out.resolve() == REPORT else options.out).parent
    if options.out.exists() and not (
            options.out.is_file() and page.HEAD in options.out.read_text("utf-8", "replace")):
        parser.error(f"{options.out} has no table of figures")
    return options


def unfit_for_report(scale, compared):
    """Why the figures must not go into bench/RESULTS.md; empty when they may."""
    if scale != 1:
        return f"--scale {scale:g}: bench/RESULTS.md keeps figures of full size only"
    found = re.findall(r"(\w+) server v=(\d+)\.(\d+)", " ".join(compared))
    for product, least in PUBLISHED_PEERS.items():
        if not any(name == product and (int(major), int(minor)) >= least
                   for name, major, minor in found):
            return (f"bench/RESULTS.md compares with {product} {least[0]}.{least[1]} or later: "
                    f"install micromamba, or pass --peer {product.lower()}=BINARY")
    if wrong := results.unfit_tree(peers.ROOT):
        return f"{wrong}: bench/RESULTS.md only takes figures from an unchanged commit of main"
    return ""


def program(parser, option, binary):
    """The absolute path of `binary`: servers start in directories of their own."""
    path = shutil.which(binary)  # None for a directory too
    if path is None:
        parser.error(f"{option}: cannot run '{binary}'")
    return os.path.abspath(path)


def all_peers(parser, more):
    """Ours, then those of --peer. Unless one is called redis, that is the installed one."""
    binaries = {peers.OURS: peers.servers.BUILD / "cloakroom-server",
                "redis": shutil.which("redis-server")}
    for text in more:
        name, equals, binary = text.partition("=")
        if not equals or not re.fullmatch(r"[a-z][a-z0-9.-]*", name):
            parser.error(f"--peer {text}: must be NAME=BINARY, the name in lower case")
        if name in peers.BUILDS:
            parser.error(f"--peer {text}: the name is taken")
        binaries[name] = program(parser, f"--peer {text}", binary)
    if binaries["redis"] is None:
        parser.error("redis-server is not installed")
    found = [peers.Peer(name, binary) for name, binary in binaries.items()]
    for peer in found:
        if not os.access(peer.binary, os.X_OK):
            parser.error(f"{peer.binary} is not built")
    return found


def first_line(*command):
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=True,
                              cwd=peers.ROOT)
    except (OSError, subprocess.CalledProcessError):
        return "unknown"
    return done.stdout.strip().split("\n")[0]


def processor(cpuinfo):
    """Every session command hashes a token, so SHA instructions change the figures."""
    model = re.search(r"(?m)^model name\s*: *(.*)", cpuinfo)
    has_sha = re.search(r"\b(sha_ni|sha2)\b", cpuinfo)
    return (f"{model[1] if model else platform.machine()}, {os.cpu_count()} cores, "
            f"{'with' if has_sha else 'without'} SHA instructions")


def compiler():
    cache = (peers.servers.BUILD / "CMakeCache.txt").read_text("utf-8")
    found = re.search(r"^CMAKE_CXX_COMPILER:\w+=(.+)$", cache, re.MULTILINE)
    return first_line(found[1], "--version") if found else "unknown"


def versions(options):
    return {**{peer.name: peer.version() for peer in options.peers if not peer.is_cloakroom},
            "kernel": platform.release(),
            "processor": processor(pathlib.Path("/proc/cpuinfo").read_text("utf-8")),
            "compiler": compiler(),
            "pinning": "one core: not pinned" if peers.SERVER_CORE is None
                       else "servers and load on a core each"}


def print_row(row, measured, seconds):
    print(f"\n{row.name}: {row.title} ({seconds:.0f} s)")
    table = row.table(measured) if row.table else page.HEAD + page.figure_lines(row, measured)
    print(f"\n{results.details_table(row, measured)}\n{table}", flush=True)


def measure(row, context):
    """Runs a row. If it fails with a baseline, which may lack a feature, runs it again without."""
    try:
        with context.stack:
            return row.run(context)
    except Exception as error:
        others = [peer for peer in context.peers if peer.name != peers.BASELINE]
        if others == context.peers:
            raise
        print(f"{row.name}: retrying without the baseline after {error!r}", file=sys.stderr)
    return measure(row, context.only(others))


def lock_results(folder: pathlib.Path) -> int:
    """Keeps other runs out of the folder until the returned descriptor is closed."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit(f"another benchmark is writing to {folder}: two at once distort each other")
    return descriptor


def main(arguments):
    # Also when it is told to end, no server must be left behind.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    options = parse_arguments(arguments)
    lock_results(options.raw)
    if peers.SERVER_CORE is None:
        print("one core, or no taskset: nothing is pinned", file=sys.stderr)
    context = Context(options.peers, options.runs, options.scale, options.quiet)
    failed, no_baseline = [], []
    for row in options.rows:
        context.say(row.name)
        began = time.monotonic()
        try:
            measured, curves = measure(row, context)
            if options.baseline and peers.BASELINE not in measured:
                no_baseline.append(row.name)
            stored = results.save(options.raw, row, measured, curves,
                                  {**options.conditions, "tools": row.tools()})
            print_row(row, measured, time.monotonic() - began)
            page.write(options.out, row, ROWS, stored, len(options.rows) == len(ROWS))
        except Exception:  # the other rows are still worth measuring
            print(f"{row.name}: failed: {traceback.format_exc()}", file=sys.stderr)
            failed.append(row.name)
    if no_baseline:
        print(f"measured without the baseline: {' '.join(no_baseline)}", file=sys.stderr)
    if failed:
        print(f"failed, and not written: {' '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
