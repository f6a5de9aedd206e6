"""The metrics that report a past event return to normal without a restart, so their alerts end."""

import os
import pathlib
import shutil
import subprocess
import unittest

import servers
from on_disk import wait_for
from operation.admin_test import AdminCase
from replicas import info
from resp import ReplyError
from slow import slow

SMALL_FILES = "--fsize=10000:"
ANY_FILES = "--fsize=unlimited:"


def limit(server: servers.Server, size: str) -> None:
    subprocess.run(["prlimit", "--pid", str(server.process.pid), size], check=True)


class Alerts(AdminCase):
    def test_diverged_data_metric_clears_when_the_saved_copy_is_deleted(self) -> None:
        first, primary, _ = self.serve()
        second, replica, port = self.serve("--replicaof", f"127.0.0.1 {first.port}")
        primary.call("SET", "shared", 1)
        for _ in range(2):
            self.wait_level(primary, replica)
            replica.call("REPLICAOF", "NO", "ONE")
            replica.call("SET", "own", 1)
            self.follow(replica, first.port)
            self.wait_metric(port, "cloakroom_diverged_data_kept", 1)
            self.wait_level(primary, replica)
            shutil.rmtree(pathlib.Path(second.folder, info(replica)["diverged_kept_in"]))
            self.wait_metric(port, "cloakroom_diverged_data_kept", 0)

    def test_failed_backup_metric_clears_after_the_next_successful_backup(self) -> None:
        server, client, port = self.serve()
        client.call("SET", "large", os.urandom(100_000))
        limit(server, SMALL_FILES)
        self.assertRaises(ReplyError, client.call, "BACKUP", "first.img")
        self.wait_metric(port, "cloakroom_last_backup_ok", 0)
        limit(server, ANY_FILES)
        subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(server.port), "backup", "create",
                        f"{server.folder}/vault"], timeout=60, check=True)
        self.wait_metric(port, "cloakroom_last_backup_ok", 1)

    @slow
    def test_disk_error_metrics_clear_after_a_repair_even_on_an_idle_server(self) -> None:
        server, client, port = self.serve()
        client.call("SET", "large", os.urandom(100_000))
        limit(server, SMALL_FILES)
        self.assertRaises(ReplyError, client.call, "SAVE")
        client.send("SET", "unwritten", 1)
        healthy = {"cloakroom_last_image_ok": 1, "cloakroom_log_ok": 1, "cloakroom_disk_full": 0}
        wait_for(lambda: healthy.items().isdisjoint(self.metrics(port).items()))
        self.assertEqual(self.metrics(port)["cloakroom_ready"], 1)  # It still serves logouts.
        limit(server, ANY_FILES)
        wait_for(lambda: healthy.items() <= self.metrics(port).items())

    @slow
    def test_failed_rdb_save_is_retried(self) -> None:
        server, client, port = self.serve()
        obstacle = pathlib.Path(server.folder, "dump.rdb")
        obstacle.mkdir()
        self.assertRaises(ReplyError, client.call, "SAVE")
        self.wait_metric(port, "cloakroom_last_image_ok", 0)
        obstacle.rmdir()
        self.wait_metric(port, "cloakroom_last_image_ok", 1)

    def test_metrics_report_the_configured_delay_of_a_delayed_replica(self) -> None:
        first, _, _ = self.serve()
        _, _, port = self.serve("--replicaof", f"127.0.0.1 {first.port}",
                                "--replica-apply-delay", 3600)
        self.wait_metric(port, "cloakroom_replica_apply_delay_seconds", 3600)


if __name__ == "__main__":
    unittest.main()
