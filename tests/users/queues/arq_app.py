"""usage: arq_app.py PORT worker|client: arq, which marks each running job with a key."""

import asyncio
import os
import sys

import arq
import redis
from arq.connections import RedisSettings
from arq.jobs import Job

from jobs import serve, square, url_of

port, role = sys.argv[1:]
settings = RedisSettings.from_dsn(url_of(port))
loop = asyncio.new_event_loop()
asyncio.set_event_loop(loop)
run = loop.run_until_complete


async def task(_: object, number: int, gate: int) -> int:
    return await asyncio.to_thread(square, number, gate)


if role == "worker":
    # A job whose worker or connection was lost runs again ten seconds after its timeout.
    try:
        arq.Worker([task], redis_settings=settings, poll_delay=0.05, job_timeout=8).run()
    except (redis.ConnectionError, redis.WatchError):
        os.execv(sys.executable, sys.orig_argv)  # as a process manager would
else:
    pool = run(arq.create_pool(settings))
    serve(add=lambda *values: run(pool.enqueue_job("task", *values)).job_id,
          result=lambda job: run(Job(job, pool).result(timeout=50, poll_delay=0.02)))
