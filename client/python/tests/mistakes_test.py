"""Tests the errors and warnings for a wrong set-up."""

import subprocess
import sys
import traceback
import unittest
from unittest import mock

import clients
import redis
import servers
from django.core import checks
from django.test import override_settings
from django_site import SessionStore

from cloakroom import AsyncCloakroom, AsyncSessions, Cloakroom
from cloakroom.core import Cookie
from cloakroom.django import cloakroom

TOKEN = "secret" * 6
TOO_OLD = "This needs Cloakroom 0.7.0 or later on all nodes"


class ErrorsTest(unittest.IsolatedAsyncioTestCase):
    async def failure(self, call):
        with self.assertRaises(Exception) as raised:
            await clients.result(call())
        error = raised.exception
        while error:
            self.assertNotIn("secret", f"{error!r} {traceback.format_exception_only(error)}")
            error = error.__cause__ or error.__context__
        return str(raised.exception)

    async def test_error_identifies_plain_redis_and_hides_the_token(self):
        port = self.enterContext(servers.redis()).port
        for kind in (each for each in clients.KINDS if not each.hiredis):
            client = kind.connect(port)
            room = (AsyncCloakroom if kind.asynchronous else Cloakroom)(client, "shop")
            for call in (lambda: room.get_session(TOKEN), room.next_id, lambda: room.get_user(1),
                         lambda: AsyncSessions(client, "shop").open(TOKEN),
                         lambda: AsyncSessions(client, "shop").cloakroom.update_all_devices(1)):
                self.assertIn("is not a Cloakroom server", await self.failure(call))
            # The long argument makes Redis truncate the token in its error.
            await self.failure(lambda: room.send("SESSION.BIND", "x" * 110, TOKEN))
            await self.failure(lambda: room.send("CLIENT", TOKEN.encode()))
            await clients.result(client.connection_pool.disconnect())

    async def test_error_identifies_a_redis_cluster_and_hides_the_token(self):
        port = self.enterContext(servers.redis(
            "--cluster-enabled", "yes", "--cluster-port", servers.free_port())).port
        with redis.Redis("127.0.0.1", port) as node:
            node.execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        room = Cloakroom(self.enterContext(redis.RedisCluster("127.0.0.1", port)), "shop")
        for call in (lambda: room.logout(TOKEN),
                     lambda: AsyncSessions(room.client, "shop").cloakroom.update_all_devices(1)):
            self.assertIn("is not a Cloakroom server", await self.failure(call))

    async def test_errors_that_a_proxy_causes_name_it(self):
        def close(_):
            raise EOFError

        tap = self.enterContext(clients.Tap(self.enterContext(servers.cloakroom()).port))
        replies = (b"-unsupported command 'SESSION.GET'\r\n", b"-ERR unsupported command\r\n",
                   b"-ERR unknown command 'session.get'\r\n", b"-ERR unknown command\r\n")
        self.enterContext(mock.patch("cloakroom._attempts._PERIOD_S", 0))
        for kind in (each for each in clients.KINDS if not each.hiredis and not each.decode):
            client = kind.connect(tap.port)
            room = (AsyncCloakroom if kind.asynchronous else Cloakroom)(client, "shop")
            for hook in (close, *(lambda _, reply=reply: reply for reply in replies)):
                with tap.calling(hook):
                    text = await self.failure(lambda: room.get_session(TOKEN))
                self.assertEqual(text.count("A proxy"), 1, text)
            await clients.result(client.connection_pool.disconnect())
        refused = Cloakroom(redis.Redis("127.0.0.1", servers.free_port()), "shop")
        self.assertNotIn("proxy", await self.failure(lambda: refused.get_session(TOKEN)))

    async def test_missing_command_names_the_version_that_is_needed(self):
        server = self.enterContext(servers.cloakroom("--rename-command", "USER.COUNT", "other"))
        room = Cloakroom(self.enterContext(redis.Redis("127.0.0.1", server.port)), "shop")
        self.assertEqual(await self.failure(room.count_users),
                         f"unknown command 'USER.COUNT'. {TOO_OLD}")
        self.assertNotIn(TOO_OLD, await self.failure(lambda: room.send("MISSPELLED")))

    def test_cookie_repr_has_no_token(self):
        self.assertNotIn(TOKEN, repr(Cookie(TOKEN, 60)))


class RefusalTest(clients.StoreCase, unittest.TestCase):
    def test_refused_option_fails_the_call_and_is_not_left_out(self):
        room = Cloakroom(self.client, self.id())
        room.login("ana")
        for reply in (b"ERR unknown option 'REASON', must be one of: ALL",
                      b"PARTIAL Some have answered, but shard 1 replied: ERR unknown option 'X'",
                      b"ERR REASON needs version 0.7.0 on all nodes: upgrade a:1"):
            refusals = [b"-%s\r\n" % reply]
            with self.tap.calling(lambda _: refusals.pop() if refusals else None):
                self.assertRaisesRegex(Exception, f"{TOO_OLD}$", room.end_all_devices, "ana")
        self.assertEqual(room.end_all_devices("ana"), 1)


class StartupTest(unittest.TestCase):
    def test_wrong_take_over_stops_django_before_the_first_page(self):
        for take_over, message in (("True", "must have the datetime since"),
                                   ("{'since': datetime(2020, 1, 1), 'kep': True}", "kep"),
                                   ("{'since': datetime(2999, 1, 1)}", "in the future")):
            started = subprocess.run([sys.executable, "-c", (
                "from datetime import datetime; from django.conf import settings;"
                f"settings.configure(CLOAKROOM={{'TAKE_OVER': {take_over}}});"
                "import cloakroom.django")], capture_output=True, text=True, check=False)
            self.assertRegex(started.stderr, f"ImproperlyConfigured: .*{message}")


class NamespaceCheckTest(unittest.TestCase):
    URL = f"redis://127.0.0.1:{servers.free_port()}"

    def test_check_warns_of_a_database_or_prefix_without_a_namespace(self):
        cache = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": self.URL}
        for options, cache_options, warns in (
                ({}, {}, False), ({"CLIENT": f"{self.URL}/0"}, {}, False),
                ({"CLIENT": f"{self.URL}/1"}, {}, True), ({}, {"KEY_PREFIX": "shop"}, True),
                ({"CLIENT": redis.from_url(self.URL, db=2)}, {}, True),
                ({}, {"LOCATION": f"{self.URL}/2"}, True),
                ({"NAMESPACE": "django", "CLIENT": f"{self.URL}/1"}, {"KEY_PREFIX": "a"}, False)):
            with override_settings(CLOAKROOM=options, CACHES={"default": cache | cache_options}):
                self.assertEqual([each.id for each in checks.run_checks()],
                                 ["cloakroom.W001"] * warns, (options, cache_options))

    @override_settings(SESSION_ENGINE="django.contrib.sessions.backends.cache",
                       CLOAKROOM={"CLIENT": URL})
    def test_device_calls_warn_if_the_site_has_another_engine(self):
        self.assertEqual([each.id for each in checks.run_checks()], ["cloakroom.W002"])
        with self.assertLogs("cloakroom") as logs:
            cloakroom()
        self.assertIn("SESSION_ENGINE is django.contrib.sessions.backends.cache", logs.output[0])

    @override_settings(CLOAKROOM={"CLIENT": f"{URL}/1"})
    def test_namespace_warning_is_logged_without_the_installed_app(self):
        with self.assertLogs("cloakroom") as logs:
            SessionStore()
        self.assertIn("The database number 1 gives this site no sessions", logs.output[0])
