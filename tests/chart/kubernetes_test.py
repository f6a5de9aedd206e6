#!/usr/bin/env python3
"""The chart on a real API server, with real helm and controllers. The pods run as processes, and a
visitor uses sessions all the time."""

import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import ssl
import subprocess
import tempfile
import threading
import traceback
import unittest

import servers
from certificates import Authority
from control_plane import CHART, ControlPlane, need
from isolation import isolate
from kubelet import MACHINES, Kubelet, Pod
from on_disk import wait_for
from pod_network import DOMAIN, ip
from resp import Connection

WAIT_S = 240
RELEASED = "998edde0"
api = kubelet = None  # all tests share them


class Together(unittest.TestSuite):
    """Starts Kubernetes, and runs all tests at once, because they mostly wait."""

    def run(self, result: unittest.TestResult, debug: bool = False) -> unittest.TestResult:
        global api, kubelet
        ip("link set lo up")
        with tempfile.TemporaryDirectory() as folder, ControlPlane(pathlib.Path(folder)) as api:
            api.start()
            kubelet = Kubelet(api, api.folder)
            kubelet.start()
            api.callback(kubelet.stop)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                list(pool.map(lambda case: case(result), self))
        return result


def load_tests(loader, tests, pattern) -> unittest.TestSuite:
    return Together(case for suite in tests for case in suite)


class Visitor(threading.Thread):
    """Logs in and reads old sessions, each time at another pod behind the Service. Only a broken
    connection and an uncertain reply are excused: any other error is a complaint."""

    def __init__(self, case: "ReleaseCase") -> None:
        super().__init__(daemon=True)
        self.case = case
        self.ends = threading.Event()
        self.complaints: list[str] = []
        self.tokens: list[bytes] = []
        self.visits = 0
        with contextlib.closing(case.connect()) as client:
            for _ in range(300):
                self.log_in(client)

    def log_in(self, client: Connection) -> None:
        self.tokens.append(client.call("SESSION.CREATE", "web", f"user{len(self.tokens)}")[1])

    def lost(self, client: Connection, numbers: range | list[int]) -> list[int]:
        return [number for number in numbers if b"user%d" % number not in
                (client.call("SESSION.GET", self.tokens[number]) or [])]

    def run(self) -> None:
        draw = random.Random(1)
        while not self.ends.wait(0.1):
            try:
                with contextlib.closing(self.case.connect()) as client:
                    if lost := self.lost(client, draw.sample(range(len(self.tokens)), 10)):
                        self.complaints.append(f"the sessions {lost} are lost")
                    self.log_in(client)
                    self.visits += 1
            except (ConnectionError, EOFError, ssl.SSLEOFError):
                continue
            except Exception as error:
                if not str(error).startswith("UNCERTAIN"):
                    self.complaints.append(traceback.format_exc())


