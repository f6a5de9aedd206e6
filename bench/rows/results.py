"""What a run of a row has measured: at which commit, and its raw figures."""

import json
import subprocess

import curves
import figures
from peers import BASELINE, BUILDS, OURS

# What a run of rows writes itself: rows measured one after another need no commit in between.
OWN_FILES = (":!bench/*.md", ":!docs/*.md", ":!docs/plots", ":!store/*.md")


def git(root, *words):
    """(whether it succeeded, what it said)."""
    try:
        done = subprocess.run(["git", *words], cwd=root, capture_output=True, text=True,
                              check=False)
    except OSError:
        return False, ""
    return done.returncode == 0, done.stdout.strip()


def commit_of(root):
    """The commit of the tree that is measured; marked when it is not the whole truth."""
    found, commit = git(root, "rev-parse", "--short=10", "HEAD")
    if not found:
        return "unknown"
    _, changes = git(root, "status", "--porcelain", "--untracked-files=no", "--", ".", *OWN_FILES)
    return commit + ("-dirty" if changes else "")


def unfit_tree(root):
    """Why the figures of this tree could not be told by a commit of main; empty when they can.
    Where there is no history, as in an unpacked archive, nobody can ask for it."""
    commit = commit_of(root)
    if commit.endswith("-dirty"):
        return f"the tree is at commit {commit}"
    if git(root, "rev-parse", "--verify", "main")[0] and not git(
            root, "merge-base", "--is-ancestor", "HEAD", "main")[0]:
        return f"commit {commit} is not in the history of main"
    return ""


def save(folder, row, measured, latency_curves, conditions):
    """Writes ROW.json and ROW.svg, and returns what the former holds. `conditions` are the commit,
    versions, baseline, tools, runs and scale."""
    folder.mkdir(parents=True, exist_ok=True)
    stored = {"row": row.name, **conditions, "measured": measured,
              "baseline_ratios": baseline_ratios(measured), "curves": latency_curves}
    (folder / f"{row.name}.json").write_text(json.dumps(stored) + "\n", "utf-8")
    draw(folder, stored)
    return stored


def draw(folder, stored):
    """Writes ROW.svg, if the row has latencies. A curve is named "SERVER" or "SERVER, WHEN"."""
    shown = {name: points for name, points in stored["curves"].items()
             if name.partition(",")[0] != BASELINE}
    if shown:
        folder.mkdir(exist_ok=True)
        (folder / f"{stored['row']}.svg").write_text(
            curves.draw(stored["row"] + ": latency by percentile", shown), "utf-8")


def baseline_ratios(measured):
    """For each metric, our value over the baseline's in each run; empty without a baseline."""
    return {metric: figures.ratios(measured[OURS][metric], values)
            for metric, values in measured.get(BASELINE, {}).items()}


def best_peer(measured, metric):
    """(name, values) of the other server with the lowest median; ("", []) where none has it."""
    others = [(name, its[metric]) for name, its in measured.items()
              if name not in BUILDS and its.get(metric)]
    return min(others, key=lambda each: figures.spread(each[1])[0], default=("", []))


def details_table(row, measured):
    """Every figure of every server, also those that the page leaves out."""
    names = [*measured, *[f"{OURS} / {BASELINE}"] * (BASELINE in measured)]
    lines = ["| | " + " | ".join(names) + " |", "|---|" + "---|" * len(names)]
    for metric, ours in measured[OURS].items():
        cells = [figures.spread_text(its.get(metric, [])) for its in measured.values()]
        if BASELINE in measured:
            cells.append(figures.ratio_text(ours, measured[BASELINE].get(metric)) or "-")
        lines.append("| " + " | ".join([row.metrics.get(metric, metric), *cells]) + " |")
    return "\n".join(lines) + "\n"
