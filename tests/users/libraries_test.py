"""The Redis libraries of Java, Go and Python, Spring Session and scs, all at once: on one server,
and through a failover and a slot migration. First with default settings, then with TLS and an
account."""

import pathlib
import tempfile

import servers
from certificates import Authority
from clusters import Node, ShardsCase, is_level, nodes_of, shard_of
from growing import USERS
from libraries import (LIBRARIES, RESIDENTS, WITHOUT_CLUSTER_MODE, Crowd, Site, driver_commands,
                       kill_under)
from on_disk import wait_for
from resp import Connection
from users import UserCase, server_under_test

RULES = "~* &* +@all -@dangerous +info +restore"  # the account of docs/clients.md


class DefaultSettings(ShardsCase):
    URL = "redis://127.0.0.1:{}"
    start_console = UserCase.start_console

    def setUp(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = Authority(folder / "authority")
        self.log = folder / "drivers.log"

    def start_server(self) -> tuple[int, Connection]:
        """Starts a single server. Returns its port and an administrator's connection."""
        server = self.enterContext(server_under_test())
        client = server.connect()
        self.addCleanup(client.close)
        return server.port, client

    def new_node(self) -> Node:
        return Node()

    def start_three_shards(self) -> list[Node]:
        nodes = [self.new_node() for _ in range(6)]
        for node in nodes:
            self.addCleanup(self.end, node)
        nodes[0].start()
        nodes[0].call("CLUSTER", "CREATE")
        self.add(nodes[0], nodes[1:])
        wait_for(lambda: is_level(nodes[0], 3), 60)
        return nodes

    def open_sites(self, **ports_by_mode: list[int]) -> list[Site]:
        """Starts the drivers, and opens a site for each library in each of the modes."""
        sites, log = [], self.enterContext(self.log.open("a"))
        try:
            for language, command in driver_commands(self.ca.cert).items():
                ask = self.start_console(*command, log=log)
                for mode, ports in ports_by_mode.items():
                    urls = " ".join(map(self.URL.format, ports))
                    sites += [Site(library, mode, ask(f"{library} {mode} {urls}"))
                              for library in LIBRARIES[language]
                              if mode == "standalone" or library not in WITHOUT_CLUSTER_MODE]
        except (AssertionError, OSError):
            print(self.log.read_text())
            raise
        return sites

    def await_good_rounds(self, event: str, crowds: list[Crowd], rounds: int) -> None:
        """Waits until every site has served the given number of further rounds without an error."""
        for crowd in crowds:
            crowd.good_rounds = 0
        try:
            wait_for(lambda: all(crowd.good_rounds >= rounds for crowd in crowds), 120)
        finally:
            print(f"\n{event}:", *(f"{crowd!s:.200}" for crowd in crowds if crowd.errors),
                  sep="\n")
        self.assertEqual({crowd.name: crowd.faults for crowd in crowds if crowd.faults}, {})

    def check_index_and_events(self, site: Site) -> None:
        """Checks that Spring's indexed repository lists a user's sessions, and publishes one event
        for each session that ends."""
        leaving, idle = USERS[:6], USERS[6:12]
        for user in leaving + idle:
            cookies = site.log_in(user, site.post("/visit")[1])
            self.assertEqual(site.post("/sessions", user=user)[0], 1)
            site.post("/logout" if user in leaving else "/expire", cookies)
        expected = ([f"SessionDeletedEvent {user}" for user in leaving]
                    + [f"SessionExpiredEvent {user}" for user in idle])

        def ends() -> list[str]:
            return [each for each in site.post("/events")[0]
                    if each.split()[1] in USERS and not each.startswith("SessionCreated")]
        try:
            wait_for(lambda: len(ends()) >= len(expected))
        finally:
            self.assertCountEqual(ends(), expected)
        self.assertEqual([site.post("/sessions", user=user)[0] for user in leaving + idle],
                         [0] * len(expected))

    def check_logouts(self, sites: list[Site]) -> None:
        for site in sites:
            with self.subTest(str(site)):
                self.assertEqual(site.come_and_go("ana"), ["ana", "", ""])
                if site.product.startswith("spring-indexed"):
                    self.check_index_and_events(site)

    def test_libraries_log_users_in_and_out_on_one_server(self) -> None:
        port, client = self.start_server()
        self.check_logouts(self.open_sites(standalone=[port]))
        self.assertEqual(self.log.read_text(), "", "a library has warned")
        self.assertEqual(client.call("ACL", "LOG"), [])

    def test_libraries_keep_logins_through_failover_and_slot_migration(self) -> None:
        """Standalone clients know only `entry`, a replica. The primary of another shard dies."""
        nodes = self.start_three_shards()
        shard = shard_of(nodes[0])
        victim = nodes_of(nodes, shard)[0]
        entry = nodes_of(nodes, next(each for each in map(shard_of, nodes) if each != shard))[1]
        sites = self.open_sites(standalone=[entry.port],
                                cluster=[node.client_port for node in nodes])
        crowds = [Crowd(site) for site in sites]
        # Plain keys replicate asynchronously, so write to every shard and wait for the replicas.
        client = self.connect(entry)
        client.call("MSET", *(word for user in USERS for word in (f"last:{user}", 1)))
        self.assertEqual(client.call("WAIT", 1, 0), 1)

        for crowd in crowds:
            crowd.site.timeout_s = 5  # Lettuce holds commands for a dead node for a minute
            crowd.start()
            self.addCleanup(crowd.end)
        self.await_good_rounds("Errors at the start", crowds, 1)
        kill_under(crowds, victim.kill)
        self.await_good_rounds("Errors in the failover", crowds, RESIDENTS + 1)

        for site in sites:
            site.timeout_s = Site.timeout_s
        self.await_good_rounds("Errors until the requests with the short timeout end", crowds, 1)
        victim.start()
        wait_for(lambda: is_level(entry, 3))
        for crowd in crowds:
            crowd.errors.clear()
            crowd.good_rounds = 0
        # The shard takes half of the other shards' slots.
        entry.call("CLUSTER", "REWEIGH", shard, 4)
        wait_for(lambda: (status := entry.status())["slots_to_move"] == 0
                 and max(each["slots"] for each in status["shards"]) > 10900, 120)
        self.await_good_rounds("Errors in the slot migration", crowds, RESIDENTS + 1)
        self.assertEqual({crowd.name: crowd.errors for crowd in crowds if crowd.errors}, {})

        for crowd in crowds:
            crowd.ends.set()
        for crowd in crowds:
            crowd.end()
            for cookies in crowd.residents.values():
                crowd.site.post("/logout", cookies)
                self.assertEqual(crowd.site.user_of(cookies), "", crowd.name)
        self.check_logouts(sites)
        self.assertEqual([each for node in nodes for each in node.call("ACL", "LOG")], [])


class SecureNode(Node):
    """A TLS-only node, whose `default` account has the administrator's password."""

    def __init__(self, ca: Authority) -> None:
        super().__init__()
        self.ca = ca

    def options(self) -> list[str]:
        return ["--port", "0", "--tls-port", str(self.port), *self.ca.server_options(),
                "--tls-auth-clients", "no", "--requirepass", "admin",
                "--notify-keyspace-events", "Egx",
                "--user", "shop", "on", ">secret", *RULES.split()]

    def start(self, *arguments: str) -> None:
        secret = self.ca.folder / "cluster.secret"
        secret.write_text("0123456789abcdef" * 4)
        secret.chmod(0o600)
        super().start(*self.options(), "--cluster-secret-file", str(secret), *arguments)

    def connect(self) -> Connection:
        client = Connection(self.port, timeout=20, tls=self.ca.context(None))
        client.call("AUTH", "admin")
        return client


class TlsAndAccount(DefaultSettings):
    URL = "rediss://shop:secret@127.0.0.1:{}"

    def new_node(self) -> SecureNode:
        return SecureNode(self.ca)

    def start_server(self) -> tuple[int, Connection]:
        node = self.new_node()
        self.addCleanup(self.end, node)
        node.server = servers.cloakroom(*node.options(), folder=node.folder, port=node.port)
        return node.port, self.connect(node)