class ReleaseCase(unittest.TestCase):
    """A namespace that admits only restricted pods, for a cluster called cloakroom."""
    numbers = itertools.count()

    def setUp(self) -> None:
        self.namespace = f"shop{next(self.numbers)}"
        self.tls: ssl.SSLContext | None = None
        self.cli = ["cloakroom-cli"]
        self.turns = itertools.count()
        api.ask("POST", "/api/v1/namespaces", {"metadata": {
            "name": self.namespace,
            "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.addCleanup(self.kubectl, "delete", "statefulsets,jobs", "--all", "--wait=false")

    def logs(self) -> str:
        return "".join([*kubelet.faults, *(
            f"\n--- {pod.name}\n" + "\n".join(pod.log().splitlines()[-12:])
            for pod in kubelet.of(self.namespace)[-14:])])

    def must(self, done: subprocess.CompletedProcess) -> str:
        if done.returncode != 0:
            self.fail(f"{done.args}: {done.stdout}{self.logs()}")
        return done.stdout

    def until(self, condition) -> None:
        try:
            wait_for(condition, WAIT_S)
        except AssertionError:
            self.fail("waited in vain" + self.logs())

    def kubectl(self, *words: object, given: str = "") -> str:
        return self.must(api.run("kubectl", "-n", self.namespace, *words, given=given))

    def get(self, kind: str, name: str = "cloakroom") -> dict:
        return json.loads(self.kubectl("get", kind, name, "-o", "json"))

    def try_helm(self, verb: str, *words: str) -> subprocess.CompletedProcess:
        chart = {"install": [CHART], "upgrade": [CHART, "--reuse-values"]}.get(verb, [])
        return api.run("helm", "-n", self.namespace, verb, "cloakroom", *chart,
                       f"--timeout={WAIT_S}s", *words)

    def helm(self, verb: str, *words: str) -> str:
        return self.must(self.try_helm(verb, *words))

    def secret(self, key: str, name: str = "cloakroom") -> str:
        return base64.b64decode(self.get("secret", name)["data"][key]).decode()

    def servers(self) -> list[Pod]:
        """The pods of the StatefulSet that there have been."""
        return [pod for pod in kubelet.of(self.namespace) if "hostname" in pod.spec]

    def running(self) -> dict[str, Pod]:
        return {pod.name: pod for pod in self.servers() if pod.is_alive()}

    def connect(self, name: str = "cloakroom-clients", port: int = 6379) -> Connection:
        """Connects as a client of another namespace does, by a full name."""
        name = name if name.endswith(DOMAIN) else f"{name}.{self.namespace}.{DOMAIN}"
        addresses = kubelet.network.resolve(name)
        self.assertTrue(addresses, f"{name} leads nowhere")
        address = addresses[next(self.turns) % len(addresses)]
        try:
            client = Connection(port, address, timeout=20)
        except OSError as error:  # a pod without a preStop hook is gone before the Service knows
            if any(pod.address == address and pod.deleted.is_set() for pod in self.servers()):
                raise ConnectionError(f"{address} is gone") from error
            raise
        try:
            if self.tls:
                client.socket = self.tls.wrap_socket(client.socket, server_hostname=name)
            client.call("AUTH", self.password)
        except BaseException:
            client.close()
            raise
        return client

    def status(self) -> dict:
        return json.loads(self.must(self.running()["cloakroom-0"].execute(
            *self.cli, "cluster", "status", "--json")))

    def await_pods(self, pods: int) -> None:
        self.until(lambda: len(self.running()) == pods == len(kubelet.network.resolve(
            f"cloakroom-clients.{self.namespace}.{DOMAIN}")))

    def visit(self, pods: int) -> None:
        self.await_pods(pods)
        self.password = self.secret("password")
        self.visitor = Visitor(self)
        self.visitor.start()
        self.addCleanup(self.visitor.join)
        self.addCleanup(self.visitor.ends.set)

    def assert_cluster(self, shards: int, pods: int) -> None:
        """The cluster has this size at once, and all sessions when its pods are ready."""
        status = self.status()
        self.assertEqual((len(status["shards"]), len(status["nodes"]), status["slots_to_move"]),
                         (shards, pods, 0), status)
        self.assertEqual(min(shard["slots"] for shard in status["shards"]), 16384 // shards)
        self.await_pods(pods)
        try:
            self.until(lambda: not self.status()["warnings"])
        except AssertionError as error:
            error.add_note(str(self.status()))
            raise
        visits = self.visitor.visits
        self.until(lambda: self.visitor.visits > visits or self.visitor.complaints)
        self.assertEqual(self.visitor.complaints, [])
        with contextlib.closing(self.connect()) as client:
            self.assertEqual(self.visitor.lost(client, range(len(self.visitor.tokens))), [])
        for name in self.running():
            with contextlib.closing(self.connect(f"{name}.cloakroom")) as client:
                self.assertIn(b"role:master", client.call("INFO", "replication"))
        self.assertEqual((kubelet.faults, self.secret("password")), ([], self.password))

    @contextlib.contextmanager
    def one_pod_at_a_time(self, pods: int):
        """All pods are replaced within this, and never two of them are missing."""
        before, fewest, ends = set(self.running().values()), [pods], threading.Event()

        def count() -> None:
            while not ends.wait(0.05):
                fewest[0] = min(fewest[0], sum(
                    pod.is_ready and not pod.deleted.is_set() for pod in self.servers()))
        threading.Thread(target=count, daemon=True).start()
        try:
            yield
        finally:
            ends.set()
        self.assertEqual((fewest[0], before & set(self.running().values())), (pods - 1, set()))


class Chart(ReleaseCase):
    def limit_moves(self, rate: str) -> None:
        for pod in self.running().values():
            self.must(pod.execute("cloakroom-cli", "CONFIG", "SET", "migration-bandwidth", rate))

    def test_chart_installs_scales_up_and_down_and_reuses_old_volumes(self) -> None:
        notes = self.helm("install", "--set=maxmemory=32mb,drainSeconds=1,zones.enabled=true")
        self.assertEqual(len(self.status()["shards"]), 2)
        self.assertIn(f"cloakroom-clients.{self.namespace}.{DOMAIN}", notes)
        self.visit(4)
        self.assert_cluster(2, 4)
        first, secret = self.running(), self.secret("cluster")
        self.until(lambda: self.get("pdb")["status"]["disruptionsAllowed"] == 1)

        self.assertNotIn("immutable", self.get("secret"))

        self.helm("upgrade", "--set=shards=3")
        self.assert_cluster(3, 6)

        def are_apart() -> bool:
            places = {(node["shard"], node["zone"]) for node in self.status()["nodes"]}
            return len(places) == 6 and {zone for _, zone in places} == set(MACHINES.values())
        self.until(are_apart)

        # 45 MB fit into three shards, but not into one.
        ballast = [f"ballast:{number}" for number in range(900)]
        with contextlib.closing(self.connect()) as client:
            for key in ballast:
                client.call("SET", key, os.urandom(50_000))
        refused = self.try_helm("upgrade", "--set=shards=1")
        self.assertIn("pre-upgrade hooks failed", refused.stdout)
        self.assertIn("maxmemory", kubelet.of(self.namespace, "cloakroom-shrink")[-1].log())
        self.assertEqual(self.get("statefulset")["spec"]["replicas"], 6)
        self.assert_cluster(3, 6)
        with contextlib.closing(self.connect()) as client:
            self.assertEqual(client.call("DEL", *ballast[100:]), 800)

        # helm gives up on a slow shrink, and the user on the smaller size.
        self.limit_moves("1kb")
        self.assertIn("pre-upgrade hooks failed",
                      self.try_helm("upgrade", "--set=shards=2", "--timeout=3s").stdout)
        self.until(lambda: any(shard["leaves"] for shard in self.status()["shards"]))
        given_up = kubelet.of(self.namespace, "cloakroom-shrink")[-1]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            back = pool.submit(self.helm, "upgrade", "--set=shards=3")
            self.until(lambda: not any(shard["leaves"] for shard in self.status()["shards"]))
            self.limit_moves("0")
            back.result()
        self.assertTrue(given_up.deleted.is_set())
        self.assert_cluster(3, 6)

        refused = self.try_helm("upgrade", "--set=shards=1,persistence.size=20Gi")
        self.assertIn('persistence cannot change from "10Gi" to "20Gi"', refused.stdout)

        self.helm("upgrade", "--set=shards=1")
        self.assert_cluster(1, 3)
        self.assertTrue(self.get("pvc", "data-cloakroom-5"))
        self.helm("upgrade", "--set=shards=2,replicas=2")
        self.assert_cluster(2, 6)
        self.helm("rollback", "1")
        self.assert_cluster(2, 4)

        for name in ("cloakroom-0", "cloakroom-1", "cloakroom-2"):
            self.assertIs(self.running()[name], first[name], "a change of size restarts no pod")
        self.assertEqual([pod.name for pod in self.servers() if pod.restarts], [])
        self.assertEqual(self.secret("cluster"), secret)

    def test_tls_cluster_without_volumes_survives_a_rolling_restart(self) -> None:
        notes = self.helm("install", "--wait",
                          "--set=tls.enabled=true,persistence.enabled=false,drainSeconds=1")
        self.cli = re.findall(r"-- (cloakroom-cli.*) cluster status", notes)[0].split()
        self.tls = ssl.create_default_context(cadata=self.secret("ca.crt", "cloakroom-tls"))
        self.visit(4)
        self.assert_cluster(2, 4)
        with self.assertRaises((EOFError, ConnectionError)), contextlib.closing(
                Connection(6379, self.running()["cloakroom-0"].address)) as clear:
            clear.call("PING")

        with self.one_pod_at_a_time(4):
            self.helm("upgrade", "--wait", "--set=config.maxclients=1000,config.save=7200 1")
        self.assert_cluster(2, 4)

        # A client of Redis Cluster is sent to names that its certificate check accepts.
        with contextlib.closing(self.connect(port=7379)) as client:
            self.assertEqual(client.call("CONFIG", "GET", "save"), [b"save", b"7200 1"])
            places = {(span[2][0].decode(), span[2][1]) for span in client.call("CLUSTER", "SLOTS")}
        self.assertEqual(len(places), 2)
        for name, port in places:
            self.assertTrue(name.endswith(DOMAIN), name)
            self.connect(name, port).close()

        self.helm("upgrade", "--set=shards=1")
        self.assert_cluster(1, 3)

    def test_chart_uses_existing_secrets_and_keeps_data_after_a_reinstall(self) -> None:
        authority = Authority(kubelet.folder / self.namespace)
        days = 20  # the cluster warns of a certificate that expires within a week
        own = authority.sign("store", f"DNS:cloakroom-clients.{self.namespace}.{DOMAIN},"
                                      f"DNS:*.cloakroom.{self.namespace}.{DOMAIN}", days)
        self.kubectl("create", "secret", "generic", "certificate",
                     f"--from-file=tls.crt={own.cert}", f"--from-file=tls.key={own.key}",
                     f"--from-file=ca.crt={authority.cert}")
        self.kubectl("create", "secret", "generic", "cloakroom",
                     "--from-literal=password=a \"b' $(c)", "--from-literal=cluster=" + "s" * 40)
        values = ("--set=shards=1,existingSecret=cloakroom,drainSeconds=0,tls.enabled=true,"
                  "tls.existingSecret=certificate,tls.authClients=true")
        notes = self.helm("install", values)
        self.cli = re.findall(r"-- (cloakroom-cli.*) cluster status", notes)[0].split()
        self.tls = authority.context(authority.sign("client", days=days))
        self.visit(3)
        self.assert_cluster(1, 3)
        self.assertNotEqual(self.running()["cloakroom-0"].execute(
            "cloakroom-cli", "--tls", "--cacert", "/tls/ca.crt", "PING").returncode, 0)

        self.visitor.ends.set()
        self.visitor.join()
        self.helm("uninstall")
        self.until(lambda: not self.running())
        self.helm("install", values)
        self.await_pods(3)
        with contextlib.closing(self.connect()) as client:
            self.assertEqual(self.visitor.lost(client, range(len(self.visitor.tokens))), [])

    def change_secret(self, name: str, key: str, value: str) -> None:
        self.kubectl("patch", "secret", name, "-p", json.dumps({"stringData": {key: value}}))

    def test_password_change_restarts_the_pods_one_by_one(self) -> None:
        self.helm("install", "--set=shards=1,drainSeconds=0,podSecurityContext.runAsUser=12345,"
                             "podSecurityContext.runAsGroup=12345,podSecurityContext.fsGroup=12345")
        self.visit(3)
        self.visitor.ends.set()
        self.visitor.join()
        self.password = "another"
        self.change_secret("cloakroom", "password", self.password)
        with self.one_pod_at_a_time(3):
            self.helm("upgrade", "--wait")
        self.await_pods(3)
        for name in self.running():
            with contextlib.closing(self.connect(f"{name}.cloakroom")) as client:
                self.assertEqual(self.visitor.lost(client, range(len(self.visitor.tokens))), [])

    def test_secret_change_restarts_pods_only_if_they_use_the_changed_key(self) -> None:
        def changes(*words: str) -> bool:
            before = self.get("statefulset")["spec"]["template"]
            self.helm("upgrade", "--no-hooks", *words)
            return self.get("statefulset")["spec"]["template"] != before

        # The namespace rejects such pods, so none runs with the nonsense below.
        self.helm("install", "--no-hooks",
                  "--set=tls.enabled=true,podSecurityContext.runAsNonRoot=false")
        for values in ("shards=3", "existingSecret=cloakroom,tls.existingSecret=cloakroom-tls"):
            self.assertFalse(changes("--set", values))
            for name, key in (("cloakroom", "password"), ("cloakroom", "cluster"),
                              ("cloakroom-tls", "tls.crt"), ("cloakroom", "unrelated")):
                self.change_secret(name, key, values)
                self.assertEqual(changes(), key != "unrelated", (values, key))

    def test_pod_monitor_and_prometheus_rules_are_accepted_by_the_api_server(self) -> None:
        for kind in ("PodMonitor", "PrometheusRule"):
            plural, group = kind.lower() + "s", "monitoring.coreos.com"
            api.ask("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
                "metadata": {"name": f"{plural}.{group}"},
                "spec": {"group": group, "scope": "Namespaced",
                         "names": {"kind": kind, "plural": plural},
                         "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                             "openAPIV3Schema": {"type": "object",
                                                 "x-kubernetes-preserve-unknown-fields": True}}}]}})
        self.kubectl("wait", "--for=condition=Established", "crd", "--all")
        self.helm("install", "--no-hooks", "--set=shards=1,drainSeconds=0,monitoring.rules=true,"
                                           "monitoring.podMonitor=true,monitoring.labels.team=web")
        rules = self.get("prometheusrule")
        self.assertEqual([rule["alert"] for rule in rules["spec"]["groups"][0]["rules"]],
                         re.findall(r"alert: (\w+)", (CHART / "alerts.yml").read_text("utf-8")))
        self.assertEqual(rules["metadata"]["labels"]["team"], "web")
        self.await_pods(3)
        monitor = self.get("podmonitor")["spec"]
        for pod in self.running().values():
            self.assertLessEqual(monitor["selector"]["matchLabels"].items(),
                                 pod.meta["labels"].items())
            self.assertTrue(pod.passes({"timeoutSeconds": 20, "httpGet": {
                "port": monitor["podMetricsEndpoints"][0]["port"], "path": "/metrics"}}))


