"""Tests ioredis's defineCommand in transactions, on shards that were never sent the script."""

import json
import secrets
import typing

from growing import GrowingCase
from users import HERE


class IoredisScripts(GrowingCase):
    SESSIONS = "session:*"

    def commit(self, *calls: list[str]) -> list[typing.Any]:
        return self.ioredis(json.dumps(calls))

    def log_in(self, user: str) -> str:
        key = f"session:{secrets.token_hex()}"
        self.assertEqual(self.commit(["keep", key, user], ["find", key]), ["OK", user])
        return key

    def user_of(self, key: str) -> str | None:
        return self.commit(["find", key])[0]

    def log_out(self, key: str) -> None:
        self.assertEqual(self.commit(["drop", key], ["find", key]), [1, None])

    def test_scripts_are_known_to_every_shard_after_resharding_and_failover(self) -> None:
        self.ioredis = self.start_console("node", f"{HERE}/ioredis_scripts.js", self.entry.port)
        self.check_logins_outlast_growth_and_failover()

        self.set_rule("multi", "split")
        keys = [self.log_in("ana") for _ in range(24)]
        self.assertEqual(self.commit(*(["drop", key] for key in keys)), [1] * 24)
        self.assertEqual(self.entry.call("EXISTS", *keys), 0)
