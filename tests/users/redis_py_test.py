"""The locks of redis-py, and its pipelines over several shards."""

import concurrent.futures
import secrets

import redis
from redis.exceptions import LockNotOwnedError

from growing import USERS, GrowingCase
from on_disk import wait_for
from users import UserCase


class RedisPyLocks(UserCase):
    def connect(self) -> redis.Redis:
        return self.enterContext(redis.Redis(port=self.server.port, socket_timeout=60))

    def test_lock_has_one_owner_at_a_time(self) -> None:
        mine, other = (self.connect().lock("stock", timeout=600) for _ in range(2))
        self.assertTrue(mine.acquire())
        self.assertFalse(other.acquire(blocking=False))
        mine.release()
        self.assertTrue(other.acquire(blocking=False))
        other.release()
        self.assertFalse(mine.locked())

    def test_lock_can_be_extended_by_its_owner(self) -> None:
        client = self.connect()
        with client.lock("stock", timeout=600) as lock:
            lock.extend(600)
            self.assertIn(client.pttl("stock"), range(600_001, 1_200_001))
            lock.extend(3000, replace_ttl=True)
            self.assertIn(client.pttl("stock"), range(1_200_001, 3_000_001))
            lock.reacquire()
            self.assertIn(client.pttl("stock"), range(1, 600_001))

    def test_lock_cannot_be_released_by_a_former_owner(self) -> None:
        lost = self.connect().lock("stock", timeout=0.001)
        other = self.connect().lock("stock", timeout=600)
        self.assertTrue(lost.acquire())
        wait_for(lambda: other.acquire(blocking=False))
        for change in (lambda: lost.extend(600), lost.reacquire, lost.release):
            with self.assertRaises(LockNotOwnedError):
                change()
        self.assertTrue(other.owned())

    def test_lock_serializes_threads(self) -> None:
        """Each thread reads and then writes a counter, which would lose updates without a lock."""
        client = self.connect()
        client.set("sold", 0)

        def sell() -> None:
            for _ in range(100):
                with client.lock("stock", timeout=600, sleep=0.001, blocking_timeout=30):
                    client.set("sold", int(client.get("sold")) + 1)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            for done in [threads.submit(sell) for _ in range(2)]:
                done.result()
        self.assertEqual(client.get("sold"), b"200")


class RedisPyOverShards(GrowingCase):
    """redis-py wraps each pipeline in a transaction by default."""
    SESSIONS = "session:*"

    def setUp(self) -> None:
        super().setUp()
        self.redis = self.enterContext(redis.Redis("127.0.0.1", self.entry.port, socket_timeout=60,
                                                   decode_responses=True))

    def log_in(self, user: str) -> str:
        key = f"session:{secrets.token_hex()}"
        with self.redis.lock(f"lock:{user}", timeout=600):
            pipeline = self.redis.pipeline().setex(key, 1800, user).sadd(f"devices:{user}", key)
            self.assertEqual(pipeline.smembers(f"devices:{user}").execute(), [True, 1, {key}])
        return key

    def user_of(self, key: str) -> str | None:
        return self.redis.get(key)

    def log_out(self, key: str) -> None:
        pipeline = self.redis.pipeline().delete(key).srem(f"devices:{self.user_of(key)}", key)
        self.assertEqual(pipeline.execute(), [1, 1])

    def test_pipelines_and_locks_survive_resharding_and_failover(self) -> None:
        self.set_rule("multi", "split")
        self.check_logins_outlast_growth_and_failover()

    def test_pipeline_refusal_names_the_setting_and_changes_nothing(self) -> None:
        self.add_shard()
        pipeline = self.redis.pipeline()
        for user in USERS:
            pipeline.set(user, 1)
        with self.assertRaisesRegex(redis.ResponseError, "MULTI SPLIT"):
            pipeline.execute()
        self.set_rule("multi", "split")
        with self.assertRaisesRegex(redis.ResponseError, "slot"):
            self.redis.transaction(lambda each: (each.multi(), each.set("ana", 1).set("bob", 1)),
                                   "ana")
        self.assertEqual(self.redis.dbsize(), 0)
