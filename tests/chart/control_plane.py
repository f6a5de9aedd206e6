"""etcd, kube-apiserver and kube-controller-manager on loopback, and helm and kubectl for them."""

import contextlib
import http.client
import json
import os
import pathlib
import secrets
import shutil
import ssl
import subprocess
import sys
import typing

import servers
from certificates import Authority
from isolation import SKIPPED
from on_disk import wait_for

CHART = servers.ROOT / "docker" / "chart"
CONTROLLERS = ("statefulset", "job", "endpointslice", "disruption", "garbagecollector",
               "serviceaccount", "pvc-protection")


def need(*programs: str) -> None:
    """Ends this test as skipped unless the programs are on PATH or in CLOAKROOM_KUBE_BIN."""
    if folder := os.environ.get("CLOAKROOM_KUBE_BIN"):
        os.environ["PATH"] = os.pathsep.join([os.path.abspath(folder), os.environ["PATH"]])
    if missing := [each for each in programs if not shutil.which(each)]:
        print(f"NOT RUN: {', '.join(missing)} neither on PATH nor in CLOAKROOM_KUBE_BIN")
        sys.exit(SKIPPED)


def environment(folder: pathlib.Path) -> dict[str, str]:
    """With it, helm and kubectl know no cluster and no settings but those in `folder`."""
    return {"PATH": os.environ["PATH"], "HOME": str(folder),
            "KUBECONFIG": str(folder / "kubeconfig")}


class Refused(Exception):
    """The API server has answered with an error."""


class ControlPlane(contextlib.ExitStack):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder = folder
        self.port = servers.free_port()
        self.token = secrets.token_hex(16)
        self.authority = Authority(folder / "kubernetes")
        self.context = ssl.create_default_context(cafile=self.authority.cert)
        config = folder / "kubeconfig"
        config.touch(0o600)
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://127.0.0.1:{self.port}",
                "certificate-authority": self.authority.cert}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        (folder / "tokens").write_text(f"{self.token},test,test,system:masters\n")

    def start(self) -> None:
        clients, peers = (f"http://127.0.0.1:{servers.free_port()}" for _ in range(2))
        self.spawn("etcd", f"--data-dir={self.folder}/etcd", "--unsafe-no-fsync",
                   f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
                   f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
                   f"--initial-cluster=default={peers}")
        own = self.authority.server
        self.spawn("kube-apiserver", f"--etcd-servers={clients}", "--bind-address=127.0.0.1",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                   f"--secure-port={self.port}", f"--tls-cert-file={own.cert}",
                   f"--tls-private-key-file={own.key}", f"--token-auth-file={self.folder}/tokens",
                   "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/24",
                   f"--service-account-key-file={own.cert}", "--service-account-issuer=test",
                   f"--service-account-signing-key-file={own.key}",
                   "--feature-gates=PodTopologyLabelsAdmission=true")

        def is_up() -> bool:
            with contextlib.suppress(OSError, Refused):
                return bool(self.ask("GET", "/api/v1/namespaces/default"))
            return False
        wait_for(is_up, 300)
        self.spawn("kube-controller-manager", f"--kubeconfig={self.folder}/kubeconfig",
                   "--secure-port=0", "--leader-elect=false",
                   f"--controllers={','.join(CONTROLLERS)}")

    def spawn(self, *command: str) -> None:
        with open(self.folder / f"{command[0]}.log", "wb") as log:
            process = subprocess.Popen(command, env=environment(self.folder), stdout=log,
                                       stderr=log, stdin=subprocess.DEVNULL)
        self.callback(process.wait)
        self.callback(process.kill)

    def ask(self, method: str, path: str, body: object = None) -> typing.Any:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with contextlib.closing(http.client.HTTPSConnection(
                "127.0.0.1", self.port, timeout=60, context=self.context)) as link:
            link.request(method, path, None if body is None else json.dumps(body),
                         {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            answer = link.getresponse()
            text = answer.read()
        if answer.status >= 300:
            raise Refused(f"{method} {path}: {answer.status} {text.decode()}")
        return json.loads(text)

    def run(self, *command: object, given: str = "") -> subprocess.CompletedProcess:
        """Runs helm or kubectl."""
        return subprocess.run(list(map(str, command)), env=environment(self.folder), input=given,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=600, check=False)
