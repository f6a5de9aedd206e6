"""The scenario for each application: users log in on three nodes, a fourth node adds a second
shard, and a primary dies."""

import abc
import http.client
import http.cookies
import json
import typing

import servers
from clusters import Node, ShardsCase, is_level, nodes_of, shard_of
from on_disk import wait_for
from resp import Connection
from users import UserCase

USERS = [f"User{number}" for number in range(24)]  # enough for both shards to get sessions


class SiteError(AssertionError):
    """The site responded with a status other than 200."""


class Browser:
    """Sends requests to a site that answers with JSON, and keeps its cookies."""

    def __init__(self, site: servers.Server, cookies: str = "", timeout_s: float = 60) -> None:
        self.site = site
        self.timeout_s = timeout_s
        self.jar = http.cookies.SimpleCookie(cookies)

    def cookies(self) -> str:
        return "; ".join(f"{name}={each.value}" for name, each in self.jar.items())

    def request(self, path: str, body: str | None = None, kind: str = "application/json"
                ) -> typing.Any:
        """Sends a GET, or a POST of `body`, which must succeed."""
        connection = http.client.HTTPConnection("127.0.0.1", self.site.port, self.timeout_s)
        try:
            connection.request("GET" if body is None else "POST", path, body, {
                "Cookie": self.cookies(), "Content-Type": kind,
                "Origin": f"http://127.0.0.1:{self.site.port}"})
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        if response.status != 200:
            raise SiteError(f"{path}: {response.status} {text!r}\n{self.site.log()}")
        for cookie in response.headers.get_all("Set-Cookie", []):
            self.jar.load(cookie)
        return json.loads(text)


class GrowingCase(ShardsCase, abc.ABC):
    """Starts a cluster of one shard. The application knows only `entry`, at first a replica."""
    needs_failover = True
    SESSIONS: str  # a pattern for the keys of the application's sessions
    ask = UserCase.ask
    serve = UserCase.serve
    start_console = UserCase.start_console

    def setUp(self) -> None:
        self.nodes = self.form(3, "--cluster-replicas", "1")
        self.entry = nodes_of(self.nodes, shard_of(self.nodes[0]))[1]
        self.nodes.sort(key=lambda node: node is not self.entry)

    @abc.abstractmethod
    def log_in(self, user: str) -> typing.Any:
        """Logs in on a new device. Returns the credentials, such as cookies."""

    @abc.abstractmethod
    def user_of(self, proof: typing.Any) -> str | None:
        """Returns the user that the application recognizes from the credentials."""

    @abc.abstractmethod
    def log_out(self, proof: typing.Any) -> None:
        """Logs out. The test later replays the credentials, as a thief would."""

    def set_rule(self, name: str, value: str) -> None:
        """Runs `cluster set`, and waits until each node has the new topology."""
        self.entry.manage("set", f"--{name}", value)
        version = max(node.status()["version"] for node in self.nodes)
        wait_for(lambda: all(node.status()["version"] >= version for node in self.nodes))

    def primaries(self) -> list[Node]:
        shards = {each["shard"] for each in self.entry.status()["nodes"]}
        return [nodes_of(self.nodes, shard)[0] for shard in shards]

    def add_shard(self) -> None:
        self.nodes.append(Node())
        self.addCleanup(self.end, self.nodes[-1])
        self.add(self.entry, self.nodes[-1:])
        wait_for(lambda: all(is_level(node, 2) for node in self.nodes), 60)

    def kill_primary(self) -> None:
        """Kills the primary of the shard that `entry` is not in, and waits for the next one."""
        shard = next(each for each in map(shard_of, self.nodes) if each != shard_of(self.entry))
        victim, heir = nodes_of(self.nodes, shard)
        # Plain keys replicate asynchronously, so write to both shards and wait for the replicas.
        client = self.connect(self.entry)
        client.call("MSET", *(word for user in USERS for word in (f"last:{user}", 1)))
        self.assertEqual(client.call("WAIT", 1, 0), 1)
        victim.kill()
        self.nodes.remove(victim)
        wait_for(lambda: heir.call("ROLE")[0] == b"master")
        self.entry.insist("DBSIZE")

    def assert_sessions_in_each_shard(self) -> None:
        for node in self.primaries():
            own_shard = Connection(node.client_port)
            self.addCleanup(own_shard.close)
            self.assertTrue(own_shard.call("KEYS", self.SESSIONS))

    def check_logins_outlast_growth_and_failover(self) -> None:
        """Adds a shard and kills a primary. After each, half of the users log out and in again."""
        live = {user: self.log_in(user) for user in USERS}
        ended: list[typing.Any] = []

        def check() -> None:
            self.assertEqual([self.user_of(live[user]) for user in USERS], USERS)
            self.assertEqual([self.user_of(proof) for proof in ended], [None] * len(ended))

        for event, users in ((self.add_shard, USERS[::2]), (self.kill_primary, USERS[1::2])):
            event()
            check()
            self.assert_sessions_in_each_shard()
            for user in users:
                self.log_out(live[user])
                ended.append(live[user])
                live[user] = self.log_in(user)
            check()
