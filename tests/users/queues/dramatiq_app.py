"""usage: dramatiq_app.py PORT worker|client: Dramatiq, with broker and results on one server."""

import signal
import sys

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend

from jobs import IMPATIENT, serve, square, url_of

port, role = sys.argv[1:]
# By default, one call in a thousand looks for workers that have been silent for a minute.
haste = {"heartbeat_timeout": 2000, "maintenance_chance": 1_000_000} if IMPATIENT else {}
broker = RedisBroker(url=url_of(port), namespace="{jobs}", **haste)
broker.add_middleware(Results(backend=RedisBackend(
    url=url_of(port), namespace="{jobs}", use_namespace_prefix_keys=True)))
dramatiq.set_broker(broker)
actor = dramatiq.actor(square, store_results=True)
added = {}


def add(number: int, gate: int) -> str:
    message = actor.send(number, gate)
    added[message.message_id] = message
    return str(message.message_id)


if role == "worker":
    dramatiq.Worker(broker, worker_threads=1).start()
    signal.pause()
else:
    serve(add=add, result=lambda job: added[job].get_result(block=True, timeout=50_000))
