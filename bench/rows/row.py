"""What a row of the table is."""

import dataclasses
import typing


@dataclasses.dataclass(frozen=True)
class Goal:
    """What a row must reach: `metric` at most `limit`, either as our ratio to redis-server in the
    same run ("ratio") or as our own figure ("own")."""
    metric: str
    kind: str
    limit: float
    label: str
    peer: str = "redis"  # of a ratio


@dataclasses.dataclass(frozen=True)
class Row:
    """One named line of the table. run(context) returns ({peer: {metric: [value of each run]}},
    {peer: latency curve, or nothing}); `metrics` are the figures it has, with what they are called,
    and `note` what a reader of its goals must know besides. docs/performance.md has the metrics
    with a goal, and those of `shown`. A row with a `table` lays out its figures itself, for the
    page that has a place for them. `tools` tells the versions of what else it measures.
    """
    name: str
    title: str
    run: typing.Callable
    metrics: dict
    goals: list
    note: str = ""
    shown: tuple = ()
    table: typing.Callable[[dict], str] | None = None
    tools: typing.Callable[[], dict[str, str]] = dict
