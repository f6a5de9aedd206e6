#!/usr/bin/env python3
"""`cloakroom-cli table import` refuses a line past its limit after reading little more than the
limit, and in little memory, whatever the line consists of."""

import contextlib
import os
import subprocess
import unittest

import servers
from slow import slow

MIB = 1 << 20
ROWS = b"id,email\n1,a\n"


class LongLine(unittest.TestCase):
    def check_refuses(self, head: bytes, unit: bytes, line: int, *options: str) -> None:
        """Feeds `head` and then `unit` through a pipe that does not end."""
        with self.subTest(head=head, unit=unit), subprocess.Popen(
                [servers.BUILD / "cloakroom-cli", "table", "import", "users", "web", "-",
                 "--dry-run", *options], stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                bufsize=0) as tool:
            assert tool.stdin and tool.stderr
            sent = 0
            with contextlib.suppress(BrokenPipeError):
                tool.stdin.write(head)
                while sent < 20 * MIB:
                    sent += tool.stdin.write(unit * (MIB // len(unit)))
            self.assertLess(sent, 20 * MIB)
            self.assertIn(b"line %d: it has more than 8388608 bytes" % line, tool.stderr.read())
            _, status, usage = os.wait4(tool.pid, 0)
            self.assertEqual(os.waitstatus_to_exitcode(status), 1)
            self.assertLess(usage.ru_maxrss, 150 * 1024)  # KiB; a cell per separator takes 320 MiB

    def test_line_of_separators(self) -> None:
        self.check_refuses(ROWS, b",", 3)

    @slow
    def test_any_text_in_a_title_a_header_or_a_row(self) -> None:
        for unit in (b"x", b",", b";", b"\t", b"|", b'"', b'"",', b" ", b"\\", "ż€".encode()):
            for head, line in ((b"", 1), (b"Users\nid,", 2), (ROWS, 3), (ROWS + b'2,"', 3)):
                self.check_refuses(head, unit, line)
        self.check_refuses(ROWS, b"\0", 3)
        self.check_refuses(ROWS, b"\r", 3)
        self.check_refuses(ROWS + b"2,b\n" * 1000, b",", 1003)
        self.check_refuses("id\n1\n".encode("utf-16"), ",".encode("utf-16-le"), 3)
        self.check_refuses(ROWS, b"\x80,", 3, "--encoding", "CP1252")

    @slow
    def test_any_text_in_json(self) -> None:
        for head in (b'{"id":1}\n', b'[{"id":1},\n', b'{"users":[{"id":1}],\n"x":['):
            for unit in (b" ", b",", b"\r", b"[", b'"'):
                self.check_refuses(head, unit, 2)


if __name__ == "__main__":
    unittest.main()
