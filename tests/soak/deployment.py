"""The set-up of docs/production.md, made by the page's own commands, with smaller sizes and shorter
lifetimes. It needs network, mount and PID namespaces of its own."""

import contextlib
import datetime
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import time

import clusters
import guide
import servers
from ledger import Span
from resp import Connection, ReplyError


class Fault(Exception):
    """A fault that the soak test has found. The message begins with its kind."""


def on_loopback(text: str) -> str:
    return text.replace("10.0.0.", "127.0.10.")


PAGE = on_loopback(guide.PAGE)


def stated(pattern: str) -> str:
    if found := re.search(pattern, PAGE):
        return found[1]
    raise Fault(f"guide: nothing in docs/production.md matches {pattern}")


MB = 1 << 20
SHRINK = 32  # the guide's sizes are divided by this factor
MAXMEMORY = int(stated(r"maxmemory (\d+)gb")) * 1024 * MB // SHRINK
MACHINE = MAXMEMORY * 100 // int(stated(r"`maxmemory` to at most (\d+)%"))
RESIDENT_MAX = MACHINE + 20 * MB  # code, stacks and I/O buffers do not shrink with the data
DISK = (MAXMEMORY * int(stated(r"(\d+) times `maxmemory`"))
        + MB * int(stated(r"`maxmemory` plus (\d+) MB")))
# In the lifetimes of sessions, a second stands for a minute.
IDLE_S, UNREAD_S = 30, 60
# Each login brings its own idle timeout. A policy with a shorter one would raise an alert.
ABSOLUTE_S = 30 * 86400  # the policy's default
LIFETIMES = (f"idle default abs default anon-idle 10 anon-abs 24min anon-unread {UNREAD_S} "
             "tombstone 1")
SCALED = [f"maxmemory {MAXMEMORY}", f"auto-aof-rewrite-min-size {64 * MB // SHRINK}",
          "pack-after 5"]
HISTORY = "history default"
PORT = int(stated(r"tls-port (\d+)"))
SITE_PORT = 8080
BACKUPS = "$ROOT/var/backups/cloakroom"
# Restores the default timeout.
FAILOVERS = "cloakroom-cli $CONNECT cluster set --failover-timeout 500"
# Tools are retried, because a busy machine can cause a failover at any time.
RETRY = 'retry() { "$@" || { sleep 5; "$@"; } || { sleep 20; "$@"; }; }\n'


class Node(clusters.Node):
    """A machine whose data directory is a file system of the guide's size."""

    def __init__(self, deployment: "Deployment", host: str) -> None:
        self._deployment, self.host, self.port = deployment, host, PORT
        self.server = None
        self.is_up = False
        self.root = deployment.top / host
        self.data = self.root / "var/lib/cloakroom"
        self.logs = self.root / "var/log/cloakroom"
        self._idle_links: list[Connection] = []

    def install(self) -> None:
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "disk", self.data],
                       check=True)
        self._deployment.shell(
            f"(ADDRESS={self.host} ROOT={self.root}; systemctl() {{ :; }}\n{guide.ON_A_NODE})")
        self.start()

    def start(self) -> None:
        command = [str(servers.BUILD / "cloakroom-server"),
                   str(self.root / "etc/cloakroom/cloakroom.conf")]
        self.server = servers.Server(command, PORT, self.logs, False, self.host)
        self.is_up = True

    def stop(self) -> None:
        self.is_up = False
        if code := self.server.stop():
            raise Fault(f"crash: {self.host} stopped with exit code {code}")

    def kill(self) -> None:
        self.is_up = False
        super().kill()

    def call(self, *words: str | int) -> object:
        """Reuses connections, because TLS handshakes would take most of the test's CPU time."""
        try:
            link = self._idle_links.pop()
        except IndexError:
            link = self.connect()
        reply = link.call(*words)
        self._idle_links.append(link)
        return reply

    def connect(self) -> Connection:
        return self._deployment.connect("default", self.host)


