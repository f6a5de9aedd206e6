"""Tests the Redis transport of kombu, Celery's messaging library."""

import concurrent.futures
import typing

import kombu

from users import UserCase

TASKS = kombu.Queue("tasks", kombu.Exchange("tasks"), "tasks")


class Kombu(UserCase):
    def connect(self, **options: object) -> kombu.Connection:
        return self.enterContext(kombu.Connection(f"redis://127.0.0.1:{self.server.port}/0",
                                                  transport_options=options))

    def setUp(self) -> None:
        super().setUp()
        self.producer = self.connect().Producer()

    def publish(self, body: object, **options: object) -> None:
        self.producer.publish(body, exchange=TASKS.exchange, routing_key=TASKS.routing_key,
                              declare=[TASKS], **options)

    def consume(self, **options: object) -> typing.Any:
        """Returns a consumer with its own connection, which fetches messages only on demand."""
        return self.enterContext(self.connect(**options).SimpleQueue(TASKS))

    def test_kombu_delivers_a_task_to_a_blocked_consumer(self) -> None:
        consumer = self.consume()
        with concurrent.futures.ThreadPoolExecutor() as threads:
            waiting = threads.submit(consumer.get, timeout=30)
            self.await_blocked(1)
            self.publish({"mail": "ana"})
            message = waiting.result()
        self.assertEqual(message.payload, {"mail": "ana"})
        self.assertEqual(self.client.call("ZCARD", "unacked_index"), 1)
        message.ack()
        self.assertEqual(self.client.call("EXISTS", "tasks", "unacked", "unacked_index"), 0)

    def test_kombu_delivers_tasks_by_priority_then_by_age(self) -> None:
        for body, priority in (("last", 9), ("second", 3), ("third", 3), ("first", 0)):
            self.publish(body, priority=priority)
        consumer = self.consume()
        self.assertEqual(consumer.qsize(), 4)
        for body in ("first", "second", "third"):
            message = consumer.get(timeout=30)
            message.ack()
            self.assertEqual(message.payload, body)
        self.assertEqual(consumer.clear(), 1)
        self.assertEqual(consumer.clear(), 0)

    def test_kombu_redelivers_an_unacknowledged_task(self) -> None:
        self.publish("charge")
        stuck = self.consume()
        stuck.get(timeout=30).requeue()
        self.assertEqual(stuck.get(timeout=30).payload, "charge")
        self.assertEqual(self.client.call("LLEN", "tasks"), 0)
        stuck.channel.qos.restore_at_shutdown = False  # simulates a killed consumer

        other = self.consume(visibility_timeout=0)
        other.channel.qos.restore_visible()  # a Celery worker calls this periodically
        message = other.get(timeout=30)
        message.ack()
        self.assertEqual(message.payload, "charge")
        self.assertTrue(message.headers["redelivered"])
        self.assertEqual(self.client.call("EXISTS", "tasks", "unacked", "unacked_index"), 0)
