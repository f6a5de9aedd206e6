"""redis-sessions, from npm, which keeps its indexes of sessions and users in sorted sets."""

import json
import os
import typing

from users import HERE, UserCase


class RedisSessions(UserCase):
    def setUp(self) -> None:
        super().setUp()
        self.node = self.start_console("node", os.path.join(HERE, "redis_sessions.js"),
                                       self.server.port)

    def call(self, method: str, **options: object) -> typing.Any:
        return self.node(json.dumps([method, {"app": "shop", **options}]))

    def log_in(self, user: str, device: str, ttl: int = 7200) -> str:
        return self.call("create", id=user, ip=device, ttl=ttl)["token"]

    def devices(self, method: str, **options: object) -> list[str]:
        return [session["ip"] for session in self.call(method, **options)["sessions"]]

    def test_logout_covers_one_device_or_all_devices(self) -> None:
        phone, laptop, _ = [self.log_in("ana", device) for device in ("phone", "laptop", "tv")]
        other = self.log_in("bob", "desk")
        self.call("set", token=phone, d={"cart": 2})
        self.assertEqual(self.call("get", token=phone)["d"], {"cart": 2})
        self.assertEqual(self.call("kill", token=phone), {"kill": 1})
        self.assertCountEqual(self.devices("soid", id="ana"), ["laptop", "tv"])
        self.assertEqual(self.call("killsoid", id="ana"), {"kill": 2})
        self.assertIsNone(self.call("get", token=laptop))
        self.assertEqual(self.call("get", token=other)["id"], "bob")
        self.assertEqual(self.call("killall"), {"kill": 1})
        self.assertEqual(self.client.call("KEYS", "*"), [])

    def test_redis_sessions_counts_active_users_and_deletes_expired_sessions(self) -> None:
        phone = self.log_in("ana", "phone", ttl=600)
        self.log_in("bob", "desk", ttl=600)
        self.call("later", seconds=300)
        self.log_in("eve", "tv", ttl=600)
        self.call("later", seconds=200)
        self.call("get", token=phone)
        self.assertEqual(self.call("activity", deltaTime=250), {"activity": 2})
        self.assertEqual(self.devices("soapp", deltaTime=250), ["phone", "tv"])
        self.call("later", seconds=200)
        self.call("_wipe")  # the library calls this periodically
        self.assertEqual(self.client.call("ZRANGE", "rs:shop:_users", 0, -1), [b"eve", b"ana"])
        self.assertEqual(self.client.call("ZCARD", "rs:SESSIONS"), 2)
