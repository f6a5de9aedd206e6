"""The recipes of docs/incidents.md as events. Each sets up what an intruder holds, runs the page's
shell blocks, and checks that none of it works."""

import contextlib
import functools
import re
import secrets

import guide
import servers
from deployment import FAILOVERS, PORT, Fault
from events import REMEMBERED_S, Event, event
from load import error_of, new_user
from resp import Connection, ReplyError
from soak import Soak

NAMESPACES = ("shop", "wiki")
ABUSIVE, ELSEWHERE = "203.0.113.5", "198.51.100.9"
PASSWORD = "intruder"


def incident(function: Event) -> Event:
    """Registers an incident as an event, during which slow nodes cause no failover. An operator
    would repeat a step that a failover interrupts."""
    @functools.wraps(function)
    def run(soak: Soak) -> None:
        shell, hosts = soak.deployment.shell, [node.host for node in soak.deployment.nodes]
        shell(f"retry {guide.PATIENCE}FIRST_NODES=$NODES NODES='{' '.join(hosts)}'\n"
              + "".join(guide.INCIDENTS["# Incidents"]))
        soak.await_cluster()
        function(soak)
        shell(f"NODES=$FIRST_NODES\nretry {FAILOVERS}")

    return event(run)


def expect(printed: str, *texts: str) -> None:
    for text in texts:
        if text not in printed:
            raise Fault(f"incident: the recipe does not show {text!r}:\n{printed}")


def await_audit(soak: Soak) -> None:
    """Waits until each node has flushed its audit log."""
    mark = secrets.token_hex(8)
    for node in soak.deployment.nodes:
        log = node.logs / "audit.log"
        soak.deployment.shell(f"retry cloakroom-cli $CONNECT -h {node.host} ACL DELUSER {mark}")
        soak.wait(f"audit log: {node.host} lacks a line",
                  lambda: log.exists() and mark in log.read_text())


class Stolen:
    """A new user's sessions that an intruder has stolen."""

    def __init__(self, soak: Soak, namespace: str) -> None:
        self._soak, self._namespace, self.user = soak, namespace, new_user()
        first = self._put(self.user)
        _, [session] = soak.admin.insist([f"SESSION.GET {first}"])
        # A store sends this when it migrates a session from a plain key.
        self._old_login = f"AUTHAT {session[session.index('auth_at') + 1]}"
        moved = f"META 1 ip {ELSEWHERE}"
        self._tokens = {
            "unchanged": first,
            "renewed": self._rotate(self._put(self.user), "GRACE 10000"),
            "reauthenticated elsewhere": self._rotate(self._put(self.user), f"REAUTH {moved}"),
            "logged in since": self._rotate(
                self._put('""'), f"USER {self.user} IDLE {REMEMBERED_S} META 1 ip {ABUSIVE}"),
            "migrated": self._put(self.user, self._old_login)}
        if self._working() != [*self._tokens]:
            raise Fault(f"incident: before the recipe, only these sessions work: {self._working()}")

    def _put(self, user: str, options: str = "") -> str:
        """Returns the new token, or the code of a refusal."""
        token = secrets.token_hex(16)
        _, [reply] = self._soak.admin.insist(
            [f"SESSION.PUT {self._namespace} {token} {user} NX IDLE {REMEMBERED_S} {options} "
             f"META 1 ip {ABUSIVE}"], ("BLOCKED", "REVOKED"))
        return error_of(reply) or token

    def _rotate(self, old: str, options: str) -> str:
        token = secrets.token_hex(16)
        self._soak.admin.insist([f"SESSION.ROTATE {old} TO {token} {options}"])
        return token

    def _working(self) -> list[str]:
        _, replies = self._soak.admin.insist(
            [f"SESSION.GET {token} BRIEF" for token in self._tokens.values()])
        return [kind for kind, reply in zip(self._tokens, replies) if reply]

    def check_ended(self) -> None:
        if left := self._working():
            raise Fault(f"incident: these sessions still work in {self._namespace}: {left}")

    def check_nothing_is_left(self) -> None:
        self.check_ended()
        if self._put(self.user, self._old_login) != "REVOKED":
            raise Fault(f"incident: an old session can still migrate to {self._namespace}")

    def recover_account(self, name: str) -> None:
        """Follows "A stolen account" for the user of that id or email."""
        block, investigate, unblock = guide.INCIDENTS["A stolen account"]
        shell = self._soak.deployment.shell
        expect(shell(f"NS={self._namespace}\n" + block.replace("ana@example.org", name)), self.user)
        self.check_ended()
        if self._put(self.user) != "BLOCKED":
            raise Fault("incident: the stolen password still logs in")
        await_audit(self._soak)
        expect(shell(investigate.replace("ID=7", f"ID={self.user}")),
               ABUSIVE, ELSEWHERE, "login_refused")
        shell(unblock)
        self.check_nothing_is_left()
        if self._soak.admin.insist([f"SESSION.GET {self._put(self.user)}"])[1] == [None]:
            raise Fault("incident: the owner cannot log in again")


@incident
def stolen_account(soak: Soak) -> None:
    """A thief has a user's password and sessions. The ledger shows that nobody else is affected."""
    stolen = Stolen(soak, "shop")
    email = f"{stolen.user}@example.org"
    soak.admin.insist([f"USER.CREATE shop {stolen.user} FIELDS 1 email {email}"], ("EXISTS",))
    stolen.recover_account(email)


