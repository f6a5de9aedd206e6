"""State that all benchmarks share: the servers, the number of runs, the scale, and cleanup."""

import contextlib
import sys
import time

STARTED_S = time.monotonic()


class Context:
    def __init__(self, peers, runs, scale, quiet=False):
        self.peers = peers
        self.builds = [peer for peer in peers if peer.is_cloakroom]
        self.runs = runs
        self.scale = scale
        self._quiet = quiet
        self.stack = contextlib.ExitStack()  # cleanups that run when the benchmark ends

    def only(self, peers):
        """A context for some of the peers."""
        return Context(peers, self.runs, self.scale, self._quiet)

    def count(self, full, least=100):
        """Returns the count `full`, scaled by --scale."""
        return max(int(full * self.scale), min(least, full))

    def seconds(self, full):
        """Returns a scaled duration of at least one second."""
        return max(1.0, full * min(1.0, self.scale * 4))

    def say(self, words):
        if not self._quiet:
            print(f"{time.monotonic() - STARTED_S:7.0f} s  {words}", file=sys.stderr, flush=True)

    def filled(self, fill=lambda _: None, durability=()):
        """Starts each peer with the `durability` options, and calls fill(server). Returns the
        servers by name. They stop when the benchmark ends."""
        running = {peer.name: self.stack.enter_context(peer.start(*durability))
                   for peer in self.peers}
        for server in running.values():
            fill(server)
        return running

    def once(self, measure):
        """Like each(), but with a single run, for figures that hardly vary, such as memory."""
        return {peer.name: {metric: [value] for metric, value in measure(peer).items()}
                for peer in self.peers}

    def turns(self, run):
        """Returns the peers, reversed in every other run so that none always goes first."""
        return self.peers if run % 2 == 0 else self.peers[::-1]

    def each(self, measure):
        """Measures every peer in every run: measure(peer) -> {metric: value}. Returns
        {peer name: {metric: [value of each run]}}."""
        measured = {peer.name: {} for peer in self.peers}
        for run in range(self.runs):
            for peer in self.turns(run):
                for metric, value in measure(peer).items():
                    measured[peer.name].setdefault(metric, []).append(value)
            self.say(f"run {run + 1} of {self.runs}")
        return measured
