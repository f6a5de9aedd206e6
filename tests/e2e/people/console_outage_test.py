"""The console during an outage, in Chromium: no page looks healthy or empty, and all recover."""

import contextlib
import re
import signal
import socket
import threading
import unittest

from clusters import Node, nodes_of
from console_pages_test import FAKE_REPLIES, PagesCase
from console_test import packed, populate, single_server
from resp import encode

PAGES = {"Support": "The table has 3 users", "Sessions": "of 2 sessions", "Logins": "2 sessions"}
# Records how long after this call the page was first marked as stale.
TIME_STALENESS = """const start = performance.now();
    window.staleAfterMs = undefined;
    const look = () => {
      if (document.querySelector('.stale')) window.staleAfterMs ??= performance.now() - start;
    };
    new MutationObserver(look).observe(document.body, { subtree: true, attributes: true });
    look(); // On a busy machine, a slow answer may just have marked the page."""


class Outage(PagesCase):
    needs_failover = True

    def cluster(self, count, replicas):
        nodes = self.grow(count, replicas)
        populate(nodes[0].insist)
        self.open(nodes[0].port)
        return nodes

    def check_pages_fail_and_recover(self, dead: list[Node]):
        page = self.page
        self.log_in("support")
        for node in dead:
            node.kill()
        page.execute_script("delete sessionStorage.namespace")
        page.refresh()
        for name in PAGES:
            page.click(name)
            page.sees("Unreachable", "main .bad")
            self.assertEqual(page.texts("nav a"), list(PAGES))
            self.assertNotRegex(page.text(), "Enter a namespace|No user|no sessions|No live")
        self.check_looks("unreachable")
        for node in dead:
            node.start()
        for name, shown in reversed(PAGES.items()):
            if name != "Logins":  # That page is still open, and must recover by itself.
                page.click(name)
            page.sees(shown)
            page.until(lambda: page.find_element("name", "ns").get_attribute("value") == "shop",
                       "namespace")
            self.assertNotIn("Unreachable", page.text())

    def visit(self, name, shown):
        self.page.click(name)
        self.page.sees(shown)

    def test_pages_say_that_a_shard_is_unreachable_and_recover(self):
        nodes = self.cluster(3, 0)
        self.check_pages_fail_and_recover(nodes[2:])

    def test_pages_say_that_all_nodes_are_unreachable_and_recover(self):
        self.check_pages_fail_and_recover(self.cluster(3, 0))

    def test_requests_that_wait_for_a_dead_shard_do_not_stall_the_others(self):
        nodes = self.cluster(3, 0)
        self.log_in("support")
        nodes[2].kill()
        # A browser has six connections to a host. Each request waits 5 seconds for the dead shard.
        finished = self.page.execute_async_script("""const done = arguments[0], finished = [];
            import('./store.js').then(async ({ attempt }) => {
              const slow = Array.from({ length: 8 }, () => attempt('SESSION.NAMESPACES')
                .then(reply => finished.push(reply.message.split(' ')[0])));
              await fetch('style.css?again');
              finished.push('file');
              await Promise.all(slow);
              done(finished);
            });""")
        self.assertEqual(finished, ["file", *["PARTIAL"] * 8])

    def test_a_reload_during_an_outage_grants_no_right(self):
        [node] = self.cluster(1, 0)
        page = self.page
        self.log_in("support")
        self.find("1", "Not blocked")
        node.kill()
        for known_tabs in (list(PAGES), []):
            page.refresh()
            page.sees("Unreachable")
            self.assertEqual(page.texts("nav a"), known_tabs)
            self.assertNotIn("Erase user", page.text())
            page.execute_script("delete sessionStorage.rights")
        node.start()
        page.sees("Not blocked")
        page.until(lambda: page.texts("nav a") == list(PAGES), "usual tabs")
        self.assertNotIn("Erase user", page.text())

    def test_cluster_page_counts_the_errors_of_a_dead_shard_and_knows_of_a_lost_quorum(self):
        nodes = self.cluster(3, 0)
        page = self.page
        self.log_in("admin")
        page.click("Cluster")
        page.until(lambda: page.texts(".shards .badge") == ["serving"] * 3, "three shards")
        dead = next(each for shard in range(3) if (each := nodes_of(nodes, shard)[0]) != nodes[0])
        user = next(user for user in range(99) if str(dead.port).encode()
                    in nodes[0].call("CLUSTER", "LOCATE", user).partition(b'"friends"')[0])
        dead.kill()
        self.send_ten_a_second(nodes[0], encode(("SESSION.CREATE", "shop", user)))
        page.until(lambda: (found := re.search(r"Errors ([\d.]+)/s", page.text(".tiles")))
                   and 7 < float(found[1]) < 13, "ten errors a second")
        self.assertCountEqual(page.texts(".shards .badge"), ["serving", "serving", "no primary"])

        next(node for node in nodes[1:] if node is not dead).kill()
        page.until(lambda: sorted(page.texts(".shards .badge"))
                   == ["no primary", "no primary", "no quorum"], "outage of all shards")
        page.sees("serves no requests: it has no quorum")
        self.check_looks("no-quorum")

    def send_ten_a_second(self, node, request):
        """Each request has a connection of its own, as on a site whose workers all wait."""
        ended = threading.Event()

        def send():
            with contextlib.ExitStack() as links:
                while not ended.wait(0.1):
                    links.enter_context(socket.create_connection((node.host, node.port))
                                        ).sendall(request)

        thread = threading.Thread(target=send)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(ended.set)

    def test_live_pages_are_marked_as_stale_when_all_nodes_are_stopped(self):
        nodes = self.cluster(3, 0)
        page = self.page
        self.log_in("admin")
        for name, shown in (("Cluster", "serving"), ("Applications", "Session quota"),
                            ("Access", "Everything that has access")):
            self.visit(name, shown)
            page.until(lambda: not page.texts(".stale"), "current figures")
            page.execute_script(TIME_STALENESS)
            for node in nodes:
                node.server.process.send_signal(signal.SIGSTOP)
                self.addCleanup(node.server.process.send_signal, signal.SIGCONT)
            # Without a timer of its own, the page would wait 15 seconds for the gateway.
            self.assertLess(page.until(lambda: page.execute_script("return staleAfterMs"), "mark"),
                            10_000)
            page.sees("Not up to date")
            self.assertNotRegex(page.text(), "No warnings|serving")
            page.shoot(f"console-stale-{name.lower()}")
            for node in nodes:
                node.server.process.send_signal(signal.SIGCONT)
            page.until(lambda: "Not up to date" not in page.text(), "recovery")

    def test_each_part_of_a_page_reports_its_failed_request_and_retries(self):
        port, call = single_server(self)
        populate(call)
        page = self.open(port)
        self.log_in("admin")
        self.find("1", "Not blocked")
        for command, absent, shown in (
                (("SESSION.LIST", "shop", "1"), "Not logged in", "Firefox on Windows"),
                (("SESSION.ENDED", "shop", "1"), "None recorded", "Kiosk"),
                (("SESSION.BLOCKED", "shop", "USER", "1"), "Not blocked", "Not blocked"),
                (("FRIEND.LIST", "shop", "1"), "Friends", "Bruno"),
                (("USER.GET", "shop", "1"), "Not in the user table", "ana@example.org")):
            with self.subTest(command[0]):
                page.execute_script(FAKE_REPLIES, packed(*command),
                                    [{"error": packed("CLUSTERDOWN No primary")}] * 1000)
                page.click("Find")
                page.sees("Unreachable. This page keeps trying. CLUSTERDOWN")
                self.assertNotIn(absent, page.text())
                page.execute_script("window.fetch = realFetch")
                page.until(lambda: shown in (text := page.text()) and "Unreachable" not in text,
                           shown)


if __name__ == "__main__":
    unittest.main()
