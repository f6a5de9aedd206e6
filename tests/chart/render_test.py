#!/usr/bin/env python3
"""What helm makes of the chart without a Kubernetes."""

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from certificates import Authority
from kube import CHART, need

EVERYTHING = ("--set=tls.enabled=true,tls.existingSecret=own,tls.authClients=true,"
              "zones.enabled=true,monitoring.podMonitor=true,monitoring.rules=true,"
              "persistence.storageClass=fast,image.tag=v1,imagePullSecrets[0].name=registry,"
              "nodeSelector.disk=ssd,tolerations[0].operator=Exists,priorityClassName=high,"
              "podLabels.team=web,podAnnotations.note=x,config.appendonly=false,"
              "backup.enabled=true,backup.sidecar.image=rclone,restore.enabled=true,"
              "witness.enabled=true,networkPolicy.enabled=true,serviceAccount.create=true,"
              "service.type=LoadBalancer,commonLabels.owner=shop,jobs.annotations.of=job,"
              "jobs.podAnnotations.of=pod,accounts.shop.rules=+@session,policies.shop.max=5")
# The values that the chart of 0.5.0 lacks. So does an upgrade from it with --reuse-values.
LATER = ("witness accounts policies restore service networkPolicy serviceAccount commonLabels jobs "
         "extraVolumes extraVolumeMounts persistence.name backup.sidecar backup.extraVolumes")
# Values, and what the error must say.
REFUSED = {
    "shards=0": "shards", "shards=two": "shards", "shard=3": "shard", "replicas=0": "replicas",
    "replicas=11": "replicas", "maxmemory=1Gi": "maxmemory", "maxmemory=0mb": "maxmemory",
    "clients.multi=yes": "multi", "persistence.size=10": "size", "tls.enable=true": "enable",
    "tls.authClients=true": "need tls.enabled", "existingSecret=My_Secret": "existingSecret",
    "tls.enabled=true,tls.authClients=true": "needs tls.existingSecret",
    "tls.enabled=true,tls.serverName=store.example": "tls.serverName needs tls.existingSecret",
    "config.port=7000": "config.port: the chart manages", "podLabels.app=x": "podLabels.app",
    "fullnameOverride=a.b": "set fullnameOverride", "fullnameOverride=" + "a" * 49: "at most 48",
    "resources.limits.memory=1Gi": "above maxmemory", "maxmemory=16gb": "cannot hold",
    "resources.requests.memory=1000000000": "above maxmemory",
    "resources.requests.cpu=2,resources.limits.cpu=1500m": "requests.cpu is above",
    "resources.requests.memory=2Gi,resources.limits.memory=2G": "requests.memory is above",
    "backup.existingClaim=own,backup.storageClass=slow": "backup.existingClaim contradicts",
    "backup.keep=0": "keep", "backup.schedule=nightly": "schedule",
    "image.repository=host:5000/store:1,image.tag=v2": "image.tag contradicts",
    r"zones.enabled=true,nodeSelector.topology\.kubernetes\.io/zone=a": "only one zone",
    "config.tls-cluster=true": "needs tls.enabled", "config.replica-apply-delay=9": "all pods",
    "tls.enabled=true,config.tls-auth-clients-user=CN": "needs tls.authClients",
    "config.min-replicas-to-write=2": "all writes would fail",
    "podSecurityContext.runAsUser=0": "runAsNonRoot", "podSecurityContext.fsGroup=web": "fsGroup",
    "podSecurityContext.runAsUsr=5": "runAsUsr", "commonLabels.app=x": "commonLabels.app",
    "accounts.default.rules=+ping": "accounts.default", "accounts.shop.enabled=true": "rules",
    "service.type=ExternalName": "type", "backup.sidecar.name=copy": "image",
    "service.loadBalancerSourceRanges={10.0.0.0/8}": "needs service.type",
    "serviceAccount.annotations.a=b": "needs serviceAccount.create",
    "extraVolumes[0].name=data": "in use", "restore.enabled=true": "needs a source",
    "extraVolumeMounts[0].name=a,extraVolumeMounts[0].mountPath=/a": "has no volume a",
    "restore.enabled=true,restore.claims={data-shop-cloakroom-0}": "another persistence.name",
}


