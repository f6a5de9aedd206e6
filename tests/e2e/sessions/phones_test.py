"""The code of docs/phones.md, and the policy repeat-rotation in a running server."""

import os
import re
import shlex
import time
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import jwt

import servers
from holdings import named
from on_disk import InFolder, wait_for
from resp import ReplyError

PAGE = (servers.ROOT / "docs/phones.md").read_text(encoding="utf-8")
USER, DAY_MS = "ana@example.org", 86400_000
KEY = "a key that has 32 bytes or more.."
POLICY = ("SESSION.POLICY", "api", "SET", "repeat-rotation", "yes", "on-reuse", "revoke")


def block(language: str) -> str:
    return re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)[0]


class Page(InFolder):
    def setUp(self) -> None:
        super().setUp()
        self.client = self.start("--test-mode", "yes")
        self.client.call(*shlex.split(block("redis").splitlines()[0])[1:])
        self.page: dict[str, Any] = {}
        with mock.patch.dict(os.environ, JWT_KEY=KEY,
                             CLOAKROOM_URL=f"redis://127.0.0.1:{self.server.port}"):
            exec(block("python"), self.page)
        self.addCleanup(self.page["db"].close)
        self.first = self.log_in()

    def log_in(self, device: str = "Phone", began: float | None = None) -> dict[str, str]:
        tokens: dict[str, str] = self.page["log_in"](USER, device, began or time.monotonic())
        return tokens

    def refresh(self, tokens: dict[str, str]) -> dict[str, str]:
        renewed: dict[str, str] = self.page["refresh"](tokens["refresh_token"])
        self.assertEqual(self.page["user_of"](renewed["access_token"]), USER)
        return renewed

    def pass_an_hour(self) -> None:
        self.client.call("TEST.ADVANCE", 3600_000)

    def assert_refused(self, function: str, token: str) -> None:
        with self.assertRaises(self.page["LoggedOut"]):
            self.page[function](token)

    def assert_logged_out(self, tokens: dict[str, str]) -> None:
        self.assert_refused("user_of", tokens["access_token"])
        self.assert_refused("refresh", tokens["refresh_token"])

    def test_phone_stays_logged_in_although_replies_are_lost(self) -> None:
        tokens = self.first
        for lost in (0, 1, 12):
            for _ in range(lost):
                self.refresh(tokens)
                self.pass_an_hour()
            twin, tokens = self.refresh(tokens), self.refresh(tokens)
            self.assertEqual(twin["refresh_token"], tokens["refresh_token"])
            self.pass_an_hour()
        self.refresh(tokens)

    def test_thief_cannot_follow_the_phone(self) -> None:
        for refreshes in (1, 20):
            thief = self.log_in()
            phone = self.refresh(thief)
            self.pass_an_hour()
            for _ in range(refreshes):
                thief = self.refresh(thief)
            self.assert_refused("refresh", phone["refresh_token"])
            self.assert_logged_out(thief)

    def test_logouts_end_access_tokens_at_once(self) -> None:
        tablet = self.log_in("Tablet")
        lost = self.refresh(self.first)
        self.pass_an_hour()
        self.page["log_out"](self.first["refresh_token"])
        self.assert_logged_out(lost)
        self.refresh(tablet)
        self.client.call("SESSION.REVOKE", "shop", USER, "ALL")
        self.assert_logged_out(tablet)

    def test_refused_login_names_its_reason(self) -> None:
        def assert_refused_for(reason: str, began: float | None = None) -> None:
            with self.assertRaisesRegex(self.page["LoggedOut"], f"^{reason}$"):
                self.log_in(began=began)

        self.client.call("SESSION.POLICY", "shop", "SET", "max", 1, "on-limit", "reject")
        assert_refused_for("SESSLIMIT")
        self.client.call("SESSION.REVOKE", "shop", USER, "ALL")
        assert_refused_for("REVOKED", began=time.monotonic() - 3600)
        self.pass_an_hour()
        phone = self.log_in()
        self.client.call("SESSION.BLOCK", "shop", USER)
        self.assert_logged_out(phone)
        assert_refused_for("BLOCKED")

    def test_full_server_logs_no_phone_out(self) -> None:
        self.client.call("CONFIG", "SET", "maxmemory", 1)
        with self.assertRaisesRegex(self.page["redis"].ResponseError, "memory"):
            self.refresh(self.first)
        self.client.call("CONFIG", "SET", "maxmemory", 0)
        self.refresh(self.first)

    def test_phone_has_its_own_lifetimes(self) -> None:
        self.client.call("SESSION.POLICY", "shop", "SET", "idle", "30min")
        browser = self.client.call("SESSION.CREATE", "shop", USER)[1]
        self.pass_an_hour()
        self.assertIsNone(self.client.call("SESSION.GET", browser))
        tokens = self.first
        for _ in range(12):
            self.client.call("TEST.ADVANCE", 29 * DAY_MS)
            tokens = self.refresh(tokens)
        self.client.call("TEST.ADVANCE", 18 * DAY_MS)
        self.assert_logged_out(tokens)

    def test_altered_and_expired_tokens_are_refused(self) -> None:
        for function, kind, other in (("refresh", "refresh", "access"),
                                      ("user_of", "access", "refresh")):
            claims = self.page["claims_of"](self.first[f"{kind}_token"], kind)
            for altered in ("", self.first[f"{other}_token"], jwt.encode(claims, KEY[::-1]),
                            jwt.encode(claims, "", "none"),
                            jwt.encode({**claims, "exp": int(time.time()) - 60}, KEY)):
                self.assert_refused(function, altered)
        self.refresh(self.first)


