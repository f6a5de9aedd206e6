"""Tests settings, connections, and the switch from Spring's Redis repositories."""

import base64
import contextlib
import pathlib
import re
import signal
import tempfile
import time
import unittest

import servers
from apps import NAMESPACE, Browser, Unexpected
from cases import named
from certificates import Authority
from on_disk import wait_for
from places import Place, Shards, one_shard
from shop import CONTEXT, PRINCIPAL, ShopCase, calls, id_of, sign_in, start, with_id
from sockets_test import Stomp
from tap import RESET

PRODUCTION = (servers.ROOT / "docs" / "production.md").read_text("utf-8")
ACCOUNT = ["ACL", "SETUSER", "shop", "on", ">secret",
           *re.search(r"ACL SETUSER shop on >\$\(.*?\) (.*)", PRODUCTION)[1].split()]
AS_SHOP = {"spring.data.redis.username": "shop", "spring.data.redis.password": "secret"}


def use_all(case: unittest.TestCase, browser: Browser, user: str,
            place: Place | None = None) -> None:
    """Makes the store send each of its commands."""
    browser.get("/set", key="cart", value="3")
    case.assertEqual(sign_in(browser, user), "/")
    with Stomp(browser) as socket:
        browser.get("/renew")
        case.assertEqual(browser.sees("cart"), (user, "3"))
        case.assertEqual([each["current"] for each in browser.get("/devices")], [True])
        case.assertEqual(calls(browser, ["UpdateAll", user, {"lang": "pt"}], ["Count", user]),
                         [1, 1])
        case.assertEqual((browser.get("/end-others"), browser.get("/why")),
                         ({"ended": 0}, {"reason": None}))
        browser.copy().get("/end-all")
        socket.await_close()
    if place:
        place.pass_clock_shift()
    browser.get("/login", user=user)
    browser.copy().get("/logout")
    case.assertIsNone(browser.user)


class Settings(ShopCase):
    def test_startup_failure_names_its_cause(self) -> None:
        redis = self.enterContext(servers.redis())
        self.place.call(*ACCOUNT)
        for port, settings, reason in (
                (redis.port, {}, "is not a Cloakroom server"),
                (0, AS_SHOP | {"cloakroom.session.namespace": "blog"}, "ns:blog.*NOPERM"),
                (0, {"cloakroom.session.namespace": ""}, "namespace must have 1 to 255 bytes"),
                (0, {"cloakroom.session.check-every": "0"}, "check-every must be positive"),
                (0, {"cloakroom.session.take-over": "yes"}, "TakeOver.yes"),
                (0, {"cloakroom.session.takeovr": "keep"}, "takeovr.* unbound"),
                (0, {"shop.annotated": True}, "remove its @Enable")):
            with self.subTest(reason), self.assertRaisesRegex(Unexpected, reason):
                start(port or self.place.port, settings=settings).close()

    def test_startup_succeeds_while_the_server_is_down(self) -> None:
        with self.place.crashed(self.name):
            app = self.other_app("jedis")
        self.assertEqual(self.login(app).user, self.name)

    def test_spring_settings_and_beans_are_applied(self) -> None:
        app = self.other_app("lettuce+base64", settings={
            "spring.session.timeout": 90, "server.servlet.session.cookie.same-site": "strict"})
        browser = self.login(app)
        self.assertIn("SameSite=Strict", dict(browser.headers)["Set-Cookie"])
        stored = self.stored(browser)
        self.assertEqual(stored["deadline"] - stored["seen"], 90_000)
        self.assertTrue(base64.b64decode(named(stored["fields"])["cart"]).endswith(b"t\0\x013"))

    def test_short_ids_work_with_a_restricted_account(self) -> None:
        """Without `+subscribe`, polling closes the socket, and Jedis's pool stays usable."""
        self.place.call(*ACCOUNT, "-subscribe")
        for client in ("lettuce", "jedis"):
            with self.subTest(client), start(
                    self.place.port, f"{client}+short-ids+sockets", settings=AS_SHOP | {
                        "spring.data.redis.port": self.place.port,
                        "cloakroom.session.check-every": "200ms"}) as app:
                use_all(self, Browser(app), client)

    def test_startup_warns_about_missing_permissions_and_ignored_settings(self) -> None:
        ignored = {"spring.session.redis.cleanup-cron": "0 0 * * * *",
                   "spring.session.data.redis.configure-action": "notify-keyspace-events",
                   "spring.session.data.redis.namespace": "old"}
        self.place.call(*ACCOUNT, "-session.read", "-session.update")
        logged = len(self.app.log())
        app = self.other_app("lettuce+unindexed+customized", settings=AS_SHOP | ignored)
        for name in ignored:
            self.assertIn(f"ignores {name}", app.log()[logged:])
        self.assertRegex(app.log()[logged:],
                         r"(?s)are stubs.*ignores the SessionRepositoryCustomizer customizer")
        browser, admin = self.login(app), Browser(app)
        self.assertEqual(calls(browser, ["interval"]), [70 * 60])
        (stub, names), = calls(admin, ["List", self.name])[0].items()
        self.assertEqual(names, [PRINCIPAL])
        for error in calls(admin, ["SetCart", stub, "4"], ["UpdateAll", self.name, {"cart": "4"}]):
            self.assertIn("+session.update", error)
        calls(admin, ["Expire", stub])
        self.assertIsNone(browser.user)

    def test_all_connections_use_the_configured_database(self) -> None:
        self.place.call("SESSION.DATABASE", "shop", 1)
        self.addCleanup(self.place.call, "SESSION.DATABASE", "shop", "ANY")
        for client in ("lettuce", "jedis"):
            with self.subTest(client), start(self.place.port, f"{client}+sockets",
                                             settings={"spring.data.redis.database": 1}) as app:
                use_all(self, Browser(app), client)

    def test_lettuce_works_with_resp2_and_jedis_with_resp3(self) -> None:
        for client, is_resp3 in (("lettuce+resp2", False), ("jedis+resp3", True)):
            with self.subTest(client), start(self.place.port, f"{client}+sockets") as app:
                use_all(self, Browser(app), client)
                self.assertEqual(app.tap.last.get(b"HELLO", [])[1:2] == [b"3"], is_resp3)

    def test_tls_connection_serves_sessions(self) -> None:
        authority = Authority(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "ca"))
        port = servers.free_port()
        server = self.enterContext(servers.cloakroom(
            "--tls-port", port, "--tls-cert-file", authority.server.cert,
            "--tls-key-file", authority.server.key, "--tls-auth-clients", "no"))
        self.addCleanup((admin := server.connect()).close)
        admin.call(*ACCOUNT)
        for client in ("lettuce", "jedis"):
            with self.subTest(client), start(server.port, f"{client}+sockets", settings=AS_SHOP | {
                    "spring.data.redis.port": port, "spring.data.redis.ssl.bundle": "store",
                    "spring.ssl.bundle.pem.store.truststore.certificate": authority.cert}) as app:
                use_all(self, Browser(app), client)


