"""The load generator: simulated users whose reads are all checked by the ledger."""

import collections
import itertools
import random
import time
import typing

import hiredis

from deployment import ABSOLUTE_S, IDLE_S, Fault
from ledger import Ledger, Session, Span
from resp import Connection, ReplyError

AGENT = ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) "
         "Chrome/140.0.0.0 Safari/537.36")
DEVICE = f'META 2 ip 192.0.2.7 agent "{AGENT}"'
BATCH = 1000
# The errors that the manual announces for failovers, restarts and slot migration.
TRANSIENT = ("UNCERTAIN", "CLUSTERDOWN", "TRYAGAIN", "PARTIAL", "LOADING", "disconnected")
_numbers = itertools.count()


def new_user() -> str:
    """No name is used again, so a request that runs late cannot end a later login."""
    return f"user{next(_numbers)}"


def error_of(reply: typing.Any) -> str:
    return str(reply).split()[0] if isinstance(reply, Exception) else ""


class Client:
    """One thread's connection. It sends pipelines of inline commands, and reconnects."""

    def __init__(self, connect: typing.Callable[[], Connection], ledger: Ledger,
                 errors: list[tuple[float, str]], patience_s: float) -> None:
        self._connect, self._ledger, self._errors = connect, ledger, errors
        self._patience_s = patience_s
        self._link: Connection | None = None

    def send(self, lines: list[str], expected: tuple[str, ...] = ()) -> tuple[Span, list]:
        """Sends each line once. An error that is neither transient nor expected is a fault."""
        begin, replies, reader = time.monotonic(), [], hiredis.Reader(encoding="utf-8")
        try:
            self._link = self._link or self._connect()
            self._link.send_bytes("".join(f"{line}\r\n" for line in lines).encode())
            while len(replies) < len(lines):
                if (reply := reader.gets()) is not False:
                    replies.append(reply)
                elif data := self._link.socket.recv(1 << 16):
                    reader.feed(data)
                else:
                    raise EOFError
        except (OSError, EOFError, ReplyError) as error:
            self._link = None
            failure = error if isinstance(error, ReplyError) else EOFError("disconnected")
            replies += [failure] * (len(lines) - len(replies))
        span = Span(begin, time.monotonic())
        for line, reply in zip(lines, replies):
            if isinstance(reply, Exception) and (code := error_of(reply)) not in expected:
                self._errors.append((span.end, code))
                if code not in TRANSIENT:
                    raise Fault(f"refused request: {line.split()[0]} got {reply}")
        return span, replies

    def insist(self, lines: list[str], expected: tuple[str, ...] = ()) -> tuple[Span, list]:
        """Repeats idempotent commands until each has succeeded or got an expected error."""
        begin = time.monotonic()
        while True:
            span, replies = self.send(lines, expected)
            if not (failed := [each for each in replies if error_of(each) in TRANSIENT]):
                return Span(begin, span.end), replies
            if span.end - begin > self._patience_s:
                raise Fault(f"outage: {lines[0].split()[0]} keeps getting {failed[0]}")
            time.sleep(0.1)

    def write(self, lines: list[str], expected: tuple[str, ...] = ()) -> tuple[Span, list, bool]:
        """Like `send`, and also returns whether the writes have reached the replicas."""
        span, (*replies, replicas) = self.send([*lines, "WAIT 1 1000"], expected)
        return span, replies, not error_of(replicas) and replicas > 0

    def log_in(self, users: int, idle: int = IDLE_S, meta: str = DEVICE,
               cart: str = "") -> list[Session]:
        """Logs new users in, on two devices each."""
        names = [name for _ in range(users) for name in [new_user()] * 2]
        span, replies, is_safe = self.write(
            [f"SESSION.CREATE shop {name} IDLE {idle} {meta} "
             f"FIELDS 4 cart {cart}{name[4:]} lang pt role member tz -3" for name in names])
        return self._sessions(names, replies, idle, span, is_safe)

    def visit(self, carts: list[str], idle: int) -> list[Session]:
        """Creates an anonymous session for each cart."""
        span, replies = self.send([f"SESSION.ANON shop IDLE {idle} FIELDS 1 cart {cart}"
                                   for cart in carts])
        return self._sessions([""] * len(carts), replies, idle, span, is_safe=False)

    def log_in_with_cart(self) -> list[Session]:
        """Logs an anonymous session in. It may be evicted, lost or revoked before that."""
        _, [cart] = self.send([f"SESSION.ANON shop {DEVICE} FIELDS 1 cart 1"])
        if error_of(cart):
            return []
        name = new_user()
        span, replies = self.send([f"SESSION.ROTATE {cart[1]} USER {name} IDLE {IDLE_S}"],
                                  ("NOSESSION", "REVOKED"))
        return self._sessions([name], replies, IDLE_S, span, is_safe=True)

    @staticmethod
    def _sessions(names: list[str], replies: list, idle: int, span: Span,
                  is_safe: bool) -> list[Session]:
        sessions = [Session(name, reply[1], idle, span, ABSOLUTE_S)
                    for name, reply in zip(names, replies) if not error_of(reply)]
        if is_safe:
            for session in sessions:
                session.confirm()
        return sessions

    def read(self, sessions: list[Session]) -> None:
        for at in range(0, len(sessions), BATCH):
            batch = sessions[at:at + BATCH]
            span, replies = self.insist([f"SESSION.GET {each.token} BRIEF" for each in batch])
            for session, reply in zip(batch, replies):
                self._ledger.observe(session, span, reply and reply[0])
                if reply and session.role:
                    fields = dict(zip(reply[2::2], reply[3::2]))
                    self._ledger.observe_role(session, fields.get("role"))

    def change(self, session: Session) -> None:
        span, [reply], is_safe = self.write(
            [f"SESSION.SET {session.token} FIELDS 1 cart {next(_numbers)}"], ("NOSESSION",))
        if error_of(reply) in TRANSIENT:
            self.read([session])  # the failed write may still have extended the session
            return
        self._ledger.observe(session, span, None if error_of(reply) else session.user)
        if is_safe and not error_of(reply):
            session.confirm()

    def demote(self, devices: list[Session]) -> None:
        """The role is always the same, so an attempt that runs late cannot undo a later one."""
        _, [reply] = self.send([f"SESSION.UPDATE shop {devices[0].user} ALL FIELDS 1 role guest"],
                               ("OOM",))
        if error_of(reply):
            return  # after a failed update, both the old and the new role are valid
        for session in devices:
            session.role = "guest"

    def log_out(self, sessions: list[Session]) -> None:
        self.insist([f"SESSION.DESTROY {' '.join(each.token for each in sessions)}"])
        for session in sessions:
            session.ended = "a logout"

    def log_out_everywhere(self, devices: list[Session]) -> None:
        self.insist([f"SESSION.REVOKE shop {devices[0].user} ALL"])
        for session in devices:
            session.ended = "a logout everywhere"


