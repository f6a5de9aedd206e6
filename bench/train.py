"""Puts the usual load of a site on a server that records a profile for the compiler.

`./dev build tuned` runs this between its two builds. Code that it leaves out is optimized as in a
release build."""

import contextlib
import pathlib
import subprocess
import tempfile

import servers
from certificates import Authority
from clusters import Node, ShardsCase, is_level, is_whole
from on_disk import info, wait_for
from resp import Connection, send_all

NUMBER = "__rand_int__"  # redis-benchmark fills in 12 digits
KEY = f"sess:9f8e7d6c5b4a39281706{NUMBER}"
TOKEN = f"JDqhLwmGSItipfuNupt0gwl{NUMBER}"
VALUE = "x" * 150
FIELDS = ("FIELDS 5 name Ana_Maria-Costa email ana@example.org visits 12345 "
          "csrf 9f8e7d6c5b4a392817069f8e7d6c5b4a cart Tea:3,Milk:1")
# The training commands, with their relative frequencies.
LOAD = {
    f"SET {KEY} {VALUE}": 6,
    f"SET {KEY} {VALUE} EX 1800": 3,
    f"GET {KEY}": 10,
    f"GETEX {KEY} EX 1800": 2,
    f"EXPIRE {KEY} 1800": 2,
    f"DEL {KEY}": 1,
    f"HSET hash:{NUMBER} user ana cart 3": 1,
    f"HGETALL hash:{NUMBER}": 1,
    f"SADD set:{NUMBER} {NUMBER}": 1,
    f"INCR count:{NUMBER}": 1,
    f"LPUSH queue {NUMBER}": 1,
    "LRANGE queue 0 9": 1,
    "RPOP queue": 1,
    f"ZADD ranks {NUMBER} {NUMBER}": 1,
    "ZRANGE ranks 0 9": 1,
    "ZPOPMIN ranks": 1,
    f"XADD events MAXLEN ~ 1000 * event waiting jobId {NUMBER}": 1,
    "XREAD COUNT 3 STREAMS events 0": 1,
    f"EVAL return(redis.call('GET',KEYS[1])) 1 {KEY}": 1,
    f"SESSION.CREATE web {NUMBER} META 1 agent Mozilla/5.0 {FIELDS}": 1,
    f"SESSION.GET {TOKEN}": 6,
    f"SESSION.GET {TOKEN} BRIEF": 3,
    f"SESSION.GET {TOKEN} BRIEF NS web": 3,
    f"SESSION.GET {TOKEN} JOINED NOREUSE NS web": 6,
    f"SESSION.SET {TOKEN} FIELDS 1 visits {NUMBER}": 2,
    f"SESSION.LIST web {NUMBER}": 1,
    f"SESSION.DESTROY {TOKEN}": 1,
}
SESSION_LOAD = {command: weight for command, weight in LOAD.items()
                if command.startswith(("SESSION.GET", "SESSION.SET"))}
KEYS = 5000


def text_fields(count: int, size: int) -> str:
    """Fields of several lengths with about `size` bytes in all. Only lower-case text is packed."""
    texts = ("tea,milk;bread/", "Tea,Milk;Bread/")
    return f"FIELDS {count} " + " ".join(
        f"field_{i} {(texts[i % 2] * size)[:size // count * (1 + i % 7) // 4]}"
        for i in range(count))


def benchmark(port: int, options: str, command: str) -> None:
    subprocess.run(["redis-benchmark", "-q", "-p", str(port), *options.split(), *command.split()],
                   check=True, stdout=subprocess.DEVNULL)


def train(port: int, load: dict[str, int], fields: str = FIELDS, share: float = 1) -> None:
    """Stores sessions with `fields`, and runs `load`. `share` scales the keys and the requests."""
    keys = int(KEYS * share)
    sessions = "".join(
        f"SESSION.PUT web {TOKEN} {NUMBER} {'META 1 ip 192.0.2.1' * (number % 2)} {fields}\n"
        .replace(NUMBER, f"{number:012}") for number in range(keys))
    subprocess.run(["redis-cli", "-p", str(port), "--pipe"], input=sessions, text=True, check=True,
                   stdout=subprocess.DEVNULL)
    for command, weight in load.items():
        for clients, pipeline, requests in ((2, 1, 1000), (20, 16, 4000)):
            count = int(weight * requests * share)
            benchmark(port, f"-r {keys} -c {clients} -P {pipeline} -n {count}", command)


def train_groups(client: Connection) -> None:
    """Trains consumers. They acknowledge ids, which redis-benchmark cannot know."""
    client.call("XGROUP", "CREATE", "jobs", "workers", "$", "MKSTREAM")
    for _ in range(10):
        ids = send_all(client, [("XADD", "jobs", "*", "job", VALUE)] * 2000)
        send_all(client, [("XREADGROUP", "GROUP", "workers", f"worker{number % 20}", "COUNT", 1,
                           "STREAMS", "jobs", ">") for number in range(len(ids))])
        send_all(client, [("XACK", "jobs", "workers", each) for each in ids])


