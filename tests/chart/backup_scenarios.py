"""Restores into a new installation, at whose Service and pods visitors keep arriving."""

import contextlib
import json
import ssl
import threading

import images
from release import ReleaseCase
from resp import ReplyError

COPY = ("copy", "--exclude=/lost+found/")


class RestoreCase(ReleaseCase):
    def knock_at_pods(self, ends: threading.Event) -> None:
        """Cluster-aware clients remember the pods' names, and bypass the Service."""
        while not ends.wait(0.25):
            with contextlib.suppress(OSError, EOFError, KeyError, ReplyError), contextlib.closing(
                    self.connect("cloakroom-0", 7379)) as client:
                client.call("SESSION.ANON", "shop")

    def restore(self, **values: object) -> None:
        """The steps of docs/kubernetes.md."""
        ends = threading.Event()
        threading.Thread(target=self.knock_at_pods, args=(ends,), daemon=True).start()
        try:
            self.install(**values)
            self.await_job("cloakroom-restore")
        finally:
            ends.set()
        self.assertFalse(self.accepts(*self.login))
        self.upgrade("--wait", restore={"enabled": False})


class Backup(RestoreCase):
    def test_backup_leaves_by_rclone_and_restores_a_lost_cluster(self) -> None:
        images.add_rclone()
        self.kubectl("create", "-f", "-", given=json.dumps({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "offsite"},
            "spec": {"accessModes": ["ReadWriteOnce"],
                     "resources": {"requests": {"storage": "1Gi"}}}}))
        rclone = {"image": "localhost/rclone:1",
                  "volumeMounts": [{"name": "offsite", "mountPath": "/offsite"}]}
        backup = {"enabled": True, "sidecar": {**rclone, "args": [*COPY, "/backups", "/offsite"]},
                  "extraVolumes": [{"name": "offsite",
                                    "persistentVolumeClaim": {"claimName": "offsite"}}]}
        restore = {"enabled": True, "options": ["--with-sessions"],
                   "download": {**rclone, "args": [*COPY, "/offsite", "/backups"]}}
        self.install(backup=backup)
        self.start_visitors(4)
        self.assertIn("would lock out the clients", self.refused_upgrade(restore=restore))

        with self.visitors.outage():  # the backup lacks what follows it
            self.kubectl("create", "job", "once", "--from=cronjob/cloakroom-backup")
            self.await_job("once")
            self.kubectl("delete", "job", "once")
            self.assertEqual(self.visitors.errors, 0)
            self.uninstall()
            self.kubectl("delete", "pvc", "cloakroom-backups",
                         *(f"data-cloakroom-{number}" for number in range(4)))
            self.restore(shards=1, backup=backup, restore=restore, policies={"shop": {"max": 7}})
        self.assert_cluster(1, 3)
        self.assertIn(7, self.call("SESSION.POLICY", "shop"))
        self.assertFalse(self.get("cronjob", "cloakroom-backup")["spec"].get("suspend"))


class LostQuorum(RestoreCase):
    def test_cluster_is_recovered_from_one_volume_of_each_shard(self) -> None:
        self.install(tls={"enabled": True})
        self.tls = ssl.create_default_context(cadata=self.secret("ca.crt", "cloakroom-tls"))
        self.start_visitors(4)
        self.visitors.await_visits()
        with self.visitors.outage():
            survivors = {node["shard"]: f"data-{name}" for name, node in self.nodes().items()}
            self.uninstall()
            self.restore(persistence={"name": "recovered"}, tls={"enabled": True},
                         restore={"enabled": True, "claims": list(survivors.values())})
        self.assert_cluster(2, 4)
