"""The rules of the tree. Each is a function from (path, text) to the violations it finds there:
pairs of a line number and a message. Paths are relative to the root. Standard library only."""

import collections
import graphlib
import pathlib
import re

import sizes

# The state of a shard, from above: each folder includes those behind it.
STATE = ["store/keyspace", "store/collections", "store/sessions", "store/table", "store/op"]
# What every family of commands uses.
COMMANDS = ["redis_compat/modules", "redis_compat/acl", "redis_compat/command",
            "redis_compat/routing", "redis_compat/resp", "redis_compat/dispatch/executor.h",
            "redis_compat/dispatch/services.h", "redis_compat/events",
            "store/cluster/topology/features.h"]
# Who may include whom. A folder may always include itself and store/base. An entry with a name at
# its end allows that one file. docs/architecture.md has a picture of this.
MAY_INCLUDE = {
    "store/base": [],
    "store/env": [],
    "store/op": [],
    "store/hyperloglog": [],
    "store/uv": ["store/env"],
    "store/tls": ["store/env"],
    "store/table": ["store/op"],
    "store/sessions": ["store/table", "store/op"],
    "store/collections": ["store/table", "store/op"],
    "store/keyspace": ["store/collections", "store/sessions", "store/table", "store/op"],
    "store/operations": [*STATE, "store/env", "store/rows/folding.h"],
    "store/rows": [*STATE, "store/env"],
    "store/wal": ["store/op", "store/env"],
    "store/snapshot": [*STATE, "store/wal", "store/env"],
    "store/rdb": [*STATE, "store/snapshot", "store/env"],
    "store/shard": [*STATE, "store/wal", "store/env"],
    "store/persistence": [*STATE, "store/shard", "store/rdb", "store/snapshot", "store/wal",
                          "store/operations", "store/rows", "store/env"],
    "store/replication/protocol": ["store/keyspace", "store/wal", "store/snapshot", "store/op",
                                   "store/env"],
    "store/replication": ["store/replication/protocol", "store/persistence", "store/shard",
                          "store/cluster/failover", "store/cluster/topology", "store/snapshot",
                          "store/wal", "store/keyspace", "store/op", "store/env"],
    "store/cluster/ring": [],
    "store/cluster/topology": ["store/cluster/ring", "store/env"],
    "store/cluster/failover": ["store/cluster/topology", "store/cluster/ring", "store/env"],
    "store/cluster/links": ["store/cluster/topology/topology.h",
                            "store/cluster/topology/features.h", "store/tls", "store/env"],
    "store/cluster/node": ["store/cluster/failover", "store/cluster/links",
                           "store/cluster/topology", "store/persistence", "store/tls", "store/env"],
    "store/cluster/rpc": [*STATE, "store/rows", "store/shard", "store/cluster/topology",
                          "store/env"],
    "store/cluster/slots": [*STATE, "store/operations", "store/shard", "store/cluster/failover",
                            "store/cluster/rpc/rpc_context.h", "store/cluster/topology",
                            "store/cluster/ring", "store/env"],
    "store/cluster/logins": [*STATE, "store/operations", "store/shard", "store/cluster/slots",
                             "store/cluster/rpc", "store/cluster/failover", "store/rows",
                             "store/cluster/topology", "store/env"],
    "store/cluster/renames": [*STATE, "store/rows", "store/cluster/rpc", "store/env",
                              "store/cluster/slots/take_state_op.h"],
    "store/cluster/rows": [*STATE, "store/rows", "store/shard", "store/cluster/topology",
                           "store/cluster/renames", "store/cluster/rpc", "store/env"],
    "store/merge": [*STATE, "store/cluster/slots", "store/cluster/topology", "store/persistence",
                    "store/cluster/failover/shard_plan.h",
                    "store/snapshot", "store/rdb", "store/wal", "store/operations", "store/rows",
                    "store/env"],
    "store/restore": [*STATE, "store/merge", "store/snapshot", "store/rows", "store/operations",
                      "store/cluster/slots", "store/cluster/rpc", "store/cluster/topology",
                      "store/env"],
    "redis_compat/resp": ["store/env/network.h"],
    "redis_compat/script": ["redis_compat/resp"],
    "redis_compat/command": [*STATE, "redis_compat/resp", "store/shard/shard.h",
                             "store/persistence/persistence_status.h",
                             "store/replication/replication_status.h",
                             "store/cluster/topology/topology.h", "store/env/network.h"],
    "redis_compat/events": [*STATE, "redis_compat/command", "redis_compat/resp",
                            "store/shard/shard.h", "store/env/line_sink.h"],
    "redis_compat/routing": ["redis_compat/command", "redis_compat/resp", "store/cluster/topology",
                             "store/table/table.h"],
    "redis_compat/tracking": ["redis_compat/events",
                              *STATE, "redis_compat/acl", "redis_compat/command",
                              "redis_compat/resp", "store/shard/shard.h",
                              "store/cluster/topology/topology.h", "redis_compat/routing"],
    "redis_compat/dispatch": ["redis_compat/events",
                              *STATE, "redis_compat/command", "redis_compat/script",
                              "store/operations/sessions/logout_quota.h", "redis_compat/tracking",
                              "store/cluster/renames", "store/cluster/topology",
                              "store/cluster/logins/user_checks.h", "store/env/process.h",
                              "store/cluster/rows", "store/shard/shard.h", "store/env/clock.h",
                              "store/restore/restore_target.h",
                              "store/operations/sessions/device_binding.h",
                              "store/operations/sessions/recent_addresses.h",
                              "store/operations/sessions/session_rules.h", "redis_compat/routing"],
    "redis_compat/acl": ["redis_compat/events",
                         "redis_compat/command", "redis_compat/resp"],
    "redis_compat/modules": ["redis_compat/command"],
    "redis_compat/modules/data": [*COMMANDS, *STATE, "store/operations", "store/rdb",
                                  "redis_compat/modules/sessions/session_waits.h",
                                  "redis_compat/modules/sessions/session_database.h",
                                  "store/cluster/renames", "store/hyperloglog",
                                  "store/cluster/rows", "store/cluster/logins"],
    "redis_compat/modules/sessions": [*COMMANDS, *STATE, "store/operations", "store/cluster/logins",
                                      "redis_compat/dispatch/sessions/late_revocation.h",
                                      "store/rows"],
    "redis_compat/modules/rows": [*COMMANDS, *STATE, "redis_compat/modules/sessions", "store/rows",
                                  "store/operations", "store/cluster/rows", "store/cluster/logins"],
    "redis_compat/modules/cluster": [*COMMANDS, "store/cluster/topology", "store/cluster/logins",
                                     "store/cluster/failover/shard_plan.h",
                                     "store/cluster/slots/slot_plan.h",
                                     "store/keyspace/keyspace.h", "store/keyspace/restore_mark.h"],
    "redis_compat/modules/server": [*COMMANDS, *STATE, "redis_compat/modules/data",
                                    "redis_compat/config/config_options.h",
                                    "redis_compat/tracking", "redis_compat/modules/sessions",
                                    "redis_compat/script", "store/snapshot", "store/shard",
                                    "store/rows", "redis_compat/dispatch/script_runner.h",
                                    "store/cluster/slots/migration_pause.h", "store/restore",
                                    "redis_compat/dispatch/command_gate.h",
                                    "store/cluster/logins", "store/cluster/topology"],
    "redis_compat/migrate": ["redis_compat/command", "redis_compat/dispatch", "redis_compat/resp",
                             "store/snapshot", "store/rdb", "store/keyspace", "store/op",
                             "store/env", "store/shard/shard.h", "store/operations",
                             "store/collections/item_sequence.h", "store/table/entry.h"],
    "redis_compat/migrate/copy_out": [*STATE, "redis_compat/migrate", "redis_compat/command",
                                      "redis_compat/resp", "store/rdb", "store/env"],
    "redis_compat/http": [*STATE, "redis_compat/command", "redis_compat/dispatch", "store/rows",
                          "store/env"],
    "redis_compat/config": ["redis_compat/events",
                            "redis_compat/command", "redis_compat/resp", "redis_compat/acl",
                            "store/persistence", "store/shard", "store/env"],
    "redis_compat/cluster": ["redis_compat/events",
                             "redis_compat/config", "redis_compat/command",
                             "redis_compat/script/sha1_text.h", "store/persistence",
                             "store/snapshot/recover_until.h", "store/cluster/failover",
                             "store/cluster/links", "store/cluster/logins", "store/cluster/rows",
                             "store/cluster/slots", "store/cluster/topology", "store/replication",
                             "store/shard", "store/tls", "store/env", "store/cluster/node",
                             "store/merge"],
    "redis_compat/connections": ["redis_compat/events",
                                 "redis_compat/acl", "redis_compat/command", "redis_compat/config",
                                 "redis_compat/tracking", "redis_compat/dispatch",
                                 "redis_compat/resp", "store/cluster/topology", "store/replication",
                                 "store/shard", "store/cluster/rows/delivery.h",
                                 "store/sessions/change_observer.h", "store/tls", "store/env",
                                 "redis_compat/routing", "store/collections/value_types.h",
                                 "store/collections/stream_value.h"],
    "redis_compat/forwarding": ["redis_compat/acl", "redis_compat/connections",
                                "redis_compat/command", "redis_compat/tracking",
                                "redis_compat/config", "redis_compat/dispatch", "redis_compat/resp",
                                "store/cluster/ring", "store/cluster/rows",
                                "store/cluster/slots/slot_plan.h",
                                "store/cluster/logins/session_transits.h",
                                "store/cluster/topology", "store/shard/shard.h", "store/env",
                                "redis_compat/routing"],
    "redis_compat/jobs": ["redis_compat/resp",
                          "redis_compat/connections", "redis_compat/command", "redis_compat/config",
                          "redis_compat/dispatch", "redis_compat/migrate",
                          "redis_compat/migrate/copy_out", "store/keyspace/idle_compressor.h",
                          "store/operations/sessions/timed_out.h",
                          "store/persistence", "store/rdb", "store/replication", "store/shard",
                          "redis_compat/jobs/backup", "store/cluster/topology",
                          "store/snapshot/snapshot_format.h", "store/env"],
    "redis_compat/jobs/backup": [*STATE, "redis_compat/connections", "redis_compat/command",
                                 "redis_compat/config", "store/cluster/topology/features.h",
                                 "store/snapshot", "store/persistence", "store/rdb/byte_pieces.h",
                                 "redis_compat/modules/backup_control.h", "store/shard",
                                 "store/env"],
    "redis_compat/server": ["redis_compat/events", "store/cluster/rpc/script_catch_up.h",
                            "redis_compat/acl", "redis_compat/connections", "redis_compat/cluster",
                            "redis_compat/tracking", "redis_compat/command", "redis_compat/config",
                            "redis_compat/dispatch", "redis_compat/forwarding", "redis_compat/jobs",
                            "redis_compat/migrate", "redis_compat/script/script_engine.h",
                            "redis_compat/modules/cluster/cluster_warnings.h", "store/sessions",
                            "store/cluster/topology", "store/persistence", "store/replication",
                            "store/cluster/rows", "store/shard", "store/env",
                            "store/keyspace/restore_mark.h"],
    "client": [],
    "client/cli": ["client", "client/cli/table", "store/cluster/ring", "redis_compat/resp",
                   "client/cli/copy_in", "client/cli/shell", "client/cli/format",
                   "client/cli/connection",
                   "client/cli/console", "store/tls/certificates.h", "client/cli/backup",
                   "client/cli/incident", "store/restore", "store/uv", "redis_compat/command",
                   "store/cluster/topology/topology.h", "redis_compat/events/audit_event.h"],
    "client/cli/backup": ["client", "client/cli/connection", "client/cli/format", "store/snapshot",
                          "store/uv", "store/env"],
    "client/cli/console": ["client", "client/cli/connection", "client/cli/format",
                           "client/cli/incident/login_summary.h", "redis_compat/http",
                           "store/tls", "store/uv", "store/env"],
    "client/cli/copy_in": ["client", "client/cli/connection", "client/cli/format",
                           "redis_compat/resp", "redis_compat/migrate",
                           "redis_compat/modules/all_modules.h", "store/rdb", "store/tls",
                           "store/uv", "store/env"],
    "client/cli/incident": ["client/cli/connection", "client/cli/format", "client/cli/shell",
                            "redis_compat/command/args.h", "store/table/table.h",
                            "redis_compat/resp/reply_reader.h",
                            "redis_compat/events/audit_event.h", "store/uv/uv_clock.h"],
    "client/cli/shell": ["client", "client/cli/connection", "client/cli/format",
                         "redis_compat/command", "redis_compat/resp", "store/rows/folding.h",
                         "redis_compat/modules/all_modules.h", "store/uv/uv_clock.h"],
    "client/cli/table": ["client", "client/cli/connection", "client/cli/format",
                         "redis_compat/resp", "store/rows/folding.h", "store/rows/unique_value.h",
                         "store/rows/user_row.h", "store/uv/uv_clock.h"],
    "client/cli/connection": ["client", "redis_compat/command/args.h", "redis_compat/resp",
                              "store/env/clock.h"],
    "client/cli/format": ["store/uv/uv_clock.h"],
}
# These folders are parts of a layer. They have its row in the table, and whoever may include the
# layer may include them.
PARTS = {
    "store/base": ["text"],
    "store/sessions": ["value"],
    "store/operations": ["data", "sessions"],
    "redis_compat/command": ["cluster"],
    "redis_compat/dispatch": ["sessions"],
    "redis_compat/connections": ["buffers", "listening"],
    "client": ["cpp", "cpp/include/client"],
    "client/cli": ["cluster", "commands", "ring"],
    "client/cli/table": ["file"],
}
LAYER_OF = {f"{layer}/{part}": layer for layer, parts in PARTS.items() for part in parts}
# The one place where uv and the server meet.
ASSEMBLY = ("redis_compat/main.cc", "redis_compat/process/")

