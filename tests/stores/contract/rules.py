"""The rules of docs/frameworks/store-rules.md that these tests cite, in the order of that page."""

import enum


class Rule(enum.Enum):
    SAVES = "saves merge"
    LOGIN = "a login ends all earlier ids"
    RENEWAL = "a renewal hides new data"
    SUPERSEDED = "a superseded request can finish"
    UPDATE = "an update of all sessions stays"
    LOGOUT = "a logout ends all ids"
    ENDED = "what has ended stays ended"
    REFUSAL = "a revocation refuses earlier logins"
    LATE = "a late response keeps the newer cookie"
    REPLACED_ID = "a replaced id starts no session"
    SENT_TWICE = "a form can be sent twice"
    LOST_REPLY = "a lost reply logs nobody out"
    IMPERSONATION = "an impersonated session stays the impersonator's"
    PASSIVE = "a passive request extends nothing"

    def __str__(self) -> str:
        return f'the rule "{self.value}"'


def more_specific(*rules: Rule) -> Rule:
    """Chooses the rule that a failure names if several apply: the last one on the page."""
    return max(rules, key=list(Rule).index)