class Resets(ShopCase):
    def test_command_is_retried_after_a_connection_reset(self) -> None:
        for app in (self.app, self.other_app("jedis")):
            browser, replies = self.login(app), [RESET]
            with app.tap.calling(lambda _: replies.pop() if replies else None):
                self.assertEqual((browser.user, replies), (self.name, []))
        with app.tap.calling(lambda _: RESET):
            self.assertEqual(browser.status("/me"), 500)

    def test_authage_is_computed_again_when_a_login_is_resent(self) -> None:
        ages: list[int] = []

        def drop_first(name: bytes) -> None:
            if b"AUTHAGE" in (args := self.app.tap.last[name]):
                ages.append(int(args[args.index(b"AUTHAGE") + 1]))
                if len(ages) == 1:
                    self.place.call("BLPOP", "nothing", "0.01")
                    raise EOFError

        with self.app.tap.calling(drop_first):
            self.login()
        self.assertGreater(ages[1], ages[0] + 5)


class Unsupported(ShopCase):
    NEEDS = ". This needs Cloakroom 0.7.0 or later on all nodes"

    def test_error_names_the_version_and_its_command_is_not_repeated(self) -> None:
        for app in self.app, self.other_app("jedis"):
            browser = self.login(app)
            for reply in (
                    "ERR unknown option 'REASON', must be one of: ALL",
                    "ERR unknown command 'SESSION.REVOKE', with args beginning with: (redacted)",
                    "ERR wrong number of arguments for 'session.revoke' command",
                    "ERR REASON needs version 0.7.0 on all nodes: upgrade 127.0.0.1:7001",
                    "PARTIAL Some shards have answered, but shard 1 replied: ERR unknown option"):
                # A second attempt would reach the server, and succeed.
                once, logged = {b"SESSION.REVOKE": f"-{reply}\r\n".encode()}, len(app.log())
                with app.tap.calling(lambda name: once.pop(name, None)):
                    self.assertEqual(browser.status("/end-others"), 500, reply)
                app.wait_for_log(re.escape(reply + self.NEEDS), logged)

    def test_startup_fails_if_the_server_lacks_an_option_of_reads(self) -> None:
        tap = self.app.tap

        def reject(name: bytes) -> bytes | None:
            return b"-ERR unknown option 'WITHTTL'\r\n" if b"WITHTTL" in tap.last[name] else None

        with tap.calling(reject), self.assertRaisesRegex(Unexpected, self.NEEDS):
            start(tap.port).close()


