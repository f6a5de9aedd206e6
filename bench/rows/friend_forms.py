"""Alternative layouts of a friendship table on Cloakroom's shards, for a cluster-aware client."""

import contextlib
import itertools
import typing

from turns import Stopwatch
from aware_load import slot_of
from made_up_tables import NS, Friendship
from redis_tools import pipe
from resp import Connection
from redis_cluster import owners
from shard_sites import Shards

Friends = list[tuple[int, int]]  # (start time, user id), newest first

# This script scans all sorted sets. It returns the number of rows read, and the user's rows.
FULL_PASS = """
local user, read, found = ARGV[1], 0, {}
for small = 0, ARGV[2] - 1 do
  local key = KEYS[1] .. small
  local bigs, is_own = redis.call('ZRANGE', key, 0, -1), tostring(small) == user
  read = read + #bigs
  for _, big in ipairs(bigs) do
    if is_own or big == user then
      found[#found + 1] = is_own and big or tostring(small)
      found[#found + 1] = redis.call('ZSCORE', key, big)
    end
  end
end
return {read, found}"""


class Cluster:
    """A connection to each shard, and a hash tag that maps to that shard."""

    def __init__(self, shards: Shards, stack: contextlib.ExitStack) -> None:
        ports = owners(shards.aware_port())
        links = {port: stack.enter_context(contextlib.closing(Connection(port)))
                 for port in dict.fromkeys(ports)}
        self.owners = [links[port] for port in ports]
        self.tags = {link: next(f"{{{tag}}}" for tag in itertools.count()
                                if self.shard_of(tag) is link) for link in links.values()}
        self.nodes = shards.nodes

    def shard_of(self, user: int) -> Connection:
        return self.owners[slot_of(b"%d" % user)]

    def used_bytes(self) -> int:
        """Returns the memory of the entries and their index, without log and network buffers."""
        return sum(int(node.info(name)) for node in self.nodes
                   for name in ("mem_slabs_used", "mem_large_blocks", "mem_table_index"))


class Form:
    """A table layout. `rows_read` and `shards_asked` describe the latest friend list query."""

    def __init__(self, cluster: Cluster, users: int) -> None:
        self.cluster = cluster
        self.users = users
        self.watch = Stopwatch()
        self.rows_read = self.shards_asked = 0

    def writes(self, small: int, big: int, since: int) -> list[tuple]:
        """Returns the commands that add a friendship, all for the shard of the smaller user id."""
        raise NotImplementedError

    def fill(self, friendships: typing.Iterable[Friendship]) -> int:
        """Stores the friendships, and returns their size in bytes."""
        before = self.cluster.used_bytes()
        pipe(self.cluster.nodes[0].port, (
            " ".join(map(str, words)) for user, other, since in friendships
            for words in self.writes(min(user, other), max(user, other), since)))
        return self.cluster.used_bytes() - before

    def add(self, small: int, big: int, since: int) -> None:
        writes = self.writes(small, big, since)
        self.watch.ask({self.cluster.shard_of(small):
                        writes if len(writes) == 1 else [("MULTI",), *writes, ("EXEC",)]})

    def gather(self, requests: dict[Connection, list[tuple]]) -> list[typing.Any]:
        self.shards_asked = len(requests)
        return self.watch.ask(requests)


def newest_first(scored_lists: typing.Iterable[list[bytes]]) -> Friends:
    return sorted(((int(float(since)), int(user)) for each in scored_lists
                   for user, since in zip(each[::2], each[1::2])), reverse=True)


class TwoRows(Form):
    def writes(self, small: int, big: int, since: int) -> list[tuple]:
        return [("FRIEND.ADD", NS, small, big, "SINCE", since)]

    def friends(self, user: int) -> Friends:
        (_, rows), = self.gather({self.cluster.shard_of(user): [("FRIEND.LIST", NS, user, "COUNT",
                                                                 1000)]})
        self.rows_read = len(rows)
        return [(since, int(other)) for other, since in rows]

    def check(self, user: int, other: int) -> bool:
        state, = self.watch.call(self.cluster.shard_of(user), "FRIEND.CHECK", NS, user, other)
        return bool(state == b"friends")


class OneRow(Form):
    """Stores each friendship once, in a sorted set that belongs to the smaller user id."""
    table = "a"

    def row_key(self, small: int) -> str:
        return f"{self.cluster.tags[self.cluster.shard_of(small)]}{self.table}:{small}"

    def writes(self, small: int, big: int, since: int) -> list[tuple]:
        return [("ZADD", self.row_key(small), since, big)]

    def friends(self, user: int) -> Friends:
        replies = self.gather({link: [("EVAL", FULL_PASS, 1, f"{tag}{self.table}:", user,
                                       self.users)] for link, tag in self.cluster.tags.items()})
        self.rows_read = sum(read for read, _ in replies)
        return newest_first(found for _, found in replies)

    def check(self, user: int, other: int) -> bool:
        small, big = sorted((user, other))
        return self.watch.call(self.cluster.shard_of(small), "ZSCORE", self.row_key(small),
                               big) is not None


class OneRowWithIndex(OneRow):
    """Adds a reverse index in each shard, from the larger user id to the smaller ones."""
    table = "b"

    def index_key(self, shard: Connection, big: int) -> str:
        return f"{self.cluster.tags[shard]}i:{big}"

    def writes(self, small: int, big: int, since: int) -> list[tuple]:
        return [*super().writes(small, big, since),
                ("ZADD", self.index_key(self.cluster.shard_of(small), big), since, small)]

    def friends(self, user: int) -> Friends:
        keys = {shard: [self.index_key(shard, user)] for shard in self.cluster.tags}
        keys[self.cluster.shard_of(user)].append(self.row_key(user))
        found = newest_first(self.gather({
            shard: [("ZRANGE", key, 0, -1, "WITHSCORES") for key in its]
            for shard, its in keys.items()}))
        self.rows_read = len(found)
        return found


FORMS: dict[str, type[TwoRows | OneRow]] = {
    "two rows: `FRIEND.*`": TwoRows, "one row, full scan": OneRow,
    "one row, second index": OneRowWithIndex}
