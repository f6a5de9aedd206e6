"""Tests third-party clients against a TLS-only server that requires client certificates."""

import os
import ssl
import subprocess
import tempfile
import urllib.request

import redis
import servers
from certificates import TlsCase
from users import HERE


class TlsClients(TlsCase):
    def setUp(self) -> None:
        self.admin_port = servers.free_port()
        self.server = self.start("--admin-port", self.admin_port)

    def printed_by(self, program: str, script: str) -> str:
        return subprocess.run(
            [program, os.path.join(HERE, script), str(self.server.port), self.ca.cert,
             self.ca.client.cert, self.ca.client.key],
            stdout=subprocess.PIPE, text=True, timeout=60, check=True).stdout

    def page(self, url: str, context: ssl.SSLContext | None = None) -> str:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=context))
        with opener.open(url, timeout=60) as page:
            return str(page.read().decode())

    def test_ioredis_connects_with_mutual_tls(self) -> None:
        self.assertEqual(self.printed_by("node", "tls_client.js"), "ioredis\n")

    def test_phpredis_connects_with_mutual_tls(self) -> None:
        self.assertEqual(self.printed_by("php", "tls_client.php"), "phpredis\n")

    def test_redis_py_connects_with_mutual_tls(self) -> None:
        client = redis.Redis("127.0.0.1", self.server.port, ssl=True, ssl_ca_certs=self.ca.cert,
                             ssl_certfile=self.ca.client.cert, ssl_keyfile=self.ca.client.key)
        self.addCleanup(client.connection_pool.disconnect)
        self.assertEqual(client.pipeline().set("of", "py").get("of").execute(), [True, b"py"])

    def test_redis_exporter_connects_with_mutual_tls(self) -> None:
        port = servers.free_port()
        self.enterContext(servers.Server(
            ["prometheus-redis-exporter", f"-web.listen-address=127.0.0.1:{port}",
             f"-redis.addr=rediss://127.0.0.1:{self.server.port}",
             f"-tls-ca-cert-file={self.ca.cert}", f"-tls-client-cert-file={self.ca.client.cert}",
             f"-tls-client-key-file={self.ca.client.key}"], port, tempfile.mkdtemp(), True))
        page = self.page(f"http://127.0.0.1:{port}/metrics")
        self.assertIn("\nredis_up 1\n", page)
        self.assertIn("\nredis_connected_clients ", page)

    def test_metrics_are_served_over_https(self) -> None:
        self.assertIn("\ncloakroom_",
                      self.page(f"https://127.0.0.1:{self.admin_port}/metrics", self.server.tls))