class Repeats(InFolder):
    def renew(self, user: str) -> tuple[bytes, bytes]:
        first = self.client.call("SESSION.CREATE", "api", user)[1]
        return first, self.client.call("SESSION.ROTATE", first)[1]

    def setUp(self) -> None:
        super().setUp()
        self.client = self.start()
        self.client.call(*POLICY)

    def assert_reuse(self, token: bytes, user: str) -> None:
        with self.assertRaisesRegex(ReplyError, "NOSESSION"):
            self.client.call("SESSION.ROTATE", token)
        self.assertEqual(self.client.call("SESSION.LIST", "api", user)[1], [])

    def test_restart_keeps_repeats_and_first_uses_and_files_hold_no_token(self) -> None:
        for last in ("PING", "SAVE"):
            (lost, retired), (previous, used) = self.renew("ana"), self.renew("bob")
            newest = self.client.call("SESSION.ROTATE", lost)[1]
            self.client.call(last)
            self.client.call("SESSION.GET", used, "NOTOUCH")
            digest = self.client.call("DEBUG", "DIGEST")
            self.client = self.restart()
            self.assertEqual(self.client.call("DEBUG", "DIGEST"), digest)
            stored = b"".join(path.read_bytes() for path in Path(self.folder).rglob("*")
                              if path.is_file())
            self.assertEqual([token for token in (lost, retired, newest, previous, used)
                              if token[:32] in stored], [])
            self.assertNotIn(self.client.call("SESSION.ROTATE", lost)[1], (retired, newest))
            self.assert_reuse(retired, "ana")
            self.assert_reuse(previous, "bob")

    def test_first_use_needs_no_memory_and_a_refused_repeat_loses_nothing(self) -> None:
        (lost, _), (previous, used) = self.renew("ana"), self.renew("bob")
        self.client.call("CONFIG", "SET", "maxmemory", 1)
        self.assertEqual(named(self.client.call("SESSION.GET", used))[b"user"], b"bob")
        with self.assertRaisesRegex(ReplyError, "OOM"):
            self.client.call("SESSION.ROTATE", lost)
        self.client.call("CONFIG", "SET", "maxmemory", 0)
        self.client.call("SESSION.ROTATE", lost)
        self.assert_reuse(previous, "bob")

    def test_first_use_is_refused_where_it_cannot_be_recorded(self) -> None:
        first, second = self.renew("ana")
        self.client.call("CONFIG", "SET", "min-replicas-to-write", 1)
        with self.assertRaisesRegex(ReplyError, "TRYAGAIN"):
            self.client.call("SESSION.GET", second)
        self.client.call("CONFIG", "SET", "min-replicas-to-write", 0)
        server = servers.cloakroom("--replicaof", "127.0.0.1", self.server.port)
        self.addCleanup(server.stop)
        replica = server.connect()
        self.addCleanup(replica.close)
        wait_for(lambda: replica.raw("SESSION.LOAD", "api", second).startswith(b"-READONLY"))
        self.client.call("SESSION.GET", second)
        wait_for(lambda: replica.raw("SESSION.GET", second).startswith(b"*"))
        replica.call("REPLICAOF", "NO", "ONE")
        self.client = replica
        self.assert_reuse(first, "ana")

    def test_first_use_waits_for_replicas_as_a_rotation_does(self) -> None:
        _, second = self.renew("ana")
        self.client.call(*POLICY, "ack", "replicas 1", "ack-timeout-ms", 1)
        with self.assertRaisesRegex(ReplyError, "NOREPLICAS"):
            self.client.call("SESSION.GET", second)


if __name__ == "__main__":
    unittest.main()
