"""Certificates for tests and benchmarks, made by the program openssl, and servers that use them."""

import copy
import dataclasses
import pathlib
import ssl
import subprocess
import tempfile
import unittest

import servers

CURVE = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
RSA = ("-newkey", "rsa:2048")
THIS_MACHINE = "DNS:localhost,IP:127.0.0.1"


def openssl(*words: object) -> None:
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True)


@dataclasses.dataclass(frozen=True)
class Identity:
    """The paths of a certificate and of its key."""
    cert: str
    key: str


class Authority:
    """An authority in a new `folder`, with a certificate for servers and one for clients."""

    def __init__(self, folder: pathlib.Path, kind: tuple[str, ...] = CURVE) -> None:
        folder.mkdir()
        self.folder = folder
        self.kind = kind
        self.cert = str(folder / "ca.crt")
        self.key = str(folder / "ca.key")
        openssl("req", "-x509", *kind, "-nodes", "-subj", f"/CN={folder.name}", "-keyout", self.key,
                "-out", self.cert, "-addext", "keyUsage=keyCertSign")
        self.server = self.sign("server", THIS_MACHINE)
        self.client = self.sign("client")

    def sign(self, name: str, other_names: str = "", days: int = 2,
             more: tuple[str, ...] = ()) -> Identity:
        """A certificate with this common name. With 0 `days` it has expired."""
        stem = tempfile.mkdtemp(dir=self.folder)
        made = Identity(f"{stem}/own.crt", f"{stem}/own.key")
        extensions = [*more, *([f"subjectAltName={other_names}"] if other_names else [])]
        openssl("req", "-new", *self.kind, "-nodes", "-subj", f"/CN={name}", "-keyout", made.key,
                "-out", f"{stem}/request", *(w for each in extensions for w in ("-addext", each)))
        openssl("x509", "-req", "-in", f"{stem}/request", "-CA", self.cert, "-CAkey", self.key,
                "-days", days, "-copy_extensions", "copy", "-out", made.cert)
        return made

    def below(self, middle: Identity) -> "Authority":
        """The authority whose certificate is `middle`."""
        other = copy.copy(self)
        other.cert, other.key = middle.cert, middle.key
        return other

    def server_options(self) -> list[str]:
        return ["--tls-cert-file", self.server.cert, "--tls-key-file", self.server.key,
                "--tls-ca-cert-file", self.cert]

    def cli_options(self, identity: Identity | None = None) -> list[str]:
        """For redis-cli, cloakroom-cli and cloakroom-bench."""
        identity = identity or self.client
        return ["--tls", "--cacert", self.cert, "--cert", identity.cert, "--key", identity.key]

    def context(self, identity: Identity | None,
                version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3) -> ssl.SSLContext:
        """The settings of a client that trusts this authority, and speaks at most `version`."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.maximum_version = version
        context.load_verify_locations(self.cert)
        if identity is not None:
            context.load_cert_chain(identity.cert, identity.key)
        return context


class TlsCase(unittest.TestCase):
    """Tests with an authority that servers trust, and one that they do not."""
    folder: pathlib.Path
    ca: Authority
    stranger: Authority

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.ca = Authority(cls.folder / "ours")
        cls.stranger = Authority(cls.folder / "stranger")

    def start(self, *arguments: object, program: str = "") -> servers.Server:
        """A server whose `port` is its tls-port. It has no other, unless `arguments` name one."""
        port = servers.free_port()
        command = [program or str(servers.BUILD / "cloakroom-server"), "--port", "0", "--save", "",
                   "--appendonly", "no", "--tls-port", str(port), *self.ca.server_options(),
                   *map(str, arguments)]
        return self.enterContext(servers.Server(command, port, tempfile.mkdtemp(prefix="tls-test-"),
                                                True, tls=self.ca.context(self.ca.client)))
