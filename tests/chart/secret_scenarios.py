"""The rotation and rollback of each secret, and the accounts and policies of the values."""

import contextlib
import pathlib
import shutil
import ssl
import tempfile

import kube
import servers
from certificates import Authority
from kube import until
from release import SMALL, ReleaseCase
from resp import ReplyError

SHOP = {"rules": "+@session +@connection -@dangerous ns:shop", "existingSecret": "shop",
        "passwordKeys": ["old"]}


class Passwords(ReleaseCase):
    def pods_that_accept(self, *login: str) -> int:
        return sum(self.accepts(*login, pod=pod) for pod in self.pods())

    def test_accounts_and_policies_follow_the_values_and_passwords_rotate(self) -> None:
        old, new = "a \"b' $(c)", "another"
        self.set_secret("shop", {"old": old, "new": new})
        self.install(shards=1, accounts={"shop": SHOP, "blog": SHOP},
                     policies={"blog": {"strict-login": True}, "default": {"abs": 7776000}})
        self.login = ("shop", old)
        self.start_visitors(3)
        policy = self.call("SESSION.POLICY", "blog")
        self.assertLessEqual({(b"abs", 7776000), (b"strict-login", b"yes")},
                             set(zip(policy[::2], policy[1::2])))
        with self.assertRaisesRegex(ReplyError, "NOPERM"), contextlib.closing(
                self.connect()) as client:
            client.call("SESSION.ANON", "blog")

        pods = self.uids()
        self.upgrade(accounts={"shop": {"passwordKeys": ["old", "new"]}})
        self.login = ("shop", new)
        self.helm("upgrade", "cloakroom", kube.CHART, **SMALL, shards=1,
                  accounts={"shop": {**SHOP, "passwordKeys": ["new"]}})
        self.assertEqual((self.pods_that_accept("shop", old), self.call("ACL", "USERS")),
                         (0, [b"default", b"shop"]))
        self.assertEqual(self.uids(), pods, "accounts restart no pod")

        # Any change makes `default` an account of the whole cluster.
        self.call("ACL", "SETUSER", "default", "-flushall")
        leaked = self.secret("password")
        self.set_secret("cloakroom", {"password": old})
        with self.rollout():
            self.upgrade("--wait")
        self.assertEqual((self.pods_that_accept(leaked), self.pods_that_accept(old)), (0, 3))
        self.assert_cluster(1, 3)


class ClusterSecret(ReleaseCase):
    def test_cluster_secret_rotates_in_three_upgrades(self) -> None:
        self.install(shards=1)
        self.start_visitors(3)
        old, new = self.secret("cluster"), "n" * 40
        for lines in ((old, new), (new, old), (new,)):
            self.set_secret("cloakroom", {"cluster": "\n".join(lines)})
            with self.rollout():
                self.upgrade("--wait")
            self.assert_cluster(1, 3)


class Certificates(ReleaseCase):
    def issue(self, authority: Authority) -> bytes:
        """Puts a new certificate into the Secret, and returns it as a client sees it."""
        domain = f"{self.namespace}.svc.cluster.local"
        own = authority.sign("store", f"DNS:cloakroom-clients.{domain},DNS:*.cloakroom.{domain}",
                             days=20)  # the cluster warns during a certificate's last week
        files = {"tls.crt": own.cert, "tls.key": own.key, "ca.crt": authority.cert}
        self.set_secret("own", {key: pathlib.Path(path).read_text() for key, path in files.items()})
        return ssl.PEM_cert_to_DER_cert(pathlib.Path(own.cert).read_text())

    def certificate_of(self, pod: str) -> bytes:
        with contextlib.closing(self.connect(pod)) as client:
            return client.socket.getpeercert(binary_form=True)

    def test_running_pods_load_a_renewed_certificate_and_a_reinstall_keeps_the_data(self) -> None:
        authority = Authority(pathlib.Path(tempfile.mkdtemp(), "authority"))
        self.issue(authority)
        self.set_secret("own", {"password": "secret", "cluster": "s" * 40})
        self.set_secret("cloakroom", {"password": "secret"})  # where the test looks it up
        values = {"shards": 1, "existingSecret": "own",
                  "tls": {"enabled": True, "existingSecret": "own", "authClients": True}}
        self.install(**values)
        self.tls = authority.context(authority.sign("client", days=20))
        self.start_visitors(3)
        self.assertNotEqual(kube.run(
            "kubectl", "-n", self.namespace, "exec", "cloakroom-0", "--", "cloakroom-cli", "-h",
            f"cloakroom-0.cloakroom.{self.namespace}.svc.cluster.local",
            "--tls", "--cacert", "/tls/ca.crt", "PING").returncode, 0)

        renewed = self.issue(authority)
        for pod in self.pods():
            until(lambda: self.certificate_of(pod) == renewed, f"{pod} has the new certificate")
        self.assert_cluster(1, 3)

        with self.visitors.outage():
            self.uninstall()
            self.install("--wait", **values)
        self.assert_cluster(1, 3)


