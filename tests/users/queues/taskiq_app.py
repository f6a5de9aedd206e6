"""usage: taskiq_app.py PORT worker|client: taskiq with its stream broker."""

import asyncio
import os
import sys

import redis
from taskiq_redis import RedisAsyncResultBackend, RedisStreamBroker

from jobs import IMPATIENT, serve, square, url_of

if __name__ == "__main__":
    os.environ["QUEUE_URL"] = url_of(sys.argv[1])
url = os.environ["QUEUE_URL"]
# The broker reads from the start, because a job may be added before a worker creates the group.
# Without its own retry, a lost connection ends the worker, which drops the results of running jobs.
broker = RedisStreamBroker(
    url, queue_name="{jobs}", consumer_id="0", retry_on_error=[redis.ConnectionError],
    idle_timeout=1 if IMPATIENT else 600_000
).with_result_backend(
    RedisAsyncResultBackend(url, prefix_str="{jobs}", retry_on_error=[redis.ConnectionError]))
task = broker.task("square")(square)

if __name__ == "__main__" and sys.argv[2] == "worker":
    os.chdir(os.path.dirname(__file__))
    os.execv(sys.executable, [sys.executable, "-B", "-m", "taskiq", "worker", "--workers", "1",
                              "taskiq_app:broker"])
elif __name__ == "__main__":
    run = asyncio.new_event_loop().run_until_complete
    added = {}

    def add(number: int, gate: int) -> str:
        job = run(task.kiq(number, gate))
        added[job.task_id] = job
        return str(job.task_id)

    serve(add=add, result=lambda job: run(added[job].wait_result(0.02, timeout=50)).return_value)
