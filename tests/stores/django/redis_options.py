"""The options of redis-py for STORE_CLIENT, in the Django and the Flask application."""

import os

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

CLIENT = {"socket_timeout": int(os.environ["STORE_TIMEOUT_MS"]) / 1000} | {
    "redis-py": {},
    # From version 6 on, redis.Redis() retries like this by default, but with pauses.
    "redis-py-retrying": {"retry": Retry(NoBackoff(), 3),
                          "retry_on_error": [redis.ConnectionError, redis.TimeoutError]},
    "redis-py-without-hiredis": {"parser_class": getattr(
        redis.connection, "PythonParser" if redis.VERSION < (5,) else "_RESP2Parser")},
}[os.environ["STORE_CLIENT"]]
