"""The benchmarks of web sites, with tiny inputs, and with the frameworks that this machine has.
Those of PHP and Ruby come only with `./dev stores-test` and `./dev bench`."""

import subprocess
import sys
import unittest
import unittest.mock

import servers

sys.path.insert(0, str(servers.ROOT / "bench" / "rows"))

import bench  # noqa: E402
import failover_rows  # noqa: E402
from context import Context  # noqa: E402
from pages import measure  # noqa: E402


def is_installed(row):
    try:
        return bool(row.tools())
    except (FileNotFoundError, subprocess.CalledProcessError):
        return False


class Sites(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(unittest.mock.patch.object(measure.platforms, "enter",
                                                         return_value=[]))
        # The Java package's tests run its own row.
        cls.rows = {row.name: row for file in bench.PAGE_FILES for row in file.ROWS
                    if file is not bench.java_pages and is_installed(row)}

    def test_each_kind_of_page_is_measured_with_both_stores(self):
        self.assertLessEqual({"express-page", "django-page", "flask-page"}, self.rows.keys())
        context = Context(bench.all_peers(None, []), 1, 0.001, quiet=True)
        for row in self.rows.values():
            with self.subTest(row.name):
                measured, _ = bench.measure(row, context)
                for peer in ("cloakroom", "redis"):
                    self.assertGreater(min(measured[peer][each][0] for each in row.metrics), 0)
                self.assertRegex(row.table(measured), r"\| Ratio( \| [*0-9.]+){11} \|")

    def test_the_installed_sites_are_measured_while_the_primary_is_killed_and_frozen(self):
        sites = {name: site for name, site in failover_rows.SITES.items()
                 if f"{site.folder}-page" in self.rows}
        self.assertIn("Flask", sites)
        context = Context(bench.all_peers(None, []), 1, 0.001, quiet=True)
        with unittest.mock.patch.object(failover_rows, "SITES", sites):
            measured, _ = bench.measure(failover_rows.ROWS[0], context)
            text = failover_rows.table(measured)
        for name in sites:
            self.assertRegex(text, rf"\| {name} \| [^|]+( \| [0-9,]+ / [0-9,]+){{4}} \|")
            for peer in ("cloakroom", "redis"):  # no failover is faster than its timeout
                self.assertGreater(measured[peer][f"{name} Frozen slowest_ms"][0], 400)

    def test_a_page_that_fails_or_shows_no_user_counts_as_failed(self):
        for answer, passes in [((200, b'{"user": "ana"}'), True), ((200, b'{"user": null}'), False),
                               ((200, b"Warning"), False), ((500, b'{"user": "ana"}'), False),
                               (TimeoutError(), False)]:
            browser = unittest.mock.Mock()
            browser.copy().receive.side_effect = [answer]
            self.assertEqual(failover_rows.read_page(browser, 0)[0], passes, answer)


if __name__ == "__main__":
    unittest.main()
