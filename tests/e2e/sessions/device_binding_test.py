#!/usr/bin/env python3
"""Device bindings and recent addresses, on one server and in clusters."""

import itertools
import pathlib
import unittest

from clusters import Node, ShardsCase, is_level, primary_of, shard_of, shared_shards
from device_keys import DeviceKey, base64url
from holdings import named
from on_disk import InFolder, wait_for
from replicas import info
from resp import Connection, encode
from sessions.audit_test import brief, lines_of
from slow import slow

KEY, THIEF = DeviceKey(), DeviceKey()
IDS = (f"application-made-id-{number:06}" for number in itertools.count())
NAMESPACES = (f"ns{number}" for number in itertools.count())


class Browser:
    """A login that has been offered a binding."""

    def __init__(self, client: Connection, ns: str, user: str = "ana", token: str = "") -> None:
        self.client, self.ns, self.user, self.cookie = client, ns, user, b""
        if token:
            client.call("SESSION.PUT", ns, token, user)
        meta = ("META", 1, "ip", "10.0.0.1")
        self.token = token or client.call("SESSION.CREATE", ns, user, *meta)[1]
        _, self.id, _, self.challenge = client.call("SESSION.BIND", self.token, "NS", ns)

    def raw(self, proof: str) -> bytes:
        return self.client.raw("SESSION.PROVE", self.ns, self.id, "PROOF", proof)

    def prove(self, proof: str, seconds: int = 600) -> "Browser":
        reply = self.client.call("SESSION.PROVE", self.ns, self.id, "PROOF", proof, "FOR", seconds)
        self.cookie = named(reply)[b"cookie"]
        return self

    def new_challenge(self) -> bytes:
        return named(self.client.call("SESSION.PROVE", self.ns, self.id))[b"challenge"]

    def refresh(self, key: DeviceKey = KEY, seconds: int = 600) -> "Browser":
        return self.prove(key.prove(self.new_challenge()), seconds)

    def bind(self, key: DeviceKey = KEY) -> "Browser":
        """The refresh ends the time in which requests need no device cookie yet."""
        return self.prove(key.register(self.challenge)).refresh(key)

    def admits(self, cookie: bytes) -> bool:
        reply = self.client.raw("SESSION.GET", self.token, "BRIEF", "DEVICE", cookie)
        assert reply.startswith((b"*", b"-WRONGDEVICE")), reply
        return reply.startswith(b"*")

    def is_enforced(self) -> bool:
        return self.admits(self.cookie) and not self.admits(b"") and not self.admits(b"other")


def listed(client: Connection, ns: str, user: str = "ana") -> dict:
    return named(client.call("SESSION.LIST", ns, user)[1][0])


