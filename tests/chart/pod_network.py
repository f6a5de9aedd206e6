"""The network of the pods, and its DNS. Only for a program with a network name space of its own."""

import itertools
import socket
import socketserver
import struct
import subprocess
import threading

from control_plane import ControlPlane

GATEWAY = "10.244.0.1"
DOMAIN = "svc.cluster.local"


def ip(*commands: str, under: tuple[str, ...] = ()) -> None:
    subprocess.run([*under, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def resolv_conf(namespace: str) -> str:
    return f"nameserver {GATEWAY}\nsearch {namespace}.{DOMAIN} {DOMAIN}\noptions ndots:5\n"


class Question(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        packet, link = self.request
        labels, at = [], 12
        while size := packet[at]:
            labels.append(packet[at + 1:at + 1 + size].decode())
            at += 1 + size
        found = self.server.resolve(".".join(labels))
        records = [struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(each)
                   for each in found if packet[at + 1:at + 3] == b"\0\1"]  # type A
        head = struct.pack("!5H", 0x8580 if found else 0x8583, 1, len(records), 0, 0)
        link.sendto(packet[:2] + head + packet[12:at + 5] + b"".join(records), self.client_address)


class PodNetwork(socketserver.ThreadingUDPServer):
    """A bridge, and a name server that answers from the EndpointSlices. In place of the address of
    a Service, it tells those of its pods."""
    daemon_threads = True

    def __init__(self, api: ControlPlane) -> None:
        ip("link add name pods type bridge", "link set pods address 02:00:00:00:00:01",
           f"address add {GATEWAY}/24 dev pods", "link set pods up")
        super().__init__((GATEWAY, 53), Question)
        self.api = api
        self.numbers = itertools.count(2)
        self.names: dict[str, list[str]] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def learn(self) -> None:
        names: dict[str, list[str]] = {}
        for part in self.api.ask("GET", "/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            service = part["metadata"]["labels"]["kubernetes.io/service-name"]
            name = f"{service}.{part['metadata']['namespace']}.{DOMAIN}"
            for each in part["endpoints"] or []:
                if each["conditions"]["ready"]:
                    names.setdefault(name, []).extend(each["addresses"])
                    if "hostname" in each:
                        names[f"{each['hostname']}.{name}"] = each["addresses"]
        self.names = names

    def resolve(self, name: str) -> list[str]:
        return self.names.get(name, [])

    def plug_in(self, pid: int) -> str:
        """Gives the network name space of a process an address that nobody has had."""
        number = next(self.numbers)
        address = f"10.244.0.{number}"
        ip(f"link add name pod{number} type veth peer name eth0 netns {pid}",
           f"link set pod{number} master pods up")
        ip("link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up",
           under=("nsenter", f"--target={pid}", "--net"))
        return address
