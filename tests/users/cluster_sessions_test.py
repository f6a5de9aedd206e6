"""Tests SESSION.* commands through cluster-aware clients, as docs/clients.md describes."""

import json
import typing
from collections.abc import Callable

from redis.cluster import RedisCluster

from clusters import ShardsCase
from users import HERE, UserCase

Send = Callable[[list[list[typing.Any]]], list[typing.Any]]
USERS = [f"user{number}" for number in range(12)]  # enough users to cover all shards


def named(flat: list[typing.Any]) -> dict[str, typing.Any]:
    assert isinstance(flat, list), flat
    return dict(zip(flat[::2], flat[1::2]))


class ClusterSessions(ShardsCase):
    start_console = UserCase.start_console

    def setUp(self) -> None:
        self.nodes = self.grow(6, 1)

    def check(self, send: Send) -> None:
        """Sends each session command alone, and then in one pipeline for all users."""
        def one_by_one(commands: list[list[typing.Any]]) -> list[typing.Any]:
            return [send([words])[0] for words in commands]

        for ns, each in (("single", one_by_one), ("piped", send)):
            def of_all(*words: typing.Any, last: list[str] = USERS) -> list[typing.Any]:
                return each([[one if word is ... else word for word in words] for one in last])

            def tokens(replies: list[typing.Any]) -> list[str]:
                return [named(reply)["token"] for reply in replies]

            for reply in of_all("SESSION.POLICY", ns, "SET", "history", 60):
                self.assertEqual(named(reply)["history"], 60)
            visitors = tokens(of_all("SESSION.ANON", ns, "FIELDS", 1, "cart", "3"))
            logins = tokens(each([["SESSION.ROTATE", token, "USER", user]
                                  for token, user in zip(visitors, USERS)]))
            self.assertEqual(of_all("SESSION.GET", ..., "BRIEF", last=logins),
                             [[user, 2, "cart", "3"] for user in USERS])
            self.assertEqual(of_all("SESSION.SET", ..., "DEL", 1, "cart", last=logins), [3] * 12)
            others = tokens(of_all("SESSION.CREATE", ns, ...))
            self.assertEqual([len(page) for _, page in of_all("SESSION.LIST", ns, ...)], [2] * 12)
            self.assertEqual(of_all("SESSION.DESTROY", ..., last=others), [1] * 12)
            self.assertEqual(of_all("SESSION.REVOKE", ns, ..., "ALL"), [1] * 12)
            ended = of_all("SESSION.WHY", ..., last=logins)
            self.assertEqual([named(why)["user"] for why in ended], USERS)
            of_all("SESSION.CREATE", ns, ...)
            self.assertEqual(sum(of_all("SESSION.REVOKEALL", ns)), 12)

    def test_ioredis_cluster_mode_runs_session_commands(self) -> None:
        ask = self.start_console("node", f"{HERE}/cluster_sessions.js", self.nodes[0].client_port)
        self.check(lambda commands: ask(json.dumps(commands)))

    def test_redis_py_cluster_mode_runs_session_commands(self) -> None:
        client = RedisCluster("127.0.0.1", self.nodes[0].client_port, decode_responses=True)
        self.addCleanup(client.close)

        def send(commands: list[list[typing.Any]]) -> list[typing.Any]:
            if len(commands) == 1:
                return [client.execute_command(*commands[0])]
            pipeline = client.pipeline()
            for words in commands:
                pipeline.execute_command(*words)
            return pipeline.execute()
        self.check(send)
        for node in client.get_nodes():  # the list includes replicas
            client.execute_command("SESSION.ANON", "spread", target_nodes=node)
        for node in client.get_nodes():
            stats = client.execute_command("SESSION.STATS", "spread", target_nodes=node)
            self.assertEqual(named(stats)["live"], 6)
        pages = client.execute_command("SESSION.SCAN", "spread", target_nodes=client.PRIMARIES)
        self.assertEqual([len(page) for _, page in pages.values()], [2, 2, 2])
