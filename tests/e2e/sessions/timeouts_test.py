#!/usr/bin/env python3
"""An operator can enforce the policy's timeouts, and is warned while a store overrides them."""

import os
import pathlib
import unittest

from on_disk import InFolder, wait_for
from resp import Connection
from sessions.databases_test import warnings
from sessions.login_test import as_map

WEEK = 7 * 86400


def lifetimes(client: Connection, token: bytes) -> tuple[int, int]:
    """The seconds from a session's last use to its idle deadline, and from its start to its end."""
    session = as_map(client.call("SESSION.GET", token, "NOTOUCH"))
    return ((session[b"deadline"] - session[b"seen"]) // 1000,
            (session[b"abs"] - session[b"created"]) // 1000)


class Enforce(InFolder):
    def test_preset_limits_new_and_existing_sessions_to_the_policys_own_timeouts(self) -> None:
        client = self.start("--test-mode", "yes")
        long = ("IDLE", WEEK, "ABS", WEEK)
        existing = client.call("SESSION.CREATE", "shop", "ana", *long)[1]
        policy = as_map(client.call("SESSION.POLICY", "shop", "SET", "idle", 100, "abs", 1000,
                                    "anon-idle", 300, "anon-abs", 3000, "preset", "enforce"))
        self.assertEqual((policy[b"idle"], policy[b"anon-idle"]), (100, 300))
        visitor, key = client.call("SESSION.ANON", "shop", *long)[1], os.urandom(16).hex()
        self.assertEqual(lifetimes(client, visitor), (300, 3000))
        client.call("SESSION.SAVE", "shop", key, "IDLE", WEEK)
        self.assertEqual(client.call("SESSION.LOAD", "shop", key)[1], 300)
        client.call("SESSION.SAVE", "shop", key, "USER", "eva", "IDLE", WEEK)
        self.assertEqual(client.call("SESSION.LOAD", "shop", key)[1], 100)
        logins = [existing, client.call("SESSION.CREATE", "shop", "ben", *long)[1],
                  client.call("SESSION.ROTATE", visitor, "USER", "cleo", *long)[1]]
        for token in logins:
            self.assertEqual(lifetimes(client, token), (100, 1000))
        self.assertNotIn("sessions_timeouts", warnings(client))
        client.call("TEST.ADVANCE", 101_000)
        self.assertEqual([client.call("SESSION.GET", token) for token in logins], [None] * 3)

    def test_new_preset_spares_the_active_user_and_names_the_others_timeout(self) -> None:
        client = self.start("--test-mode", "yes")
        active, idle = (client.call("SESSION.CREATE", "shop", user, "IDLE", WEEK, "ABS", WEEK)[1]
                        for user in ("ana", "ben"))
        for _ in range(10):
            client.call("TEST.ADVANCE", 120_000)
            client.call("SESSION.GET", active)
        client.call("SESSION.POLICY", "shop", "SET", "idle", "15min", "preset", "enforce")
        listed = as_map(client.call("SESSION.LIST", "shop", "ben")[1][0])
        self.assertEqual(listed[b"deadline"] - listed[b"seen"], 900_000)
        self.assertIsNotNone(client.call("SESSION.GET", active))
        self.assertIsNone(client.call("SESSION.GET", idle))
        self.assertEqual(as_map(client.call("SESSION.WHY", idle))[b"reason"], b"idle")

    def test_limits_follow_the_policy_and_spare_shorter_lifetimes(self) -> None:
        client = self.start()
        client.call("SESSION.POLICY", "shop", "SET", "preset", "enforce", "idle", 100)
        client.call("SESSION.POLICY", "shop", "SET", "idle", 200)
        client = self.restart()
        for asked, given in (WEEK, 200), (50, 50):
            token = client.call("SESSION.CREATE", "shop", "ana", "IDLE", asked)[1]
            self.assertEqual(lifetimes(client, token)[0], given)


class Warns(InFolder):
    def test_only_a_login_beyond_a_chosen_timeout_warns(self) -> None:
        log = pathlib.Path(self.folder, "log")
        client = self.start()
        client.call("SESSION.POLICY", "shop", "SET", "max", 5, "abs", "2w")
        client.call("SESSION.CREATE", "shop", "ana", "IDLE", WEEK)
        client.call("SESSION.POLICY", "shop", "SET", "idle", 900)
        client.call("SESSION.CREATE", "shop", "ana", "IDLE", 900)
        client.call("SESSION.ANON", "shop", "IDLE", WEEK)
        self.assertNotIn("sessions_timeouts", warnings(client))
        client.call("SAVE")
        client = self.restart("--logfile", str(log))
        client.call("SESSION.CREATE", "shop", "ana", "IDLE", 901)
        wait_for(lambda: "preset enforce" in log.read_text())
        self.assertRegex(warnings(client), "(?s)'shop' exceed the policy's idle 900, .*"
                         "SESSION.POLICY shop SET preset enforce.* shortens existing logins")
        client.call("SESSION.POLICY", "shop", "SET", "max", 6)
        self.assertIn("sessions_timeouts", warnings(client))

    def test_remembered_login_beyond_a_chosen_timeout_warns(self) -> None:
        client = self.start()
        client.call("SESSION.POLICY", "shop", "SET", "abs", 3600)
        token = client.call("SESSION.CREATE", "shop", "ana")[1]
        self.assertNotIn("sessions_timeouts", warnings(client))
        client.call("SESSION.REMEMBER", token, WEEK)
        self.assertIn("sessions_timeouts", warnings(client))

    def test_each_remedy_ends_the_warning(self) -> None:
        client = self.start()
        for remedy in ("preset", "enforce"), ("abs", "default"), ("abs", WEEK):
            client.call("SESSION.POLICY", "default", "SET", "abs", 3600, "preset", "none")
            client.call("SESSION.CREATE", "shop", "ana", "ABS", WEEK)
            self.assertRegex(warnings(client), "(?s)abs 3600.*POLICY default SET preset enforce")
            client.call("SESSION.POLICY", "default", "SET", *remedy)
            client.call("SESSION.CREATE", "shop", "ana", "ABS", WEEK)
            self.assertNotIn("sessions_timeouts", warnings(client))


if __name__ == "__main__":
    unittest.main()
