"""The manual and the packages' cores agree with the table. These tests start no application."""

import re
import unittest

import apps
import servers
from walks import owner

from . import differences
from .rules import Rule
from .table import CELLS, STATES

# Where each core declares its states, and what a declaration looks like.
CORES = {
    "node/lib/core/state.js": r"^ +([A-Z_]+): '",
    "python/cloakroom/_state.py": r"^ +([A-Z_]+) = ",
    "php/src/Internal/State.php": r"^ +case (\w+);",
    "ruby/lib/cloakroom/session/state.rb": r"^ +([A-Z_]+) = :",
}


def documented_rules() -> list[str]:
    return re.findall(r"(?m)^### (.*)", differences.PAGE.read_text("utf-8").lower())


class Declarations(unittest.TestCase):
    def test_packages_declare_the_session_states_of_the_contract(self) -> None:
        for path, pattern in CORES.items():
            with self.subTest(path):
                source = (servers.ROOT / "client" / path).read_text("utf-8")
                names = " ".join(re.findall(pattern, source, re.MULTILINE))
                self.assertCountEqual(re.sub("(?<=[a-z])(?=[A-Z])", "_", names).lower().split(),
                                      STATES)

    def test_manual_lists_the_states_and_rules_of_the_contract(self) -> None:
        states = re.findall(r"(?m)^\| `(\w+)` \|", differences.section("## States"))
        self.assertEqual(states, list(STATES))
        names = [rule.value for rule in Rule]
        self.assertEqual(documented_rules()[-len(names):], names)
        cited = {cell.split(":")[1].upper() for cell in CELLS.values() if cell != "-"}
        self.assertLessEqual(cited, set(Rule.__members__))

    def test_manual_lists_every_permitted_difference_between_stores(self) -> None:
        documented = differences.documented()
        self.assertCountEqual(documented, [each.title for each in differences.ALL])
        for store in set().union(*documented.values()):
            self.assertTrue((apps.HERE / store.removesuffix(" drop-in")).is_dir(), store)

    def test_manual_lists_every_logout_that_the_walks_excuse(self) -> None:
        text = differences.section("## What no store with one cookie can prevent")
        self.assertLessEqual(set(owner.LIMITS), set(re.findall(r"(?m)^- \*\*(.*?)\.?\*\*", text)))
