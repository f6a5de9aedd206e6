"""A real nginx that serves a site over HTTPS, on loopback."""

import contextlib
import http.server
import os
import pathlib
import shutil
import sys
import tempfile
import threading

import servers

SHOP = servers.ROOT / "client/examples/shop"
sys.path.append(str(SHOP))

from https import make_certificate  # noqa: E402

CONFIG = """
daemon off;
master_process off;
pid pid;
events {}
http {
  access_log off;
  client_body_temp_path temp;
  proxy_temp_path temp;
  fastcgi_temp_path temp;
  scgi_temp_path temp;
  uwsgi_temp_path temp;
  proxy_read_timeout 10m;
  server {
    listen 127.0.0.1:%(port)d ssl http2;
    ssl_certificate %(keys)s/cert;
    ssl_certificate_key %(keys)s/key;
    location %(prefix)s/ {
      auth_request /gate;
      proxy_pass http://127.0.0.1:%(site_port)d/;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Proto https;
      proxy_set_header X-Forwarded-For %(client)s;
      proxy_set_header X-Forwarded-Prefix "%(named_prefix)s";
    }
    location = /gate {
      internal;
      proxy_pass http://127.0.0.1:%(gate_port)d$request_uri;
      proxy_pass_request_body off;
      proxy_set_header Content-Length "";
    }
    location = /cookies {
      return 200 $http_cookie;
    }
  }
}
"""


@contextlib.contextmanager
def certificate():
    """Yields the folder of a new certificate, and Chromium's flags for it."""
    with tempfile.TemporaryDirectory() as folder:
        yield folder, make_certificate(folder)


class Gate(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        name = "refresh" if self.headers["Sec-Secure-Session-Id"] else self.path
        self.send_response_only(self.server.before.get(name, lambda: None)() or 204)
        with contextlib.suppress(ConnectionError):
            self.end_headers()


class Nginx(servers.Server):
    """Passes on the requests below `prefix`, without it, as coming from the address `client`.
    The page /cookies shows the cookies of its request.

    `before` maps a path, or "refresh", to a function that runs before nginx passes such a request
    on. It may wait, and may return 401 or 500 for nginx to respond with."""

    def __init__(self, keys, site_port, client="127.0.0.1", prefix="", names_prefix=True):
        program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
        if program is None:
            raise RuntimeError("there is no nginx: apt install nginx")
        self._gate = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Gate)
        self.before = self._gate.before = {}
        threading.Thread(target=self._gate.serve_forever, args=(0.05,), daemon=True).start()
        folder, port = tempfile.mkdtemp(prefix="nginx-test-"), servers.free_port()
        pathlib.Path(folder, "nginx.conf").write_text(CONFIG % {
            "port": port, "site_port": site_port, "gate_port": self._gate.server_port, "keys": keys,
            "client": client, "prefix": prefix, "named_prefix": prefix if names_prefix else ""})
        super().__init__([program, "-p", folder, "-c", "nginx.conf", "-e", "stderr"], port, folder,
                         own_folder=True)
        self.url = f"https://localhost:{port}{prefix}"

    def __exit__(self, *_):
        self.process.kill()
        super().__exit__()
        self._gate.shutdown()
        self._gate.server_close()
