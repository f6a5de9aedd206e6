"""Tests that Prometheus scrapes /metrics, finds every metric of docker/dashboard.json and
docker/alerts.yml, and fires each alert when it should."""

import json
import pathlib
import re
import subprocess
import tempfile
import unittest
import urllib.parse
import urllib.request

import servers
from certificates import Authority
from clusters import ClusterCase, Node
from on_disk import wait_for

DOCKER = servers.ROOT / "docker"
RULES = DOCKER / "alerts.yml"
METRIC = re.compile(r"\bcloakroom_[a-z_]+")

# The series that trigger each alert, with one value per minute, in promtool's notation.
CAUSES = {
    "CloakroomDown": {'up{job="cloakroom"}': "1 0x20"},
    "CloakroomNotReady": {"cloakroom_ready": "1 0x20"},
    "CloakroomLogFails": {"cloakroom_log_ok": "1x15 0x5"},
    "CloakroomDiskHung": {"cloakroom_disk_hung": "0x15 1x5"},
    "CloakroomDiskFull": {"cloakroom_disk_full": "0x15 1x5"},
    "CloakroomDiskSmall": {'cloakroom_warning{kind="persistence_space"}': "0 1x20"},
    "CloakroomSharesLogins": {'cloakroom_warning{kind="sessions_database"}': "0 1x20"},
    "CloakroomTimeoutsOverridden": {'cloakroom_warning{kind="sessions_timeouts"}': "0 1x20"},
    "CloakroomHistoryDropped": {'cloakroom_warning{kind="memory_history"}': "0x17 1 0x5"},
    "CloakroomMemoryUnbounded": {'cloakroom_warning{kind="memory_unbounded"}': "0 1x20"},
    "CloakroomImageFailed": {"cloakroom_last_image_ok": "1x15 0x5"},
    "CloakroomBackupFailed": {"cloakroom_last_backup_ok": "1x15 0x5"},
    "CloakroomBackupTooOld": {"cloakroom_last_backup_time_seconds": "1 -93600x20"},
    "CloakroomMemoryAlmostFull": {"cloakroom_memory_used_bytes": "80 91x20",
                                  "cloakroom_memory_history_ordinary_bytes": "0x20",
                                  "cloakroom_memory_evictable_bytes": "0x20",
                                  "cloakroom_memory_limit_bytes": "100x20"},
    "CloakroomKeysAlmostFull": {"cloakroom_memory_keys_bytes": "70 81x20",
                                "cloakroom_memory_keys_limit_bytes": "100x20"},
    "CloakroomEvicts": {"cloakroom_keys_evicted_total": "0x17 1x5"},
    "CloakroomRejectsConnections": {"cloakroom_connections_rejected_total": "0x17 1x5"},
    "CloakroomRefusesWrites": {'cloakroom_errors_total{error="OOM"}': "0x17 1x5"},
    "CloakroomPrimaryLost": {"cloakroom_primary_link_up": "1x15 0x5"},
    "CloakroomReplicaLags": {"cloakroom_replica_lag_seconds": "1 11x20",
                             "cloakroom_replica_apply_delay_seconds": "0x20"},
    "CloakroomReplicaLost": {"cloakroom_connected_replicas": "2 1x20"},
    "CloakroomFailoverStuck": {"cloakroom_failover_in_progress": "0 1x20"},
    "CloakroomDataDiverged": {"cloakroom_diverged_data_kept": "0 1x20"},
    "CloakroomSlowTurns": {
        "cloakroom_loop_turn_duration_seconds_count": "0+10x17 171x5",
        'cloakroom_loop_turn_duration_seconds_bucket{le="0.01"}': "0+10x17 170x5"},
    "CloakroomRestarted": {"cloakroom_start_time_seconds": "100x15 900x5"},
    "CloakroomTokensReused": {'cloakroom_session_token_reuses_total{namespace="web"}': "0x17 1x5"},
    "CloakroomCertificateExpires": {"cloakroom_tls_certificate_expiry_timestamp_seconds":
                                    "9000000 90000x20"},
    "CloakroomCertificateUnusable": {'cloakroom_warning{kind="tls_address"}': "0 1x20"},
    "CloakroomSecretsDiffer": {'cloakroom_warning{kind="cluster_secret"}': "0 1x20"},
    "CloakroomRefusesLogins": {'cloakroom_warning{kind="logins_refused"}': "0x17 1 0x5"},
    "CloakroomAuditLogDropsLines": {'cloakroom_warning{kind="audit_log"}': "0x17 1 0x5"},
    "CloakroomCopyOutEnded": {'cloakroom_warning{kind="copyout"}': "0 1x20"},
    "CloakroomPasswordHasNewline": {'cloakroom_warning{kind="password"}': "0 1x20"},
    "CloakroomPasswordIgnored": {'cloakroom_warning{kind="password_ignored"}': "0 1x20"},
    "CloakroomClusterWarning": {'cloakroom_warning{kind="cluster_votes"}': "0 1x20"},
    "CloakroomQuotaAlmostFull": {"cloakroom_sessions": "100x20",
                                 "cloakroom_sessions_limit": "100x20",
                                 "cloakroom_anonymous_sessions": "50 5x20"},
    "CloakroomNoQuorum": {"cloakroom_cluster_has_quorum": "1 0x20",
                          "cloakroom_cluster_silent_nodes": "0 2x20",
                          "cloakroom_cluster_shards_without_primary": "0 1x20",
                          'cloakroom_cluster_copies_in_step{shard="0"}': "2 1x20",
                          "cloakroom_cluster_copies_wanted": "2x20"},
    "CloakroomShardWithoutPrimary": {"cloakroom_cluster_shards_without_primary": "0 1x20"},
    "CloakroomCopiesMissing": {'cloakroom_cluster_copies_in_step{shard="0"}': "2x20",
                               'cloakroom_cluster_copies_in_step{shard="1"}': "2 1x20",
                               "cloakroom_cluster_copies_wanted": "2x20"},
    "CloakroomNodeSilent": {"cloakroom_cluster_silent_nodes": "0 1x20",
                            'cloakroom_warning{kind="cluster_node"}': "0 1x20",
                            'cloakroom_warning{kind="cluster_copies"}': "0 1x20"},
    "CloakroomStandbyLags": {'cloakroom_cluster_standby_lag_seconds{shard="0"}': "0 11x20",
                             'cloakroom_warning{kind="cluster_standby"}': "0 1x20"},
    "CloakroomReplicaMisconfigured": {'cloakroom_warning{kind="cluster_replica"}': "0 1x20"},
    "CloakroomMovesStuck": {"cloakroom_cluster_slots_to_move": "0 500x20",
                            "cloakroom_cluster_move_left_bytes": "0 9000+1x20"},
}
# Series of a healthy server, which must trigger no alert.
QUIET = {
    'up{job="cloakroom"}': "1x20", "cloakroom_ready": "1x20", "cloakroom_log_ok": "1x20",
    "cloakroom_last_image_ok": "1x20", "cloakroom_last_backup_ok": "1x20",
    "cloakroom_memory_used_bytes": "80x20", "cloakroom_memory_limit_bytes": "100x20",
    "cloakroom_memory_history_ordinary_bytes": "0x20", "cloakroom_memory_evictable_bytes": "0x20",
    "cloakroom_replica_apply_delay_seconds": "0x20",
    "cloakroom_keys_evicted_total": "5x20", "cloakroom_connections_rejected_total": "5x20",
    'cloakroom_errors_total{error="OOM"}': "5x20",
    'cloakroom_errors_total{error="NOSESSION"}': "0+9x20", "cloakroom_primary_link_up": "1x20",
    "cloakroom_replica_lag_seconds": "1x20", "cloakroom_connected_replicas": "1x20",
    "cloakroom_failover_in_progress": "0 1 0x20", "cloakroom_diverged_data_kept": "0x20",
    "cloakroom_loop_turn_duration_seconds_count": "5+10x20",
    'cloakroom_loop_turn_duration_seconds_bucket{le="0.01"}': "2+10x20",
    "cloakroom_start_time_seconds": "100x20", "cloakroom_last_backup_time_seconds": "-86400x20",
    'cloakroom_session_token_reuses_total{namespace="web"}': "3x20",
}
# States that an operator has requested must trigger no alert either.
PLANNED = {
    "a rotation of the secret": {'cloakroom_warning{kind="cluster_secret"}': "0x17 1x5"},
    "a restart of a node": {'cloakroom_warning{kind="cluster_copies"}': "0x17 1x5"},
    "refusals of long ago": {'cloakroom_warning{kind="logins_limited"}': "1x5 0x15"},
    "visitors fill a quota": {
        "cloakroom_sessions": "100x20", "cloakroom_anonymous_sessions": "50x20",
        "cloakroom_sessions_limit": "100x20", "cloakroom_sessions_memory_bytes": "9000x20",
        "cloakroom_sessions_memory_limit_bytes": "9000x20"},
    "a delayed replica": {"cloakroom_replica_lag_seconds": "3601x20",
                          "cloakroom_replica_apply_delay_seconds": "3600x20"},
    "history and anonymous sessions fill the memory": {
        "cloakroom_memory_used_bytes": "100x20", "cloakroom_memory_limit_bytes": "100x20",
        "cloakroom_memory_history_ordinary_bytes": "6x20",
        "cloakroom_memory_evictable_bytes": "6x20"},
    "keys without a limit": {"cloakroom_memory_keys_bytes": "9000x20"},
    "a short backlog of jobs": {"cloakroom_memory_keys_bytes": "70x19 90",
                                "cloakroom_memory_keys_limit_bytes": "100x20"},
    "a failover": {"cloakroom_is_replica": "0x5 1x15", "cloakroom_connected_replicas": "1x5 0x15"},
    "a replica goes to a new shard": {
        "cloakroom_cluster_nodes": "3x5 4x15", "cloakroom_connected_replicas": "2x5 1x15",
        'cloakroom_cluster_copies_in_step{shard="0"}': "3x5 2x15",
        "cloakroom_cluster_copies_wanted": "2x20", "cloakroom_cluster_slots_to_move": "900-9x20"},
    "a slow move": {"cloakroom_cluster_slots_to_move": "500x20",
                    "cloakroom_cluster_move_left_bytes": "9000-100x20"},
}


