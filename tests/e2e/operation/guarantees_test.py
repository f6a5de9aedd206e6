#!/usr/bin/env python3
"""Checks that each row of docs/guarantees.md names tests that exist in the linked files."""

import re
import unittest

import servers

PAGE = servers.ROOT / "docs" / "guarantees.md"


class Guarantees(unittest.TestCase):
    def test_guarantees_page_cites_only_tests_that_exist(self) -> None:
        rows = re.findall(r"^\| (.*) \|$", PAGE.read_text("utf-8"), re.M)[1:]
        self.assertTrue(rows)
        for failure, *_, links in (row.split(" | ") for row in rows):
            for link in links.split(", "):
                with self.subTest(failure, link=link):
                    match = re.fullmatch(r"\[`(\w+)`\]\((\.\./tests/\S+)\)", link)
                    if not match:
                        self.fail("expected [`name`](../tests/file)")
                    source = (PAGE.parent / match[2]).read_text("utf-8")
                    defined = re.findall(r"^(?: +def |TEST(?:_[FP])?\(\w+,\s+)(\w+)", source, re.M)
                    for values in re.findall(r"testing::Values\(([^)]*)", source):
                        defined += re.findall(r'"(\w+)"', values)  # cases of parameterized tests
                    self.assertIn(match[1], defined)


if __name__ == "__main__":
    unittest.main()