class Rollback(ReleaseCase):
    def test_rollback_keeps_the_current_password(self) -> None:
        self.set_secret("shop", {"old": "secret"})
        self.install(shards=1, accounts={"shop": SHOP})
        self.login = ("shop", "secret")
        self.start_visitors(3)
        leaked = self.secret("password")
        self.set_secret("cloakroom", {"password": "fresh"})
        self.upgrade("--wait")
        self.helm("rollback", "cloakroom", "1", "--wait")
        self.await_rollout()
        self.assert_cluster(1, 3)
        for pod in self.pods():
            self.assertEqual([self.accepts(each, pod=pod) for each in (leaked, "fresh")],
                             [False, True])


class SecretCase(ReleaseCase):
    """A release whose pods the namespace rejects, so that its Secrets may hold nonsense."""
    KEYS = (("cloakroom", "password"), ("cloakroom", "cluster"), ("cloakroom-tls", "ca.crt"),
            ("cloakroom-tls", "tls.crt"), ("cloakroom-tls", "tls.key"))

    def install_without_pods(self, chart: object = kube.CHART) -> None:
        # Hooks generate the Secrets. The last hook waits in vain for the cluster.
        self.assertIn("failed post-install", self.try_helm(
            "install", "cloakroom", chart, "--timeout=5s", tls={"enabled": True},
            podSecurityContext={"runAsNonRoot": False}).stderr)

    def secrets(self) -> list[str]:
        return [self.secret(key, name) for name, key in self.KEYS]

    def rotate(self) -> list[str]:
        for name, key in self.KEYS:
            self.set_secret(name, {key: self.secret(key, name) + "2"})
        return self.secrets()

    def assert_rollback_keeps_rotated_secrets(self, revision: int, *options: str) -> None:
        current = self.rotate()
        self.upgrade("--no-hooks")
        self.helm("rollback", "cloakroom", revision, "--no-hooks", *options)
        self.assertEqual(self.secrets(), current)

    def old_chart(self) -> pathlib.Path:
        """The chart of 0.6.0, the last with the Secrets in its manifest."""
        folder = pathlib.Path(tempfile.mkdtemp())
        git = ("git", "-c", "safe.directory=*", "-C", servers.ROOT)
        if kube.run(*git, "rev-parse", "--is-shallow-repository").stdout.strip() == "true":
            self.skipTest("a shallow clone lacks the chart of 0.6.0")
        done = kube.run(*git, "archive", f"--output={folder}/chart.tar", "dd0d486f:docker/chart")
        self.assertEqual(done.returncode, 0, done.stderr)
        shutil.unpack_archive(folder / "chart.tar", folder / "chart")
        return folder / "chart"


class KeptSecrets(SecretCase):
    def test_rollback_and_reinstall_keep_the_current_secrets(self) -> None:
        self.install_without_pods()
        for options in ((), ("--force-conflicts",), ("--server-side=false",)):
            self.assert_rollback_keeps_rotated_secrets(1, *options)
        current = self.secrets()
        self.uninstall()
        self.install_without_pods()
        self.assertEqual(self.secrets(), current)


class OldSecrets(SecretCase):
    def test_secrets_of_0_6_0_survive_the_upgrade_and_rollbacks(self) -> None:
        self.install_without_pods(self.old_chart())
        first = self.secrets()
        self.upgrade("--no-hooks")
        self.assertEqual(self.secrets(), first)
        self.helm("rollback", "cloakroom", "1", "--no-hooks")
        self.assertEqual(self.secrets(), first)
        self.upgrade("--no-hooks")
        self.assert_rollback_keeps_rotated_secrets(2)


class ReplacedSecret(SecretCase):
    # Helm would delete the first replacement, which lacks `keep`, and refuse to adopt the second.
    def test_upgrades_keep_a_secret_that_was_replaced_by_hand(self) -> None:
        self.install_without_pods(self.old_chart())
        for password in ("under 0.6.0", "under this chart"):
            self.kubectl("delete", "secret", "cloakroom")
            self.set_secret("cloakroom", {"password": password, "cluster": "s" * 40})
            for _ in range(2):
                self.upgrade("--no-hooks")
                self.assertEqual(self.secret("password"), password)


class Checksum(SecretCase):
    def changes_pods(self, **values: object) -> bool:
        before = self.get("statefulset")["spec"]["template"]
        self.upgrade("--no-hooks", **values)
        return self.get("statefulset")["spec"]["template"] != before

    def test_pods_restart_only_for_the_keys_that_they_read(self) -> None:
        self.install_without_pods()
        for values in ({"shards": 3},
                       {"existingSecret": "cloakroom", "tls": {"existingSecret": "cloakroom-tls"}}):
            self.assertFalse(self.changes_pods(**values))
            for name, key in (("cloakroom", "password"), ("cloakroom", "cluster"),
                              ("cloakroom-tls", "tls.crt"), ("cloakroom", "unrelated")):
                self.set_secret(name, {key: str(values)})
                self.assertEqual(self.changes_pods(), key != "unrelated", (values, key))
