"""Runs the set-up of docs/production.md through the events of a year. See tests/soak/README.md."""

import argparse
import collections
import contextlib
import math
import pathlib
import random
import signal
import sys
import time
import typing

import incidents  # noqa: F401 (registers its events)
import servers
from deployment import MAXMEMORY, MB, Deployment, Fault
from drawing import draw
from events import EVENTS
from isolation import isolate
from soak import Soak


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev soak", description=__doc__)
    parser.add_argument("minutes", nargs="?", type=float, default=0, metavar="MINUTES",
                        help="repeat the events for this long (default: each event once)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6),
                        help="decides the order of the events (default: random)")
    parser.add_argument("--event", action="append", choices=EVENTS, metavar="NAME",
                        help=f"run only this event; may be repeated: {', '.join(EVENTS)}")
    parser.add_argument("--option", action="append", default=[], metavar="'NAME VALUE'",
                        help="add a line to the guide's configuration; may be repeated")
    parser.add_argument("--patience", type=float, default=150, metavar="SECONDS",
                        help="how long the site may take to recover (default: 150)")
    parser.add_argument("--output", type=pathlib.Path, default=servers.ROOT / "build/soak",
                        metavar="DIR", help="for the drawing and the logs (default: build/soak)")
    options = parser.parse_args([word for word in sys.argv[1:] if word != "isolated"])
    if not 0 <= options.minutes < math.inf:
        parser.error(f"MINUTES is {options.minutes:g}, and must be 0 or more")
    return options


def schedule(names: list[str], seed: int, end: float) -> typing.Iterator[str]:
    """Rounds of all events in seeded order. The first round is complete, however long it takes."""
    chance = random.Random(seed)
    yield from chance.sample(names, len(names))
    while True:
        for name in chance.sample(names, len(names)):
            if time.monotonic() >= end:
                return
            yield name


def summary(soak: Soak) -> str:
    usages = [usage for each in soak.samples for usage in each.nodes.values()]
    used, resident, disk = (max((getattr(each, field) for each in usages), default=0)
                            for field in ("used", "resident_peak", "disk"))
    errors = collections.Counter(code for _, code in soak.errors)
    return (f"{len(soak.events)} events, {soak.ledger.reads} checked reads, "
            f"{soak.queue.completed} completed jobs, "
            f"{len(soak.deployment.failovers())} unplanned failovers, "
            f"{len(soak.ledger.losses)} sessions lost before they were replicated\n"
            f"peaks: {used / MAXMEMORY:.0%} of maxmemory, {resident / MB:.1f} MB resident, "
            f"{disk / MB:.1f} MB of disk\n"
            f"errors: {', '.join(f'{n} {code}' for code, n in errors.most_common()) or 'none'}")


def run(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
    soak = Soak(Deployment(cleanup, options.output, options.option), options.seed, options.patience)
    begin = time.monotonic()
    try:
        soak.start()
        for name in schedule(options.event or [*EVENTS], options.seed,
                             begin + 60 * options.minutes):
            print(f"{(time.monotonic() - begin) / 60:5.1f} min  {name}")
            soak.run(EVENTS[name])
        soak.finish()
    finally:
        soak.stop()
        print(summary(soak))
        if soak.samples:
            draw(options.output / "soak.png", f"Cloakroom soak test, seed {options.seed}",
                 soak.samples, soak.errors, soak.events)


def main() -> None:
    options = parse()
    isolate("--net", "--pid", "--mount-proc", "--kill-child")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.stdout.reconfigure(line_buffering=True)
    options.output.mkdir(parents=True, exist_ok=True)
    (options.output / "soak.png").unlink(missing_ok=True)
    print(f"Seed {options.seed}. The drawing soak.png and the logs go to {options.output}")
    try:
        with contextlib.ExitStack() as cleanup:
            run(options, cleanup)
    except Fault as fault:
        sys.exit(f"FAILED with seed {options.seed}: {fault}")
    except KeyboardInterrupt:
        sys.exit("Interrupted")
    print("PASSED")


if __name__ == "__main__":
    main()
