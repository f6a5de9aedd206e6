"""HTTPS for the demo, because Chromium binds no session over plain HTTP, not even on localhost."""

import base64
import contextlib
import hashlib
import select
import socket
import socketserver
import ssl
import subprocess
import tempfile
import threading
from typing import Any

HOST = "127.0.0.1"
# Software keys stand in for hardware, and may sign more often than a few times in ten minutes.
FEATURES = ("DeviceBoundSessions:RefreshQuota/false,"
            "EnableBoundSessionCredentialsSoftwareKeysForManualTesting")


def openssl(*words: str) -> bytes:
    return subprocess.run(["openssl", *words], check=True, capture_output=True).stdout


class Https(socketserver.ThreadingTCPServer):
    """A proxy on loopback with a new certificate, whose requests reach the site from the address
    `source`. With `flags`, Chromium accepts this certificate and binds sessions."""

    daemon_threads = allow_reuse_address = True
    request_queue_size = 64

    def __init__(self, site_port: int, port: int = 0, source: str = HOST) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            cert, key = f"{folder}/cert", f"{folder}/key"
            openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                    "-nodes", "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost",
                    "-keyout", key, "-out", cert)
            self.context.load_cert_chain(cert, key)
            digest = hashlib.sha256(openssl("pkey", "-in", key, "-pubout", "-outform", "DER"))
        self.flags = [f"--enable-features={FEATURES}", "--ignore-certificate-errors-spki-list="
                      + base64.b64encode(digest.digest()).decode()]
        super().__init__((HOST, port), socketserver.BaseRequestHandler)
        self.site_port, self.source = site_port, source
        self.url = f"https://localhost:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with (contextlib.suppress(OSError),
              self.context.wrap_socket(request, server_side=True) as browser,
              socket.create_connection((HOST, self.site_port), None, (self.source, 0)) as site):
            peers = {browser: site, site: browser}
            while data := (ready := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                peers[ready].sendall(data)

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