def alerts() -> dict[str, str]:
    """Returns the remedy text of each alert."""
    return {rule.split()[0]: re.search(r'remedy: "(.+)"', rule)[1]
            for rule in RULES.read_text("utf-8").split("- alert: ")[1:]}


def repaired(name: str, values: str) -> str:
    """Continues a series of CAUSES: a counter stays, and a gauge returns to its first value."""
    stays = re.search("_total|_count|_bucket|start_time|connected_replicas", name)
    return f"{values} {values.split()[-1 if stays else 0].split('x')[0]}x90"


class Alerts(unittest.TestCase):
    def check(self, wanted: str | None, series: dict[str, str], minutes: int = 20) -> None:
        """Checks which alert fires after `minutes`."""
        self.evaluate(series, minutes, "alertname", [wanted] if wanted else [])

    def evaluate(self, series: dict[str, str], minutes: int, label: str, wanted: list[str]) -> None:
        """Runs the series through promtool, and checks the `label` of the alerts that fire."""
        with tempfile.TemporaryDirectory() as folder:
            seen = pathlib.Path(folder, "seen.yml")
            seen.write_text(json.dumps({
                "rule_files": [str(RULES)],
                "tests": [{
                    "interval": "1m",
                    "input_series": [{"series": name, "values": values}
                                     for name, values in series.items()],
                    "promql_expr_test": [{
                        "expr": f'count by ({label}) (ALERTS{{alertstate="firing"}})',
                        "eval_time": f"{minutes}m",
                        "exp_samples": [{"labels": f'{{{label}="{each}"}}', "value": 1}
                                        for each in wanted]}]}]}), encoding="utf-8")
            done = subprocess.run(["promtool", "test", "rules", str(seen)], capture_output=True,
                                  text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_alert_fires_only_for_its_own_cause(self) -> None:
        self.assertEqual(set(alerts()), set(CAUSES))
        for alert, series in CAUSES.items():
            with self.subTest(alert):
                self.check(alert, series)

    def test_alert_resolves_when_its_remedy_says_it_will(self) -> None:
        for alert, remedy in alerts().items():
            window = re.search(r"nds after (\d+) minutes", remedy.replace("an hour", "60 minutes"))
            series = {name: repaired(name, values) for name, values in CAUSES[alert].items()}
            with self.subTest(alert):
                self.check(None, series, 20 + int(window[1]) if window else 23)

    def test_every_kind_of_warning_raises_an_alert_and_is_documented(self) -> None:
        header = (servers.ROOT / "redis_compat/command/warning_kind.h").read_text("utf-8")
        page = (servers.ROOT / "docs" / "operations.md").read_text("utf-8")
        kinds = re.findall(r'"(\w+)"', header)
        self.assertIn("cluster_votes", kinds)
        for kind in kinds:
            self.assertIn(f"| `{kind}` |", page)
        kinds.remove("tls_expiry")  # its alert uses the certificate's date
        self.evaluate({f'cloakroom_warning{{kind="{kind}"}}': "1x20" for kind in kinds}, 20,
                      "kind", kinds)

    def test_backup_alert_fires_if_no_backup_ever_ran(self) -> None:
        self.check("CloakroomBackupTooOld", {"cloakroom_last_backup_time_seconds": "0x20"})

    def test_quota_alert_fires_when_users_fill_a_memory_quota(self) -> None:
        self.check("CloakroomQuotaAlmostFull", {
            "cloakroom_sessions": "100x20", "cloakroom_anonymous_sessions": "0x20",
            "cloakroom_sessions_memory_bytes": "8500x20",
            "cloakroom_sessions_memory_limit_bytes": "9000x20"})

    def test_alerts_stay_silent_on_a_healthy_server(self) -> None:
        self.check(None, QUIET)
        for what, series in PLANNED.items():
            with self.subTest(what):
                self.check(None, series)

    def test_alerts_are_all_documented(self) -> None:
        page = (servers.ROOT / "docs" / "operations.md").read_text("utf-8")
        details = (servers.ROOT / "docs" / "standby-region.md").read_text("utf-8")
        for alert, remedy in alerts().items():
            usual, _, with_standbys = remedy.partition(". With standbys: ")
            self.assertIn(usual, page.replace("`", ""))
            self.assertIn(with_standbys, details.replace("`", ""))
            self.assertIn(f"`{alert.removeprefix('Cloakroom')}`", page)

    # A standby refuses `cluster recover`, and `cluster apply` refuses to list one.
    def test_remedies_for_lost_nodes_name_the_commands_for_standbys(self) -> None:
        for names, advice in (("NoQuorum ShardWithoutPrimary", "cluster promote on a standby"),
                              ("DiskHung NodeSilent StandbyLags",
                               "cluster-standby yes.*cluster forget.*Never list .* cluster apply")):
            for name in names.split():
                self.assertRegex(alerts()["Cloakroom" + name], advice)


class Scrape(unittest.TestCase):
    def ask(self, what: str, **parameters: str) -> dict:
        query = urllib.parse.urlencode(parameters)
        url = f"http://127.0.0.1:{self.port}/api/v1/{what}?{query}"
        with urllib.request.urlopen(url, timeout=60) as answer:
            return json.load(answer)["data"]

    def values(self, query: str) -> list[dict]:
        return self.ask("query", query=query)["result"]

    def start_prometheus(self, targets: list[str]) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        config = (DOCKER / "prometheus.yml").read_text("utf-8").replace("15s", "200ms")
        config, count = re.subn(r"targets: .*", f"targets: {json.dumps(targets)}", config)
        self.assertEqual(count, 1)
        pathlib.Path(folder, "prometheus.yml").write_text(config, encoding="utf-8")
        pathlib.Path(folder, "alerts.yml").write_text(RULES.read_text("utf-8"), encoding="utf-8")
        self.port = servers.free_port()
        process = subprocess.Popen(
            ["prometheus", f"--config.file={folder}/prometheus.yml",
             f"--storage.tsdb.path={folder}/data", f"--web.listen-address=127.0.0.1:{self.port}"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)

        def up() -> bool:
            try:
                return len(self.values("up == 1")) == len(targets)
            except OSError:
                return False
        wait_for(up)

    def test_prometheus_has_every_metric_of_the_dashboard_and_alerts(self) -> None:
        admin = [servers.free_port() for _ in range(3)]
        targets = [f"127.0.0.1:{port}" for port in admin]
        ca = Authority(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "ca"))
        primary = self.enterContext(
            servers.cloakroom("--admin-port", admin[0], "--maxmemory", "1gb",
                              "--maxmemory-keys", "25%",
                              "--tls-port", servers.free_port(), *ca.server_options()))
        self.enterContext(servers.cloakroom("--admin-port", admin[1],
                                            "--replicaof", f"127.0.0.1 {primary.port}"))
        node = Node()
        self.addCleanup(ClusterCase.end, node)
        node.start("--admin-port", admin[2])
        node.call("CLUSTER", "CREATE")
        standby = Node()
        self.addCleanup(ClusterCase.end, standby)
        standby.start("--cluster-standby", "yes", "--cluster-join", f"127.0.0.1:{node.link_port}")
        client = primary.connect()
        client.call("SESSION.CREATE", b'caf\xe9 "x"', "ana")
        client.call("SESSION.POLICY", "default", "SET", "max-sessions", 99, "max-memory", 1 << 20)
        client.call("SET", "k", "v")
        client.close()
        self.start_prometheus(targets)
        dashboard = (DOCKER / "dashboard.json").read_text("utf-8")
        for name in sorted(set(METRIC.findall(dashboard + RULES.read_text("utf-8")))):
            with self.subTest(name):
                wait_for(lambda: self.values(name))
        for panel in json.loads(dashboard)["panels"]:
            for target in panel["targets"]:
                query = (target["expr"].replace("$instance", targets[0])
                         .replace("$__rate_interval", "1m"))
                with self.subTest(query):
                    self.values(query)  # raises if the query is invalid
        kinds = {sample["metric"]["kind"] for sample in self.values("cloakroom_warning")}
        for pattern in re.findall(r'kind=~?"(.*?)"', RULES.read_text("utf-8")):
            for choice in pattern.split("|"):
                self.assertTrue(any(re.fullmatch(choice, kind) for kind in kinds), choice)
        rules = self.ask("rules")["groups"][0]["rules"]
        self.assertEqual([rule["name"] for rule in rules if rule.get("lastError")], [])
        found = self.values('cloakroom_sessions{namespace="caf%E9 \\"x\\""}')
        self.assertEqual([sample["value"][1] for sample in found], ["1", "1"])


if __name__ == "__main__":
    unittest.main()
