"""The locks of redlock, from npm, over ioredis."""

import json

from users import UserCase


class Redlock(UserCase):
    def test_redlock_serializes_processes(self) -> None:
        programs = [self.start_node("redlock.js", self.server.port, "sell", 100) for _ in range(2)]
        for program in programs:
            self.output(program)
        self.assertEqual(self.client.call("GET", "sold"), b"200")

    def test_redlock_is_controlled_only_by_its_owner(self) -> None:
        seen = json.loads(self.output(self.start_node("redlock.js", self.server.port, "owner")))
        self.assertIn(seen.pop("extendedMs"), range(600_001, 1_200_001))
        self.assertEqual(seen, {"secondOwner": "LockError", "unlock": "done", "left": 0,
                                "unlockAgain": "LockError", "nextIsKept": 1})
