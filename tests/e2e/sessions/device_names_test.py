#!/usr/bin/env python3
"""Each reply that describes a device has its name, and the tool shows that name."""

import unittest

from operation.cli_test import FIREFOX
from sessions import incident_tool_test


class DeviceNamesTest(incident_tool_test.ToolCase):
    def test_lists_and_history_end_with_the_name(self) -> None:
        self.call("SESSION.POLICY", "web", "SET", "history", "1d")
        token = self.create("ana", agent=FIREFOX)
        live = self.call("SESSION.LIST", "web", "ana")[1] + self.call("SESSION.SCAN", "web")[1]
        shown = self.result("sessions", "list", "web", "ana")
        shown += self.result("sessions", "list", "web")
        self.call("SESSION.DESTROY", token)
        ended = [self.call("SESSION.WHY", token), *self.call("SESSION.ENDED", "web", "ana"),
                 *self.call("SESSION.SCAN", "web", "ENDED")[1]]
        self.assertEqual([each[-2:] for each in live + ended],
                         [[b"name", b"Firefox on Windows"]] * 5)
        self.assertEqual([each["name"] for each in shown], ["Firefox on Windows"] * 2)

    def test_agents_that_share_an_entry_of_the_cache_keep_their_names(self) -> None:
        for number in range(1500):
            self.create("ana", agent=f"Shop{number}/1 (iPad)")
        for each in self.result("sessions", "list", "web", "ana"):
            self.assertEqual(each["name"], each["meta"]["agent"].split("/")[0] + " on iPad")


if __name__ == "__main__":
    unittest.main()