class Deployment:
    def __init__(self, cleanup: contextlib.ExitStack, output: pathlib.Path,
                 options: list[str]) -> None:
        self.top = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        subprocess.run(["mount", "-t", "tmpfs", "machines", self.top], check=True)
        cleanup.callback(subprocess.run, ["umount", "--lazy", self.top], check=True)
        cleanup.callback(self._save_logs, output)
        self.setup = self.top / "setup"
        self._services: dict[str, servers.Server] = {}
        package = shutil.copytree(servers.ROOT / "docker", self.top / "docker")
        (package / "haproxy.cfg").write_text(on_loopback((package / "haproxy.cfg").read_text()))
        self._variables = {"PATH": f"{servers.BUILD}:{os.environ['PATH']}:/sbin:/usr/sbin",
                           "TOP": self.top, "PWD": self.top, "PACKAGE": package / "debian"}
        self.nodes = [Node(self, host) for host in stated(r'NODES="(.*)"').split()]
        self._follow_guide(options)
        self._tls = ssl.create_default_context(cafile=self.setup / "node/ca.crt")
        self.start_site()
        self.shell(FAILOVERS)

    def shell(self, script: str) -> str:
        """Runs commands on the admin machine. Variables, functions and the directory persist."""
        done = subprocess.run(
            ["bash", "-aec", f"{on_loopback(script)}\nenv -0 >$TOP/variables"], text=True,
            cwd=self._variables["PWD"], env=self._variables, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, umask=0o077, timeout=900, check=False)
        with open(self.top / "admin.log", "a") as log:
            log.write(f"$ {script}\n{done.stdout}\n")
        if done.returncode:
            raise Fault(f"failed command:\n{script}\n{done.stdout}")
        variables = (self.top / "variables").read_text().split("\0")[:-1]
        self._variables = dict(each.split("=", 1) for each in variables)
        del self._variables["SHLVL"]
        return done.stdout

    def _follow_guide(self, options: list[str]) -> None:
        self.shell(guide.MACHINES + RETRY)
        steps = list(guide.STEPS)
        for step in steps[:steps.index("Doctor")]:
            for block in guide.STEPS[step]:
                if block.startswith("ADDRESS="):
                    for node in self.nodes:
                        node.install()
                else:
                    self.shell(block)
                if "cluster apply" in block:
                    self.shell(guide.PATIENCE + guide.SETTLE)
            if step == "Memory":
                with open(self.setup / "node/production.conf", "a") as config:
                    print(*SCALED, *options, sep="\n", file=config)
        self.shell("".join(guide.RECIPES["# Recipes"]))

    def start_site(self) -> None:
        """Starts or restarts the site, with the current password."""
        if running := self._services.pop("site", None):
            running.stop()
        self.shell("cloakroom-cli $CONNECT ACL SETUSER shop +incr +expire +del '~shop:*'")
        self.serve("site", SITE_PORT, "env", "STORE_USER=shop",
                   f"STORE_PASSWORD={self.password('shop')}", sys.executable, "-B",
                   str(servers.ROOT / "client/examples/shop/site.py"), f"127.0.0.1:{PORT}",
                   f"--port={SITE_PORT}", f"--cacert={self.setup}/node/ca.crt")
        # The site has replaced the guide's policy with its own.
        self.shell(f"cloakroom-cli $CONNECT SESSION.POLICY shop SET {HISTORY} max 0 {LIFETIMES}")

    def serve(self, name: str, port: int, *command: str) -> servers.Server:
        """Starts a program in the directory of that name. It must run until the end."""
        (self.top / name).mkdir(exist_ok=True)
        self._services[name] = servers.Server(command, port, self.top / name, False)
        return self._services[name]

    def check_processes(self) -> None:
        running = {node.host: node.server for node in self.nodes if node.is_up} | self._services
        for name, server in running.items():
            if (code := server.process.poll()) is not None:
                raise Fault(f"crash: {name} has ended with exit code {code}\n{server.log()}")

    def password(self, account: str) -> str:
        name = "admin" if account == "default" else account
        return (self.setup / f"{name}.password").read_text().strip()

    def authenticate(self, link: Connection, account: str, password: str = "") -> Connection:
        link.call("AUTH", account, password or self.password(account))
        return link

    def connect(self, account: str, host: str = "127.0.0.1", password: str = "") -> Connection:
        """Connects as `account`, by default through HAProxy and with the current password."""
        return self.authenticate(Connection(PORT, host, tls=self._tls), account, password)

    @property
    def shards(self) -> int:
        return len(self.nodes) // 2

    def is_settled(self) -> bool:
        return all(clusters.is_level(node, self.shards) for node in self.nodes)

    def primaries(self) -> list[Node]:
        with contextlib.suppress(OSError, EOFError, ReplyError):
            roles = {each["host"]: each["role"] for each in self.nodes[0].status()["nodes"]}
            return [node for node in self.nodes if roles[node.host] == "primary"]
        return []

    def add_node(self) -> None:
        node = Node(self, on_loopback("10.0.0.4"))
        self.shell(f"issue $NODES {node.host}\n"
                   f"scp -p node/* {node.host}:$ROOT/etc/cloakroom/")
        node.install()
        self.nodes = [*self.nodes, node]
        self._update_proxy(r"/^ *server .*10.0.0.3:/{p; s/\([a-z.]\)3\b/\14/g}")
        self.shell(f"retry cloakroom-cli $CONNECT cluster apply $NODES {node.host}")

    def remove_node(self) -> None:
        node = self.nodes[-1]
        self.shell(f"retry cloakroom-cli $CONNECT cluster remove {node.host}:{PORT}\n"
                   "retry cloakroom-cli $CONNECT cluster apply $NODES")
        self._update_proxy(f"/{node.host}:/d")
        self.nodes = self.nodes[:-1]
        node.stop()
        subprocess.run(["umount", "--lazy", node.data], check=True)

    def _update_proxy(self, edit: str) -> None:
        self.shell(f"sed -i '{edit}' $ROOT/etc/haproxy/haproxy.cfg\nsystemctl restart haproxy")

    def rotate_audit_logs(self) -> None:
        logs = list(self.top.glob("*/var/log/cloakroom/audit.log"))
        if not any(log.stat().st_size for log in logs):
            raise Fault("audit log: nothing was written since the last rotation")
        for log in logs:
            log.unlink()

    def _server_logs(self) -> list[pathlib.Path]:
        return list(self.top.glob("*/var/log/cloakroom/cloakroom.log"))

    def failovers(self) -> list[Span]:
        """Returns the unplanned failovers, each from the detection of the failure to the promotion
        of a new primary. Only the servers' logs distinguish them from planned ones."""
        offset = time.time() - time.monotonic()
        lines = sorted(
            (datetime.datetime.strptime(at, "%d %b %Y %H:%M:%S.%f").timestamp() - offset, lost, led)
            for log in self._server_logs() for at, lost, led in re.findall(
                r"(?m)^\S+ (.{24}) . (?:Shard (\d+): nothing was heard from its primary"
                r"|This node is the primary of shard (\d+))", log.read_text()))
        begun: dict[str, float] = {}
        spans = []
        for at, lost, led in lines:
            if lost:
                begun.setdefault(lost, at)
            elif led in begun:
                spans.append(Span(begun.pop(led), at))
        return spans + [Span(at, time.monotonic()) for at in begun.values()]

    def _save_logs(self, output: pathlib.Path) -> None:
        for log in (*self._server_logs(), *self.top.glob("*/server.out"), self.top / "admin.log"):
            name = log.relative_to(self.top).parts[0].removesuffix(".log")
            shutil.copy(log, output / f"{name}.log")
