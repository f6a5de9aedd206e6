"""What a row of the table is."""

import dataclasses
import typing


@dataclasses.dataclass(frozen=True)
class Row:
    """One benchmark. run(context) returns ({peer: {metric: [value of each run]}}, {peer: latency
    curve, or nothing}). `metrics` are the figures for the page, with their labels: lower is better
    in each. A row with a `table` lays out its figures itself, for the page that has a place for
    them. `tools` tells the versions of what else it measures."""
    name: str
    title: str
    run: typing.Callable
    metrics: dict
    table: typing.Callable[[dict], str] | None = None
    tools: typing.Callable[[], dict[str, str]] = dict
