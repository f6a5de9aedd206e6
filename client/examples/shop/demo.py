"""Runs three shards, the example site and the console on loopback, with sample users. If a port is
taken or is 0, a free one is used. Ctrl-C stops everything and deletes the data."""

import argparse
import contextlib
import os
import pathlib
import random
import re
import secrets
import signal
import socket
import subprocess
import sys

import redis

from https import HOST, Https

ROOT = pathlib.Path(__file__).resolve().parents[3]
SHOP = pathlib.Path(__file__).resolve().parent
CLI = pathlib.Path(os.environ.get("CLOAKROOM_BUILD", ROOT / "build/release"), "cloakroom-cli")
NODES = 6
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
URL = r"http://[\d.:]+"
WELCOME = """
The shop     {site}/
  ana@example.org  {SITE_PASSWORD}  (also ben@, chloe@, dev@, ...)

The console  {console}/
  admin            {STORE_PASSWORD}  (lists and edits users, and sees plots and nodes)
  support          {SUPPORT_PASSWORD}  (finds users, ends their sessions, and blocks them)

The nodes    {nodes}
  REDISCLI_AUTH={STORE_PASSWORD} {cli} -p {port} cluster status

{binding}Log in with two browsers, and log one out from the other.
Then watch the cluster in the console, and end a primary: kill -9 {primary}
Restart the nodes that you have killed: kill -USR1 {cluster}
Ctrl-C ends the demo, and deletes its data."""
BINDING = """For a login that is bound to its device, open the shop in this browser:
  chromium --user-data-dir="$(mktemp -d)" {flags}

"""


def is_free(port: int) -> bool:
    try:
        socket.create_server((HOST, port)).close()
    except (OSError, OverflowError):
        return False
    return True


def node_ports(first: int) -> range:
    """Finds free ports for the nodes. Each also uses the ports 1000 and 10000 above its own."""
    while not first or not all(is_free(first + node + above) for node in range(NODES)
                               for above in (0, 1000, 10000)):
        first = random.randrange(10000, 22000)  # Keeps all ports below the ephemeral range.
    return range(first, first + NODES)


def end(*_: object) -> None:
    for each in SIGNALS:  # A second Ctrl-C must not interrupt the cleanup.
        signal.signal(each, signal.SIG_IGN)
    sys.exit()


class Programs(contextlib.ExitStack):
    """Manages child processes and stops them in reverse order. They also exit if this process is
    killed."""

    def __init__(self) -> None:
        super().__init__()
        self.names: dict[int, str] = {}

    def start(self, name: str, ready: str, *command: object, **environment: str) -> str:
        """Starts a program and returns its first output that matches the pattern `ready`."""
        inherited = {key: value for key, value in os.environ.items() if key != "REDISCLI_AUTH"}
        child = self.enter_context(subprocess.Popen(
            ["setpriv", "--pdeathsig", "TERM", *map(str, command)], text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True,
            env=inherited | environment))
        self.callback(child.communicate)
        self.callback(child.terminate)
        self.names[child.pid] = name
        for line in child.stdout or ():
            if found := re.search(ready, line):
                return found.group()
        sys.exit(f"The demo ends, because {name} has not started.")

    def watch(self) -> None:
        sys.exit(f"The demo ends, because {self.names[os.wait()[0]]} has ended.")


def run(programs: Programs, options: argparse.Namespace) -> None:
    print("Starting three shards with a replica each ...", flush=True)
    ports = node_ports(options.store_port)
    nodes = [f"{HOST}:{port}" for port in ports]
    programs.start("the cluster", nodes[-1], CLI, "cluster", "local", "--shards", NODES // 2,
                   "--replicas", 1, "--port", ports[0])
    [cluster] = programs.names
    facts = [redis.Redis(HOST, port).info() for port in ports]
    primary = next(each["process_id"] for each in facts if each["role"] == "master")

    passwords = {f"{name}_PASSWORD": secrets.token_hex(8)
                 for name in ("STORE", "SHOP", "SUPPORT", "SITE")}
    redis.Redis(HOST, ports[0]).execute_command("ACL", "SETUSER", "default",
                                                f">{passwords['STORE_PASSWORD']}")
    environment = {**passwords, "PYTHONPATH": str(ROOT / "client/python")}
    subprocess.run([sys.executable, "-B", SHOP / "seed.py", *nodes], check=True,
                   env=os.environ | environment, start_new_session=True)
    programs.start("the traffic", "running", sys.executable, "-B", SHOP / "traffic.py", *nodes,
                   **environment)
    site_port, binding = options.site_port if is_free(options.site_port) else 0, ""
    words = (["--port=0", f"--proxy={HOST}", "--bind-to-device"] if options.bind_to_device
             else [f"--port={site_port}"])
    site = programs.start("the site", URL, sys.executable, "-B", SHOP / "site.py", *words, *nodes,
                          STORE_USER="shop", STORE_PASSWORD=passwords["SHOP_PASSWORD"])
    if options.bind_to_device:
        proxy = programs.enter_context(Https(int(site.rpartition(":")[2]), site_port))
        site, binding = proxy.url, BINDING.format(flags=" ".join(proxy.flags))
    listen = f"{HOST}:{options.console_port if is_free(options.console_port) else 0}"
    # Given an account, the console discovers the other nodes before anyone logs in.
    console = programs.start("the console", URL, CLI, "-p", ports[0], "--user", "support",
                             "console", "--listen", listen,
                             REDISCLI_AUTH=passwords["SUPPORT_PASSWORD"])
    print(WELCOME.format(site=site, console=console, nodes=" ".join(nodes), port=ports[-1],
                         cli=os.path.relpath(CLI), primary=primary, cluster=cluster,
                         binding=binding, **passwords), flush=True)
    programs.watch()


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo", description=__doc__)
    for name, port in (("site", 8080), ("console", 8081), ("store", 7000)):
        parser.add_argument(f"--{name}-port", type=int, default=port, metavar="PORT",
                            help=f"default: {port}")
    parser.add_argument("--bind-to-device", action="store_true",
                        help="serve the site by HTTPS, and bind logins to a key in the browser")
    options = parser.parse_args()
    for each in SIGNALS:
        signal.signal(each, end)
    with Programs() as programs:
        run(programs, options)


if __name__ == "__main__":
    main()
