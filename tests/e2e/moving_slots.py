"""A cluster of two shards with a replica each, whose slots a test moves to and fro."""

from clusters import Node, ShardsCase, is_whole, nodes_of
from holdings import call_all
from on_disk import wait_for

MB = 1 << 20
BALLAST = {f"ballast:{i}": b"%08d" % i * 1000 for i in range(1000)}
BALLAST_BYTES = sum(map(len, BALLAST.values()))
STANDSTILL = 1  # bytes a second
PACE = 8 * MB


class MovesCase(ShardsCase):
    """Before each test, `source` has all slots and the ballast, and `target` has nothing."""
    nodes: list[Node]

    @classmethod
    def setUpClass(cls) -> None:
        owner = ShardsCase()
        owner.needs_failover = True  # some cases kill primaries
        cls.addClassCleanup(owner.doCleanups)
        cls.nodes = owner.grow(4, 1)

    def setUp(self) -> None:
        self.limit(0)
        self.nodes[0].call("FLUSHALL", "SYNC")
        slots = self.slots()
        self.target, self.source = sorted(slots, key=slots.__getitem__)
        self.weigh(self.source, self.target)
        self.await_slots(self.source, 16384)
        self.client = self.connect(self.nodes[0])
        call_all(self.client, [("SET", *pair) for pair in BALLAST.items()])

    def slots(self, node: Node | None = None) -> dict[int, int]:
        return {each["id"]: each["slots"] for each in (node or self.nodes[0]).status()["shards"]}

    def primary(self, shard: int) -> Node:
        return nodes_of(self.nodes, shard)[0]

    def limit(self, bytes_per_second: int) -> None:
        for node in self.nodes:
            node.call("CONFIG", "SET", "migration-bandwidth", bytes_per_second)

    def weigh(self, full: int, empty: int) -> None:
        """Has all slots go to one shard. No slot moves while only one weight is changed."""
        for words in (("SET", "MOVES", "NO"), ("REWEIGH", full, 1), ("REWEIGH", empty, 0),
                      ("SET", "MOVES", "YES")):
            self.nodes[0].call("CLUSTER", *words)

    def await_slots(self, shard: int, slots: int) -> None:
        """Waits until all nodes know that the shard has that many slots, and all are in step."""
        wait_for(lambda: all(self.is_ready(node) and self.slots(node)[shard] == slots
                             for node in self.nodes))

    def is_ready(self, node: Node) -> bool:
        """Whether the node has its data, and knows that all are in step."""
        return (node.info("loading") == "0" and is_whole(node, len(self.nodes))
                and (node.info("role") == "master" or node.info("master_link_status") == "up"))

    def give_target_slots(self) -> None:
        """Commands for all shards leave out a shard that has no slots."""
        self.client.call("CLUSTER", "REWEIGH", self.target, 1)
        self.await_slots(self.target, 8192)

    def is_moving(self) -> bool:
        return any(shard["moves"] for shard in self.nodes[0].status()["shards"])

    def begin_move(self, part: float = 0.3) -> None:
        """Begins to move all slots, and halts when the target has that part of the data. On a slow
        machine the move can get further, so no test may fail if it has ended."""
        source, target = self.primary(self.source), self.primary(self.target)
        wanted = int(target.info("used_memory")) + part * int(source.info("used_memory_dataset"))
        self.limit(PACE)
        self.weigh(self.target, self.source)
        wait_for(lambda: int(target.info("used_memory")) >= wanted or not self.slots()[self.source])
        self.limit(STANDSTILL)
        if self.slots()[self.source] == 0:
            print("the move has ended before it could be halted")

    def end_move(self) -> None:
        self.limit(0)
        self.await_slots(self.target, 16384)

    def assert_ballast(self, others: int = 0) -> None:
        """The ballast is whole, and each of its keys is in one shard."""
        client = self.connect(self.nodes[0])
        self.assertTrue(client.call("MGET", *BALLAST) == list(BALLAST.values()))
        self.assertEqual(client.call("DBSIZE"), len(BALLAST) + others)
