"""The highly available setups of sites.py as docs/production.md builds them: TLS on every link,
passwords, an account for the application, and HAProxy."""

import contextlib
import os
import pathlib
import re
import secrets
import shutil
import tempfile

from peers import ROOT, Peer, servers  # type: ignore[attr-defined]  # see tls_rows.py
from certificates import Authority
from clusters import Node
from on_disk import wait_for
from resp import Connection
from sites import Cluster, SentinelSite

ACCOUNT = "shop"
PEERS_RIGHTS = "+@read +@write +@connection -@dangerous ~sess:*"
PEERS_TIMING = "inter 1s rise 1 fall 3"
# The usual way to find the primary behind HAProxy. All else is as in Cloakroom's haproxy.cfg.
PEERS_CHECK = r"""
    option tcp-check
    tcp-check send AUTH\ {password}\r\n
    tcp-check expect string +OK
    tcp-check send INFO\ replication\r\n
    tcp-check expect string role:master
    tcp-check send QUIT\r\n
    tcp-check expect string +OK
    default-server check check-ssl verify none {timing}
"""
# Checks use OpenSSL's default key exchange, as the TLS rows do, whichever one the machine prefers.
# HAProxy 2.6 has no option for that.
KEY_EXCHANGE = "openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nGroups=X25519\n"


def rights_in_guide() -> str:
    guide = (ROOT / "docs" / "production.md").read_text("utf-8")
    return re.findall(rf"(?m)^ACL SETUSER {ACCOUNT} on >\$\(.*?\) (.*)$", guide)[0]


def proxy_config() -> str:
    return (ROOT / "docker" / "haproxy.cfg").read_text("utf-8")


class Secrets:
    """The certificates and passwords of one site, in a folder that goes when `stack` closes."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.authority = Authority(self.folder / "ca")
        self.tls = self.authority.context(None)
        self.passwords = {account: secrets.token_hex(32) for account in ("default", ACCOUNT)}
        self.cluster_secret = self.folder / "cluster-secret"
        self.cluster_secret.touch(0o600)
        self.cluster_secret.write_text(secrets.token_hex(32), "ascii")

    def server_options(self, port: int) -> list[str]:
        return ["--port", "0", "--tls-port", str(port), *self.authority.server_options(),
                "--tls-auth-clients", "no", "--requirepass", self.passwords["default"]]

    def account(self, rights: str) -> list[str]:
        """The arguments of ACL SETUSER."""
        return [ACCOUNT, "on", f">{self.passwords[ACCOUNT]}", *rights.split()]

    def connect(self, port: int, account: str = "default") -> Connection:
        client = Connection(port, tls=self.tls)
        client.call("AUTH", account, self.passwords[account])
        return client


class Proxy:
    """HAProxy on a free port, with a configuration that names the servers' real addresses."""

    def __init__(self, stack: contextlib.ExitStack, keys: Secrets, config: str) -> None:
        if unknown := re.findall(r"(?m)^ *server \S+ (?!127\.0\.0\.1:)(\S+)", config):
            raise RuntimeError(f"haproxy.cfg names servers that are not the site's: {unknown}")
        self.keys, port = keys, servers.free_port()
        path = keys.folder / "haproxy.cfg"
        own = {"6379": port, "9122": servers.free_port()}
        path.write_text(re.sub(r"(?m)(^ *bind 127\.0\.0\.1:|addr 127\.0\.0\.1 port )(\d+)",
                               lambda found: f"{found[1]}{own[found[2]]}", config), "utf-8")
        program = shutil.which("haproxy", path=f"{os.environ['PATH']}:/usr/sbin") or "haproxy"
        (keys.folder / "openssl.cnf").write_text(KEY_EXCHANGE, "ascii")
        command = ["env", f"OPENSSL_CONF={keys.folder}/openssl.cnf", program, "-f", str(path)]
        self.server = stack.enter_context(servers.Server(command, port, str(keys.folder), False))

    def connect(self) -> Connection:
        """The application's connection. Until the first checks, it could reach a replica."""
        def excluded() -> int:
            states = dict(re.findall(r"/(primary\d) is (UP|DOWN|stopping)", self.server.log()))
            return sum(state != "UP" for state in states.values())

        wait_for(lambda: excluded() == 2)
        return self.keys.connect(self.server.port, ACCOUNT)


class ProductionNode(Node):
    def __init__(self, keys: Secrets) -> None:
        super().__init__()
        self.keys = keys
        self.admin_port = servers.free_port()

    def start(self, *arguments: str) -> None:
        super().start(*arguments, *self.keys.server_options(self.port),
                      "--tls-auto-reload-interval", "60", "--admin-port", str(self.admin_port),
                      "--cluster-secret-file", str(self.keys.cluster_secret))

    def connect(self) -> Connection:
        return self.keys.connect(self.port)


class ProductionCluster(Cluster):
    def __init__(self, stack: contextlib.ExitStack, peer: Peer, options: tuple[str, ...]) -> None:
        keys = Secrets(stack)
        nodes = [ProductionNode(keys) for _ in range(3)]
        super().__init__(stack, peer, options, nodes)
        nodes[0].call("ACL", "SETUSER", *keys.account(rights_in_guide()))
        config = proxy_config()
        for number, node in enumerate(nodes, 1):
            config = config.replace(f"10.0.0.{number}:6379", f"127.0.0.1:{node.port}")
            config = config.replace(f"10.0.0.{number}:9121", f"127.0.0.1:{node.admin_port}")
        self.proxy = Proxy(stack, keys, config)


class ProductionSentinelSite(SentinelSite):
    def __init__(self, stack: contextlib.ExitStack, binary: str, *settings: str,
                 options: tuple[str, ...], rights: str = PEERS_RIGHTS,
                 timing: str = PEERS_TIMING) -> None:
        self.keys = Secrets(stack)
        password = self.keys.passwords["default"]
        super().__init__(stack, binary, *settings, f"auth-pass {self.NAME} {password}",
                         options=(*options, "--masterauth", password,
                                  "--user", *self.keys.account(rights)))
        self.proxy = Proxy(stack, self.keys, "".join([
            proxy_config().partition("    option httpchk")[0],
            PEERS_CHECK.format(password=password, timing=timing),
            *(f"    server primary{number} 127.0.0.1:{port}\n"
              for number, port in enumerate(self.ports[:3], 1))]))

    def listening(self, port: int) -> list[str]:
        return [*self.keys.server_options(port), "--tls-replication", "yes"]

    def open(self, port: int) -> Connection:
        return self.keys.connect(port)
