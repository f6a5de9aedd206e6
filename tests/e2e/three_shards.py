"""A cluster that the tests of one class share, even if they kill nodes or move slots."""

from clusters import Node, ShardsCase, is_level


class ThreeShardsCase(ShardsCase):
    """Provides three shards without replicas, and a new connection to each node. If a test leaves
    a node dead or the slots unbalanced, the next test gets a new cluster. That takes seconds, so
    give such a test a name that sorts last."""
    nodes: list[Node] = []

    def setUp(self) -> None:
        if not self.nodes or not all(is_level(node, 3) for node in self.nodes):
            owner = ShardsCase()
            owner.needs_failover = True
            self.addClassCleanup(owner.doCleanups)
            type(self).nodes = owner.grow(3, 0)
            self.prepare_cluster()
        self.clients = [self.connect(node) for node in self.nodes]
        self.client = self.clients[0]

    def prepare_cluster(self) -> None:
        """Runs once for each new cluster, before its first test."""
