"""What the rows share: which servers, how many runs, how large, and what a row has started."""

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
        self.stack = contextlib.ExitStack()  # what ends with the row

    def only(self, peers):
        """A context for some of the peers."""
        return Context(peers, self.runs, self.scale, self._quiet)

    def count(self, full, least=100):
        """`full`, as --scale divides it."""
        return max(int(full * self.scale), min(least, full))

    def seconds(self, full):
        """A duration: never shorter than a second, however small the scale."""
        return max(1.0, full * min(1.0, self.scale * 4))

    def say(self, words):
        if not self._quiet:
            print(f"{time.monotonic() - STARTED_S:7.0f} s  {words}", file=sys.stderr, flush=True)

    def filled(self, fill=lambda _: None, durability=()):
        """The peers' servers, by name, started with `durability` and each filled by fill(server).
        They end with the row."""
        running = {peer.name: self.stack.enter_context(peer.start(*durability))
                   for peer in self.peers}
        for server in running.values():
            fill(server)
        return running

    def once(self, measure):
        """As each(), but in one run only: for figures that hardly vary, such as memory."""
        return {peer.name: {metric: [value] for metric, value in measure(peer).items()}
                for peer in self.peers}

    def turns(self, run):
        """The peers in the order of this run: each other run backwards, so that none always comes
        first."""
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