class Render(unittest.TestCase):
    def run_program(self, *command: object, code: int = 0) -> str:
        with tempfile.TemporaryDirectory() as folder:
            # With this environment, helm knows neither the user's clusters nor their settings.
            done = subprocess.run(list(map(str, command)), capture_output=True, text=True,
                                  env={"PATH": os.environ["PATH"], "HOME": folder}, timeout=120,
                                  check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr if code else done.stdout

    def render(self, *options: str, code: int = 0) -> str:
        return self.run_program("helm", "template", "shop", CHART, "--kube-version=1.35.0",
                                *options, code=code)

    def test_kubernetes_yaml_matches_the_rendered_chart(self) -> None:
        text = (CHART.parent / "kubernetes.yaml").read_text("utf-8")
        self.assertEqual(text, self.run_program(CHART.parent / "render.sh"),
                         "it is stale: docker/render.sh > docker/kubernetes.yaml")
        self.assertNotIn("kind: Secret", text)

    def test_helm_lint_reports_no_warnings(self) -> None:
        for options in ((), (EVERYTHING,)):
            self.assertNotIn("[", self.run_program("helm", "lint", "--strict", CHART,
                                                   "--kube-version=1.35.0", *options))

    def test_chart_rejects_invalid_values_and_names_them(self) -> None:
        for values, why in REFUSED.items():
            with self.subTest(values):
                self.assertIn(why, self.render("--set", values, code=1))
        self.assertIn("does not expose zones to pods",
                      self.render("--set=zones.enabled=true", "--kube-version=1.33.0", code=1))

    def test_chart_accepts_unused_and_unusual_values(self) -> None:
        for values in ("persistence.enabled=false,persistence.storageClass=fast",
                       "config.tls-protocols=TLSv1.3", "config.appendonly=false,config.save=",
                       "image.repository=host/store:1@sha256,image.tag=abc"):
            with self.subTest(values):
                self.render("--set", values)

    def notes(self, values: str, *options: str) -> str:
        with tempfile.TemporaryDirectory() as folder:
            # helm template leaves out the notes, so a copy of the chart puts them into an object.
            chart = shutil.copytree(CHART, pathlib.Path(folder, "chart"))
            (chart / "templates/notes.yaml").write_text(
                'notes: {{ include "cloakroom/templates/NOTES.txt" . | quote }}')
            return self.run_program("helm", "template", chart, "--kube-version=1.35.0",
                                    "--set", values, *options)

    def assert_covers(self, certificate: str, names: set[str]) -> None:
        self.assertTrue(names)
        for name in names:
            self.assertIn("does match", self.run_program("openssl", "x509", "-in", certificate,
                                                         "-noout", "-checkhost", name))

    def generated_certificate(self, text: str) -> str:
        file = self.enterContext(tempfile.NamedTemporaryFile())
        file.write(base64.b64decode(re.findall(r"tls.crt: (\S+)", text)[0]))
        file.flush()
        return file.name

    # OpenSSL takes `*.shop-cloakroom` for no wildcard, and an own certificate has only full names.
    def test_jobs_and_notes_use_names_that_the_certificates_have(self) -> None:
        values = ("fullnameOverride=shop,tls.enabled=true,backup.enabled=true,witness.enabled=true,"
                  "accounts.shop.rules=+@session,policies.shop.max=5,clusterDomain=own.example")
        texts = [self.notes(f"{values},restore.enabled={restores}", "-n", "store")
                 for restores in ("false", "true")]
        names = set()
        for text in texts:
            for command, args in re.findall(r"command: (\[.*)\n +args:\n((?: +- .*\n)+)", text):
                words = json.loads(command) + re.findall("- (.*)", args)
                if "cluster" in words:
                    names |= {word for word in words if word.startswith("shop")}
                elif "--version" not in words:
                    names.add(words[words.index("-h") + 1])
            names.add(re.findall(r"cloakroom-cli -h (\S+) .*cluster status", text)[0])
        self.assertEqual(len(names), 6, names)  # four pods, the witness and the Service
        self.assert_covers(self.generated_certificate(texts[0]), names)
        authority = Authority(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "ca"))
        domain = "store.svc.own.example"
        own = authority.sign("store", f"DNS:shop-clients.{domain},DNS:*.shop.{domain}")
        self.assert_covers(own.cert, names)

    def test_jobs_that_are_rendered_without_a_namespace_work_in_any(self) -> None:
        text = self.render("--set=tls.enabled=true")
        self.assertIn("- shop-cloakroom-0.shop-cloakroom.$(POD_NAMESPACE).svc.cluster.local", text)
        self.assertEqual(set(re.findall(r'"--sni","(.*?)"', text)), {"shop-cloakroom-clients"})
        self.assert_covers(self.generated_certificate(text), {"shop-cloakroom-clients"})

    def test_jobs_and_notes_expect_the_server_name_of_an_own_certificate(self) -> None:
        text = self.notes("tls.enabled=true,tls.existingSecret=own,tls.serverName=store.example")
        self.assertEqual(text.count('"--sni","store.example"'), text.count('"--tls",'))
        self.assertIn("--sni store.example cluster status", text)

    def test_install_notes_warn_if_the_volume_is_too_small(self) -> None:
        for values, advice in (("maxmemory=2gb", []), ("maxmemory=10gb", ["51200Mi"]),
                               ("maxmemory=160mb,persistence.size=160Mi", ["800Mi"]),
                               ("maxmemory=10gb,persistence.enabled=false", [])):
            self.assertEqual(re.findall(r"persistence.size to at least (\w+)", self.notes(values)),
                             advice)

    def test_install_notes_recommend_the_memory_options_that_are_unset(self) -> None:
        for values, advice in (("config=null", ["keys"]), ("config.maxmemory-keys=0", [])):
            self.assertEqual(re.findall(r"set config.maxmemory-([a-z-]+)", self.notes(values)),
                             advice)

    # As defaults, they would refuse or evict some sites' logins, and stop an older image.
    def test_memory_options_reach_the_pods_only_if_they_are_set(self) -> None:
        self.assertNotIn("--maxmemory-", self.render())
        text = self.render("--set=config.maxmemory-keys=25%,config.maxmemory-evict-anonymous=true")
        self.assertIn('"--maxmemory-keys", "25%",', text)
        self.assertIn('"--maxmemory-evict-anonymous", "yes",', text)

    def test_generated_secrets_are_immutable_and_never_pruned(self) -> None:
        text = self.render("--show-only=templates/secrets.yaml", "--set=tls.enabled=true")
        for part in ("\nimmutable: true\n", "Prune=false", "set the value existingSecret"):
            self.assertEqual(text.count(part), 2, part)

    def test_generated_secrets_differ_between_installations(self) -> None:
        drawn = re.findall(r"^  (?:password|cluster): (.*)", self.render() + self.render(), re.M)
        self.assertEqual(len(set(drawn)), 4)

    def test_chart_renders_deterministically_with_existing_secrets(self) -> None:
        self.assertEqual(*(self.render(EVERYTHING, "--set=existingSecret=own") for _ in range(2)))

    def test_backups_are_off_by_default_and_null_values_use_the_defaults(self) -> None:
        self.assertNotIn("CronJob", self.render() + self.render("--set=backup=null"))
        values = "--set=existingSecret=own,backup.enabled=true"
        self.assertEqual(self.render(values), self.render(
            values + ",backup.keep=null,backup.size=null,backup.schedule=null"))

    def test_missing_values_mean_their_defaults(self) -> None:
        values = "--set=existingSecret=own,backup.enabled=true"
        self.assertEqual(self.render(values), self.render(
            values, *(f"--set={name}=null" for name in LATER.split())))

    def test_common_labels_reach_all_objects_and_annotations_all_jobs(self) -> None:
        for text in self.render(EVERYTHING).split("\n---\n"):
            self.assertRegex(text, r'\n  labels: .*"owner":"shop"')
            if "\n    spec:\n" in text:
                self.assertRegex(text, r'\n {6,}labels: .*"owner":"shop"')
            if re.search("^kind: (Cron)?Job", text, re.M):
                self.assertRegex(text, r'(?s)of"?: ?"?job.*"of":"pod"')
            self.assertNotRegex(text, "(selector|Selector): .*owner")

    def test_network_policy_never_admits_everybody(self) -> None:
        def peers(*values: str) -> list:
            text = self.render("--show-only=templates/network-policy.yaml",
                               "--set=networkPolicy.enabled=true", *values)
            return [(json.loads(sources), re.findall(r"\d+", ports))
                    for sources, ports in re.findall(r"from: (.+)\n +ports: (.*)", text)]
        self.assertNotIn("NetworkPolicy", self.render())
        own = [{"podSelector": {}}]
        self.assertEqual(peers(), [(own, ["6379", "7379"]), (own, ["9121"])])
        self.assertEqual(peers("--set=networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8"),
                         [([{"ipBlock": {"cidr": "10.0.0.0/8"}}], ["6379", "7379"]),
                          (own, ["9121"])])

    def test_witness_has_its_own_placement_and_counts_as_the_third_node(self) -> None:
        data, witness = self.render(
            "--show-only=templates/statefulset.yaml", "--set=shards=1,nodeSelector.size=large,"
            "witness.enabled=true,witness.nodeSelector.site=third").split("\n---\n")
        self.assertRegex(data, '(?s)replicas: 2.*nodeSelector: {"size":"large"}')
        self.assertRegex(witness, '(?s)nodeSelector: {"site":"third"}.*"--cluster-witness", "yes"')

    def test_pod_memory_limit_is_derived_from_maxmemory(self) -> None:
        for values, limit in (("maxmemory=4gb", "6144Mi"), ("maxmemory=64mb", "192Mi"),
                              ("resources.limits.memory=1200Mi", "1200Mi"),
                              ("resources.requests.memory=3Gi", "3Gi")):
            text = self.render("--show-only=templates/statefulset.yaml", "--set", values)
            self.assertEqual(re.findall(r'"memory":"(\w+)"', text), [limit, limit])

    def test_pod_user_and_group_ids_can_be_set_or_left_to_openshift(self) -> None:
        def ids(values: str) -> set[str]:
            text = self.render("--set=backup.enabled=true," + values)
            return set(re.findall(r"(?:runAsUser|runAsGroup|fsGroup): .*", text))
        usual = {"runAsUser: 10001", "runAsGroup: 10001", "fsGroup: 10001"}
        self.assertEqual(ids("podSecurityContext=null,openshift=null"), usual)
        self.assertEqual(ids("openshift=true"), set())
        self.assertEqual(ids("openshift=true,podSecurityContext.fsGroup=7"), {"fsGroup: 7"})
        self.assertEqual(ids("podSecurityContext.runAsUser=1000680000,"
                             "podSecurityContext.runAsGroup=0,podSecurityContext.fsGroup=null"),
                         {"runAsUser: 1000680000", "runAsGroup: 0"})

    # Helm gives up after 5 minutes by default, which a rollout can exceed.
    def test_helm_commands_in_the_manual_have_a_timeout(self) -> None:
        for page in (CHART.parents[1] / "docs/kubernetes.md", CHART / "README.md"):
            text = page.read_text("utf-8").replace("\\\n", "")
            for command in re.findall(r"helm (?:install|upgrade|rollback) [^`\n]+", text):
                self.assertRegex(command, "--timeout (30m|1h)")

    def test_readme_documents_every_chart_value(self) -> None:
        page = (CHART / "README.md").read_text("utf-8")
        for name in re.findall(r"^(\w+):", (CHART / "values.yaml").read_text("utf-8"), re.M):
            self.assertRegex(page, rf"\n\| [^|]*`{name}[`.]")


if __name__ == "__main__":
    need("helm")
    unittest.main()
