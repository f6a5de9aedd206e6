"""The cases in which a judge demands less than its rule. Each is a blind spot, so it must be both
needed and rare."""

import collections
import dataclasses
import enum


class Excuse(enum.Enum):
    """Each has a reason, and a store and a walk that fail without it."""

    def __init__(self, reason: str, store: str, walk: str) -> None:
        self.reason, self.store, self.walk = reason, store, walk

    # The first judge: the device may be split, so that a logout can miss a part of it.
    REJECTED_COOKIE = (
        "The framework has turned the browser away from a session that still runs", "laravel",
        "laptop remember; steal all; phone login; phone logout; wait 1260; thief view; wait 1260; "
        "laptop save; laptop logout")
    UNKNOWN_KEY = (
        "The worker cannot read the browser's cookies", "express",
        "laptop login; keys new; laptop login")
    UNCERTAIN_LOGIN = (
        "A login has cookies that may not lead to its device", "django",
        "laptop login; send a laptop factor; discard a; laptop login")
    THIEFS_LOGIN = (
        "The thief logs in with only some of her cookies", "laravel",
        "laptop remember; steal session; wait 2700; thief login")
    SENT_TWICE = (
        "A form that is sent twice makes two devices", "spring",
        "laptop save; send a laptop login; send b laptop login; hold a; hold b; discard a")
    OLDER_COOKIE = (
        "Each use of a cookie from before the switch can start a session", "laravel",
        "laptop older; steal all; laptop view; thief view")

    # The first judge: a request need not have its effect.
    OLDER_COPY = (
        "Only a revocation ends the copies of a cookie from before the switch", "spring",
        "laptop older; steal all; laptop logout")
    OUTDATED_IDS = (
        "The request has ids that another one has replaced", "django",
        "laptop login; send a laptop factor; discard a; laptop logout")
    RACING_LOGIN = (
        "Another request has replaced or ended ids during the login", "express",
        "laptop login; phone login; send a laptop login; hold a; phone end-others")

    # The second judge: the owner may be logged out, although the usual store keeps her.
    MISSED_ID = (
        "The browser misses the newest id", "laravel",
        "laptop remember; steal remember; thief login")
    LATE_SESSION = (
        "A visitor's session arrives last", "flask",
        "send a laptop remember; send b laptop save")
    MISSED_EXTENSION = (
        "The browser misses an extension of its cookie", "laravel",
        "laptop login; wait 1260; send a laptop view; discard a; laptop view; wait 1260")
    OWN_DEVICE = (
        "A browser ends its own new session", "express",
        "laptop login; send a laptop end-others; send b laptop login; hold a; hold b; "
        "laptop renew; run b; run a")
    AT_LIMIT = (
        "The session limit may have refused the login", "express",
        "phone login; reject; laptop login")
    RACING_REHASH = (
        "Chance decides whether the session gets the old or the new password hash", "laravel",
        "laptop login; send a laptop password; send b laptop login; hold a; hold b; run a; rehash")
    SESSIONLESS_FORM = (
        "A replaced id starts no session, so the form's CSRF token is lost", "rails",
        "laptop login; send a laptop factor; discard a; laptop form; laptop login")
    REPLACED_SECRET = (
        "A login has replaced the secret of the remember cookie", "laravel",
        "laptop remember; send a laptop factor; send b laptop factor; hold a; hold b; "
        "laptop renew; run a; deliver b; deliver a")
    IGNORED_FORM = (
        "Devise does not remember a user who is logged in already", "rails",
        "laptop login; send a laptop view; hold a; laptop password; deliver a; laptop remember")
    DIVERGED = (
        "Only our store has let her change the password, which ends remember cookies", "spring",
        "laptop remember; send a laptop remember; send b laptop remember; hold a; hold b; "
        "deliver a; deliver b; laptop password")

    # The third judge: one more device may be listed, because nobody has its cookie.
    DISCARDED_COOKIE = (
        "The browser has never seen the cookie", "express",
        "send a laptop remember; discard a")
    OVERWRITTEN_COOKIE = (
        "A late reply has overwritten the cookie", "laravel",
        "laptop remember; send a laptop logout; send b laptop remember; hold a; hold b; run b; "
        "deliver b; deliver a")
    UNREADABLE_COOKIE = (
        "No worker can read the cookie any more", "express",
        "laptop remember; keys new")
    DROPPED_COOKIE = (
        "The thief has dropped his own cookie for a stolen one", "django",
        "laptop remember; steal all; thief renew; steal all")


@dataclasses.dataclass
class Excuses:
    """What the judges may excuse in one walk, and what they have excused."""
    withheld: Excuse | None = None
    granted: set[Excuse] = dataclasses.field(default_factory=set)

    def grant(self, excuse: Excuse) -> bool:
        """Whether the excuse holds. Ask only if it applies, because that counts as a use."""
        if excuse is self.withheld:
            return False
        self.granted.add(excuse)
        return True


def too_wide(walks: list[Excuses]) -> list[str]:
    """The excuses that cover most of these walks."""
    counts = collections.Counter(excuse for walk in walks for excuse in walk.granted)
    return [f"{excuse.name} covers {count} of {len(walks)} walks"
            for excuse, count in counts.items() if count > len(walks) / 2]
