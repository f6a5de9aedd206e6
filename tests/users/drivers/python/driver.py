"""The driver for redis-py and valkey-py. ../README.md has the protocol."""

import http.cookies
import http.server
import json
import secrets
import sys
import threading
import typing
import urllib.parse

import redis
import valkey

CLIENTS = {("redis-py", "standalone"): redis.Redis, ("redis-py", "cluster"): redis.RedisCluster,
           ("valkey-py", "standalone"): valkey.Valkey,
           ("valkey-py", "cluster"): valkey.ValkeyCluster}


class Site(http.server.ThreadingHTTPServer):
    def __init__(self, client: typing.Any) -> None:
        super().__init__(("127.0.0.1", 0), Page)
        self.client = client


class Page(http.server.BaseHTTPRequestHandler):
    server: Site

    def do_POST(self) -> None:
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        cookie = http.cookies.SimpleCookie(self.headers["Cookie"]).get("id")
        key = cookie.value if cookie else "none"
        client, status, user = self.server.client, 200, b""
        try:
            if self.path == "/login":
                key = secrets.token_hex()
                client.pipeline().hset(key, "user", form["username"][0]).expire(key, 1800).execute()
            elif self.path == "/logout":
                client.delete(key)
            else:
                user = client.hget(key, "user") or b""
            text = json.dumps(user.decode())
        except Exception as error:  # the libraries' errors have no common base
            status, text = 503, repr(error)
        self.send_response_only(status)
        self.send_header("Set-Cookie", f"id={key}")
        self.end_headers()
        self.wfile.write(text.encode())


def main() -> None:
    for line in sys.stdin:
        library, mode, url, *_ = line.split()
        site = Site(CLIENTS[library, mode].from_url(url))
        threading.Thread(target=site.serve_forever, daemon=True).start()
        print(site.server_port, flush=True)


if __name__ == "__main__":
    main()
