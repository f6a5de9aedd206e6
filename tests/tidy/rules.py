"""The rules of the tree. Each is a function from (path, text) to the violations it finds there:
pairs of a line number and a message. Paths are relative to the root. Standard library only."""

import pathlib
import re

# The state of a shard, from above: each folder includes those behind it.
STATE = ["store/keyspace", "store/sessions", "store/table", "store/op"]
# Who may include whom. A folder may always include itself and store/base. An entry with a name at
# its end allows that one file. This is the picture of store/README.md and redis_compat/README.md.
MAY_INCLUDE = {
    "store/base": [],
    "store/env": [],
    "store/op": [],
    "store/ring": [],
    "store/table": ["store/op"],
    "store/sessions": ["store/table", "store/op"],
    "store/keyspace": ["store/sessions", "store/table", "store/op"],
    "store/types": [*STATE, "store/env"],
    "store/wal": ["store/op", "store/env"],
    "store/image": [*STATE, "store/wal", "store/env"],
    "store/replication": ["store/keyspace", "store/wal", "store/image", "store/op", "store/env"],
    "store/node": [*STATE, "store/wal", "store/image", "store/types", "store/env", "store/ring",
                   "store/replication", "store/cluster", "store/topology"],
    "store/topology": ["store/ring", "store/env"],
    "store/cluster": ["store/topology", "store/ring", "store/env"],
    "store/slots": [*STATE, "store/types", "store/node/shard.h", "store/node/store_clock.h",
                    "store/cluster", "store/topology", "store/ring", "store/env"],
    "store/logins": [*STATE, "store/slots", "store/cluster", "store/types", "store/node/shard.h",
                     "store/topology", "store/env"],
    "store/merge": [*STATE, "store/slots", "store/node", "store/image", "store/wal", "store/types",
                    "store/topology", "store/env"],
    "store/uv": ["store/env"],
    "store/tls": ["store/env"],
    "store/links": ["store/topology/topology.h", "store/tls", "store/env"],
    "redis_compat/resp": [],
    "redis_compat/script": ["redis_compat/resp"],
    "redis_compat/command": [*STATE, "redis_compat/resp", "redis_compat/script",
                             "store/node/shard.h", "store/node/persistence_status.h",
                             "store/node/replication_status.h", "store/topology/topology.h",
                             "store/env/network.h"],
    "redis_compat/acl": ["redis_compat/command", "redis_compat/resp"],
    "redis_compat/modules": [*STATE, "redis_compat/acl", "redis_compat/command",
                             "redis_compat/script", "store/types",
                             "store/logins", "store/image"],
    "redis_compat/router": ["redis_compat/command", "redis_compat/resp", "store/topology",
                            "store/ring"],
    "redis_compat/migrate": ["redis_compat/command", "redis_compat/resp", "store/image",
                             "store/keyspace", "store/sessions", "store/op", "store/env",
                             "store/node/shard.h"],
    "redis_compat/admin": [*STATE, "redis_compat/command", "store/env"],
    "redis_compat/config": ["redis_compat/command", "redis_compat/resp", "redis_compat/migrate",
                            "redis_compat/acl", "store/node", "store/env"],
    "redis_compat/cluster": ["redis_compat/config", "redis_compat/command", "store/cluster",
                             "store/links", "store/logins", "store/node", "store/slots",
                             "store/topology",
                             "store/tls", "store/env"],
    "redis_compat/server": ["store/keyspace/idle_compressor.h",
                            "redis_compat/acl", "redis_compat/cluster", "redis_compat/config",
                            "redis_compat/command", "redis_compat/resp",
                            "redis_compat/migrate", "redis_compat/router", "store/node",
                            "store/replication", "store/topology", "store/tls", "store/env"],
    "redis_compat": ["redis_compat/config/settings.h"],
    "client": ["store/ring", "redis_compat/resp", "store/uv/uv_random.h"],
}
# Families that look after the server itself may also ask the node and the cluster.
ADMIN_FAMILIES = ["cluster", "info", "replication", "server"]
# The one place where uv, node and server meet.
ASSEMBLY = ["redis_compat/main.cc", "redis_compat/command_line.h", "redis_compat/command_line.cc",
            "redis_compat/data_files.h", "redis_compat/data_files.cc",
            "redis_compat/first_state.h", "redis_compat/first_state.cc",
            "redis_compat/merge_backups.h", "redis_compat/merge_backups.cc"]

