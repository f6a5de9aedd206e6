"""Draws memory, disk, errors and alerts over time."""

import collections
import math
import pathlib

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from deployment import DISK, MAXMEMORY, MB, RESIDENT_MAX
from meter import Sample


def draw_sizes(axes: Axes, minutes: list[float], samples: list[Sample], field: str,
               style: str = "-") -> None:
    for index, host in enumerate(sorted({host for each in samples for host in each.nodes})):
        sizes = [getattr(each.nodes.get(host), field, math.nan) / MB for each in samples]
        axes.plot(minutes, sizes, style, color=f"C{index}", linewidth=1,
                  label=host if style == "-" else None)


def draw(path: pathlib.Path, title: str, samples: list[Sample], errors: list[tuple[float, str]],
         events: list[tuple[float, str]]) -> None:
    def minute(time: float) -> float:
        return (time - samples[0].time) / 60

    minutes = [minute(each.time) for each in samples]
    figure = Figure(figsize=(min(12 + len(events) / 6, 60), 12), layout="constrained")
    figure.suptitle(title)
    used, resident, disk, failed, alerts = panels = figure.subplots(5, sharex=True)
    draw_sizes(used, minutes, samples, "history", ":")
    for axes, field, label, limit, name in (
            (used, "used", "used memory, MB\n(dotted: history)", MAXMEMORY, "maxmemory"),
            (resident, "resident", "resident memory, MB", RESIDENT_MAX, "limit"),
            (disk, "disk", "disk, MB", DISK, "size")):
        draw_sizes(axes, minutes, samples, field)
        axes.axhline(limit / MB, color="black", linestyle="--", linewidth=1, label=name)
        axes.set(ylabel=label, ylim=(0, None))
    for code in sorted({code for _, code in errors}):
        counts = collections.Counter(round(time) for time, each in errors if each == code)
        failed.plot([*map(minute, counts)], [*counts.values()], ".", label=code)
    failed.set(ylabel="errors per second", yscale="log", ylim=(0.7, 10_000))
    for name in sorted({name for each in samples for name in each.firing}, reverse=True):
        times = [at for at, each in zip(minutes, samples) if name in each.firing]
        alerts.plot(times, [name] * len(times), "s", color="C3", markersize=3)
    alerts.set(xlabel="minutes", ylabel="alerts", xlim=(0, minutes[-1] + 0.01))
    for axes in panels:
        for time, _ in events:
            axes.axvline(minute(time), color="0.85", linewidth=1, zorder=0)
        if axes.get_legend_handles_labels()[0]:
            axes.legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False)
    used.secondary_xaxis("top").set_xticks([minute(time) for time, _ in events],
                                           [name for _, name in events], rotation=60, ha="left")
    figure.savefig(path)
