#!/usr/bin/env python3
"""Runs the examples of README.md and docs/*.md (examples.py says what they are), and compares the
reference pages with what the server reports. `docs_test.py --write-commands` regenerates
docs/commands.md and the lists of commands in docs/redis-compatibility.md."""

import collections
import contextlib
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator

import command_examples
import command_pages
import command_transcripts
import examples
import servers
from slow import slow

sys.path.insert(0, str(servers.ROOT / "tests" / "tidy"))

import rules  # noqa: E402

DOCS = servers.ROOT / "docs"
ARCHITECTURE = DOCS / "architecture.md"
CONFIGURATION = DOCS / "configuration.md"
SESSIONS = DOCS / "sessions.md"

PLANTED = """
```redis
> SESSION.CREATE web ana FIELDS 1 cart 3
1# "token" => "JDqhLwmGSItipfuNupt0gwl2YyJkvhthE--"
2# "handle" => "2tGEiFgZelNAaTqn"
...
6# "evicted" => (empty array)
> SESSION.SET JDqhLwmGSItipfuNupt0gwl2YyJkvhthE-- FIELDS 1 cart 4
(integer) 2
> ECHO wrong
"right"
> SESSION.LIST web ana
1) "0"
2) 1) 1# "handle" => "2tGEiFgZelNAaTqn"
      2# "created" => (integer) 1795481431278
...
```
```redis
> SUBSCRIBE news
...
1) "message"
2) "news"
3) "rain"
```
```console
$ echo wrong
$ N=$(printf '%s\\n' a b |
> wc -l)
$ echo "$N lines"
2 lines
$ test wrong = right
$ redis-cli PUBLISH news rain
1
$ redis-cli SHUTDOWN
$ cloakroom-server --port 6380 &
```
```redis 6380
> SESSION.GET JDqhLwmGSItipfuNupt0gwl2YyJkvhthE-- FIELDS 1 cart
...
 3# "handle" => "2tGEiFgZelNAaTqn"
...
12# "fields" => 1# "cart" => "4"
> GET wrong...
```
"""


def options_of_the_server() -> dict[str, str | None]:
    """Each server option with its default, or None if the default depends on the machine."""
    with servers.cloakroom() as server:
        with contextlib.closing(server.connect()) as client:
            flat = [word.decode() for word in client.call("CONFIG", "GET", "*")]
    options: dict[str, str | None] = dict(zip(flat[::2], flat[1::2]))
    options.update({"port": str(examples.PORT), "dir": None, "maxclients": None})
    shown = subprocess.run([servers.BUILD / "cloakroom-server", "--help"], capture_output=True,
                           text=True, check=True).stdout
    of_usage = re.findall(r"cloakroom-server (-\w) \| (--\w+)", shown)
    options.update(dict.fromkeys([word for both in of_usage for word in both]))
    options.update(dict.fromkeys(re.findall(r"^ +(--[a-z-]+)", shown, re.MULTILINE)))
    return options


def rows_of(text: str) -> Iterator[tuple[list[str], str]]:
    """Yields the names and the default from each row of the tables with a `Default` column."""
    column = -1
    for line in text.splitlines():
        cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
        if "default" in (headers := [cell.lower() for cell in cells]):
            column = headers.index("default")
        elif not cells:
            column = -1
        elif column >= 0 and cells[0].startswith("`"):
            yield re.findall(r"`([^` ]+)[^`]*`", cells[0]), cells[column].replace("`", "")


def anchors_of(page: pathlib.Path) -> set[str]:
    """The anchors that GitHub derives from a page's headings."""
    text = re.sub(r"^```.*?^```$", "", page.read_text(encoding="utf-8"), flags=re.M | re.S)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)$", text, re.MULTILINE)}


def dead_links(page: pathlib.Path) -> list[str]:
    dead = []
    for link in re.findall(r"\]\(([^)\s]+)\)|^\[[^]]+\]: (\S+)$", page.read_text("utf-8"), re.M):
        path, _, anchor = "".join(link).partition("#")
        target = page.parent / path if path else page
        if "://" not in path and not (
                target.exists() and (not anchor or anchor in anchors_of(target))):
            dead.append(f"{page}: {path}#{anchor}")
    return dead


