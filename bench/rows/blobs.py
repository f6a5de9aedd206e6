"""Synthetic sessions in the formats that web frameworks store."""

import base64
import datetime
import json
import random
import string
import uuid

LETTERS = string.ascii_letters + string.digits
PAGES = ("", "dashboard", "cart", "checkout/address", "account/orders", "search?q=shoes", "login",
         "help/returns")
LOCALES = ("en-US", "en-US", "en-GB", "de-DE", "fr-FR", "pt-BR", "es-ES", "ja-JP")
ZONES = ("America/New_York", "Europe/Berlin", "Europe/London", "America/Sao_Paulo", "Asia/Tokyo")
NAMES = ("ana", "ben", "chen", "dara", "emil", "fay", "gus", "hana", "ivan", "jo", "kim", "lars")
SYSTEMS = ("Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7", "X11; Linux x86_64",
           "Linux; Android 10; K")
# All Laravel sites use this session key.
GUARD = "login_web_" + "59ba36addc2b2f9401580f014c7f58ea4e30989d"
FIRST_SECOND = 1_790_000_000


def token(draw: random.Random, length: int) -> str:
    return "".join(draw.choices(LETTERS, k=length))


def moment(draw: random.Random) -> str:
    at = datetime.datetime.fromtimestamp(FIRST_SECOND + draw.random() * 86400, datetime.UTC)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def page(draw: random.Random) -> str:
    path = draw.choice(PAGES) if draw.random() < 0.6 else f"products/{draw.randrange(50_000)}"
    return "https://shop.example.com/" + path


def express(draw: random.Random) -> tuple[str, str]:
    """A key and its JSON, as connect-redis stores them for express-session."""
    session: dict = {
        "cookie": {"originalMaxAge": 86400000, "expires": moment(draw), "secure": True,
                   "httpOnly": True, "path": "/", "sameSite": "lax"},
        "csrfSecret": token(draw, 24), "passport": {"user": draw.randrange(2_000_000)},
        "locale": draw.choice(LOCALES)}
    if draw.random() < 0.4:
        session["cart"] = [{"sku": draw.randrange(50_000), "qty": draw.randint(1, 3)}
                           for _ in range(draw.randint(1, 2))]
    key = "sess:" + base64.urlsafe_b64encode(draw.randbytes(24)).decode()
    return key, json.dumps(session, separators=(",", ":"))


def serialized(value: str | int | dict) -> str:
    """`value` as PHP's serialize() writes it."""
    if isinstance(value, dict):
        items = "".join(serialized(name) + serialized(each) for name, each in value.items())
        return f"a:{len(value)}:{{{items}}}"
    return f"i:{value};" if isinstance(value, int) else f's:{len(value)}:"{value}";'


def laravel(draw: random.Random) -> tuple[str, str]:
    """A key and its array, which Laravel serializes once as a session and once for its cache."""
    session: dict = {"_token": token(draw, 40), "_previous": {"url": page(draw)},
                     "_flash": {"old": {}, "new": {}}}
    if draw.random() < 0.85:
        session[GUARD] = draw.randrange(2_000_000)
    return "laravel:" + token(draw, 40), serialized(serialized(session))


def fields(draw: random.Random, user: int) -> list[str]:
    """The names and values of 20 fields of a shop's session."""
    name = draw.choice(NAMES)
    values = {
        "user_id": user, "email": f"{name}.{draw.randrange(10_000)}@example.com",
        "name": f"{name.title()} {draw.choice(NAMES).title()}son",
        "roles": draw.choice(('["customer"]', '["customer"]', '["customer","newsletter"]')),
        "locale": draw.choice(LOCALES), "timezone": draw.choice(ZONES),
        "currency": draw.choice(("USD", "EUR", "GBP")), "theme": draw.choice(("light", "dark")),
        "csrf": token(draw, 32), "device_id": uuid.UUID(int=draw.getrandbits(128), version=4),
        "ip": f"198.51.{draw.randrange(256)}.{draw.randrange(256)}",
        "user_agent": f"Mozilla/5.0 ({draw.choice(SYSTEMS)}) AppleWebKit/537.36 (KHTML, like "
                      f"Gecko) Chrome/{draw.randint(128, 141)}.0.0.0 Safari/537.36",
        "login_at": moment(draw), "last_seen": FIRST_SECOND + draw.randrange(86400),
        "auth_method": draw.choice(("password", "password+totp", "oauth:google", "passkey")),
        "last_url": page(draw),
        "referrer": draw.choice(("https://search.example.org/", "https://mail.example.net/", "")),
        "cart": json.dumps([{"sku": draw.randrange(50_000), "qty": draw.randint(1, 3)}
                            for _ in range(draw.randint(0, 3))], separators=(",", ":")),
        "consent": json.dumps({each: draw.random() < 0.6 for each in
                               ("necessary", "analytics", "marketing")}, separators=(",", ":")),
        "experiments": f"checkout={draw.choice('ab')};search={draw.choice('abc')}"}
    return [str(word) for pair in values.items() for word in pair]
