"""Rows of USER.*: what one client waits, and the import."""

import postgres
import user_costs
import user_import
from row import Goal, Row

COSTS = {"get": "USER.GET", "find": "USER.FIND by email",
         "scan": "USER.SCAN of all for an email", "create_0": "USER.CREATE without unique fields",
         "create_2": "USER.CREATE with two", "login": "USER.FIND, then SESSION.CREATE"}

ROWS = [
    Row("users", f"the median latency of one client; {user_costs.USERS:,} users of four fields. "
        "USER.CREATE waits for the disk", user_costs.run,
        {metric: label for name, title in COSTS.items() for metric, label in (
            (name, f"{title}, us"), (f"{name}_times", "with three shards, times that"))},
        [Goal("login_times", "own", 2.5)]),
    Row("users-import", f"`cloakroom-cli table import` of {user_import.USERS:,} users with two "
        "unique fields from CSV, against psql's `\\copy`", user_import.run, {"seconds": "time, s"},
        [Goal("seconds", "ratio", 3)], tools=postgres.versions),
]