class Cases:
    """The cases that run both on one server and on three shards."""

    def test_device_binding_registers_and_refreshes_with_es256_and_rs256(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        for key in (KEY, DeviceKey("RS256")):
            browser = Browser(client, ns)
            self.assertTrue(browser.admits(b""))
            browser.prove(f'"{key.register(browser.challenge)}"')
            first = browser.cookie
            for _ in range(3):
                self.assertTrue(browser.refresh(key).is_enforced() and browser.admits(first))
            self.assertFalse(browser.admits(Browser(client, ns).bind().cookie))

    def test_device_binding_rejects_replayed_and_forged_proofs(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        browser = Browser(client, ns)
        self.assertRegex(browser.raw(THIEF.register("guessed")), rb"^\$-1")
        browser.prove(registration := KEY.register(browser.challenge))
        browser.prove(refresh := KEY.prove(browser.new_challenge()))
        for proof in (registration, refresh, THIEF.register(browser.challenge)):
            self.assertIn(b"challenge", browser.raw(proof))
        self.assertRegex(browser.raw(THIEF.register(browser.new_challenge())), b"^-BADPROOF")
        self.assertIsNone(client.call("SESSION.BIND", browser.token))
        other_secret = browser.id[:20] + bytes(reversed(browser.id[20:30])) + browser.id[30:]
        for unknown in (other_secret, "", "x" * 5000, "{a}"):
            self.assertIsNone(client.call("SESSION.PROVE", ns, unknown))
        self.assertIsNone(client.call("SESSION.PROVE", "other", browser.id))
        self.assertTrue(browser.is_enforced())

    def test_device_binding_survives_rotation_and_ends_at_logout(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        client.call("SESSION.POLICY", ns, "SET", "history", "1d", "max-bytes", 40)
        browser = Browser(client, ns, token=next(IDS)).bind()
        for options in ((), ("REAUTH",), ("USER", "ana"), *(("TO", next(IDS)) for _ in range(5))):
            browser.token = client.call("SESSION.ROTATE", browser.token, *options)[1]
            self.assertTrue(browser.is_enforced() and browser.refresh().is_enforced())
        self.assertEqual(client.call("SESSION.GET", browser.token, "BRIEF"), [b"ana", 1])
        client.call("SESSION.PUT", ns, browser.token, "ana", "META", 1, "a", "b", "FIELDS", 0)
        client.call("SESSION.SAVE", ns, browser.token, "REPLACE", "META", 1, "a", "d",
                    "FIELDS", 1, "\0cloakroom:device", "x")
        self.assertRegex(client.raw("SESSION.SET", browser.token, "META", 1, "\0cloakroom:device",
                                    ""), b"reserved")
        self.assertTrue(browser.is_enforced())
        self.assertEqual(named(client.call("SESSION.GET", browser.token))[b"meta"], [b"a", b"d"])
        joined = client.call("SESSION.GET", browser.token, "JOINED")
        self.assertEqual(joined.split(joined[:1])[4:7], [b"1", b"a", b"d"])
        self.assertEqual(listed(client, ns)[b"bound"], 1)
        client.call("SESSION.SET", browser.token, "LOGOUT")
        self.assertIsNone(client.call("SESSION.PROVE", ns, browser.id))
        self.assertTrue(browser.admits(b""))
        self.assertIsNone(client.call("SESSION.BIND", browser.token))
        ended = named(client.call("SESSION.ENDED", ns, "ana")[0])
        self.assertEqual((ended[b"bound"], ended[b"meta"]), (1, [b"a", b"d"]))

    def test_recent_addresses_are_listed_and_can_be_used_to_revoke_sessions(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        client.call("SESSION.POLICY", ns, "SET", "history", "1d")
        token = client.call("SESSION.CREATE", ns, "ana", "META", 1, "ip", "10.0.0.1")[1]
        self.assertNotIn(b"addresses", listed(client, ns))
        for address in ("::ffff:10.0.0.2", "10.0.0.2:80", "unknown", "", "10.0.0.0/8",
                        "[2001:DB8:0::1]:443"):
            self.assertEqual(client.call("SESSION.GET", token, "BRIEF", "FROM", address),
                             [b"ana", 1])
        session = listed(client, ns)
        self.assertEqual(session[b"addresses"][::2], [b"2001:db8::1", b"10.0.0.2", b"10.0.0.1"])
        self.assertEqual((session[b"addresses"][-1], session[b"bound"]), (session[b"created"], 0))
        cursor = None
        while cursor != b"0":
            cursor, _ = client.call("SESSION.REVOKEMATCH", ns, "CURSOR", cursor or 0,
                                    "IP", "2001:db8::/32")
        self.assertEqual(named(client.call("SESSION.WHY", token))[b"addresses"],
                         session[b"addresses"])


class OneServer(InFolder, Cases):
    def new_client(self) -> Connection:
        return self.start()

    def test_session_prove_explains_an_invalid_proof_and_binds_nothing(self) -> None:
        browser = Browser(self.start(), "web")
        challenge, small = browser.challenge, DeviceKey("RS256", 1024)
        off_curve = {**KEY.jwk, "y": base64url(bytes(32))}
        for proof, fault in ((KEY.prove(challenge), "jwk"), (small.register(challenge), "2048"),
                             (KEY.prove(challenge, jwk=THIEF.jwk), "signature"),
                             (KEY.prove(challenge, jwk=off_curve), "signature"),
                             (KEY.register(challenge)[:-4], "signature"),
                             (KEY.prove(challenge, jwk=KEY.jwk, alg="none"), "alg"),
                             (KEY.prove(challenge, jwk=KEY.jwk, typ="JWT"), "typ"),
                             (KEY.prove(challenge, jwk=[]), "P-256"), (KEY.register(""), "jti"),
                             (base64url(b"[" * 2000) + "..", "header"), ("", "Token"),
                             ("a" * 4097, "4096")):
            self.assertRegex(browser.raw(proof).decode(), f"^-BADPROOF .*{fault}")
        self.assertTrue(browser.admits(b"") and browser.bind().is_enforced())

    def test_session_prove_is_rate_limited_per_session(self) -> None:
        client = self.start()
        browser = Browser(client, "web").bind()
        bad = THIEF.prove(browser.new_challenge())
        client.send_bytes(200 * encode(["SESSION.PROVE", "web", browser.id, "PROOF", bad]))
        self.assertEqual({client.read_raw()[:9] for _ in range(200)}, {b"-BADPROOF", b"-RATELIMI"})
        self.assertTrue(Browser(client, "web").bind().is_enforced())

    def test_device_cookie_expires_but_the_binding_can_still_be_refreshed(self) -> None:
        browser = Browser(self.start(), "web")
        browser.prove(KEY.register(browser.challenge), seconds=1)
        wait_for(lambda: not browser.admits(browser.cookie))
        self.assertFalse(browser.admits(b""))
        self.assertTrue(browser.refresh().is_enforced())

    def test_device_binding_events_are_counted_and_audited(self) -> None:
        client = self.start("--audit-log", "audit.log")
        browser = Browser(client, "web").bind()
        for options in (("FROM", "10.0.0.1"), ("DEVICE", "", "FROM", "10.0.0.9"),
                        ("DEVICE", "", "REPORTONLY", "FROM", "10.0.0.8"), ("FROM", "10.0.0.8")):
            client.raw("SESSION.GET", browser.token, *options)
        browser.raw(THIEF.prove(browser.new_challenge()))
        self.assertEqual([brief(line) for line in lines_of(client, self.folder)][1:-1], [
            "bind ana 10.0.0.1 default", "wrong_device ana 10.0.0.9 refused default",
            "wrong_device ana 10.0.0.8 admitted default", "new_address ana 10.0.0.8 default",
            "wrong_device ana signature default"])
        self.assertEqual([info(client, "stats")[name] for name in (
            "wrong_device_requests", "binding_offers", "binding_registrations")], ["2", "1", "1"])

    def test_device_binding_secrets_appear_in_neither_files_nor_slowlog(self) -> None:
        client = self.start("--slowlog-log-slower-than", "0")
        browsers = [Browser(client, "web").bind()]
        client.call("SAVE")
        browsers.append(Browser(client, "web").bind())
        self.assertTrue(all(each.is_enforced() for each in browsers))
        kept = client.raw("SLOWLOG", "GET", -1) + b"".join(
            path.read_bytes() for path in pathlib.Path(self.folder).rglob("*") if path.is_file())
        client = self.restart()
        for browser in browsers:
            for secret in (browser.cookie, browser.id, browser.challenge):
                self.assertNotIn(secret, kept)
            browser.client = client
            self.assertTrue(browser.is_enforced() and browser.refresh().is_enforced())

    def test_pending_device_registration_survives_a_token_rotation(self) -> None:
        browser = Browser(self.start(), "web", token=next(IDS))
        browser.token = browser.client.call("SESSION.ROTATE", browser.token, "TO", next(IDS))[1]
        self.assertTrue(browser.bind().is_enforced())

    def test_pending_device_registration_uses_no_session_memory(self) -> None:
        client = self.start()
        Browser(client, "offered")
        client.call("SESSION.CREATE", "plain", "ana", "META", 1, "ip", "10.0.0.1")
        offered, plain = (named(client.call("SESSION.STATS", ns)) for ns in ("offered", "plain"))
        self.assertEqual(offered, plain)

    def test_device_binding_refreshes_at_maxmemory_but_records_no_new_address(self) -> None:
        client = self.start()
        browser = Browser(client, "web").bind()
        for fill, free in ((("CONFIG", "SET", "maxmemory", 1), ("CONFIG", "SET", "maxmemory", 0)),
                           (("SESSION.POLICY", "web", "SET", "max-memory", 1), ("PING",))):
            client.call(*fill)
            self.assertTrue(browser.refresh().is_enforced())
            self.assertIsNotNone(client.call("SESSION.GET", browser.token, "FROM", "10.0.0.2"))
            self.assertEqual(listed(client, "web")[b"addresses"], [])
            client.call(*free)

    def test_client_address_changes_cause_a_bounded_number_of_writes(self) -> None:
        def changes() -> int:
            return int(info(client, "persistence")["rdb_changes_since_last_save"])

        client = self.start()
        client.call("SESSION.POLICY", "web", "SET", "idle", "30d", "quantum-ms", 86_400_000)
        token = client.call("SESSION.CREATE", "web", "ana")[1]
        before = changes()
        for number in range(100):
            client.call("SESSION.GET", token, "FROM", f"10.0.0.{number // 2}")
        self.assertEqual(changes() - before, 5)
        client.call("SESSION.POLICY", "web", "SET", "quantum-ms", 0, "abs", "365d")
        token = client.call("SESSION.CREATE", "web", "bob", "IDLE", 600)[1]
        for number in (1, 2, 3, 4, 5, 6, 3):
            wait_for(lambda address=f"10.0.0.{number}".encode():
                     client.call("SESSION.GET", token, "FROM", address)
                     and listed(client, "web", "bob")[b"addresses"][0] == address)
        self.assertEqual([each[-1:] for each in listed(client, "web", "bob")[b"addresses"][::2]],
                         [b"3", b"6", b"5", b"4", b"2"])

    def test_device_binding_commands_respect_namespace_permissions(self) -> None:
        client = self.start()
        foreign = Browser(client, "blog")
        client.call("ACL", "SETUSER", "shop", "on", ">secret", "+@session", "ns:shop")
        client.call("AUTH", "shop", "secret")
        self.assertTrue(Browser(client, "shop").bind().is_enforced())
        self.assertRegex(foreign.raw(KEY.register(foreign.challenge)), b"^-NOPERM")
        self.assertRegex(client.raw("SESSION.BIND", foreign.token), b"^-NOSESSION")


@slow
class ThreeShards(ShardsCase, Cases):
    entry = 0  # the node that the client connects to

    def new_client(self) -> Connection:
        return self.connect(shared_shards(3)[self.entry])


class ThreeShardsViaSecondNode(ThreeShards):
    entry = 1


class ClusterChanges(ShardsCase):
    @slow
    def test_device_binding_is_enforced_by_replicas_and_survives_a_failover(self) -> None:
        self.needs_failover = True
        nodes = self.form(3, "--replica-reads", "yes")
        primary = primary_of(nodes)
        nodes.remove(primary)
        browser = Browser(self.connect(nodes[0]), "web").bind()
        nodes[0].await_local_read(browser.token)
        self.assertTrue(browser.is_enforced())
        browser.client.call("SESSION.GET", browser.token, "FROM", "10.0.0.2")
        self.assertEqual(listed(browser.client, "web")[b"addresses"][0], b"10.0.0.2")
        browser.prove(proof := KEY.prove(browser.new_challenge()))
        primary.kill()
        nodes[0].insist("SET", "after", "failover")
        self.assertIn(b"challenge", browser.raw(proof))
        self.assertTrue(browser.is_enforced() and browser.refresh().is_enforced())

    @slow
    def test_device_bindings_and_pending_registrations_survive_slot_migration(self) -> None:
        first, second = self.grow(1, 0)[0], Node()
        client = self.connect(first)
        offered = [Browser(client, "web", f"user{number}") for number in range(6)]
        bound = [Browser(client, "web", f"user{number}").bind() for number in range(6)]
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2))
        self.assertTrue(all(each.bind().is_enforced() for each in offered))
        first.manage("drain", shard_of(first))
        for browser in bound + offered:
            browser.client = self.connect(second)
            self.assertTrue(browser.is_enforced() and browser.refresh().is_enforced())


if __name__ == "__main__":
    unittest.main()