# Which folder may see a library of the machine or of others.
LIBRARY_HOME = {
    r"uv\.h|uv/.*": ["store/uv"],
    r"openssl/ssl\.h": ["store/tls", "client"],
    r"hiredis/.*": ["client", "client/cli", "client/cli/table"],
    r"boost/(?:asio|beast)/.*": ["redis_compat/http"],
    r"CLI/.*": ["client/cli"],
    r"nlohmann/.*": ["client/cli", "client/cli/shell", "client/cli/backup", "client/cli/incident",
                     "client/cli/format", "client/cli/table", "redis_compat/modules/cluster",
                     "store/operations"],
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

# A class counts with its members, in whichever files they are defined.
LINES_MAX = {"class": 900, "function": 100}
# Classes above that limit, which may not grow.
LARGER_CLASSES = {"ReplicationSimulator": 1130}
FOLDER_FILES_MAX = 50
COLUMNS_MAX = 100
# The list of sources that no linter sees. It may only get shorter.
UNLINTED = "tests/tidy/unlinted.txt"
UNLINTED_MAX = 536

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


def _layer(path):
    return LAYER_OF.get(_folder(path), _folder(path))


def in_product(path):
    return path.startswith(("store/", "redis_compat/", "client/"))


def listed_paths(text):
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def check_includes(path, text):
    """Layers include only downward, as the table says."""
    if path.startswith(ASSEMBLY):
        return
    folder = _layer(path)
    if folder not in MAY_INCLUDE:
        yield 1, f"the folder {folder} is not in the table of who may include whom"
        return
    allowed = MAY_INCLUDE[folder]
    code = without_comments(text)
    for match in INCLUDE.finditer(code):
        line = _line_of(code, match.start(1) if match.group(1) else match.start(2))
        if match.group(1):
            target = match.group(1)
            if _layer(target) in ("store/base", folder, *allowed) or target in allowed:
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
        for match in re.finditer(rf"\b(?=[a-zR])(?:{'|'.join(patterns)})", code):
            yield _line_of(code, match.start()), f"ambient {kind}: {match.group().strip()}"


def check_shape(path, text):
    """Short READMEs, nothing left undone, lines that fit, comments that stand alone."""
    lines = text.split("\n")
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


def check_sizes(files):
    """Classes and functions that one can read whole. Like the rules below, it takes the texts of
    all files by path, and yields (path, line, message)."""
    parts = collections.defaultdict(list)
    for path, text in files.items():
        if path.endswith(".py"):
            found, scope = sizes.of_python(text), path
        elif path.endswith((".h", ".cc")):
            found, scope = sizes.of_cpp(without_words(text)), _folder(path)
        else:
            continue
        for kind, name, line, count in found:
            place = scope if kind == "class" else (path, line)
            parts[kind, name, place].append((path, line, count))
    for (kind, name, _), each in parts.items():
        count, most = sum(part[2] for part in each), LARGER_CLASSES.get(name, LINES_MAX[kind])
        if count > most:
            yield *each[0][:2], f"the {kind} {name} has {count} lines, at most {most}: divide it"


def check_circles(files):
    """No folder and no header includes itself by way of others."""
    folders, headers = collections.defaultdict(set), collections.defaultdict(set)
    for path, text in files.items():
        if not in_product(path) or not path.endswith((".h", ".cc")):
            continue
        for target, _ in INCLUDE.findall(without_comments(text)):
            for graph, node in ((folders, _folder), (headers, str)):
                if target and node(target) != node(path):
                    graph[node(path)].add(node(target))
    for graph in (folders, headers):
        try:
            graphlib.TopologicalSorter(graph).prepare()
        except graphlib.CycleError as error:
            circle = error.args[1][::-1]
            yield circle[0], 1, f"a circle of includes: {' -> '.join(circle)}"


def check_folders(files):
    """A folder has few files, and one of the product says in a README what it is. The list of
    unlinted files has no line that a new file could come to match."""
    for folder, count in collections.Counter(map(_folder, files)).items():
        if count > FOLDER_FILES_MAX:
            yield folder, 1, f"{count} files, a folder has at most {FOLDER_FILES_MAX}"
    sources = [path for path in files if in_product(path) and path.endswith((".h", ".cc"))]
    for folder in sorted({_folder(path) for path in sources}):
        if f"{folder}/README.md" not in files:
            yield folder, 1, "no README.md"
    unlinted = listed_paths(files.get(UNLINTED, ""))
    if len(unlinted) > UNLINTED_MAX:
        yield UNLINTED, 1, "a new file is linted"
    for path in sorted(unlinted - set(files)):
        yield UNLINTED, 1, f"there is no {path}"
