"""Generates the parts of docs/commands.md and docs/redis-compatibility.md that come from the
server's command table and from command_reference.toml. `docs_test.py --write-commands` writes
them."""

import contextlib
import pathlib
import re
import textwrap
from typing import Any

import command_examples
import command_transcripts
import servers

REFERENCE = servers.ROOT / "docs" / "commands.md"
COMPATIBILITY = servers.ROOT / "docs" / "redis-compatibility.md"
OLDEST_SUPPORTED = (0, 7, 0)

# Cloakroom's own commands: {section: {pattern of names: the page that explains them}}. They are
# listed here so that the reference does not depend on the installed version of Redis.
SECTIONS = {
    "Sessions": {
        r"SESSION\.(CREATE|ANON)": "sessions.md#creating-sessions",
        r"SESSION\.GET": "sessions.md#reading-sessions",
        r"SESSION\.(SET|INCR)": "sessions.md#updating-sessions",
        r"SESSION\.(READ|UPDATE)": "sessions.md#a-users-other-sessions",
        r"SESSION\.TOUCH": "sessions.md#expiration",
        r"SESSION\.ROTATE": "sessions.md#token-rotation",
        r"SESSION\.(REMEMBER|RESUME|FORGET)": "sessions.md#remember-me",
        r"SESSION\.(PUT|SECRET)": "sessions.md#custom-session-ids",
        r"SESSION\.(LOAD|SAVE)": "frameworks/writing-a-store.md#a-drop-in-store",
        r"SESSION\.(DESTROY|REVOKE|REVOKEALL|REVOKEMATCH)": "sessions.md#logout",
        r"SESSION\.(BIND|PROVE)": "device-binding.md#commands",
        r"SESSION\.(BLOCK|UNBLOCK|BLOCKED)": "sessions.md#blocking-users",
        r"SESSION\.(LIST|SCAN|NAMESPACES|STATS)": "sessions.md#listing-and-statistics",
        r"SESSION\.CHECK": "sessions.md#liveness-checks",
        r"SESSION\.(WHY|ENDED|EXPLAIN)": "sessions.md#history",
        r"SESSION\.DATABASE": "sessions.md#databases",
        r"SESSION\.POLICY": "sessions.md#policy",
        r"SESSION\.HELP": "sessions.md",
    },
    "Ids": {r"ID\..*": "tables.md#ids"},
    "Users": {r"USER\..*": "tables.md#users"},
    "Friendships": {r"FRIEND\..*": "tables.md#friendships"},
    "Cluster": {
        "CLUSTER (CREATE|FAILOVER|SET|STATUS)": "cluster.md",
        "CLUSTER (LOCATE|PLAN|REWEIGH)": "sharding.md",
        "CLUSTER DEDICATE": "tables.md#vertical-sharding",
        "CLUSTER (ABANDON|RECOVER)": "recovery.md",
        "CLUSTER PROMOTE": "standby-region.md",
    },
    "Access": {r"ACCESS\..*": "cli.md#access"},
    "Backups": {"BACKUP|SNAPSHOT .*": "backups.md"},
    "Replication": {"CLIENT MAX-LAG|PROMOTE": "replication.md"},
    "Migration": {"COPYOUT .*": "migration.md"},
    "Test mode": {r"TEST\..*": "testing.md"},
    "Internal commands": {
        r"BACKUP\.RESTORE": "../store/restore/README.md",
        "CLUSTER EPOCHS": "../redis_compat/migrate/copy_out/README.md",
        "CLUSTER OWNERS": "../redis_compat/forwarding/README.md",
        "CLUSTER TRANSITS": "../store/cluster/logins/README.md",
        "REPLICATE": "../store/replication/protocol/PROTOCOL.md",
    },
}
# Commands of later versions of Redis and Valkey, which the installed redis-server may lack.
AFTER_REDIS_7_0 = {
    "CLIENT NO-TOUCH", "CLIENT SETINFO", "CLUSTER MYSHARDID", "DELEX", "DELIFEQ", "DIGEST",
    "HEXPIRE", "HEXPIREAT", "HEXPIRETIME", "HGETDEL", "HGETEX", "HPERSIST", "HPEXPIRE",
    "HPEXPIREAT", "HPEXPIRETIME", "HPTTL", "HSETEX", "HTTL", "MSETEX", "WAITAOF"}