def pages_of_the_code(pattern: str) -> list[pathlib.Path]:
    return [page for folder in ("bench", "client", "docker", "redis_compat", "store")
            for page in sorted((servers.ROOT / folder).rglob(pattern))
            if "node_modules" not in page.parts]


def layers() -> dict[str, int]:
    """The folders in the picture of the layers, each with the number of its line."""
    picture = ARCHITECTURE.read_text("utf-8").split("## Layers")[1].split("```")[1]
    found, top = {}, ""
    for number, line in enumerate(picture.splitlines()[1:]):
        for word in re.findall(r"[a-z_/]+", line):
            if word.endswith("/"):
                top = word
            else:
                found[top + word] = number
    return found


def plain(value: str) -> str:
    """Converts a documented default to the format of CONFIG GET, which has sizes in bytes."""
    units = {"kb": 10, "mb": 20, "gb": 30}
    words = [str(int(word[:-2]) << units[word[-2:]])
             if re.fullmatch(r"\d+[kmg]b", word) else word for word in value.lower().split()]
    return " ".join(words).replace('""', "")


class Docs(unittest.TestCase):
    pages = (*sorted(servers.ROOT.glob("*.md")), *sorted(DOCS.rglob("*.md")))

    def test_links_point_to_existing_files_and_headings(self) -> None:
        pages = (*self.pages, *pages_of_the_code("*.md"))
        self.assertEqual([link for page in pages for link in dead_links(page)], [])

    def test_architecture_page_links_all_protocols_and_formats(self) -> None:
        text = ARCHITECTURE.read_text("utf-8")
        for page in (*pages_of_the_code("PROTOCOL.md"), *pages_of_the_code("FORMAT.md")):
            self.assertIn(f"(../{page.relative_to(servers.ROOT)})", text)

    def test_layer_diagram_matches_the_include_rules(self) -> None:
        lines = layers()
        assembly = lines.pop("redis_compat/process")  # It may include everything.
        self.assertLess(assembly, min(lines.values()))
        self.assertEqual(lines.keys(), {folder for folder in rules.MAY_INCLUDE
                                        if folder.startswith(("store/", "redis_compat/"))})
        for folder, line in lines.items():
            for allowed in rules.MAY_INCLUDE[folder]:
                included = re.sub(r"/\w+\.h$", "", allowed)
                included = rules.LAYER_OF.get(included, included)
                self.assertGreater(lines[included], line, f"{folder} may include {allowed}")

    @slow
    def test_examples_print_what_the_pages_show(self) -> None:
        for page in self.pages:
            with self.subTest(page.name):
                if wrong := examples.run_page(page):
                    self.fail(wrong)

    def test_example_runner_reports_each_wrong_line(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            page = pathlib.Path(folder, "page.md")
            page.write_text(PLANTED, encoding="utf-8")
            wrong = examples.run_page(page)
        found = [int(line) for line in re.findall(r"^line (\d+):", wrong, re.MULTILINE)]
        planted = [number for number, line in enumerate(PLANTED.splitlines(), 1) if "wrong" in line]
        self.assertEqual(found, planted, wrong)

    def test_generated_command_pages_are_up_to_date(self) -> None:
        for page, text in command_pages.generate().items():
            with self.subTest(page.name):
                self.assertEqual(page.read_text(encoding="utf-8"), text,
                                 "docs_test.py --write-commands regenerates it")

    def test_command_reference_lists_every_command_that_redis_lacks(self) -> None:
        self.assertEqual(command_pages.unlisted_commands(), set(),
                         "add it to SECTIONS or AFTER_REDIS_7_0 in command_pages.py")

    def test_command_reference_describes_every_listed_command(self) -> None:
        self.assertEqual(command_pages.undescribed_commands(), set(),
                         "add it to command_reference.toml, or remove it there")

    def test_command_reference_lists_all_error_codes_in_the_source(self) -> None:
        self.assertEqual(command_examples.listed_codes(),
                         command_examples.codes_in_the_source() - command_examples.CODES_OF_REDIS)

    def check_entries(self, in_cluster: bool) -> None:
        for name, entry in {"": command_examples.COMMON, **command_examples.COMMANDS}.items():
            if command_examples.needs_cluster(entry) == in_cluster:
                with self.subTest(name or "common errors"):
                    self.assertEqual(command_examples.faults(name, entry), [])
                    if name:
                        self.assertEqual(command_transcripts.faults(name, entry["transcript"]), [])

    def test_commands_reply_as_the_reference_says(self) -> None:
        self.check_entries(in_cluster=False)

    @slow
    def test_cluster_commands_reply_as_the_reference_says(self) -> None:
        self.check_entries(in_cluster=True)

    def test_reference_check_reports_wrong_replies_and_errors(self) -> None:
        right = command_examples.COMMANDS["SESSION.BIND"]
        offer, nil = right["replies"]
        for fault, change in (
                ("unlisted reply", {"replies": [offer]}),
                ("unlisted reply", {"replies": [["{id: string, nonce: string}", ""], nil]}),
                ("unlisted reply", {"replies": [["{id: integer, challenge: string}", ""], nil]}),
                ("unlisted reply", {"replies": [["{id: string}", ""], nil]}),
                ("no example shows ttl",
                 {"replies": [["{id: string, challenge: string, ttl?: integer}", ""], nil]}),
                ("unlisted error", {"errors": []}),
                ("no example returns QUOTA", {"errors": ["NOSESSION", "QUOTA"]}),
                ("no such session", {"examples": "SESSION.BIND unknown => QUOTA"})):
            with self.subTest(change):
                found = command_examples.faults("SESSION.BIND", {**right, **change})
                self.assertIn(fault, "\n".join(found))

    def test_transcript_check_reports_wrong_replies_and_a_missing_command(self) -> None:
        for transcript, fault in (("ID.NEXT web -> 2", "returns 1"),
                                  ("ID.NEXT\nID.NEXT web -> 1", "returns (error)"),
                                  ("ID.NEXT web", "does not show")):
            with self.subTest(transcript):
                self.assertIn(fault, "".join(command_transcripts.faults("ID.NEXT", transcript)))

    def test_configuration_page_lists_each_option_once_with_its_default(self) -> None:
        options = options_of_the_server()
        page = CONFIGURATION.read_text("utf-8")
        rows = [(name, default) for names, default in rows_of(page) for name in names]
        # The options without effect are only named, without their defaults.
        without_effect = page.split("\n### Options without effect\n")[1].split("\n#")[0]
        names = collections.Counter(name for name, _ in rows)
        names.update(re.findall(r"`([^`]+)`", without_effect))
        self.assertEqual(names - collections.Counter(list(options)), {}, "unknown, or there twice")
        self.assertEqual(options.keys() - names, set(), "missing")
        for name, default in rows:
            with self.subTest(name):
                if (real := options[name]) is not None:
                    self.assertEqual(plain(default), real.lower())

    def test_session_policy_has_the_documented_defaults(self) -> None:
        with servers.cloakroom() as server, contextlib.closing(server.connect()) as client:
            policy = [str(word, "ascii") if isinstance(word, bytes) else str(word)
                      for word in client.call("SESSION.POLICY", "default")]
        rows = [(names[0], default) for names, default in rows_of(SESSIONS.read_text("utf-8"))]
        self.assertEqual(rows, list(zip(policy[::2], policy[1::2])))

    def test_no_page_lets_the_account_of_a_site_erase_the_server(self) -> None:
        """A later category adds to the rules of the production guide, behind its -@dangerous."""
        with servers.cloakroom() as server, contextlib.closing(server.connect()) as client:
            for page in self.pages:
                for line in re.findall(r"ACL SETUSER shop ([^`\n]*)", page.read_text("utf-8")):
                    with self.subTest(page.name):
                        client.call("ACL", "SETUSER", "shop", "reset",
                                    *re.findall(r"(?<!\S)[-+]\S+", line))
                        self.assertIn(b"no permissions",
                                      client.call("ACL", "DRYRUN", "shop", "FLUSHALL"))


if __name__ == "__main__":
    if sys.argv[1:] == ["--write-commands"]:
        for path, content in command_pages.generate().items():
            path.write_text(content, encoding="utf-8")
    else:
        unittest.main()