class WithoutHelm(ReleaseCase):
    def render(self, values: str) -> list[str]:
        return self.must(api.run("helm", "template", "cloakroom", CHART, "-n", self.namespace,
                                 "--kube-version=1.35.0", f"--set={values}")).split("\n---\n")

    def run_job(self, text: str) -> None:
        name = self.kubectl("create", "-f", "-", "-o", "name", given=text).strip()
        self.kubectl("wait", "--for=condition=Complete", name, f"--timeout={WAIT_S}s")
        self.kubectl("delete", name)

    def sync(self, objects: list[str]) -> None:
        """Applies them in the phases of Argo CD, which treats an installation as an upgrade."""
        self.run_job(*(each for each in objects if "hook: pre-upgrade" in each))
        self.kubectl("apply", "-f", "-",
                     given="\n---\n".join(each for each in objects if "helm.sh/hook" not in each))
        self.run_job(*(each for each in objects if "hook: post-install" in each))

    def test_helm_template_output_installs_scales_down_and_keeps_secrets(self) -> None:
        values = "tls.enabled=true,drainSeconds=1"
        self.sync(self.render(values))
        self.cli += ["--tls", "--cacert", "/tls/ca.crt"]
        self.tls = ssl.create_default_context(cadata=self.secret("ca.crt", "cloakroom-tls"))
        self.visit(4)
        self.assert_cluster(2, 4)
        for secret in (each for each in self.render(values) if "kind: Secret" in each):
            self.assertIn("immutable", api.run("kubectl", "-n", self.namespace, "apply", "-f", "-",
                                               given=secret).stdout)
        self.sync(self.render(
            f"{values},shards=1,existingSecret=cloakroom,tls.existingSecret=cloakroom-tls"))
        self.assert_cluster(1, 3)

    def test_cron_job_backup_restores_a_lost_cluster(self) -> None:
        objects = self.render("shards=1,drainSeconds=0,backup.enabled=true,tls.enabled=true,"
                              "persistence.enabled=false")
        self.sync(objects)
        self.kubectl("wait", "--for=condition=Complete", "job", "--all", f"--timeout={WAIT_S}s")
        self.tls = ssl.create_default_context(cadata=self.secret("ca.crt", "cloakroom-tls"))
        self.await_pods(3)
        self.password = self.secret("password")
        visitor = Visitor(self)
        job = json.loads(self.kubectl("create", "job", "once", "--from=cronjob/cloakroom-backup",
                                      "--dry-run=client", "-o", "json"))
        self.run_job(json.dumps(job))

        self.kubectl("delete", "statefulset", "cloakroom")
        self.until(lambda: not self.running())
        self.sync(objects)
        self.await_pods(3)
        job["spec"]["template"]["spec"]["containers"][0]["args"] = ["restore", "/backups"]
        self.run_job(json.dumps(job))
        with contextlib.closing(self.connect()) as client:
            self.assertEqual(visitor.lost(client, range(len(visitor.tokens))), [])

    def test_released_manifest_can_be_upgraded_and_then_adopted_by_helm(self) -> None:
        released = subprocess.run(["git", "-C", servers.ROOT, "show",
                                   f"{RELEASED}:docker/kubernetes.yaml"],
                                  capture_output=True, text=True, check=False)
        if released.returncode != 0:
            self.skipTest(released.stderr)
        self.kubectl("create", "secret", "generic", "cloakroom", "--from-literal=password=secret",
                     "--from-literal=cluster=" + "s" * 40)
        self.kubectl("apply", "-f", "-", given=released.stdout)
        self.until(lambda: len([pod for pod in self.servers() if pod.address]) == 4)
        self.until(lambda: self.running()["cloakroom-0"].execute(
            "cloakroom-cli", "cluster", "create").returncode == 0)
        self.visit(4)

        with self.one_pod_at_a_time(4):
            self.kubectl("apply", "-f", CHART.parent / "kubernetes.yaml")
            self.kubectl("rollout", "status", "statefulset/cloakroom", f"--timeout={WAIT_S}s")
        self.kubectl("wait", "--for=condition=Complete", "job", "--all", f"--timeout={WAIT_S}s")
        self.assert_cluster(2, 4)

        pods = self.running()
        self.helm("install", "--take-ownership", "--force-conflicts",
                  "--set=existingSecret=cloakroom")
        self.assert_cluster(2, 4)
        self.helm("upgrade", "--set=shards=3", "--force-conflicts")
        self.assert_cluster(3, 6)
        self.assertLess(pods.items(), self.running().items())


if __name__ == "__main__":
    need("helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager", "ip", "nsenter")
    isolate("--net", "--mount-proc", "--pid", "--kill-child")  # no process outlives this one
    unittest.main()
