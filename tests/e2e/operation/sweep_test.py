"""The benchmark `sweep` has a line for each command that Redis also has, and each line works."""

import re
import sys
import unittest

import command_pages
import servers

sys.path.insert(0, str(servers.ROOT / "bench" / "rows"))

import bench  # noqa: E402
import sweep_rows  # noqa: E402
from context import Context  # noqa: E402


class Sweep(unittest.TestCase):
    def test_each_command_of_redis_has_a_line_or_a_reason(self):
        with servers.cloakroom() as server:
            table = command_pages.command_table(server)
        own = {name for section in command_pages.SECTIONS
               for name in command_pages.own_commands(table, section)}
        containers = {name.split()[0] for name in table if " " in name}
        timed = {" ".join(command[:words]) for line in sweep_rows.LINES
                 for command in line.commands for words in (1, 2)}
        excused = {name for name in table for pattern in sweep_rows.NOT_TIMED.values()
                   if re.fullmatch(pattern, name)}
        self.assertEqual(table.keys() - own - containers - command_pages.REJECTED - excused - timed,
                         set(), "add a line to bench/rows/sweep_commands.txt")
        self.assertEqual(excused & timed, set())

    def test_each_line_runs_without_an_error(self):
        peers = bench.all_peers(None, [])
        context = Context([peer for peer in peers if peer.is_cloakroom], 1, 0.001, quiet=True)
        with context.stack:
            (server,) = context.filled(durability=sweep_rows.LOG).values()
            data = sweep_rows.Data(4)
            data.fill(server)
            for line in sweep_rows.LINES:
                for batch in data.batches(line, data.repeats_max(line, 3), server):
                    sweep_rows.send(server, batch)
                self.assertEqual(server.info("errorstats"), {}, line.text)

    def test_the_table_names_the_worst_jobs_and_those_that_grow_faster(self):
        text = sweep_rows.table({
            "cloakroom": {"PING @4": [1], "DEL {list-} @4": [1], "DEL {list-} @40": [16]},
            "redis": {"PING @4": [2], "DEL {list-} @4": [1], "DEL {list-} @40": [9]},
            "valkey": {"PING @4": [3], "DEL {list-} @40": [4]}})
        self.assertIn("mean of 3 ratios is 1.26, and 1 are above", text)
        self.assertRegex(text, r"--- \|\n\| `DEL \{list-\}` \| 40 \| 16.0 \| 4.00 \| \*\*4.00")
        self.assertIn("by ten: `DEL {list-}` at 40.", text)


if __name__ == "__main__":
    unittest.main()
