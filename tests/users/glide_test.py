"""Tests valkey-glide's standalone client against a replica of a cluster."""

import json
import secrets
import typing

from growing import GrowingCase
from users import HERE


class Glide(GrowingCase):
    SESSIONS = "session:*"

    def send(self, *words: str) -> typing.Any:
        return self.glide(json.dumps(words))

    def log_in(self, user: str) -> str:
        key = f"session:{secrets.token_hex()}"
        self.assertEqual(self.send("SET", key, user, "EX", "1800"), "OK")
        return key

    def user_of(self, key: str) -> str | None:
        return self.send("GET", key)

    def log_out(self, key: str) -> None:
        self.assertEqual(self.send("DEL", key), 1)

    def test_glide_connects_to_a_replica_only_with_role_master(self) -> None:
        self.glide = self.start_console("node", f"{HERE}/glide_client.js", self.entry.port)
        self.assertIn("No primary node found", self.send("PING")["error"])
        self.set_rule("role", "master")
        self.check_logins_outlast_growth_and_failover()