class Regulars:
    """The traffic during all events. Users log in, browse, and log out or just leave."""
    ACTIVE = 300

    def __init__(self, client: Client, chance: random.Random) -> None:
        self._client, self._chance = client, chance
        self._active: list[list[Session]] = []  # the devices of each user
        self._former: collections.deque[Session] = collections.deque(maxlen=20_000)
        self._away: collections.deque[tuple[float, list[Session]]] = collections.deque()

    def step(self) -> None:
        client, chance, active = self._client, self._chance, self._active
        if devices := client.log_in(1) if chance.random() < 0.5 else client.log_in_with_cart():
            active.append(devices)
        if not active:
            return
        client.read([chance.choice(each) for each in chance.sample(active, min(len(active), 20))])
        if not (session := chance.choice(chance.choice(active))).ended:
            client.change(session)
        if chance.random() < 0.2:
            client.demote(chance.choice(active))
        if chance.random() < len(active) / self.ACTIVE:
            self._leave(active.pop(chance.randrange(len(active))))
        while self._away and self._away[0][0] < time.monotonic():
            self._former += self._away.popleft()[1]
        if self._former:  # a failover could undo recent logouts, and a restart could undo any
            client.read([*itertools.islice(reversed(self._former), 5),
                         *chance.choices(self._former, k=5)])

    def _leave(self, devices: list[Session]) -> None:
        if self._chance.random() < 0.3:
            self._away.append((max(each.expired_at for each in devices), devices))
            return
        if self._chance.random() < 0.1:
            self._client.log_out_everywhere(devices)
        else:
            self._client.log_out(devices)
        self._former += devices
