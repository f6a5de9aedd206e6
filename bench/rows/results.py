"""What a run of a row has measured: at which commit, its raw figures, and its goals."""

import json
import subprocess

import curves
import figures
from peers import OURS, REDIS

# What a run of rows writes itself: rows measured one after another need no commit in between.
OWN_FILES = (":!docs/*.md", ":!docs/plots")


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
    """Writes ROW.json and ROW.svg, and returns what the former holds. `conditions` are the command,
    commit, versions, runs and scale."""
    folder.mkdir(parents=True, exist_ok=True)
    stored = {"row": row.name, **conditions, "measured": measured, "curves": latency_curves}
    (folder / f"{row.name}.json").write_text(json.dumps(stored) + "\n", "utf-8")
    draw(folder, stored)
    return stored


def draw(folder, stored):
    """Writes ROW.svg, if the row has latencies."""
    if stored["curves"]:
        folder.mkdir(exist_ok=True)
        (folder / f"{stored['row']}.svg").write_text(
            curves.draw(stored["row"] + ": latency by percentile", stored["curves"]), "utf-8")


def goal_values(goal, measured):
    """The figures of a goal, one a run; empty where its peer was not measured."""
    ours = measured.get(OURS, {}).get(goal.metric, [])
    if goal.kind == "own":
        return ours
    return figures.ratios(ours, measured.get(goal.peer, {}).get(goal.metric, []))


def verdict(goal, measured):
    values = goal_values(goal, measured)
    if not values:
        return "-"
    return "yes" if figures.spread(values)[0] <= goal.limit else "no"


def details_table(row, measured):
    """Every figure of every server, and every other server's ratio to redis-server."""
    names = list(measured)
    against = [name for name in names if name != REDIS and REDIS in measured]
    head = ["", *names, *(f"{name} / {REDIS}" for name in against)]
    lines = ["| " + " | ".join(head) + " |", "|" + "---|" * len(head)]
    for metric, label in row.metrics.items():
        cells = [figures.spread_text(measured[name].get(metric, [])) for name in names]
        for name in against:
            ratios = figures.ratios(measured[name].get(metric, []),
                                    measured[REDIS].get(metric, []))
            cells.append(figures.spread_text(ratios))
        lines.append("| " + " | ".join([label, *cells]) + " |")
    return "\n".join(lines) + "\n"