def train_extensions(client: Connection, port: int) -> None:
    """Trains reads that extend their session, as a user's first page in each minute does."""
    client.call("SESSION.POLICY", "web", "SET", "quantum-ms", 0)
    train(port, {f"SESSION.GET {TOKEN}": 4, f"SESSION.GET {TOKEN} BRIEF": 8,
                 f"SESSION.GET {TOKEN} JOINED NOREUSE NS web": 2}, share=2)
    client.call("SESSION.POLICY", "web", "SET", "quantum-ms", 60_000)


def train_large_values(client: Connection, port: int) -> None:
    for add in (f"XADD large * event completed jobId {NUMBER}", f"RPUSH large element{NUMBER}",
                f"HSET large field{NUMBER} value{NUMBER}", f"SADD large member{NUMBER}",
                f"ZADD large {NUMBER} member{NUMBER}"):
        benchmark(port, "-r 1000000 -c 2 -P 100 -n 20000", add)
        for _ in range(3):
            client.call("RESTORE", "copy", 0, client.call("DUMP", "large"), "REPLACE")
            client.call("COPY", "large", "copy", "REPLACE")
        client.call("DEL", "large", "copy")


def train_tls(authority: Authority, asks_for_certificates: str) -> None:
    """Trains commands, full handshakes, and resumed ones."""
    port, tls = servers.free_port(), authority.context(authority.client)
    with servers.cloakroom("--tls-port", port, *authority.server_options(), "--tls-auth-clients",
                           asks_for_certificates) as server:
        train(server.port, {}, share=0.2)
        for load in ("-c 2 -n 5000", "-c 4 -P 16 -n 40000"):
            benchmark(port, f"{' '.join(authority.cli_options())} -r {KEYS // 5} {load}",
                      f"SESSION.GET {TOKEN} BRIEF")
        session = None
        for number in range(40):
            with contextlib.closing(Connection(port, tls=tls, session=session)) as client:
                client.call("PING")
                session = client.socket.session if number % 4 else None


def train_cluster() -> None:
    """Trains replication, slot migration, and forwarding by replicas and between shards."""
    nodes = [Node() for _ in range(4)]
    first = nodes[0]
    try:
        first.start("--cluster-replicas", "1")
        first.call("CLUSTER", "CREATE")
        ShardsCase.add(first, nodes[1:2])
        wait_for(lambda: is_whole(first, 2))
        train(nodes[1].port, SESSION_LOAD)
        ShardsCase.add(first, nodes[2:])
        wait_for(lambda: is_level(first, 2))
        train(first.port, LOAD)  # this load runs last, because destroyed ids cannot be reused
    finally:
        for node in reversed(nodes):
            ShardsCase.end(node)


def train_site() -> None:
    """Trains three nodes with the settings of docs/production.md, where each page wakes the primary
    and some extend their session. Then a node restarts from its snapshot and log."""
    options = ("--maxmemory", "1gb", "--maxmemory-keys", "25%", "--audit-log", "audit.log")
    nodes = [Node() for _ in range(3)]
    try:
        nodes[0].start(*options)
        nodes[0].call("CLUSTER", "CREATE")
        nodes[0].keep_primaries()
        for node in nodes[1:]:
            node.start(*options, "--cluster-join", f"127.0.0.1:{nodes[0].link_port}")
        wait_for(lambda: is_whole(nodes[0], 3))
        primary, replica = nodes[0], nodes[-1]
        primary.call("SESSION.POLICY", "web", "SET", "quantum-ms", 1000)
        benchmark(primary.port, "-r 50000 -P 16 -n 100000", f"SESSION.CREATE web {NUMBER} {FIELDS}")
        replica.call("SAVE")
        train(primary.port, SESSION_LOAD, text_fields(3, 2000), share=0.5)
        benchmark(primary.port, f"-r {KEYS // 2} -c 1 -n 50000", f"SESSION.GET {TOKEN} BRIEF")
        assert replica.server is not None
        replica.server.stop()
        replica.start(*options)
        wait_for(lambda: replica.info("loading") == "0")
    finally:
        for node in reversed(nodes):
            ShardsCase.end(node)


def main() -> None:
    for log in ("yes", "no"):
        with (servers.cloakroom("--appendonly", log) as server,
              contextlib.closing(server.connect()) as client):
            wait_for(lambda: info(client, "loading") == "0")
            train(server.port, SESSION_LOAD, text_fields(40, 20_000), share=0.1)
            train(server.port, SESSION_LOAD, text_fields(20, 2000), share=0.3)
            benchmark(server.port, "-r 1000 -c 20 -k 0 -n 5000", f"SESSION.GET {TOKEN} BRIEF")
            train_extensions(client, server.port)
            train(server.port, LOAD)
            train_groups(client)
            train_large_values(client, server.port)
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(pathlib.Path(folder, "ca"))
        for asks_for_certificates in ("yes", "no"):
            train_tls(authority, asks_for_certificates)
    train_cluster()
    train_site()


if __name__ == "__main__":
    main()