class Proxies(ShopCase):
    HINT = "A proxy that passes only Redis's commands"

    def test_closed_connection_and_unknown_command_hint_at_a_proxy(self) -> None:
        def close(_: bytes) -> None:
            raise EOFError

        for client in "lettuce", "jedis":
            app = self.other_app(client)
            browser = self.login(app)
            for hook in (close, lambda _: RESET, lambda _: b"-unsupported command 'session'\r\n",
                         lambda _: b"-ERR unknown command 'GET', with args beginning with: a\r\n"):
                logged = len(app.log())
                with app.tap.calling(hook):
                    self.assertEqual(browser.status("/me"), 500)
                app.wait_for_log(self.HINT, logged)

    def test_refused_connection_does_not(self) -> None:
        for client in "lettuce", "jedis":
            logged = len(self.app.log())
            with self.app.tap.refusing_connections():
                self.other_app(client, settings={"spring.data.redis.port": self.app.tap.port})
            self.assertIn("Cannot reach Cloakroom yet", self.app.log()[logged:])
            self.assertNotIn(self.HINT, self.app.log()[logged:])


class ClusterMode(unittest.TestCase):
    def test_failover_is_followed_by_lettuce_and_jedis(self) -> None:
        place = self.enterContext(Shards())
        place.call(*ACCOUNT)
        settings = AS_SHOP | {
            "spring.data.redis.cluster.nodes": f"127.0.0.1:{place.node.client_port}",
            "spring.data.redis.lettuce.cluster.refresh.period": "1s"}
        apps = [self.enterContext(start(place.port, f"{client}+sockets", settings=settings))
                for client in ("lettuce", "jedis")]
        for is_after_failover in (False, True):
            if is_after_failover:
                place.trouble(place.new_user())
                place.mend()
            for app in apps * 3:
                use_all(self, Browser(app), place.new_user(), place)
        self.assertEqual([app.tap.last for app in apps], [{}, {}], "not in cluster mode")

    def readers_after(self, fault: signal.Signals, timeout: str) -> list[Browser]:
        """Returns a user of Lettuce and one of Jedis, whose primary has just got the signal."""
        nodes = self.enterContext(one_shard())
        settings: dict[str, object] = {
            "spring.data.redis.timeout": timeout,
            "spring.data.redis.cluster.nodes": ",".join(
                f"127.0.0.1:{node.client_port}" for node in nodes)}
        browsers = [Browser(self.enterContext(start(nodes[0].port, client, settings=settings)))
                    for client in ("lettuce", "jedis")]
        for browser in browsers:
            wait_for(lambda: browser.status("/login", user="ana") == 200)
        with contextlib.closing(nodes[0].connect()) as client:
            client.call("SET", "last", "")
            client.call("WAIT", 2, 0)
        nodes[0].server.process.send_signal(fault)
        self.addCleanup(nodes[0].kill)
        return browsers

    def test_no_reading_page_fails_when_the_primary_is_killed(self) -> None:
        browsers = self.readers_after(signal.SIGKILL, "5s")
        for browser, sent in [(each, each.send("/me")) for each in browsers]:
            self.assertEqual(browser.answer(sent)["user"], "ana")
            self.assertEqual(len(browser.get("/devices")), 2)

    def test_silent_primary_is_replaced_and_no_page_waits_for_two_timeouts(self) -> None:
        def works(browser: Browser) -> bool:
            began = time.monotonic()
            status = browser.status("/me")
            self.assertLess(time.monotonic() - began, 2 * timeout_s)
            return status == 200

        timeout_s = 3
        for browser in reversed(self.readers_after(signal.SIGSTOP, f"{timeout_s}s")):
            wait_for(lambda: works(browser))
            browser.get("/set", key="cart", value="4")
            self.assertEqual(browser.sees("cart"), ("ana", "4"))


