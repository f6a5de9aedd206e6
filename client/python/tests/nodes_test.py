"""Tests `any_node` with standalone servers, which are easier to tell apart than cluster nodes."""

import unittest

import redis
import servers

from cloakroom import Cloakroom, any_node


class NodesTest(unittest.TestCase):
    def test_any_node_works_while_one_node_is_up(self):
        nodes = [self.enterContext(servers.cloakroom("--requirepass", "pw")) for _ in range(3)]
        client = any_node([f"127.0.0.1:{node.port}" for node in nodes], password="pw")
        self.assertEqual(client.info()["tcp_port"], nodes[0].port)
        nodes[0].stop()
        nodes[1].stop()
        self.assertEqual(client.info()["tcp_port"], nodes[2].port)
        nodes[2].stop()
        self.assertRaises(redis.ConnectionError, client.ping)

    def test_any_node_retries_only_reads_after_a_lost_reply(self):
        nodes = [self.enterContext(servers.cloakroom()) for _ in range(2)]
        room = Cloakroom(any_node([f"127.0.0.1:{node.port}" for node in nodes]), "shop")
        self.addCleanup(room.client.connection_pool.disconnect)

        def lose_next_reply():
            def lose(*_, **__):
                del room.client.parse_response
                raise redis.TimeoutError()
            room.client.parse_response = lose
        room.create_user(1, {})
        lose_next_reply()
        self.assertIsNone(room.get_user(1))
        lose_next_reply()
        self.assertRaises(redis.TimeoutError, room.delete_user, 1)
        self.assertEqual(room.get_user(1).id, "1")

    def test_any_node_rejects_invalid_addresses(self):
        for nodes in ([], "a:1", ["a:b"], [""], ["a:65536"], ["redis://a"], ["me@a"]):
            self.assertRaisesRegex(ValueError, "address", any_node, nodes)
