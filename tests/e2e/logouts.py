"""Every command whose purpose is to end a login."""


def prepare_logouts(client):
    """Logs users in to the namespace `web`. Returns commands that end all of these sessions, or
    their secrets, if they are sent in order."""
    def log_in(user, *options):
        return client.call("SESSION.CREATE", "web", user, *options)

    def remember(user):
        token = log_in(user)[1]
        return token, client.call("SESSION.REMEMBER", token, 3600)[1]

    for user in "everywhere", "blocked", "deleted":
        log_in(user)
    log_in("matched", "META", 1, "ip", "203.0.113.5")
    client.call("USER.CREATE", "web", "deleted", "FIELDS", 1, "email", "deleted@example.org")
    for user in "merged", "replaced":
        client.call("SESSION.SAVE", "web", f"id-of-{user}", "USER", user, "FIELDS", 1, "cart", "1")
    return [["SESSION.DESTROY", log_in("destroyed")[1]],
            ["SESSION.DESTROY", client.call("SESSION.ANON", "web")[1], "NS", "web"],
            ["SESSION.SET", log_in("set")[1], "LOGOUT"],
            ["SESSION.SAVE", "web", "id-of-merged", "LOGOUT"],
            ["SESSION.SAVE", "web", "id-of-replaced", "LOGOUT", "REPLACE", "FIELDS", 1, "a", "b"],
            ["SESSION.FORGET", "web", remember("forgotten")[1]],
            ["SESSION.FORGET", "web", remember("kept")[1], "KEEP"],
            ["SESSION.REMEMBER", remember("unlinked")[0], 0],
            ["SESSION.REVOKE", "web", "everywhere", "ALL"],
            ["SESSION.REVOKE", "web", "handle", "HANDLE", 1, log_in("handle")[3], "NOSYNC"],
            ["SESSION.REVOKEMATCH", "web", "COUNT", 1000, "IP", "203.0.113.5"],
            ["SESSION.BLOCK", "web", "blocked"],
            ["USER.DELETE", "web", "deleted"],
            ["EVAL", "return redis.call('SESSION.DESTROY', KEYS[1])", 1, log_in("script")[1]],
            ["SESSION.REVOKEALL", "web"]]
