"""HTTPS for the demo, because Chromium does not bind sessions over plain HTTP, not even on
localhost."""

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
# Makes Chromium use software keys instead of hardware keys, and lifts its limit of a few signatures
# per ten minutes.
FEATURES = ("DeviceBoundSessions:RefreshQuota/false,"
            "EnableBoundSessionCredentialsSoftwareKeysForManualTesting")


def openssl(*words: str) -> bytes:
    return subprocess.run(["openssl", *words], check=True, capture_output=True).stdout


def make_certificate(folder: str) -> list[str]:
    """Writes the files `cert` and `key`. Returns the flags with which Chromium accepts this
    certificate and binds sessions."""
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost",
            "-keyout", f"{folder}/key", "-out", f"{folder}/cert")
    digest = hashlib.sha256(openssl("pkey", "-in", f"{folder}/key", "-pubout", "-outform", "DER"))
    return [f"--enable-features={FEATURES}",
            f"--ignore-certificate-errors-spki-list={base64.b64encode(digest.digest()).decode()}"]


class Https(socketserver.ThreadingTCPServer):
    """A TLS proxy on loopback. Chromium trusts its new certificate if started with `flags`."""

    daemon_threads = allow_reuse_address = True
    request_queue_size = 64

    def __init__(self, site_port: int, port: int) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            self.flags = make_certificate(folder)
            self.context.load_cert_chain(f"{folder}/cert", f"{folder}/key")
        super().__init__((HOST, port), socketserver.BaseRequestHandler)
        self.site_port = site_port
        self.url = f"https://localhost:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with (contextlib.suppress(OSError),
              self.context.wrap_socket(request, server_side=True) as browser,
              socket.create_connection((HOST, self.site_port)) as site):
            peers = {browser: site, site: browser}
            while data := (ready := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                peers[ready].sendall(data)

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
