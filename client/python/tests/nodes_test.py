"""`any_node`, with single servers, which are easier to tell apart than nodes."""

import socket
import unittest

import redis
import servers

from cloakroom import any_node


class NodesTest(unittest.TestCase):
    def test_it_goes_on_as_long_as_one_node_lives(self):
        nodes = [self.enterContext(servers.cloakroom("--requirepass", "pw")) for _ in range(3)]
        client = any_node([f"127.0.0.1:{node.port}" for node in nodes], password="pw")
        self.assertEqual(client.info()["tcp_port"], nodes[0].port)
        nodes[0].stop()
        nodes[1].stop()
        self.assertEqual(client.info()["tcp_port"], nodes[2].port)
        nodes[2].stop()
        self.assertRaises(redis.ConnectionError, client.ping)

    def test_a_silent_node_is_left(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        ports = silent.getsockname()[1], self.enterContext(servers.cloakroom()).port
        client = any_node([f"127.0.0.1:{port}" for port in ports], socket_timeout=3)
        self.addCleanup(client.connection_pool.disconnect)
        try:
            count = client.incr("count")  # a newer redis-py finds out by its greeting
        except redis.TimeoutError:
            count = client.incr("count")
        self.assertEqual(count, 1)

    def test_wrong_addresses_are_refused(self):
        for nodes in ([], "a:1", ["a:b"], [""], ["a:65536"], ["redis://a"], ["me@a"]):
            self.assertRaisesRegex(ValueError, "address", any_node, nodes)