# Which folder may see a library of the machine or of others.
LIBRARY_HOME = {
    r"uv\.h|uv/.*": ["store/uv"],
    r"openssl/ssl\.h": ["store/tls", "client"],
    r"hiredis/.*": ["client"],
    r"boost/(?:asio|beast)/.*": ["redis_compat/admin"],
    r"CLI/.*": ["client"],
    r"nlohmann/.*": ["client"],
    r"spdlog/.*": ["redis_compat"],
    r"thread|mutex|shared_mutex|condition_variable|future|semaphore|barrier|latch|stop_token"
    r"|pthread\.h|threads\.h": ["store/uv"],
}

# The machine itself: clocks, randomness, threads, sleeps. Only store/uv may touch it; the rest is
# given a Clock, a Random and a Scheduler, so that a whole server can be run from a seed.
MACHINE = {
    "clock": [r"\b(?:system|steady|high_resolution|utc|tai|gps|file)_clock\b",
              r"\bgettimeofday\b", r"\bclock_gettime\b", r"\btimespec_get\b", r"\brdtscp?\b",
              r"\btime\s*\(\s*(?:nullptr|NULL|0|&)", r"\bstd::(?:time|clock)\s*\(",
              r"\buv_(?:hrtime|now)\s*\("],
    "randomness": [r"\brandom_device\b", r"(?<![\w.>])s?rand\s*\(", r"\brand_r\b",
                   r"\b[dlm]rand48\b", r"\barc4random\w*", r"\bgetrandom\b", r"\bgetentropy\b",
                   r"\bRAND_(?:priv_)?bytes\b", r"\buv_random\s*\("],
    "thread": [r"\bstd::j?thread\b", r"\bpthread_\w+", r"\bthrd_create\b", r"\bstd::async\b",
               r"\bstd::(?:\w+_)?mutex\b", r"\bstd::condition_variable\w*",
               r"\bstd::(?:promise|future|packaged_task|call_once|once_flag)\b",
               r"\bthread_local\b", r"\buv_(?:thread|mutex|queue_work)\w*\s*\("],
    "sleep": [r"\bsleep_(?:for|until)\b", r"(?<![\w.>])(?:u|nano)?sleep\s*\(",
              r"\bclock_nanosleep\b", r"\buv_sleep\b"],
}
# What tests give to a server in place of its wall clock.
FALSE_CLOCK = "tests/e2e/clock_step.cc"
# Randomness, where it would stand in a string.
RANDOM_DEVICE = re.compile(r"/dev/u?random")

LINES_MAX = 450
README_LINES_MAX = 60
COLUMNS_MAX = 100

# Said in two pieces, so that this file does not break its own rule.
LEFT_UNDONE = re.compile(r"\b(?:TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK)\b")

# How a comment begins that can only be read after its neighbour.
LEANS = re.compile(r"//+[ \t]+(?:The same|As above)\b")

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*(?:"([^"]+)"|<([^>]+)>)', re.MULTILINE)

_TOKEN = re.compile(
    r"""(?P<comment>//[^\n]*|/\*.*?\*/)
      | (?P<raw>R"(?P<mark>[^(\s]*)\(.*?\)(?P=mark)")
      | (?P<string>"(?:\\.|[^"\\\n])*")
      | (?P<char>(?<![0-9A-Za-z_])'(?:\\.|[^'\\\n])+')""",
    re.VERBOSE | re.DOTALL)


def _blank(text, kinds):
    def blank(match):
        if not any(match.group(kind) for kind in kinds):
            return match.group()
        return re.sub(r"[^\n]", " ", match.group())
    return _TOKEN.sub(blank, text)


def without_comments(text):
    """`text` with its comments blanked; lines stay where they are."""
    return _blank(text, ("comment",))


def without_words(text):
    """`text` with its comments and its literals blanked."""
    return _blank(text, ("comment", "raw", "string", "char"))


