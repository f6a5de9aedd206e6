"""A cluster of the last release is upgraded node by node, while old and new workers of each
application serve the same browsers. The proxy switches nodes, so the workers never reconnect.
CLOAKROOM_OLD_BUILD names the folder with that release's server."""

import concurrent.futures
import contextlib
import os
import random
import threading
import unittest

import released
from apps import HERE, NAMESPACE, Browser
from clusters import Node, ShardsCase, is_level
from on_disk import wait_for

OLD_BUILD = os.environ.get("CLOAKROOM_OLD_BUILD", "")
STORES = [*((name, "managed") for name in released.APPLICATIONS),
          *((name, "drop-in") for name in ("express", "php", "spring"))]
OPTIONS = ("--cluster-replicas", "1", "--maxmemory", "1gb", "--audit-log", "audit.log")
# The application's account, as the production guide of that release sets it up.
RULES = ("+@session +@id +@user +@friend +@connection +@transaction +cluster|slots +cluster|shards "
         f"+cluster|nodes +cluster|info +subscribe +unsubscribe -@dangerous ns:{NAMESPACE}")


class Traffic:
    """The visitors of one application. Each request goes to a random worker."""

    def __init__(self, name, workers):
        self.name, self.workers, self.rounds = name, workers, 0
        self.random = random.Random(name)
        self.regular = Browser(workers[0])  # stays logged in throughout the upgrade
        self.regular.get("/login", user=name)
        self.stolen = []  # cookies of sessions that have ended

    def visit(self, browser, path, **query):
        browser.app = self.random.choice(self.workers)
        browser.get(path, **query)

    def expect(self, browser, user, cart):
        seen = [browser.copy(worker).sees("cart") for worker in self.workers]
        assert seen == [(user, cart)] * 2, f"{self.name}: expected {user, cart}, but got {seen}"

    def run_round(self, port):
        for worker in self.workers:
            worker.tap.store_port = port
        self.expect(self.regular, self.name, str(self.rounds) if self.rounds else None)
        self.visit(self.regular, "/set", key="cart", value=self.rounds + 1)
        user, browser = f"{self.name}{self.rounds}", Browser(self.workers[0])
        self.visit(browser, "/set", key="cart", value="3")
        self.visit(browser, "/login", user=user)
        self.visit(browser, "/renew")
        self.expect(browser, user, "3")
        self.stolen.append(browser.copy())
        self.visit(browser, self.random.choice(("/logout", "/end-all")))
        self.expect(self.stolen[-1], None, None)
        self.rounds += 1


@unittest.skipUnless(OLD_BUILD, "needs the server of the last release in CLOAKROOM_OLD_BUILD")
class RollingUpgrade(ShardsCase):
    def start_old_cluster(self):
        nodes = [Node() for _ in range(4)]
        for node in nodes:
            node.binary = f"{OLD_BUILD}/cloakroom-server"
            self.addCleanup(self.end, node)
        nodes[0].start(*OPTIONS)
        self.create_cluster(nodes[0])
        nodes[0].insist("ACL", "SETUSER", "shop", "on", ">secret", *RULES.split())
        nodes[0].insist("ACL", "SETUSER", "shop", "+session.read", "+session.update")
        nodes[0].insist("SESSION.POLICY", NAMESPACE, "SET", "history", "90d", "history-max", 100)
        self.add(nodes[0], nodes[1:], *OPTIONS)
        wait_for(lambda: all(is_level(node, 2) for node in nodes), 120)
        return nodes

    def start_site(self, name, kind):
        workers = self.enterContext(released.old_and_new_workers(
            HERE / name, self.port, kind=kind, timeout_ms=30_000, account=("shop", "secret")))
        return Traffic(name + kind.replace("-", ""), workers)

    @contextlib.contextmanager
    def load(self, sites):
        """Yields a function that waits until each site has begun and finished another round."""
        def run(site):
            while not is_over.is_set():
                site.run_round(self.port)

        def await_round():
            for site, thread, goal in zip(sites, threads, [site.rounds + 2 for site in sites]):
                wait_for(lambda: thread.result() if thread.done() else site.rounds >= goal, 600)

        is_over = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(sites)) as pool:
            threads = [pool.submit(run, site) for site in sites]
            try:
                yield await_round
            finally:
                is_over.set()
        for thread in threads:
            thread.result()

    def test_upgrade_fails_no_request_and_keeps_all_logins_and_logouts(self):
        nodes = self.start_old_cluster()
        self.port = nodes[3].port
        sites = [self.start_site(*store) for store in STORES]
        with self.load(sites) as await_round:
            # As with a load balancer, the workers leave a node before it restarts. They alternate
            # between old and upgraded nodes.
            for node, entry in zip(nodes, (3, 0, 3, 0)):
                self.port = nodes[entry].port
                await_round()
                self.assertEqual(node.server.stop(), 0)
                node.binary = None
                node.start(*OPTIONS)
                wait_for(lambda: all(is_level(each, 2) for each in nodes), 120)
                self.assertNotIn(OLD_BUILD, node.info("executable"))
            await_round()
        for site in sites:
            for browser in site.stolen:
                site.expect(browser, None, None)
        print(f"{sum(site.rounds for site in sites)} logins and logouts in {len(sites)} stores")


if __name__ == "__main__":
    unittest.main()
