#!/usr/bin/env python3
"""The recipes of docs/incidents.md that concern single users, on one server. tests/soak follows the
others on a cluster."""

import contextlib
import os
import re
import subprocess
import sys
import typing
import unittest

import guide
import servers
from audit_test import lines_of
from operation.cli_test import WAIT_S
from resp import ReplyError
from support_tool_test import SupportCase

sys.path.insert(0, str(servers.ROOT / "client" / "python"))


class Recipes(SupportCase):
    def follow(self, *blocks: str) -> str:
        """Runs shell blocks, and returns what they print."""
        settings = (f"NS=web CONNECT='-p {self.server.port}'\n"
                    "fetch_logs() {\n"
                    "  cloakroom-cli $CONNECT ACL DELUSER mark$$\n"
                    "  until grep -q mark$$ audit.log; do sleep 0.01; done\n"
                    "  mkdir -p logs/node && cp audit.log logs/node\n"
                    "}\n")
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", settings + "".join(blocks)],
                              cwd=self.home, text=True, capture_output=True, timeout=WAIT_S,
                              env={"PATH": f"{servers.BUILD}:{os.environ['PATH']}"})
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def impersonate(self, employee: str, customer: str) -> bytes:
        token: bytes = self.call("SESSION.ROTATE", self.create(employee), "GRACE", 0,
                                 "META", 1, "acting_as", customer)[1]
        return token

    def test_stolen_account_also_ends_the_sessions_that_act_as_it(self) -> None:
        self.labelled(7, "ana@example.org")
        self.impersonate("3", "7")
        self.impersonate("4", "8")
        block, investigate, _ = guide.INCIDENTS["A stolen account"]
        self.assertIn("Blocked 7 in web", self.follow(block))
        self.assertEqual(self.users_with(), ["3", "4"])
        self.assertIn("user=3 acting_as=7", self.follow(investigate))
        self.assertEqual(self.users_with(), ["4"])

    def test_leaving_employee_stops_acting_as_a_customer(self) -> None:
        self.create("7")
        token = self.impersonate("3", "7")
        printed = self.follow(*guide.INCIDENTS["A leaving employee"])
        self.assertIsNone(self.call("SESSION.GET", token))
        self.assertEqual(self.users_with(), ["7"])
        self.assertRegex(printed, "impersonation .*user=3 acting_as=7")
        self.assertRegex(printed, "end .*user=3 .*reason=blocked")
        self.assertRaisesRegex(ReplyError, "BLOCKED", self.create, "3")

    def test_credential_stuffing_is_found_and_its_victims_are_blocked(self) -> None:
        attacker, victims = "203.0.113.7", ["-x y", *map(str, range(20))]
        self.call("SESSION.POLICY", "web", "SET", "idle", "1d")
        self.create("earlier", attacker)
        self.call("TEST.ADVANCE", 7_200_000)
        for user in victims:
            self.create(user, attacker, "curl/8")
        self.call("SESSION.ANON", "web", "META", 1, "ip", attacker)
        self.create("bystander")
        look, act = guide.INCIDENTS["Credential stuffing"]
        self.assertRegex(self.follow(look, act), rf"address\n21 +21 +{attacker}\n")
        self.assertEqual(self.users_with(), ["bystander", "earlier"])
        self.assertCountEqual([each["user"] for each in self.result("users", "blocked", "web")],
                              victims)
        ends = [line for line in lines_of(self.client, str(self.home)) if line["event"] == "end"]
        self.assertEqual([line["detail"] for line in ends], ["credential stuffing"] * len(victims))

    def test_application_mails_only_about_a_new_device(self) -> None:
        import flask
        import redis
        from cloakroom.flask import CloakroomInterface

        mails: list[tuple[str, str]] = []
        page = (servers.ROOT / "docs" / "incidents.md").read_text("utf-8")
        recipe: dict[str, typing.Any] = {"session": flask.session,
                                         "send_mail": lambda *mail: mails.append(mail)}
        exec(re.findall(r"^```python\n(.*?)^```", page, re.M | re.S)[0], recipe)
        app = flask.Flask(__name__)
        client = self.enterContext(contextlib.closing(redis.Redis(port=self.server.port)))
        app.session_interface = CloakroomInterface(client, "web", user="user_id")

        @app.post("/<user>")
        def log_in(user: str) -> str:
            flask.session["user_id"] = user
            recipe["mail_if_new_device"](user)
            return ""

        def is_mailed(user: str, agent: str, address: str) -> bool:
            mails.clear()
            response = app.test_client().post(f"/{user}", headers={"User-Agent": agent},
                                              environ_base={"REMOTE_ADDR": address})
            self.assertEqual(response.status_code, 200)
            return mails == [(user, f"A new device has logged in: {agent}, from {address}")]

        self.assertTrue(is_mailed("ana", "Firefox", "192.0.2.1"))
        self.assertFalse(is_mailed("ana", "Firefox", "192.0.2.1"))
        self.call("SESSION.REVOKE", "web", "ana", "ALL")
        self.assertFalse(is_mailed("ana", "Firefox", "192.0.2.1"))
        self.assertTrue(is_mailed("ana", "Firefox", "203.0.113.7"))
        self.assertTrue(is_mailed("ana", "curl", "192.0.2.1"))
        self.assertTrue(is_mailed("bob", "Firefox", "192.0.2.1"))


if __name__ == "__main__":
    unittest.main()
