"""Runs the tests of ../sharing_test.py with Go in each role, beside Node and beside Python."""

import itertools
import os
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import sharing_test as shared  # noqa: E402
from apps import HERE, NAMESPACE  # noqa: E402

services: dict[str, shared.Service] = {}


class WithGo(shared.Sharing):
    roles: tuple[str, str]
    test_list_of_private_fields_is_that_of_the_format = None  # client/go/format_test.go has it

    def setUp(self) -> None:
        self.owner, self.other = map(services.get, self.roles)
        super().setUp()


class AllThree(unittest.TestCase):
    def test_old_ids_never_see_a_second_factor_in_any_order_of_renewals(self) -> None:
        for owner, *turns in itertools.product(services.values(), repeat=3):
            ids = [owner.visit(None, ("login", "ana")).cookie]
            for number, service in enumerate(turns):
                ids.append(service.visit(ids[-1], ("renew",), ("set", {"factor": number})).cookie)
                for reader in services.values():
                    self.assertEqual(reader.visit(ids[-1])[:2], ("ana", {"factor": number}))
                    for age, old in enumerate(ids[:-1]):
                        self.assertLess(reader.visit(old).data.get("factor", -1), age)


for roles in itertools.permutations(("Go", "Node", "Python"), 2):
    if "Go" in roles:
        name = "{}OwnsAnd{}Reads".format(*roles)
        globals()[name] = type(name, (WithGo, unittest.TestCase), {"roles": roles})


def setUpModule() -> None:
    shared.setUpModule()
    variables = {"STORE_PORT": str(shared.server.socket.getpeername()[1]),
                 "STORE_NAMESPACE": NAMESPACE}
    go = unittest.enterModuleContext(subprocess.Popen(
        [HERE / "go/serve.sh", "service"], env=os.environ | variables, stdin=subprocess.PIPE,
        stdout=subprocess.PIPE, encoding="utf-8"))
    services.update(Go=shared.Node(go), Node=shared.node, Python=shared.python)  # the same protocol


if __name__ == "__main__":
    unittest.main()
