"""The walks that always run."""

_DOUBLE_CLICK = "send a laptop {0}; send b laptop {0}; hold a; hold b; {1} a; {2} b"
_ACROSS_KEYS = "send a laptop {0}; send b laptop {0}; hold a; keys both; hold b; {1} a; {2} b"
_TABS = ("laptop remember; restart laptop; wait 2700; send a laptop view; send b laptop view; "
         "send c laptop view; hold a; hold b; hold c; run a; run b; deliver c; deliver b")

WALKS = [
    # An ended device stays ended, also through its remember cookie.
    "laptop remember; phone login; steal remember; phone end-others",
    "laptop remember; steal remember; revokeall",
    "laptop remember; steal remember; block",
    "laptop remember; steal remember; limit; phone login",
    "laptop remember; steal remember; restart laptop; wait 2700; laptop logout",
    "laptop remember; steal remember; send a thief view; hold a; laptop logout",
    "send a laptop remember; hold a; revoke",
    # That holds too once the framework may reject the cookie.
    "laptop remember; phone login; phone logout; steal all; laptop logout",
    "laptop remember; laptop password; steal all; laptop logout",
    "laptop remember; phone remember; rehash; phone login; phone end-all",
    # One browser is one device.
    f"{_TABS}; deliver a; laptop view; steal remember; laptop logout",
    "laptop remember; restart laptop; wait 2700; laptop remember",
    "laptop remember; steal remember; thief save; laptop password",
    # A form can be sent twice, whichever reply the browser keeps.
    "laptop login; " + _DOUBLE_CLICK.format("password", "discard", "deliver"),
    "laptop login; " + _DOUBLE_CLICK.format("factor", "deliver", "discard"),
    "laptop login; " + _DOUBLE_CLICK.format("factor", "discard", "deliver"),
    "laptop save; " + _DOUBLE_CLICK.format("login", "discard", "deliver"),
    # A request that left before the new cookie arrived does not replace it.
    "laptop login; send a laptop private; laptop password",
    "laptop login; send a laptop private; laptop factor",
    "laptop login; send a laptop private; laptop renew",
    "laptop save; send a laptop poll; laptop login",
    "laptop save; send a laptop save; hold a; laptop login",
    # A double click on a form with a CSRF token does not spoil the next form.
    "laptop form; send a laptop login; send b laptop login; discard a; deliver b; laptop form; "
    "laptop login",
    # The framework decides who stays remembered.
    "laptop remember; laptop relogin",
    "laptop remember; laptop form; laptop login",
    "laptop remember; laptop end-others",
    "laptop older; laptop view; laptop relogin; laptop end-others",
    # Copies of her own cookie end with the other devices.
    "laptop remember; steal remember; laptop end-others",
    "laptop remember; wait 61; steal remember; laptop password",
    # A device whose cookie the framework rejects goes, and none that has timed out keeps her out.
    "laptop remember; rehash; wait 2700; laptop view",
    "laptop remember; rehash; restart laptop; laptop view",
    "laptop remember; phone login; phone logout; wait 2700; laptop view",
    "laptop remember; reject; wait 2700; phone login",
    # Cookies from before the switch: one session for each computer, and no error at the limit.
    "laptop older; phone older; laptop save; phone view",
    "laptop older; send a laptop view; send b laptop view; hold a; hold b; deliver a; deliver b",
    "laptop older; send a laptop logout; send b laptop view; send c laptop view",
    "laptop older; reject; phone login; laptop view",
    "laptop older; laptop password",
    # Logging out the other devices spares this one, even under a new id.
    "laptop login; send a laptop end-others; hold a; laptop factor",
    # A session lasts for its whole lifetime after each use.
    "laptop login; wait 720; laptop view; wait 1260",
    # Another service resets the password, and the page then logs the user in.
    "phone login; laptop reset",
    # The thief gains no second factor.
    "laptop login; steal all; laptop factor",
    "laptop login; steal all; send a laptop factor; hold a; thief renew",
    "laptop remember; steal all; restart laptop; wait 2700; thief view; laptop factor",
    "laptop save; steal all; laptop login; laptop factor; thief login",
    # A login that began before a revocation cannot join a later one.
    "laptop save; steal all; send a thief login; hold a; revoke; laptop login; run a",
    # A rotation of the secret key keeps active and idle users, and their remember cookies.
    "laptop login; phone login; keys both; laptop save; phone view; keys new",
    "laptop remember; keys both; laptop save; restart laptop; wait 2700; laptop view; keys new",
    "laptop remember; phone login; keys new",
    "laptop login; keys both; " + _DOUBLE_CLICK.format("view", "deliver", "deliver"),
    # It neither revives an ended device, nor breaks a form that is sent twice.
    "laptop remember; steal all; keys both; laptop logout",
    "laptop login; keys both; " + _DOUBLE_CLICK.format("password", "discard", "deliver"),
    "laptop save; " + _ACROSS_KEYS.format("login", "deliver", "discard"),
    "laptop login; " + _ACROSS_KEYS.format("factor", "deliver", "deliver"),
    # An update stays.
    "laptop login; laptop save; send a laptop save; hold a; update",
    "laptop login; laptop save; send a laptop factor; hold a; update",
]
