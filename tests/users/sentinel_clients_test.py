"""Clients that ask a Sentinel for the primary."""

import redis.sentinel

from on_disk import wait_for
from sentinels import NAME, Watched
from users import UserCase


class SentinelClients(UserCase):
    def test_sentinel_clients_find_the_new_primary(self) -> None:
        watched = Watched(self, password="secret")
        sentinel = redis.sentinel.Sentinel([("127.0.0.1", watched.sentinel.port)],
                                           password="secret", socket_timeout=60)
        client = self.enterContext(sentinel.master_for(NAME))
        node = self.start_node("sentinel_client.js", watched.sentinel.port, NAME, "secret")
        wait_for(lambda: client.exists("visits"))
        new = watched.kill_primary()
        self.assertEqual(sentinel.discover_master(NAME), ("127.0.0.1", new.port))
        self.assertTrue(client.set("promoted", 1))
        self.output(node)
        self.assertEqual(watched.call(new, "GET", "ioredis"), b"found it")
