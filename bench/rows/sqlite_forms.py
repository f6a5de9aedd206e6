"""Alternative layouts of a friendship table in SQLite."""

import contextlib
import dataclasses
import sqlite3
import time
import typing

from friend_forms import Friends
from made_up_tables import Friendship
from turns import Stopwatch

TABLE = ("CREATE TABLE friends (a INTEGER, b INTEGER, since INTEGER, PRIMARY KEY (a, b)) "
         "WITHOUT ROWID")
INDEX = "CREATE INDEX by_b ON friends (b, since)"
BY_OR = "SELECT since, a + b - :user FROM friends WHERE a = :user OR b = :user"
BY_A = "SELECT since, b FROM friends WHERE a = :user"
BY_B = "SELECT since, a FROM friends WHERE b = :user"


@dataclasses.dataclass(frozen=True)
class Layout:
    schema: tuple[str, ...]
    queries: tuple[str, ...]  # the queries that list a user's friends
    has_two_rows: bool = False

    def create(self, path: str) -> sqlite3.Connection:
        database = sqlite3.connect(path)
        for statement in ("PRAGMA journal_mode = WAL", "PRAGMA synchronous = FULL",
                          "PRAGMA cache_size = -100000", *self.schema):
            database.execute(statement)
        return database

    def plans(self) -> dict[str, str]:
        """Returns the plan of each query. Without ANALYZE, plans do not depend on the data."""
        with contextlib.closing(self.create(":memory:")) as database:
            return {query: "; ".join(step[3] for step in database.execute(
                f"EXPLAIN QUERY PLAN {query}", {"user": 0})) for query in self.queries}


LAYOUTS = {"one row, OR without a second index": Layout((TABLE,), (BY_OR,)),
           "one row, OR": Layout((TABLE, INDEX), (BY_OR,)),
           "one row, two queries": Layout((TABLE, INDEX), (BY_A, BY_B)),
           "two rows": Layout((TABLE,), (BY_A,), has_two_rows=True)}


class SqliteForm:
    def __init__(self, layout: Layout, path: str) -> None:
        self.layout = layout
        self.database = layout.create(path)
        self.watch = Stopwatch()

    @contextlib.contextmanager
    def timed(self) -> typing.Iterator[None]:
        begin_s = time.perf_counter()
        yield
        self.watch.us += (time.perf_counter() - begin_s) * 1e6

    def insert(self, friendships: typing.Iterable[Friendship]) -> None:
        rows = [(min(user, other), max(user, other), since) for user, other, since in friendships]
        if self.layout.has_two_rows:
            rows += [(big, small, since) for small, big, since in rows]
        with self.timed(), self.database:
            self.database.executemany("INSERT INTO friends VALUES (?, ?, ?)", rows)

    def fill(self, friendships: typing.Iterable[Friendship]) -> int:
        """Stores the friendships, and returns the size of the database file."""
        self.insert(friendships)
        return int(self.database.execute(
            "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").fetchone()[0])

    def add(self, small: int, big: int, since: int) -> None:
        self.insert([(small, big, since)])

    def friends(self, user: int) -> Friends:
        found = []
        with self.timed():
            for query in self.layout.queries:
                found += self.database.execute(query, {"user": user}).fetchall()
        return sorted(found, reverse=True)

    def check(self, user: int, other: int) -> bool:
        pair = (user, other) if self.layout.has_two_rows else sorted((user, other))
        with self.timed():
            found = self.database.execute("SELECT 1 FROM friends WHERE a = ? AND b = ?",
                                          pair).fetchall()
        return bool(found)
