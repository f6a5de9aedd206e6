"""Prometheus, with the guide's configuration and the shipped alerts in shorter windows."""

import contextlib
import http.client
import json
import re
import shutil
import signal

import yaml

import servers
from deployment import Deployment, stated

SPEED = 30  # the shortest range, of five minutes, still holds ten scrapes
PORT = 9090
SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def shortened(rules: str) -> str:
    return re.sub(r"(for: |\[|offset )(\d+)([smhd])\b",
                  lambda it: f"{it[1]}{int(it[2]) * SECONDS[it[3]] * 1000 // SPEED}ms", rules)


class Prometheus:
    def __init__(self, deployment: Deployment) -> None:
        self._deployment = deployment
        self._folder = deployment.top / "prometheus"
        self._folder.mkdir()
        shutil.copy(deployment.setup / "node/ca.crt", self._folder)
        rules = (servers.ROOT / "docker/alerts.yml").read_text()
        (self._folder / "alerts.yml").write_text(shortened(rules))
        self._configure()
        self._server = deployment.serve(
            "prometheus", PORT, "prometheus", "--config.file=prometheus.yml",
            "--storage.tsdb.path=data", "--storage.tsdb.retention.time=2h",
            f"--web.listen-address=127.0.0.1:{PORT}")

    def _configure(self) -> None:
        config = yaml.safe_load(stated(r"(?s)```yaml\n(.*?)```"))
        config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        targets = config["scrape_configs"][0]["static_configs"][0]["targets"]
        port = targets[0].partition(":")[2]
        targets += [f"{node.host}:{port}" for node in self._deployment.nodes[len(targets):]]
        (self._folder / "prometheus.yml").write_text(yaml.safe_dump(config))

    def update_targets(self) -> None:
        self._configure()
        self._server.process.send_signal(signal.SIGHUP)

    def alerts(self) -> dict[str, bool] | None:
        """The active alerts, and whether each fires or is still pending. None during the start."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT)) as link:
            link.request("GET", "/api/v1/alerts")
            response = link.getresponse()
            if response.status == 503:
                return None
            alerts = json.load(response)["data"]["alerts"]
        return dict(sorted((each["labels"]["alertname"].removeprefix("Cloakroom"),
                            each["state"] == "firing") for each in alerts))
