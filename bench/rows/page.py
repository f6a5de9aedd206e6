"""Writes the figures of a row into the tables of a page, and leaves the rest of the page alone.

A row has one line that says how it was measured, and below it one line for each figure. It stays
in the table in which it stands, so people arrange the tables and write the text between them. The
first line names the row's commit, and whatever else differs from the setup that the page states."""

import functools
import pathlib
import re
import statistics
import typing

import figures
import results
from peers import BUILDS, OURS  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row

HEAD = "| Row | Figure | Cloakroom | Best other | Ratio |\n|---|---|---|---|---|\n"
SETUP = re.compile(r"(?<=<!-- setup -->\n).*?(?=<!-- end -->\n)", re.DOTALL)
USUAL = "Unless a row says otherwise: "
EMPTY = f"# Figures\n\n{HEAD}\n<!-- setup -->\n<!-- end -->\n"

Stored = dict[str, typing.Any]  # the return value of results.save


def ratio_cell(ours: list[float], theirs: list[float]) -> str:
    """The ratio is bold where Cloakroom loses."""
    text = figures.ratio_text(ours, theirs)
    return f"**{text}**" if text and float(text.split()[0].replace(",", "")) > 1 else text


def figure_line(row: Row, metric: str, measured: dict) -> str:
    """The line that compares Cloakroom with the best other server."""
    ours = measured[OURS][metric]
    peer, theirs = results.best_peer(measured, metric)
    cells = [row.metrics[metric], figures.number(statistics.median(ours)),
             f"{figures.number(statistics.median(theirs))} {peer}" if theirs else "",
             ratio_cell(ours, theirs)]
    return "| | " + " | ".join(cells) + " |\n"


def figure_lines(row: Row, measured: dict) -> str:
    return "".join(figure_line(row, metric, measured) for metric in row.metrics)


def table_of_all_servers(metrics: dict[str, str], measured: dict) -> str:
    """A Row.table that compares Cloakroom with each other server."""
    others = [name for name in measured if name not in BUILDS]
    head = ["Figure", "Cloakroom", *map(str.title, others),
            *(f"Ratio to {name.title()}" for name in others)]
    lines = [head, ["---"] * len(head)]
    for metric, label in metrics.items():
        ours, theirs = measured[OURS][metric], [measured[name][metric] for name in others]
        lines.append([label, *(figures.number(statistics.median(each)) for each in (ours, *theirs)),
                      *(ratio_cell(ours, each) for each in theirs)])
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def row_with_table(name: str, title: str, run: typing.Callable, metrics: dict[str, str],
                   tools: typing.Callable[[], dict[str, str]] = dict) -> Row:
    return Row(name, title, run, metrics, functools.partial(table_of_all_servers, metrics), tools)


def lines_of(row: Row, stored: Stored, text: str) -> str:
    tools = ", ".join(f"{tool} {version}" for tool, version in stored["tools"].items())
    usual = setup_in(text)
    notes = [tools, f"commit {stored['commit']}",
             *(fact for fact in setup_of(stored) if fact not in usual)]
    return (f"| **{row.name}** | *{row.title}* ({'; '.join(filter(None, notes))}) | | | |\n"
            + figure_lines(row, stored["measured"]))


def place_of(text: str, row: Row, rows: list[Row]) -> tuple[int, int]:
    """Where the lines of `row` begin and end. A new row follows the one before it in `rows`."""
    for each in rows[rows.index(row)::-1]:
        lines = rf"^\| \*\*{re.escape(each.name)}\*\* \|.*\n(?:\| \| .*\n)*"
        if found := re.search(lines, text, re.MULTILINE):
            return found.span() if each is row else (found.end(), found.end())
    first = text.index(HEAD) + len(HEAD)
    return first, first


def setup_of(stored: Stored, **more: str) -> list[str]:
    scale = "" if stored["scale"] == 1 else f" at scale {stored['scale']:g}"
    return [f"{stored['runs']} run{'s' * (stored['runs'] != 1)}{scale}",
            *(f"{what}: {version}" for what, version in (stored["versions"] | more).items())]


def setup_in(text: str) -> list[str]:
    """The facts of the setup that a page states."""
    found = re.search(rf"(?m)^{USUAL}(.*)\.$", text)
    return found[1].split("; ") if found else []


def pages_with_tables(page: pathlib.Path) -> list[pathlib.Path]:
    """Where a row's own table may stand: in the folder of `page`. If that is bench, also in docs
    or beside the store's code."""
    root = page.parent.parent
    others = ([*root.glob("docs/*.md"), *root.glob("store/**/*.md")] if page.parent.name == "bench"
              else [])
    return sorted({*page.parent.glob("*.md"), *others})


def write_table(page: pathlib.Path, row: Row, table: str, stored: Stored) -> None:
    """Writes a row's own table between its markers, in `page` or one of `pages_with_tables`.
    Without markers, appends the table to `page`."""
    begin, end = f"<!-- bench {row.name} -->\n", "<!-- end -->\n"
    marked = [each for each in [page, *pages_with_tables(page)]
              if each.exists() and begin in each.read_text("utf-8", "replace")]
    if marked:
        page, text = marked[0], marked[0].read_text("utf-8")
    else:
        text = f"{page.read_text('utf-8') if page.exists() else EMPTY}\n{begin}{end}"
    head, _, rest = text.partition(begin)
    setup = "; ".join([f"commit {stored['commit']}", *setup_of(stored, **stored["tools"])])
    page.write_text(f"{head}{begin}{table}\n`./dev bench {row.name}`: {row.title} ({setup}).\n"
                    f"{rest[rest.index(end):]}", "utf-8")


def write(page: pathlib.Path, row: Row, rows: list[Row], stored: Stored,
          measures_all: bool = False) -> None:
    """Writes the figures of `row` to the page, and redraws its plot if the page shows it. A run
    that measures all rows makes its setup the page's, and removes the figures of another one."""
    if row.table:
        write_table(page, row, row.table(stored["measured"]), stored)
        return
    text = page.read_text("utf-8") if page.exists() else EMPTY
    if setup_in(text) != setup_of(stored) and (measures_all or not setup_in(text)):
        text = re.sub(r"(?m)^(\| \*\*.*\n)(?:\| \| .*\n)*", r"\1", text)
        text = SETUP.sub(lambda _: f"{USUAL}{'; '.join(setup_of(stored))}.\n", text)
    begin, end = place_of(text, row, rows)
    page.write_text(text[:begin] + lines_of(row, stored, text) + text[end:], "utf-8")
    if plot := re.search(rf"\]\(([\w./]*plots)/{re.escape(row.name)}\.svg\)", text):
        results.draw(page.parent / plot[1], stored)
