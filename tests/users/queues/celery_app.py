"""usage: celery_app.py PORT worker|client: Celery, with its broker and results on one server."""

import sys

import celery

from jobs import IMPATIENT, serve, square, url_of

port, role = sys.argv[1:]
url = url_of(port)
app = celery.Celery(broker=url, backend=url)
app.conf.broker_transport_options = {"global_keyprefix": "{jobs}"}
app.conf.result_backend_transport_options = {"global_keyprefix": "{jobs}"}
if IMPATIENT:
    app.conf.broker_transport_options["visibility_timeout"] = 1
    app.conf.task_acks_late = True
task = app.task(square)


@app.task(name="total")
def total(numbers: list[int]) -> int:
    return sum(numbers)


def add(number: int, gate: int) -> str:
    """Odd numbers go through a chord, for which Celery uses several result keys at once."""
    job = task.s(number, gate)
    return (celery.chord([job, task.s(0, 0)], total.s()) if number % 2 else job).delay().id


if role == "worker":
    app.worker_main(["worker", "--concurrency", "1"])
else:
    serve(add=add, result=lambda job: app.AsyncResult(job).get())