# Commands that the server knows only to explain why it rejects them.
REJECTED = {
    "CLUSTER ADDSLOTS", "CLUSTER ADDSLOTSRANGE", "CLUSTER BUMPEPOCH",
    "CLUSTER COUNT-FAILURE-REPORTS", "CLUSTER DELSLOTS", "CLUSTER DELSLOTSRANGE",
    "CLUSTER FLUSHSLOTS", "CLUSTER REPLICATE", "CLUSTER RESET", "CLUSTER SAVECONFIG",
    "CLUSTER SET-CONFIG-EPOCH", "CLUSTER SETSLOT", "MODULE LOAD", "MODULE LOADEX", "MODULE UNLOAD",
    "PSYNC", "SCRIPT DEBUG"}
USUAL_ERRORS = list(command_examples.DATA["causes"])
NO_BREAK = "\N{NO-BREAK SPACE}"

Table = dict[str, dict[str, Any]]  # {"CLIENT ID": its COMMAND DOCS, flags and categories}
Commands = dict[str, dict[str, list[str]]]  # {group: {command: its subcommands}}


def decoded(reply: Any) -> Any:
    if isinstance(reply, list):
        return [decoded(element) for element in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


def pairs(flat: list[Any]) -> dict[str, Any]:
    return dict(zip(flat[::2], flat[1::2]))


def command_table(server: servers.Server) -> Table:
    """All commands and subcommands, sorted by name."""
    with contextlib.closing(server.connect()) as client:
        names = sorted(decoded(client.call("COMMAND", "LIST")))
        docs = pairs(decoded(client.call("COMMAND", "DOCS", *names)))
        infos = decoded(client.call("COMMAND", "INFO", *names))
    return {name.upper().replace("|", " "):
            {**pairs(docs[name]), "flags": info[2], "categories": info[6]}
            for name, info in zip(names, infos)}


def grouped(table: Table, names: set[str]) -> Commands:
    groups: Commands = {}
    for name in sorted(names):
        command, *subcommand = name.split()
        groups.setdefault(table[command]["group"], {}).setdefault(command, []).extend(subcommand)
    return groups


def list_commands(groups: Commands) -> str:
    text = ""
    for group, commands in sorted(groups.items()):
        words = [f"`{name}`" + (f" ({', '.join(below)})" if below else "")
                 for name, below in sorted(commands.items())]
        text += textwrap.fill(f"- **{group}**: {', '.join(words)}", 118, subsequent_indent="  ",
                              break_long_words=False, break_on_hyphens=False) + "\n"
    return text


def syntax_of(flat: list[Any]) -> str:
    """An argument of COMMAND DOCS in Redis's notation. Spaces mark where lines may break."""
    argument = pairs(flat)
    flags, token = argument.get("flags", []), argument.get("token", "")
    parts = [syntax_of(part) for part in argument.get("arguments", [])]
    value = NO_BREAK.join(parts) or argument["name"]
    if argument["type"] == "pure-token":
        token, value = "", token
    elif argument["type"] == "oneof":
        value = f"{NO_BREAK}| ".join(parts)
        if token or flags != ["optional"]:
            value = f"<{value}>"
    text = f"{token} {value}".replace(" ", NO_BREAK) if token else value
    if "multiple" in flags:
        text += f"{NO_BREAK}[{text if 'multiple_token' in flags else value}{NO_BREAK}...]"
    return f"[{text}]" if "optional" in flags else text


def wrapped(markdown: str) -> str:
    """Paragraphs and list items of one line each, broken into lines of a readable length."""
    glued = re.sub(r"`[^`]*`|\[[^]]*\]\(", lambda span: span[0].replace(" ", NO_BREAK), markdown)
    return "".join(
        textwrap.fill(line, 140, subsequent_indent="  " if line.startswith("- ") else "",
                      break_long_words=False, break_on_hyphens=False) + "\n"
        for line in glued.strip().splitlines()).replace(NO_BREAK, " ")


def error_table(described: command_examples.Entry) -> str:
    rows = "".join(f"| `{command_examples.with_values(code)}` | {cause} |\n"
                   for code, cause in command_examples.errors_of(described).items())
    return f"| Error | Cause |\n|---|---|\n{rows}"


def errors(described: command_examples.Entry) -> str:
    """A command's errors. Those with their usual cause link to the table that explains them."""
    listed = described.get("errors", [])
    own = [error for error in listed if error not in USUAL_ERRORS]
    usual = ", ".join(f"`{error}`" for error in listed if error in USUAL_ERRORS)
    text = error_table({"errors": own}) + "\n" if own else ""
    if usual:
        text += f"[{'Other errors' if own else 'Errors'}](#session-and-user-errors): {usual}.\n\n"
    return text


def behavior(described: command_examples.Entry) -> str:
    """The notes, replies and errors of a command."""
    notes = wrapped(described["notes"]) + "\n" if "notes" in described else ""
    replies = "".join("| `{}` | {} |\n".format(shape.replace("|", "\\|"), meaning)
                      for shape, meaning in described["replies"])
    return f"{notes}| Reply | Meaning |\n|---|---|\n{replies}\n{errors(described)}"


def is_recent(version: str) -> bool:
    """Whether a supported server can lack what this version has added."""
    return tuple(map(int, version.split()[0].split("."))) > OLDEST_SUPPORTED


def versions(described: command_examples.Entry) -> str:
    """A line with the recent versions that have added the command or its options, if any."""
    sentences = [f"Since {described['since']}."] if is_recent(described["since"]) else []
    sentences += [f"{version} added {', '.join(f'`{option}`' for option in options.split())}."
                  for version, options in described.get("later_options", {}).items()
                  if is_recent(version)]
    return " ".join(sentences) + "\n" if sentences else ""


def entry(name: str, about: dict[str, Any], page: str) -> str:
    syntax = textwrap.fill(" ".join([name, *map(syntax_of, about.get("arguments", []))]), 100,
                           subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)
    flags, categories = (", ".join(f"`{word}`" for word in about[key]) or "none"
                         for key in ("flags", "categories"))
    title = page.partition("#")[0].removeprefix("../")
    described = command_examples.COMMANDS[name]
    return (f"\n### {name}\n\n{about['summary'].rstrip('.')}. See [{title}]({page}).\n\n"
            f"```text\n{syntax.replace(NO_BREAK, ' ')}\n```\n\n"
            f"{behavior(described)}"
            f"```text\n{command_transcripts.shown(described['transcript'])}```\n\n"
            f"{versions(described)}Flags: {flags}. ACL categories: {categories}.\n")


def own_commands(table: Table, section: str) -> dict[str, str]:
    """The commands of a section, each with the page that explains it."""
    return {name: page for name in table for pattern, page in SECTIONS[section].items()
            if re.fullmatch(pattern, name)}


def link_to(heading: str) -> str:
    return f"[{heading}](#{heading.lower().replace('.', '').replace(' ', '-')})"


def reference(table: Table) -> str:
    index, entries = "| Topic | Commands |\n|---|---|\n", ""
    for section in SECTIONS:
        commands = own_commands(table, section)
        index += f"| {link_to(section)} | {', '.join(map(link_to, commands))} |\n"
        entries += f"\n## {section}\n"
        entries += "".join(entry(name, table[name], page) for name, page in commands.items())
    return (f"{index}\n## Common errors\n\n{error_table(command_examples.COMMON)}"
            f"\n## Session and user errors\n\n{error_table({'errors': USUAL_ERRORS})}{entries}")


def with_blocks(page: pathlib.Path, blocks: dict[str, str]) -> str:
    """The text of a page, with new content between each `<!-- name -->` and `<!-- end -->`."""
    text = page.read_text(encoding="utf-8")
    for name, block in blocks.items():
        before, mark, rest = text.partition(f"<!-- {name} -->\n")
        _, end, after = rest.partition("<!-- end -->\n")
        assert mark and end, f"{page} needs a pair of marks for the {name}"
        text = before + mark + block + end + after
    return text


def generate() -> dict[pathlib.Path, str]:
    """Each page with the text that it must have."""
    with servers.cloakroom() as server:
        ours = command_table(server)
    lists = {"commands": list_commands(grouped(ours, ours.keys() - REJECTED))}
    with servers.redis() as server, contextlib.closing(server.connect()) as client:
        if "redis_version:7.0." in client.call("INFO", "server").decode():
            theirs = command_table(server)
            missing = {name for name in theirs if name not in ours and " " not in name} | REJECTED
            lists["missing commands"] = list_commands(grouped(theirs, missing))
    return {REFERENCE: with_blocks(REFERENCE, {"own commands": reference(ours)}),
            COMPATIBILITY: with_blocks(COMPATIBILITY, lists)}


def unlisted_commands() -> set[str]:
    """Commands that are neither Redis's nor in the reference."""
    with servers.cloakroom() as server, servers.redis() as redis:
        ours, theirs = command_table(server), command_table(redis)
    own = {name for section in SECTIONS for name in own_commands(ours, section)}
    containers = {name.split()[0] for name in own}
    return ours.keys() - theirs.keys() - AFTER_REDIS_7_0 - own - containers


def undescribed_commands() -> set[str]:
    """Commands that only one of the reference and command_reference.toml has."""
    with servers.cloakroom() as server:
        table = command_table(server)
    own = {name for section in SECTIONS for name in own_commands(table, section)}
    return own ^ command_examples.COMMANDS.keys()
