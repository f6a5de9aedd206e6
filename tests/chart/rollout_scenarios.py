"""Upgrades and restarts, during which no client of a running pod may see an error."""

import contextlib
import os
import pathlib
import random
import re
import ssl
import time

import images
import kube
from kube import until
from release import ReleaseCase
from resp import Connection


class FromRelease(ReleaseCase):
    def test_last_release_is_upgraded_with_its_own_values(self) -> None:
        build = pathlib.Path(os.environ.get("CLOAKROOM_OLD_BUILD", "none"))
        if not (build / "cloakroom-cli").exists():
            self.skipTest("CLOAKROOM_OLD_BUILD lacks the programs of the last release")
        images.add_cloakroom("released", build)
        self.install(chart=os.environ["CLOAKROOM_OLD_CHART"], image={"tag": "released"},
                     backup={"enabled": True})
        self.start_visitors(4)
        self.upgrade("--wait")  # The new chart alone restarts the pods only if it has changed them.
        self.await_rollout()
        self.assert_cluster(2, 4)
        with self.rollout():
            self.upgrade("--wait", image={"tag": "latest"})
        self.assert_cluster(2, 4)

        pods = self.uids()
        self.upgrade("--wait")
        self.assertEqual(self.uids(), pods, "unchanged values restart no pod")
        self.assert_cluster(2, 4)


class Cached(ReleaseCase):
    # For 30 seconds, DNS keeps saying that a replaced pod has its old address, or none.
    def test_restart_causes_no_errors(self) -> None:
        self.install()
        self.start_visitors(4)
        with self.rollout():
            self.kubectl("rollout", "restart", "statefulset/cloakroom")
        self.assert_cluster(2, 4)


class Uncached(Cached):
    """cluster.sh turns the DNS cache off for this namespace."""


class WithoutVolumes(ReleaseCase):
    def test_tls_cluster_keeps_its_sessions_in_a_rollout(self) -> None:
        notes = self.install("--wait", tls={"enabled": True}, persistence={"enabled": False})
        command = re.findall(r"exec (cloakroom-0 -- cloakroom-cli.* cluster status)", notes)[0]
        self.assertIn("primary", self.kubectl("exec", *command.split()))
        self.tls = ssl.create_default_context(cadata=self.secret("ca.crt", "cloakroom-tls"))
        self.start_visitors(4)
        with self.assertRaises((EOFError, ConnectionError)), contextlib.closing(
                Connection(6379, self.pods()["cloakroom-0"]["status"]["podIP"])) as clear:
            clear.call("PING")

        with self.rollout():
            self.upgrade("--wait", config={"save": "7200 1"})
        self.assert_cluster(2, 4)

        # A cluster-aware client is sent to names that its certificate check accepts.
        with contextlib.closing(self.connect(port=7379)) as client:
            self.assertEqual(client.call("CONFIG", "GET", "save"), [b"save", b"7200 1"])
            places = {(span[2][0].decode(), span[2][1]) for span in client.call("CLUSTER", "SLOTS")}
        self.assertEqual(len(places), 2)
        for name, port in places:
            Connection(port, name, tls=self.tls).close()


class OnlyCopy(ReleaseCase):
    # An unreachable pod stands in for a slow resync, because the test decides when that ends.
    def test_eviction_and_upgrade_wait_while_a_replica_is_out_of_sync(self) -> None:
        self.install()
        self.start_visitors(4)
        nodes, before = self.nodes(), self.uids()
        shard = nodes.pop("cloakroom-3")["shard"]  # a rollout begins with this pod
        other, = (name for name, node in nodes.items() if node["shard"] == shard)
        pod = self.pods()[other]
        route = ("blackhole", pod["status"]["podIP"])
        with self.visitors.outage():
            kube.machine("run", pod["spec"]["nodeName"], "ip", "route", "add", *route)
            try:
                until(lambda: self.get("pdb")["status"]["currentHealthy"] == 3, "a pod is unready")
                status, answer = kube.ask("POST", f"{self.api}/pods/cloakroom-3/eviction", {
                    "apiVersion": "policy/v1", "kind": "Eviction",
                    "metadata": {"name": "cloakroom-3"}})
                self.assertEqual(status, 429, answer)
                self.assertIn("cloakroom-ready", self.refused_upgrade(
                    "--timeout=15s", podAnnotations={"restart": "1"}))
                self.assertEqual(self.uids(), before)
            finally:
                kube.machine("run", pod["spec"]["nodeName"], "ip", "route", "delete", *route)
            self.await_job("cloakroom-ready")
        self.assert_cluster(2, 4)


class SlowResync(ReleaseCase):
    # The replica's machine stalls each new connection before it has carried one large value. The
    # replica therefore stays reachable, but cannot catch up until the test allows it.
    def test_terminating_primary_serves_until_its_replica_has_caught_up(self) -> None:
        self.install()
        self.start_visitors(4)
        first = "cloakroom-3"  # a rollout begins with this pod
        if self.nodes()[first]["role"] != "primary":
            self.call("CLUSTER", "FAILOVER", pod=first)
            until(lambda: self.nodes()[first]["role"] == "primary", "the pod is a primary")
        nodes = self.nodes()
        other, = (name for name, node in nodes.items()
                  if name != first and node["shard"] == nodes[first]["shard"])
        pods = self.pods()
        rule = ("FORWARD", "-d", pods[other]["status"]["podIP"], "-j", "DROP", "-m", "connbytes",
                "--connbytes=500000:", "--connbytes-dir=both", "--connbytes-mode=bytes")
        keys, value = [f"key{number}" for number in range(16)], random.Random(1).randbytes(1 << 20)
        with self.visitors.outage(), contextlib.closing(self.connect(first)) as client:
            kube.machine("run", pods[other]["spec"]["nodeName"], "iptables", "-I", *rule)
            try:
                client.call("CLIENT", "KILL", "TYPE", "replica")
                for key in keys:
                    client.call("SET", key, value)
                until(lambda: not self.nodes()[other]["in_step"], "the replica is out of sync")
                self.kubectl("rollout", "restart", "statefulset/cloakroom")
                until(lambda: first not in self.pods(), "the primary is terminating")
                ends = time.monotonic() + 60  # twice the default grace period of Kubernetes
                until(lambda: client.call("EXISTS", *keys) and time.monotonic() > ends,
                      "it has served for a minute")
            finally:
                kube.machine("run", pods[other]["spec"]["nodeName"], "iptables", "-D", *rule)
            until(lambda: self.nodes()[other]["role"] == "primary", "the replica has taken over")
        self.await_rollout()
        self.assertEqual(self.call("EXISTS", *keys), len(keys))
        self.assert_cluster(2, 4)
