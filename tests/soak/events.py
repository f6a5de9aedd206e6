"""The events of the soak test. An event removes the causes of its alerts before it returns, and
must work after any other, with one shard or two."""

import base64
import copy
import math
import threading
import time
import typing

import servers
from deployment import BACKUPS, MAXMEMORY, UNREAD_S, Fault
from ledger import LATE_S, Session
from load import BATCH, DEVICE, Client, error_of
from meter import Usage
from soak import Soak

Event = typing.Callable[[Soak], None]
EVENTS: dict[str, Event] = {}
REMEMBERED_S = 6 * 3600  # an idle timeout that outlasts any event
PAUSE_S = 0.08  # the pause between batches leaves most of a core to other tests


def event(function: Event) -> Event:
    EVENTS[function.__name__] = function
    return function


def most(soak: Soak, figure: typing.Callable[[Usage], float]) -> float:
    """The highest value of a figure among the running nodes."""
    return max(map(figure, soak.usage().values()))


def noise(soak: Soak, size: int) -> str:
    """Text that hardly compresses."""
    return base64.b64encode(soak.chance.randbytes(size * 3 // 4)).decode()


def fill(soak: Soak, share: float, meta: str = DEVICE) -> list[Session]:
    """Logs users in until the data of a node takes that share of maxmemory."""
    crowd: list[Session] = []
    while (free := share * MAXMEMORY - most(soak, lambda it: it.data)) > 0:
        for _ in range(math.ceil(free / 500 / BATCH)):
            crowd += soak.wait("outage: nobody can log in",
                               lambda: soak.shop.log_in(BATCH // 2, REMEMBERED_S, meta))
            time.sleep(PAUSE_S)
    return crowd


def dismiss(soak: Soak, crowd: list[Session]) -> None:
    """Checks each session, and logs it out."""
    for at in range(0, len(crowd), BATCH):
        soak.check()
        soak.shop.read(crowd[at:at + BATCH])
        soak.shop.log_out(crowd[at:at + BATCH])
        time.sleep(PAUSE_S)
    soak.ended += crowd[::50]


@event
def day_and_night(soak: Soak) -> None:
    """A busy day fills most of the memory. At night nobody comes, and all sessions expire."""
    crowd: list[Session] = []
    while len(crowd) < MAXMEMORY / 400:
        soak.shop.read(crowd[-10 * BATCH::20])
        crowd += soak.wait("outage: nobody can log in", lambda: soak.shop.log_in(BATCH // 2))
        time.sleep(PAUSE_S)
    morning = max(each.expired_at for each in crowd)
    with soak.without_traffic():
        while time.monotonic() < morning:
            soak.check()
            time.sleep(0.5)
    soak.ended += crowd[::50]


@event
def flood(soak: Soak) -> None:
    """Bots create anonymous sessions far beyond maxmemory, while users keep logging in."""
    tokens: list[str] = []

    def send() -> None:
        carts = (noise(soak, 2000) for _ in range(200))
        _, replies = soak.shop.send(
            [f"SESSION.ANON shop IDLE {REMEMBERED_S} FIELDS 1 cart {cart}" for cart in carts])
        tokens.extend(reply[1] for reply in replies if not error_of(reply))

    for _ in range(MAXMEMORY // (200 * 1500)):
        soak.check()
        send()
    soak.wait("missing alert: Evicts", lambda: send() or soak.has_fired("Evicts"))
    full = time.monotonic()
    soak.wait("site: nobody can log in during a flood",
              lambda: send() or soak.shopper.last_login > full)
    for at in range(0, len(tokens), BATCH):
        soak.shop.insist([f"SESSION.DESTROY {' '.join(tokens[at:at + BATCH])}"])


@event
def crawler(soak: Soak) -> None:
    """A crawler leaves long-lived sessions that nobody reads. They end by anon-unread, but those
    of visitors who have opened a second page stay."""
    before = most(soak, lambda it: it.data)
    crawled: list[Session] = []
    visitors: list[Session] = []
    for _ in range(MAXMEMORY // 2 // (200 * 1000)):
        soak.check()
        sessions = soak.shop.visit([noise(soak, 1000) for _ in range(200)], REMEMBERED_S)
        soak.shop.read(sessions[:2])
        visitors += sessions[:2]
        crawled += sessions[2:]
        time.sleep(PAUSE_S)
    end = time.monotonic() + UNREAD_S + LATE_S
    while time.monotonic() < end:
        soak.check()
        time.sleep(0.5)
    soak.wait("memory: the crawler's sessions stay",
              lambda: most(soak, lambda it: it.data) < before + 0.05 * MAXMEMORY)
    for session in crawled:
        session.ended = "anon-unread"
    soak.ended += crawled[::50]
    dismiss(soak, visitors)


@event
def stopped_worker(soak: Soak) -> None:
    """Jobs pile up to maxmemory-keys. Logins go on, and no revocation record is dropped."""
    revoked = soak.wait("outage: nobody can log in", lambda: soak.shop.log_in(50, REMEMBERED_S))
    for session in revoked:
        soak.shop.log_out_everywhere([session])
    soak.ended += revoked

    def records() -> tuple[list, list[int]]:
        return (soak.shop.insist([f"SESSION.WHY {each.token}" for each in revoked])[1],
                [each.dropped_revocations for each in soak.usage().values()])

    before = records()
    with soak.without_queue() as queue:
        for count, size in ((25, 8000), (100, 100), (100, 0)):  # until not even a tiny job fits
            soak.wait("memory: the queue has no limit",
                      lambda: "OOM" in queue.add(count, noise(soak, size), ("OOM",)), PAUSE_S)
        if (share := most(soak, lambda it: it.key_share)) > 1.02:
            raise Fault(f"memory: keys take {share:.0%} of maxmemory-keys")
        soak.await_alerts("KeysAlmostFull")
        soak.await_login()
        crowd = fill(soak, 0.5)
        if records() != before:
            raise Fault("lost record: the history has dropped records of revocations")

        def is_drained() -> bool:
            queue.work()
            return most(soak, lambda it: it.key_share) < 0.1

        soak.wait("outage: the worker cannot drain the queue", is_drained, PAUSE_S)
    dismiss(soak, crowd)


@event
def revoke_all(soak: Soak) -> None:
    """Logs everybody out at 80 % of maxmemory, so that the history records do not fit."""
    crowd = fill(soak, 0.8, 'META 2 ip 192.0.2.7 agent "Shop/4.2 (iPhone; iOS 17.5; Scale/3.00)"')
    with soak.revoking_all():
        soak.admin.insist(["SESSION.REVOKEALL shop"])
    soak.shop.read(crowd)
    soak.ended += crowd[::50]
    soak.await_alerts("HistoryDropped")
    soak.await_login()
    soak.set_policy("history 0")  # the alert recommends turning history off
    soak.wait("memory: the history stays after it was turned off",
              lambda: all(each.used < MAXMEMORY / 2 for each in soak.usage().values()))
    soak.set_policy()


@event
def restarts(soak: Soak) -> None:
    """Each node restarts at 85 % of maxmemory, and must then need at most 2 % more."""
    crowd = fill(soak, 0.85, meta="")  # small sessions best reveal growing overhead
    for node in soak.chance.sample(soak.deployment.nodes, len(soak.deployment.nodes)):
        def share() -> float:
            return soak.usage()[node.host].data / MAXMEMORY

        soak.await_cluster()
        before = share()
        node.stop()
        node.start()
        soak.await_cluster()
        soak.wait(lambda: f"growth: the data of {node.host} took {before:.1%} of maxmemory before "
                          f"a restart, and takes {share():.1%}", lambda: share() <= before + 0.02)
    soak.await_alerts("Restarted")
    dismiss(soak, crowd)


@event
def killed_primary(soak: Soak) -> None:
    """A primary dies amid logins and logouts, and returns when the alerts have reported it."""
    crowd = fill(soak, 0.25)
    node = soak.chance.choice(soak.wait("cluster: it does not settle", lambda: (
        soak.deployment.is_settled() and soak.deployment.primaries())))
    killer = threading.Timer(soak.chance.uniform(0.05, 0.2), node.kill)
    killer.start()
    while killer.is_alive():
        if arrived := soak.shop.log_in(10, REMEMBERED_S):
            soak.shop.log_out(arrived[::2])
            crowd += arrived
    soak.shop.read(crowd)
    soak.await_alerts("Down", "NodeSilent")
    soak.await_login()
    node.start()
    soak.await_cluster()
    dismiss(soak, crowd)


@event
def absent_replica(soak: Soak) -> None:
    """While a replica is away, its primary takes more sessions than fit uncompressed. The replica
    must catch up from the log within its memory."""
    deployment = soak.deployment
    primaries = soak.wait("cluster: it does not settle",
                          lambda: deployment.is_settled() and deployment.primaries())
    replica = soak.chance.choice([each for each in deployment.nodes if each not in primaries])
    failovers = len(deployment.failovers())
    replica.stop()
    resyncs = {host: each.full_resyncs for host, each in soak.usage().items()}
    cart = ",".join(f"item:{number}:size:medium" for number in range(100))
    crowd: list[Session] = []
    while most(soak, lambda it: it.data) < 1.4 * MAXMEMORY:
        soak.wait("memory: idle sessions are not compressed",
                  lambda: most(soak, lambda it: it.used - it.history) < 0.75 * MAXMEMORY)
        crowd += soak.wait("outage: nobody can log in",
                           lambda: soak.shop.log_in(BATCH // 4, REMEMBERED_S, cart=cart))
        time.sleep(PAUSE_S)
    soak.await_alerts("Down", "NodeSilent")
    replica.start()
    soak.await_cluster()
    usage = soak.usage()
    if (share := (usage[replica.host].used - usage[replica.host].history) / MAXMEMORY) > 1.1:
        raise Fault(f"memory: {replica.host} has caught up, and uses {share:.0%} of maxmemory")
    if len(deployment.failovers()) == failovers and any(
            usage[host].full_resyncs > count for host, count in resyncs.items()):
        raise Fault(f"resync: {replica.host} has not caught up from the log")
    dismiss(soak, crowd)


@event
def second_shard(soak: Soak) -> None:
    """A fourth node joins, which makes two shards. The next time, it leaves."""
    crowd = fill(soak, 0.3)
    if len(soak.deployment.nodes) == 3:
        soak.deployment.add_node()
    else:
        soak.deployment.remove_node()
    soak.prometheus.update_targets()
    soak.await_cluster()
    dismiss(soak, crowd)


@event
def backup_and_restore(soak: Soak) -> None:
    """The timer's backup of a full cluster is restored into a server with as much memory."""
    deployment = soak.deployment
    crowd = fill(soak, 0.85)
    dismiss(soak, crowd[:BATCH])
    deployment.shell("retry systemctl start cloakroom-backup.service")
    with servers.cloakroom("--maxmemory", MAXMEMORY * deployment.shards,
                           "--requirepass", deployment.password("default")) as drill:
        deployment.shell(f"cloakroom-cli backup verify {BACKUPS}\n"
                         f"cloakroom-cli -p {drill.port} backup restore {BACKUPS} --with-sessions")
        client = Client(lambda: deployment.authenticate(drill.connect(), "shop"), soak.ledger,
                        soak.errors, soak.patience_s)
        client.read([*map(copy.copy, crowd + soak.ended)])
        if not client.log_in(BATCH // 2):
            raise Fault("restore: nobody can log in")
    dismiss(soak, crowd)
