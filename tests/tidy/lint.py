"""usage: lint.py BUILD [all|[changed] PATH...]: runs flake8, mypy and clang-tidy on each file that
unlinted.txt does not name. BUILD has CMake's compile_commands.json. Files that are compiled as one
unit are checked as one, which takes a quarter of the time. `all` checks each file alone, and so
also finds includes that it lacks. The packages of the session stores have linters of their own.
With paths, only what is below them is checked. With `changed` before them, clang-tidy checks the
units that include one of these files, and the other linters check everything."""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys

import rules
import tidy

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLANG_TIDY = "clang-tidy-22"
Command = list[str]
# The linters and type checkers of the packages, which run in their folders.
PACKAGES = {
    "client/node": [["npm", "run", "--silent", "lint"]],
    "client/cli/console": [["../../node/node_modules/.bin/eslint", "--max-warnings", "0"],
                           ["../../node/node_modules/.bin/tsc"]],
    "client/python": [["mypy", "cloakroom", "pytest_cloakroom.py"]],
    "client/go": [["sh", "-c", "! gofmt -l . ../../tests/stores/go | grep ."],
                  ["../../.dev/go_race.sh", "sh", "-c", "go vet work && staticcheck work"]],
    "client/java": [["mvn", "--batch-mode", "--quiet", "-P", "lint", "compile",
                     "checkstyle:check"]],
    "client/php": [["phpcs", "-q"]],
    "client/ruby": [
        ["rubocop", "--cache", "false", "-c", ".rubocop.yml", ".", "../../tests/stores/rack",
         "../../tests/stores/rails", "../../tests/stores/sites/devise"],
        ["ruby", "-e", 'load Gem.bin_path("rbs", "rbs")', "--", "-I", "sig", "validate"]],
}


def sources(below: tuple[str, ...]) -> list[str]:
    """The files to check, committed or not."""
    listed = subprocess.check_output(
        ["git", "ls-files", "-co", "--exclude-standard", "--", *below], text=True)
    unlinted = rules.listed_paths(pathlib.Path(rules.UNLINTED).read_text("utf-8"))
    return [path for path in listed.splitlines()
            if path.endswith((".py", ".h", ".cc")) and path not in unlinted
            and os.path.exists(path)]


def by_folder(paths: list[str]) -> list[list[str]]:
    folders = sorted({os.path.dirname(path) for path in paths})
    return [[path for path in paths if os.path.dirname(path) == each] for each in folders]


def python_commands(paths: list[str]) -> list[Command]:
    """flake8 for all files, and mypy for those that are neither tests nor in a package."""
    typed = [path for path in paths
             if not path.startswith(("tests/", *PACKAGES)) and not path.endswith("_test.py")]
    mypy = ["mypy", "--config-file", "tests/tidy/mypy.ini"]
    flake8 = [["flake8", "--max-line-length", str(rules.COLUMNS_MAX), *paths]] if paths else []
    return flake8 + [[*mypy, *folder] for folder in by_folder(typed)]


def package_commands(below: tuple[str, ...]) -> list[Command]:
    """For each package that lies below one of the paths or has one in it, or for all."""
    paths = [pathlib.PurePath(path) for path in below or ("client",)]
    return [["env", "-C", folder, *command] for folder, commands in PACKAGES.items()
            if any(path.is_relative_to(folder) or pathlib.PurePath(folder).is_relative_to(path)
                   for path in paths) for command in commands]


def units(paths: list[str], compiled: list[list[str]]) -> list[list[str]]:
    """Groups `paths` as the build does. A header of the product is checked with the sources of its
    folder. Other headers may have no user that is checked, so those of a folder make a unit."""
    grouped = [[path for path in unit if path in paths] for unit in compiled]
    rest = [path for path in paths if not any(path in unit for unit in grouped)]
    alone = [[path] for path in rest if path.endswith(".cc")]
    covered = {os.path.dirname(path) for path in paths
               if path.endswith(".cc") and rules.in_product(path)}
    headers = [path for path in rest
               if path.endswith(".h") and os.path.dirname(path) not in covered]
    return [unit for unit in grouped if unit] + alone + by_folder(headers)


def includers(changed: set[str], texts: dict[str, str]) -> set[str]:
    """The changed files, and the files that include one of them, directly or not."""
    included = {path: {root + name for name, _ in rules.INCLUDE.findall(text)
                       for root in ("", "client/cpp/include/", f"{os.path.dirname(path)}/")}
                for path, text in texts.items()}
    found = set(changed)
    while more := {path for path, names in included.items() if names & found} - found:
        found |= more
    return found


def cpp_commands(paths: list[str], build: pathlib.Path, alone: bool,
                 affected: set[str]) -> list[Command]:
    """clang-tidy for each unit that has an affected file."""
    entries = json.loads((build / "compile_commands.json").read_text("utf-8"))
    flags = dict.fromkeys(flag for entry in entries
                          for flag in re.findall(r" (-isystem \S+|-D_\S+)", entry["command"]))
    compiled = []
    for entry in entries:
        if "/Unity/" in entry["file"] and not alone:
            text = pathlib.Path(entry["file"]).read_text("utf-8")
            files = [os.path.relpath(each) for each in re.findall(r'#include "(.*)"', text)]
            # A test program may have files of the product too, which have their own unit.
            compiled.append([each for each in files if not rules.in_product(each)] or files)
    checked = "|".join(re.escape(path) for path in paths if not rules.in_product(path)) or "^$"
    commands = []
    for number, unit in enumerate(sorted(units(paths, compiled), key=len, reverse=True)):
        if affected.isdisjoint(unit):
            continue
        file = pathlib.Path(unit[0])
        if len(unit) > 1 or file.suffix == ".h":
            file = build / f"unit_{number}.cc"
            file.write_text("".join(f'#include "{path}"\n' for path in unit), "utf-8")
        commands.append([
            CLANG_TIDY, "--quiet", "--config-file=.clang-tidy",
            rf"--header-filter=^\./((store|redis_compat|client)/|({checked})$)", str(file), "--",
            "-std=c++23", "-I.", "-I./client/cpp/include", "-DNDEBUG",
            '-DCLOAKROOM_SOURCE_DIR="."',
            *(["-DCLOAKROOM_INJECT_BUGS"] if not rules.in_product(unit[0]) else []),
            *" ".join(flags).split()])
    return commands


def passes(command: Command) -> bool:
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        print(done.stdout, end="", flush=True)
    return done.returncode == 0


def main(build: str, *words: str) -> int:
    os.chdir(ROOT)
    alone, by_change = words == ("all",), words[:1] == ("changed",)
    below = () if alone or by_change else words
    paths = sources(below)
    python = [path for path in paths if path.endswith(".py")]
    cpp = [path for path in paths if path not in python]
    affected = set(cpp)
    if by_change:
        affected = includers(set(words[1:]), tidy.read_tree(ROOT))
    commands = python_commands(python) + cpp_commands(cpp, pathlib.Path(build), alone, affected)
    commands += package_commands(below)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failed = list(pool.map(passes, commands)).count(False)
    print(f"lint: {len(paths)} files in {len(commands)} runs, {failed} with findings")
    return 1 if failed or not commands else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