def _line_of(text, at):
    return text.count("\n", 0, at) + 1


def _folder(path):
    return str(pathlib.PurePosixPath(path).parent)


def _is_admin_family(path):
    name = pathlib.PurePosixPath(path).stem
    return any(name == family or name.startswith(family + "_") for family in ADMIN_FAMILIES)


def allowed_includes(path):
    """The folders and files that `path` may include, besides its own folder and store/base."""
    allowed = list(MAY_INCLUDE.get(_folder(path), []))
    if path.startswith("redis_compat/modules/") and _is_admin_family(path):
        allowed += ["store/node", "store/topology"]
    return allowed


def check_includes(path, text):
    """Layers include only downward, as the table says."""
    if path in ASSEMBLY:
        return
    folder = _folder(path)
    if folder not in MAY_INCLUDE:
        yield 1, f"the folder {folder} is not in the table of who may include whom"
        return
    allowed = allowed_includes(path)
    code = without_comments(text)
    for match in INCLUDE.finditer(code):
        line = _line_of(code, match.start(1) if match.group(1) else match.start(2))
        if match.group(1):
            target = match.group(1)
            if _folder(target) in ("store/base", folder, *allowed) or target in allowed:
                continue
            yield line, f"{folder} may not include {target}"
        else:
            for library, homes in LIBRARY_HOME.items():
                if re.fullmatch(library, match.group(2)) and folder not in homes:
                    yield line, f"<{match.group(2)}> belongs to {', '.join(homes)}"


def check_machine(path, text):
    """No ambient clock, randomness, thread or sleep outside store/uv."""
    if path.startswith("store/uv/") or path == FALSE_CLOCK:
        return
    for match in RANDOM_DEVICE.finditer(without_comments(text)):
        yield _line_of(text, match.start()), f"ambient randomness: {match.group()}"
    code = without_words(text)
    for kind, patterns in MACHINE.items():
        for pattern in patterns:
            for match in re.finditer(pattern, code):
                yield _line_of(code, match.start()), f"ambient {kind}: {match.group().strip()}"


def check_shape(path, text):
    """Files one can read whole, nothing left undone, lines that fit, comments that stand alone."""
    lines = text.split("\n")
    count = len(lines) - (1 if lines[-1] == "" else 0)
    name = pathlib.PurePosixPath(path).name
    if name == "README.md":
        if path != "README.md" and count > README_LINES_MAX:
            yield count, f"{count} lines, a README has at most {README_LINES_MAX}"
    elif path.endswith((".h", ".cc", ".py")) and count > LINES_MAX:
        yield count, f"{count} lines, a file has at most {LINES_MAX}: split it by meaning"
    if path.endswith(".h") and "#pragma once" not in text:
        yield 1, "a header needs #pragma once"
    for number, (above, line) in enumerate(zip(["", *lines], lines), 1):
        continues = all(each.lstrip().startswith("//") for each in (above, line))
        if path.endswith((".h", ".cc")) and not continues and LEANS.search(line):
            yield number, "a comment names its subject"
        if path.endswith((".h", ".cc", ".py")) and len(line) > COLUMNS_MAX:
            yield number, f"{len(line)} columns, at most {COLUMNS_MAX}"
        if match := LEFT_UNDONE.search(line):
            yield number, f"left undone: {match.group()}"


def check_folders(files):
    """What a folder of sources must have: a README, and a CMakeLists.txt that lists each source.
    `files` maps paths to texts; yields (path, line, message)."""
    folders = sorted({_folder(path) for path in files if path.endswith((".h", ".cc"))})
    for folder in folders:
        if not folder.startswith(("store/", "redis_compat", "client")):
            continue
        if f"{folder}/README.md" not in files:
            yield folder, 1, "no README.md"
        listed = files.get(f"{folder}/CMakeLists.txt", "")
        for path in sorted(files):
            name = pathlib.PurePosixPath(path).name
            if _folder(path) == folder and path.endswith(".cc"):
                if not re.search(rf"(?<![\w.]){re.escape(name)}(?![\w.])", listed):
                    yield path, 1, f"not listed in {folder}/CMakeLists.txt"
