"""usage: rq_app.py PORT worker|client: rq, which stores each job's results in a stream."""

import sys

import redis
import rq

from jobs import serve, square, url_of

port, role = sys.argv[1:]
queue = rq.Queue(connection=redis.Redis.from_url(url_of(port), socket_timeout=600))
if role == "worker":
    rq.Worker([queue]).work()
else:
    serve(add=lambda *values: queue.enqueue(square, *values).id,
          result=lambda job: queue.fetch_job(job).latest_result(timeout=50).return_value)
