"""Rows of resident memory: what entries need, and what is left after many changes."""

from peers import LOG, load
from row import Row

MIB = 1 << 20


def rss_row(name, title, options_of):
    def run(context):
        def measure(peer):
            with peer.start(*LOG) as server:
                load(server, *options_of(peer), "--keys", context.count(1_000_000), "--expire",
                     86400, "--preload-only")
                return {"rss_mib": server.settled_rss() / MIB}

        return context.once(measure), {}

    return Row(name, title, run, {"rss_mib": "RSS, MiB"})


def run_fragmentation(context):
    entries, rounds, least, most = context.count(1_000_000), 10, 100, 400
    # Sizes are drawn uniformly and the keys are many: what lives is their mean, within 0.1 %.
    live_bytes = entries * (len("sess:") + 32 + (least + most) / 2)
    data = ("--workload", "set", "--keys", entries, "--value-size", least,
            "--value-size-max", most)

    def measure(peer):
        with peer.start(*LOG) as server:
            load(server, *data, "--preload-only", "--pipeline", 64)
            fresh = server.settled_rss()
            for number in range(rounds):
                load(server, *data, "--distribution", "half", "--seed", number + 2,
                     "--requests", entries // 2, "--pipeline", 64)
            after = server.settled_rss()
        return {"rss_over_live": after / live_bytes, "fresh_over_live": fresh / live_bytes,
                "rss_mib": after / MIB}

    return context.once(measure), {}


ROWS = [
    rss_row("rss-strings", "1M strings of 176 B with a TTL",
            lambda _: ("--workload", "set", "--value-size", 176)),
    rss_row("rss-sessions", "1M sessions of 6 fields, two per user: `SESSION.*` against a hash "
            "per session and a set per user",
            lambda peer: ("--workload", "session-create" if peer.is_cloakroom else "plain-create")),
    Row("fragmentation", "a random half of 1M values is rewritten with 100 to 400 B, 10 times",
        run_fragmentation, {"rss_over_live": "RSS relative to the size of keys and values"}),
]
