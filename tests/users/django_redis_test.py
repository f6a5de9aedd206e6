"""Django's cache in django-redis, with its default client."""

import concurrent.futures

from django.conf import settings
from django.core.cache import cache
from django.test.utils import override_settings

from users import UserCase

if not settings.configured:
    settings.configure()


class DjangoRedisCache(UserCase):
    def setUp(self) -> None:
        super().setUp()
        place = {"BACKEND": "django_redis.cache.RedisCache",
                 "LOCATION": f"redis://127.0.0.1:{self.server.port}/0"}
        self.enterContext(override_settings(CACHES={"default": place}))

    def test_cache_lock_has_one_owner_at_a_time(self) -> None:
        other = cache.lock("report", timeout=600)
        with cache.lock("report", timeout=600) as lock:
            self.assertFalse(other.acquire(blocking=False))
            lock.extend(600)
            self.assertGreater(cache.pttl("report"), 600_000)
        self.assertTrue(other.acquire(blocking=False))
        other.release()

    def test_cache_incr_loses_no_concurrent_increment(self) -> None:
        """If scripts failed, django-redis would fall back to a separate read and write."""
        cache.set("visits", 0, timeout=None)

        def visit() -> None:
            for _ in range(200):
                cache.incr("visits")
        with concurrent.futures.ThreadPoolExecutor() as threads:
            for done in [threads.submit(visit) for _ in range(4)]:
                done.result()
        self.assertEqual(cache.get("visits"), 800)
        with self.assertRaises(ValueError):
            cache.incr("nobody")

    def test_cache_stores_and_deletes_values(self) -> None:
        cache.set("user:ana", {"lang": "pt"}, timeout=600)
        self.assertEqual(cache.get("user:ana"), {"lang": "pt"})
        self.assertIn(cache.ttl("user:ana"), range(1, 601))
        self.assertTrue(cache.touch("user:ana", 6000))
        self.assertGreater(cache.ttl("user:ana"), 600)
        self.assertFalse(cache.add("user:ana", "another"))
        cache.set_many({"user:bob": 1, "page": 2})
        self.assertEqual(cache.get_many(["user:bob", "page", "none"]), {"user:bob": 1, "page": 2})
        self.assertEqual(cache.delete_pattern("user:*"), 2)
        self.assertEqual(cache.keys("*"), ["page"])
        cache.clear()
        self.assertIsNone(cache.get("page"))
