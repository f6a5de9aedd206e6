"""Two applications share a server. Neither learns or changes anything of the other's."""

import unittest

import servers
from on_disk import wait_for
from resp import ReplyError, send_all

INVALIDATE = "__redis__:invalidate"


class Tenants(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(servers.cloakroom("--busy-reply-threshold", 1))
        self.admin = self.connect()
        for name in "shop", "blog":
            self.admin.call("ACL", "SETUSER", name, "on", ">pw", "+@all", "-@dangerous",
                            f"~{name}:*", f"ns:{name}", f"&{name}:*", "&__*")
        self.shop, self.blog = self.connect("shop"), self.connect("blog")

    def connect(self, account=None):
        client = self.server.connect()
        self.addCleanup(client.close)
        if account:
            client.call("AUTH", account, "pw")
        return client

    def assert_refused(self, error, client, *words):
        self.assertRaisesRegex(ReplyError, error, client.call, *words)

    @staticmethod
    def heard(subscriber):
        subscriber.send("PING")
        return [message[-2:] for message in iter(subscriber.read, [b"pong", b""])]

    def test_tracking_invalidations_do_not_reach_other_accounts(self):
        redirect = ("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT")
        self.assert_refused("does not exist", self.blog, *redirect, self.shop.call("CLIENT", "ID"))
        target = self.connect("blog")
        self.blog.call(*redirect, target.call("CLIENT", "ID"))
        target.call("AUTH", "shop", "pw")
        target.call("SUBSCRIBE", INVALIDATE)
        self.blog.call("SET", "blog:1", 1)
        self.blog.call("PUBLISH", INVALIDATE, "blog:1")
        self.assert_refused("NOPERM", self.blog, "PUBLISH", INVALIDATE, "shop:1")
        self.assertEqual(self.heard(target), [])

    def test_pubsub_counts_omit_the_channels_of_other_accounts(self):
        channels = ("__sessions__:shop", "shop:news", "__keyspace@0__:shop:1")
        send_all(self.connect("shop"), [*(("SUBSCRIBE", each) for each in channels),
                                        ("SSUBSCRIBE", "shop:news"), ("PSUBSCRIBE", "shop:*")])
        for client, count in (self.blog, 0), (self.shop, 1), (self.admin, 1):
            self.assertEqual(client.call("PUBSUB", "NUMSUB", *channels)[1::2], [count] * 3)
            self.assertEqual(client.call("PUBSUB", "SHARDNUMSUB", "shop:news")[1], count)
            self.assertEqual(client.call("PUBSUB", "NUMPAT"), count)
            self.assertEqual(len(client.call("PUBSUB", "CHANNELS")), 3 * count)

    def test_keyspace_notifications_omit_the_keys_and_sessions_of_other_accounts(self):
        self.admin.call("CONFIG", "SET", "notify-keyspace-events", "KEA")
        self.admin.call("ACL", "SETUSER", "monitor", "on", ">pw", "+psubscribe", "+ping", "&*")
        listeners = [self.connect(name) for name in ("shop", "blog", "monitor")]
        for listener in listeners:
            listener.call("PSUBSCRIBE", "__*")
        self.shop.call("SET", "shop:1", 1)
        self.shop.call("SESSION.ANON", "shop")
        for forged in (("__keyevent@0__:expired", "shop:1"), ("__keyspace@0__:shop:1", "del"),
                       ("__keyevent@0__:session.destroy", "shop:AAAAAAAAAAAAAAAA")):
            self.assert_refused("NOPERM", self.blog, "PUBLISH", *forged)
        self.assertEqual([len(self.heard(each)) for each in listeners], [4, 0, 4])

    def test_script_flush_and_kill_cannot_affect_other_accounts(self):
        sha = self.shop.call("SCRIPT", "LOAD", "while true do end")
        self.assert_refused("NOPERM", self.blog, "SCRIPT", "FLUSH")
        killer = self.connect("shop")
        self.shop.send("EVALSHA", sha, 0)
        wait_for(lambda: self.blog.raw("PING").startswith(b"-BUSY"))
        self.assert_refused("NOPERM", self.blog, "SCRIPT", "KILL")
        killer.call("SCRIPT", "KILL")
        self.assertIn("killed", str(self.shop.read()))
        self.admin.call("SCRIPT", "FLUSH")

    def test_lua_library_state_is_separate_for_each_account(self):
        probe = ("EVAL", "return {cjson.encode(1234.5), math.random(1e9)}", 0)
        first = self.admin.call(*probe)
        self.blog.call("EVAL", "cjson.encode_number_precision(1) math.randomseed(7)", 0)
        self.assertEqual(self.shop.call(*probe), first)
        self.assertEqual(self.blog.call(*probe)[0], b"1e+03")
        self.assertNotEqual(self.shop.call(*probe), first)

    def test_randomkey_finds_the_only_permitted_key_among_many(self):
        self.admin.call("EVAL", "for i = 1, 50000 do redis.call('SET', 'shop:' .. i, 1) end", 0)
        self.assertIsNone(self.blog.call("RANDOMKEY"))
        self.blog.call("SET", "blog:1", 1)
        self.assertEqual(send_all(self.blog, [("RANDOMKEY",)] * 5), [b"blog:1"] * 5)
        self.assertEqual(self.blog.call("EVAL", "return redis.call('RANDOMKEY')", 0), b"blog:1")


if __name__ == "__main__":
    unittest.main()