class TakeOver(ShopCase):
    """Migration from Spring's repositories. tests/stores covers concurrent requests."""

    def test_migration_reads_the_default_repository_on_another_redis(self) -> None:
        redis = self.enterContext(servers.redis())
        names = {f"spring.session.{part}redis.namespace": "old" for part in ("", "data.")}
        old = self.enterContext(start(redis.port, "lettuce+unindexed+base64", "plain", names))
        app = self.other_app("jedis+base64", "move", names | {"shop.old-port": redis.port})
        browser, unmoved = self.login(old), self.login(old)
        calls(browser, ["setInterval", 600], ["set", "lang", "pt"], ["remove", "lang"])
        asked = [["created"], ["interval"], ["names"], ["get", "cart"]]
        before = calls(browser, *asked)
        self.assertEqual(calls(browser.copy(app), *asked), before)
        browser.copy(app).get("/end-all")
        self.assertEqual([each.copy(app).user for each in (browser, unmoved)], [None, None])
        self.addCleanup((admin := redis.connect()).close)
        self.assertEqual(admin.call("KEYS", "*"), [])

    def test_session_listing_includes_unmigrated_sessions(self) -> None:
        old, app = self.other_app("lettuce", "plain"), self.other_app("lettuce", "move")
        browser, ended = self.login(old), self.login(old)
        # RedisIndexedSessionRepository keeps an ended session's hash for five minutes.
        ended.copy().get("/logout")
        self.assertIsNone(with_id(app, f"expires:{id_of(browser)}").user)
        stub, = calls(Browser(app), ["List", self.name])[0]
        calls(Browser(app), ["Delete", stub])
        self.assertEqual([each.copy(app).user for each in (browser, ended)], [None, None])
        self.assertEqual([key for key in self.place.call("KEYS", "*") if b"expirations" not in key],
                         [])
        self.assertEqual(self.place.call("SESSION.LIST", NAMESPACE, self.name)[1], [])

    def test_migration_error_hides_the_session_id(self) -> None:
        app = self.other_app("lettuce", "move")
        for browser in (with_id(app, "an-id-that-has-not-migrated"), self.login(app)):
            secret, logged = id_of(browser), len(app.log())
            error = f"-NOPERM no access to 'spring:session:sessions:{secret}'\r\n".encode()
            with app.tap.calling({b"HGETALL": error}.get):
                self.assertEqual(browser.status("/logout"), 500)
            self.assertIn("sessions:(redacted)", app.log()[logged:])
            self.assertNotIn(secret, app.log())


class KeptKeys(ShopCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        cls.old, cls.app = (cls.enterClassContext(start(cls.place.port, mode=mode))
                            for mode in ("plain", "keep"))

    def old_login(self) -> tuple[Browser, str]:
        browser = self.login(self.old).copy(self.app)
        return browser, f"spring:session:sessions:{id_of(browser)}"

    def test_migration_that_cannot_succeed_begins_a_new_session(self) -> None:
        large = b"\xac\xed\0\5|" + (1_200_000).to_bytes(8, "big") + b"x" * 1_200_000
        text = b"\xac\xed\0\5t\0\1x"
        for field, value in (("sessionAttr:cart", large), ("sessionAttr:cart", b"garbage"),
                             ("creationTime", text), (f"sessionAttr:{CONTEXT}", text)):
            (browser, key), logged = self.old_login(), len(self.app.log())
            self.place.call("HSET", key, field, value)
            self.assertIsNone(browser.user)
            self.assertIn("cannot migrate", self.app.log()[logged:])
            self.assertEqual((sign_in(browser, self.name), browser.user), ("/", self.name))

    def test_migration_loses_nothing_after_a_temporary_error(self) -> None:
        browser, _ = self.old_login()
        with self.app.tap.calling({b"SESSION.SAVE": b"-OOM memory is full\r\n"}.get):
            self.assertEqual(browser.status("/me"), 500)
        self.assertEqual(browser.user, self.name)

    def test_migration_is_not_repeated_after_flushdb(self) -> None:
        self.policy("tombstone", 0)
        browser, key = self.old_login()
        fields = self.place.call("HGETALL", key)
        browser.copy().get("/logout")
        self.place.call("FLUSHDB")
        self.place.call("HSET", key, *fields)  # Simulate a late write by an old worker.
        self.assertIsNone(browser.user)

    def test_end_other_devices_also_ends_sessions_in_the_previous_store(self) -> None:
        old, app = self.old, self.app
        browser, other = self.login(old), self.login(old)
        browser.copy(app).get("/end-others")
        self.assertEqual((browser.user, other.user), (self.name, None))
