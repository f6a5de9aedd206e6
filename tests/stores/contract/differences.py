"""The permitted differences. PAGE names the stores that have each, and the reason."""

import dataclasses

import servers

PAGE = servers.ROOT / "docs" / "frameworks" / "store-rules.md"
# The page's names for several stores. Any other name is an application's folder.
GROUPS = {
    "node": {"express", "fastify", "hono", "next"},
    "python": {"django", "flask", "fastapi"},
    "php": {"php", "laravel", "symfony"},
    "plain php": {"php"},
    "ruby": {"rack", "rails"},
    "go drop-in": (_GO := {"scs drop-in", "gorilla drop-in", "gin drop-in", "echo drop-in"}),
    "drop-in stores": {"express drop-in", "php drop-in", "spring drop-in", *_GO},
    "spring": {"spring drop-in"},
    "next.js": {"next"},
    "the recipe": {"recipe"},
}


@dataclasses.dataclass(frozen=True, eq=False)
class Difference:
    title: str  # how its row in the page begins
    cells: dict[tuple[str, str], str] = dataclasses.field(default_factory=dict)  # of the table


# The model asks for those that have a name. If two change the same cell, the later one counts.
ALL = [
    RUNNING_ONLY := Difference("A superseded id opens no session"),
    NO_GRACE := Difference("A renewal has no grace period",
                           {("renewal", "logged_in"): "move:renewal"}),
    MISSED_LOGOUT := Difference("A logout can miss a renewed id"),
    Difference("A late logout also ends the device's next login", {
        ("logout", "ended"): "end_device+forget:ended",
        ("leave", "ended"): "end_device+go_on:ended",
        ("switch", "ended"): "end_device+restart:ended"}),
    Difference("An ended login cannot log in again", {
        (action, "ended"): "restart_unless_login_ended:ended"
        for action in ("login", "switch", "reset")}),
    Difference("The same user's login goes unnoticed", {
        ("login", "logged_in"): "renew:renewal", ("login", "superseded"): "hide:superseded",
        ("login", "ended"): "restart_unless_login_ended:ended"}),
    Difference("The same user's login keeps the id", {("login", "logged_in"): "keep:login"}),
    Difference("An ended anonymous session is renewed as a copy",
               {("renewal", "ended"): "copy_if_anonymous:ended"}),
    ONE_ID := Difference("An unknown outcome can lose the session"),
    COPY := Difference("Each new id is a new session"),
    LATE_COOKIE := Difference("A late response can replace the cookie"),
    EARLY_CHECK := Difference("A replaced id is noticed only when the request begins"),
    TWO_DEVICES := Difference("A form that is sent twice makes two devices"),
    REFUSAL := Difference("A refused login can lose the anonymous session"),
]


def section(heading: str) -> str:
    return PAGE.read_text("utf-8").split(f"\n{heading}\n")[1].split("\n#")[0]


def documented() -> dict[str, set[str]]:
    """The stores of each row in the page, by the row's bold title."""
    rows = [line.split("|")[1:3] for line in section("## Permitted differences").splitlines()
            if line.startswith("| ")][1:]
    return {text.split("**")[1].rstrip("."): {
        store for name in names.strip().lower().split(", ") for store in GROUPS.get(name, [name])}
        for text, names in rows}


def of(store: str) -> list[Difference]:
    stores = documented()
    return [each for each in ALL if store in stores[each.title]]
