"""Writes numbers to 64 keys through redis-py, and prints each acknowledged number. See
cluster_test.py."""

import logging
import sys
import time

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException


def connect(mode: str, ports: list[str]) -> redis.Redis | RedisCluster:
    if mode == "aware":
        return RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", int(port)) for port in ports])
    return redis.Redis(port=int(ports[0]))


def main(mode: str, key: str, *ports: str) -> None:
    client = None
    number = 0
    while True:
        number += 1
        try:
            client = client or connect(mode, list(ports))
            client.set(f"{key}:{number % 64}", number)
            # WAIT only covers the writes of its own connection.
            if mode == "aware" or client.execute_command("WAIT", 1, 1000) > 0:
                print(number, flush=True)
        # redis-py 4.3 keeps a node's first role, and raises IndexError if it knows no primary.
        except (redis.RedisError, RedisClusterException, IndexError) as error:
            print("error", error, flush=True)
            client = None
            time.sleep(0.01)


logging.disable()  # redis-py also logs every exception that it raises
main(*sys.argv[1:])
