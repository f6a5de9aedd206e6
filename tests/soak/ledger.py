"""Judges what clients see of their sessions by docs/guarantees.md. It does no I/O.

A request takes effect at an unknown instant between its sending and its reply. So a read is a fault
only if no choice of those instants explains it."""

import dataclasses
import math
import typing

UNRECORDED = 0.05  # the share of the idle timeout by which a use may fail to extend a session
# Store time passes from node to node, so it trails our clock by the delay of a message.
EARLY_S, LATE_S = 0.1, 5


class Span(typing.NamedTuple):
    """The time from a request to its reply, including all retries, in monotonic seconds."""
    begin: float
    end: float


@dataclasses.dataclass(slots=True)
class Session:
    """The guarantees that the client holds for one session."""
    user: str
    token: str
    idle: float
    login: Span
    absolute: float = math.inf  # the absolute timeout
    until: float = -math.inf  # the earliest expiry, unless an unplanned failover loses a change
    safe_until: float = -math.inf  # the earliest expiry after any failover
    unsafe_since: float = math.inf  # the oldest change that the replicas may lack
    expired_at: float = -math.inf  # the latest possible expiry
    ended: str = ""  # the reason why the session must be gone
    role: str = ""  # the role set by the last acknowledged SESSION.UPDATE

    def __post_init__(self) -> None:
        self.use(self.login)

    def use(self, span: Span) -> None:
        self.until = min(span.begin + self.idle * (1 - UNRECORDED),
                         self.login.begin + self.absolute) - EARLY_S
        self.expired_at = min(span.end + self.idle, self.login.end + self.absolute) + LATE_S
        self.unsafe_since = min(self.unsafe_since, span.begin)

    def confirm(self) -> None:
        """Records that the session's last use has reached the replicas."""
        self.safe_until, self.unsafe_since = self.until, math.inf


class Ledger:
    """Threads may share a ledger, but not a session."""

    def __init__(self) -> None:
        self.revocations: list[Span] = []  # each REVOKEALL; one without a reply ends at infinity
        self.losses: list[tuple[str, Span]] = []  # lost sessions, which only a failover excuses
        self.reads = 0
        self._faults: list[str] = []

    def observe(self, session: Session, span: Span, user: str | None) -> None:
        """Records that a read returned the session of `user`, or no session."""
        self.reads += 1
        if user is None:
            self._observe_gone(session, span)
        elif user != session.user:
            self._faults.append(f"wrong session: the token of {session.user} belongs to {user!r}")
        elif reason := self._why_ended(session, span):
            self._faults.append(f"revived session: {session.user} is logged in after {reason}")
        else:
            session.use(span)

    def observe_role(self, session: Session, role: str | None) -> None:
        if role != session.role:
            self._faults.append(f"lost update: {session.user} is {role}, not {session.role}")

    def faults(self, failovers: list[Span]) -> list[str]:
        """All faults so far, given the unplanned failovers. A planned one excuses nothing."""
        return self._faults + [
            f"unwanted logout: {user} lost a session without an unplanned failover"
            for user, span in self.losses
            if not any(span.begin <= each.end and each.begin <= span.end for each in failovers)]

    def _why_ended(self, session: Session, span: Span) -> str:
        if any(session.login.end < each.begin and each.end < span.begin
               for each in self.revocations):
            return "REVOKEALL"
        return session.ended or ("its timeout" if span.begin > session.expired_at else "")

    def _observe_gone(self, session: Session, span: Span) -> None:
        revocations = [each for each in self.revocations
                       if session.login.begin <= each.end and each.begin <= span.end]
        if session.ended or any(each.end >= span.begin for each in revocations):
            return  # a failover can undo a revocation that is not acknowledged yet
        session.ended = "a read found no session"
        if revocations or span.end >= session.until:
            return
        if span.end < session.safe_until:
            self._faults.append(f"unwanted logout: {session.user} lost a replicated session "
                                f"{session.safe_until - span.end:.1f} s before its timeout")
        else:
            self.losses.append((session.user, Span(session.unsafe_since, span.end)))
