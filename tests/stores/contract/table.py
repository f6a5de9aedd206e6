"""The states and events of the rules in docs/frameworks/store-rules.md."""

import dataclasses

# What an action does, by the state of its request at the time when it acts. A cell names a method
# of model.Model and the rules.Rule that demands it. No page does what has a dash. A request that
# comes with the cookie of an `unknown` outcome is in the state of the valid id.
TABLE = """
            new              anonymous       logged_in        superseded          ended
read        keep:saves       keep:saves      keep:saves       keep:late           keep:late
save        create:saves     merge:saves     merge:saves      merge:superseded    drop:ended
login       restart:login    log_in:login    log_in:login     restart:superseded  restart:ended
switch      -                -               restart:login    restart:superseded  restart:ended
reset       restart:refusal  log_in:refusal  restart:refusal  restart:refusal     restart:refusal
renewal     -                move:renewal    renew:renewal    hide:superseded     drop:ended
logout      forget:logout    destroy:logout  destroy:logout   destroy:superseded  forget:ended
leave       -                -               leave:logout     leave:superseded    go_on:ended
revocation  revoke:logout    revoke:logout   revoke:logout    revoke:logout       -
block       block:logout     block:logout    block:logout     block:logout        -
update      -                update:update   update:update    update:update       -
expiry      -                expire:logout   expire:logout    expire:logout       -
"""
_COLUMNS, *_ROWS = map(str.split, TABLE.strip().splitlines())
CELLS = {(action, state): cell for action, *cells in _ROWS
         for state, cell in zip(_COLUMNS, cells, strict=True)}


@dataclasses.dataclass(frozen=True)
class Event:
    action: str  # a row of the table
    sends: str  # a request, or a command for the server
    is_outside: bool = False  # it does not come from the browser, and takes no time
    loses: str = ""  # "reply": that of its first write; "server": all from that of its login on


LOGIN, RENEWAL = "/login?user={user}", "/renew?key={privilege}&value=1"
EVENTS = {
    "read": Event("read", "/me"),
    "save": Event("save", "/set?key={key}&value=1"),
    "login": Event("login", LOGIN),
    "switch": Event("switch", "/login?user={other}"),
    "reset": Event("reset", "/reset?user={user}"),
    "renewal": Event("renewal", RENEWAL),
    "logout": Event("logout", "/logout"),
    "leave": Event("leave", "/leave"),
    "lost_login": Event("login", LOGIN, loses="reply"),
    "lost_renewal": Event("renewal", RENEWAL, loses="reply"),
    "revocation": Event("revocation", "SESSION.REVOKE {namespace} {user} ALL", is_outside=True),
    "block": Event("block", "SESSION.BLOCK {namespace} {user}", is_outside=True),
    "update": Event("update", "/update-all?user={user}&key=role&value=guest", is_outside=True),
    "expiry": Event("expiry", f"TEST.ADVANCE {15 * 86400_000}", is_outside=True),
}

# How a cookie gets into each state: the events of its browser, and then those of a tab whose
# response has not arrived yet.
_LOGGED_IN = [EVENTS["save"], EVENTS["login"]]
STATES = {
    "new": ([], []),
    "anonymous": ([EVENTS["save"]], []),
    "logged_in": (_LOGGED_IN, []),
    "superseded": (_LOGGED_IN, [EVENTS["renewal"]]),
    "ended": ([EVENTS["login"]], [EVENTS["revocation"]]),
    "unknown": ([EVENTS["save"], Event("login", LOGIN, loses="server")], []),
}

# The key that each request saves, and the one that it sets when it renews the id.
KEYS = {"earlier": ("role", "count"), "slow": ("cart", "sudo"), "fast": ("lang", "factor")}


@dataclasses.dataclass(frozen=True)
class Case:
    """Both events have the same cookie. `slow` reads its session before `fast`, and acts after."""
    state: str
    slow: str
    fast: str

    def __str__(self) -> str:
        return f"{self.state}/{self.slow}/{self.fast}"

    @property
    def runs_by_default(self) -> bool:
        """From the other states, a case has three overlapping events."""
        return (self.state in ("new", "anonymous", "logged_in") or "read" in (self.slow, self.fast)
                or (self.slow, self.fast) in (("login", "login"), ("save", "revocation")))


CASES = [Case(state, slow, fast) for state in STATES
         for slow, event in EVENTS.items() if not event.is_outside for fast in EVENTS]
