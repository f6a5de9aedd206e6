"""Benchmarks of USER.*: the latency for one client, and bulk import."""

import postgres
import user_costs
import user_import
from row import Row

COSTS = {"get": "USER.GET", "find": "USER.FIND by email",
         "scan": "full USER.SCAN for an email", "create_0": "USER.CREATE without unique fields",
         "create_2": "USER.CREATE with two unique fields",
         "login": "USER.FIND, then SESSION.CREATE"}

ROWS = [
    Row("users", f"median latency of one client; {user_costs.USERS:,} user records of four "
        "fields; USER.CREATE waits for fsync", user_costs.run,
        {metric: label for name, title in COSTS.items() for metric, label in (
            (name, f"{title}, us"), (f"{name}_times", "three shards, relative to one server"))}),
    Row("users-import", f"`cloakroom-cli table import` of {user_import.USERS:,} users with two "
        "unique fields from CSV, against psql's `\\copy`", user_import.run,
        {"seconds": "duration, s"}, tools=postgres.versions),
]
