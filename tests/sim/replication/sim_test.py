#!/usr/bin/env python3
"""sim, the binary: the same seed is the same run, in whatever process."""

import os
import subprocess
import unittest

SIM = os.path.join(os.environ["CLOAKROOM_BUILD"], "sim")


def run(*arguments):
    return subprocess.run([SIM, *arguments], capture_output=True, text=True, check=False)


class SimTest(unittest.TestCase):
    def test_the_same_seed_gives_the_same_hash_in_every_process(self):
        for seed in range(3):
            once, again = (run("--seed", str(seed), "--steps", "8000") for _ in range(2))
            self.assertEqual(once.returncode, 0, once.stdout)
            self.assertRegex(once.stdout, r"hash [0-9a-f]{16}\n")
            self.assertEqual(once.stdout, again.stdout)
            self.assertGreaterEqual(int(once.stdout.split()[2]), 8000)

    def test_it_says_how_it_is_used(self):
        for arguments in ((), ("--seed",), ("--seed", "x"), ("--seed", "1", "--more")):
            ended = run(*arguments)
            self.assertEqual(ended.returncode, 2)
            self.assertIn("usage: sim", ended.stderr)


if __name__ == "__main__":
    unittest.main()
