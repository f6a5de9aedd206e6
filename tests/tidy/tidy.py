"""usage: tidy.py includes|machine|shape|sizes|circles|folders|vocabulary [root]: what breaks a
rule of rules.py or vocabulary.py, a line each; ends with 1 when something does."""

import os
import pathlib
import sys

import rules
import vocabulary

TREES = ("store", "redis_compat", "client", "tests", "bench", "docker", "docs")
SUFFIXES = (".h", ".cc", ".py", ".md", ".txt")
OF_A_FILE = ("includes", "machine", "shape", "vocabulary")
OF_THE_TREE = {"sizes": rules.check_sizes, "circles": rules.check_circles,
               "folders": rules.check_folders}


def read_tree(root):
    """All files below `root` by path: the texts of sources and pages, and "" for the others."""
    files = {}
    for tree in TREES:
        for folder, folders, names in os.walk(root / tree):
            folders[:] = sorted(f for f in folders
                                if not f.startswith((".", "__"))
                                and f not in ("node_modules", "target"))
            for name in sorted(names):
                path = pathlib.Path(folder, name)
                is_text = name.endswith(SUFFIXES) and "corpus" not in path.parts
                text = path.read_text("utf-8") if is_text else ""
                files[path.relative_to(root).as_posix()] = text
    return files


def violations(rule, files):
    """All (path, line, message) that break `rule`."""
    if rule in OF_THE_TREE:
        yield from OF_THE_TREE[rule](files)
        return
    for path, text in files.items():
        is_source = path.endswith((".h", ".cc"))
        if rule == "includes" and is_source and rules.in_product(path):
            found = rules.check_includes(path, text)
        elif rule == "machine" and is_source and not path.startswith("bench/"):
            found = rules.check_machine(path, text)
        elif rule == "vocabulary" and is_source and rules.in_product(path):
            found = vocabulary.check(path, text)
        elif rule == "shape":
            found = rules.check_shape(path, text)
        else:
            continue
        for line, message in found:
            yield path, line, message


def main(arguments):
    if not arguments or arguments[0] not in (*OF_A_FILE, *OF_THE_TREE):
        sys.exit(__doc__)
    root = pathlib.Path(arguments[1]) if len(arguments) > 1 else pathlib.Path(__file__).parents[2]
    files = read_tree(root)
    count = 0
    for path, line, message in violations(arguments[0], files):
        print(f"{path}:{line}: {message}")
        count += 1
    print(f"{arguments[0]}: {len(files)} files, {count} violations")
    return 1 if count or not files else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