@incident
def abusive_address(soak: Soak) -> None:
    """One address has logged in to two applications, and some of its sessions have moved on."""
    held = [Stolen(soak, namespace) for namespace in NAMESPACES]
    await_audit(soak)
    printed = soak.deployment.shell("".join(guide.INCIDENTS["An abusive address"]))
    for stolen in held:
        stolen.check_ended()
        expect(printed, stolen.user)
    held[0].recover_account(held[0].user)


@incident
def leaked_database(soak: Soak) -> None:
    """An intruder has read the fields of all sessions in all namespaces."""
    held = [Stolen(soak, namespace) for namespace in NAMESPACES]
    with soak.revoking_all():
        soak.deployment.shell("".join(guide.INCIDENTS["A leaked database"]))
    for stolen in held:
        stolen.check_nothing_is_left()
    soak.await_login()


def start_copies(soak: Soak, cleanup: contextlib.ExitStack) -> tuple[Connection, Connection]:
    """Returns connections to a new replica, and to the target of a new copy-out."""
    deployment, port = soak.deployment, servers.free_port()
    files = deployment.setup / "node"
    primary = soak.wait("cluster: it has no primary", deployment.primaries)[0]
    replica = cleanup.enter_context(servers.cloakroom(
        "--replicaof", f"{primary.host} {PORT}", "--masterauth", deployment.password("default"),
        "--tls-replication", "yes", "--tls-ca-cert-file", files / "ca.crt"))
    target = cleanup.enter_context(servers.redis(
        "--tls-port", port, "--tls-auth-clients", "no",
        "--tls-cert-file", files / "server.crt", "--tls-key-file", files / "server.key"))
    deployment.shell(
        f"cloakroom-cli $CONNECT -h {primary.host} copy-out rediss://127.0.0.1:{port} --wait")
    return replica.connect(), target.connect()


def write_keys(soak: Soak) -> list[str]:
    """Writes new keys to all shards."""
    keys = [secrets.token_hex(8) for _ in range(50)]
    soak.admin.insist([f"SET {key} 1 EX 3600" for key in keys])
    return keys


def has_any(copy: Connection, keys: list[str]) -> bool:
    return not copy.raw("EXISTS", *keys).startswith((b":0", b"-LOADING"))


def is_closed(link: Connection) -> bool:
    try:
        link.send("PING")
        while not re.search(rb"(?i)pong\r\n|^-NOPERM", link.read_raw()):
            pass  # skips earlier MONITOR output
    except (OSError, EOFError) as error:
        return not isinstance(error, TimeoutError)
    return False


@incident
def leaked_password(soak: Soak) -> None:
    """An intruder has used the administrator's password to get every other kind of access."""
    deployment = soak.deployment
    held = [Stolen(soak, namespace) for namespace in NAMESPACES]
    accounts = ("default", "shop", "backup")
    soak.admin.insist([f"ACL SETUSER helpdesk on >{PASSWORD} +@all ~* &*",
                       *(f"ACL SETUSER {account} >{PASSWORD}" for account in accounts)])
    passwords = [("default", deployment.password("default")),
                 *((account, PASSWORD) for account in (*accounts, "helpdesk"))]
    logins = [(node.host, *each) for node in deployment.nodes for each in passwords]

    def log_in(host: str, account: str, password: str) -> Connection | None:
        try:
            return deployment.connect(account, host, password)
        except ReplyError as error:
            if error_of(error) != "WRONGPASS":
                raise
            return None

    # The application is locked out from the change of its password until its restart.
    with soak.without_traffic(), contextlib.ExitStack() as cleanup:
        links = [(f"a connection of {each[1]} to {each[0]}",
                  soak.wait(f"incident: {each[1]} cannot log in", lambda: log_in(*each)))
                 for each in logins]
        replica, target = start_copies(soak, cleanup)
        keys = write_keys(soak)
        soak.wait("incident: the copies get no data before the recipe",
                  lambda: has_any(replica, keys) and has_any(target, keys))
        for node in deployment.nodes:
            for command in ("MONITOR", "PSUBSCRIBE *"):
                link = deployment.connect("helpdesk", node.host, PASSWORD)
                link.call(*command.split())
                links.append((f"{command} on {node.host}", link))
        await_audit(soak)

        # Earlier events can leave findings for a minute, so doctor runs in `Soak.finish`.
        look, *lock_out, revoke, _doctor = guide.INCIDENTS["A leaked administrator's password"]
        deployment.shell("".join(guide.RECIPES["Change the administrator's password"]))
        expect(deployment.shell(look), "ACL SETUSER helpdesk", "COPYOUT START rediss://127.0.0.1",
               "REPLICATE", "2 passwords", "\nmonitor ", "\nsubscriber ", "\ncopy-out ")
        deployment.shell("".join(lock_out))
        with soak.revoking_all():
            deployment.shell(revoke)

        keys = write_keys(soak)
        for each in logins:
            soak.wait(f"incident: {each[1]} still logs in to {each[0]}", lambda: not log_in(*each))
        if left := [name for name, link in links if not is_closed(link)]:
            raise Fault(f"incident: still open: {', '.join(left)}")
        soak.wait("incident: the replica is still connected",
                  lambda: b"master_link_status:down" in replica.call("INFO", "replication"))
        soak.wait("incident: the copy-out is still connected",
                  lambda: b"connected_clients:1\r" in target.call("INFO", "clients"))
        if has_any(replica, keys) or has_any(target, keys):
            raise Fault("incident: a copy still gets new data")
        deployment.start_site()
    for stolen in held:
        stolen.check_nothing_is_left()
    deployment.shell("retry systemctl start cloakroom-backup.service")
    soak.await_login()
