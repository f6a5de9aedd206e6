"""Puts the usual load of a site on a server that records a profile for the compiler.

`./dev build tuned` runs this between its two builds. Code that it leaves out is optimized as in a
release build."""

import contextlib
import subprocess

import servers
from clusters import ClusterCase, Node, is_whole
from on_disk import info, wait_for

NUMBER = "__rand_int__"  # redis-benchmark fills in 12 digits
KEY = f"sess:9f8e7d6c5b4a39281706{NUMBER}"
TOKEN = f"JDqhLwmGSItipfuNupt0gwl{NUMBER}"
VALUE = "x" * 150
FIELDS = ("FIELDS 5 name Ana_Maria-Costa email ana@example.org visits 12345 "
          "csrf 9f8e7d6c5b4a392817069f8e7d6c5b4a cart Tea:3,Milk:1")
# Commands, and how frequent they are.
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
    f"EVAL return(redis.call('GET',KEYS[1])) 1 {KEY}": 1,
    f"SESSION.CREATE web {NUMBER} META 1 agent Mozilla/5.0 {FIELDS}": 1,
    f"SESSION.GET {TOKEN}": 6,
    f"SESSION.GET {TOKEN} BRIEF": 3,
    f"SESSION.GET {TOKEN} BRIEF NS web": 3,
    f"SESSION.SET {TOKEN} FIELDS 1 visits {NUMBER}": 2,
    f"SESSION.LIST web {NUMBER}": 1,
    f"SESSION.DESTROY {TOKEN}": 1,
}
KEYS = 5000


def train(port: int) -> None:
    numbers = (f"{number:012}" for number in range(KEYS))
    sessions = "".join(f"SESSION.PUT web {TOKEN} {NUMBER} {FIELDS}\n".replace(NUMBER, number)
                       for number in numbers)
    subprocess.run(["redis-cli", "-p", str(port), "--pipe"], input=sessions, text=True, check=True,
                   stdout=subprocess.DEVNULL)
    for command, weight in LOAD.items():
        for clients, pipeline, requests in ((2, 1, 1000), (20, 16, 4000)):
            options = f"-q -p {port} -r {KEYS} -c {clients} -P {pipeline} -n {weight * requests}"
            subprocess.run(["redis-benchmark", *options.split(), *command.split()], check=True,
                           stdout=subprocess.DEVNULL)


def main() -> None:
    for log in ("yes", "no"):
        with (servers.cloakroom("--appendonly", log) as server,
              contextlib.closing(server.connect()) as client):
            wait_for(lambda: info(client, "loading") == "0")
            train(server.port)
    primary, replica = Node(), Node()
    try:
        primary.start()
        primary.call("CLUSTER", "CREATE")
        replica.start("--cluster-join", f"{primary.host}:{primary.link_port}")
        wait_for(lambda: is_whole(primary, 2))
        train(replica.port)  # which forwards
    finally:
        for node in (replica, primary):
            ClusterCase.end(node)


if __name__ == "__main__":
    main()
