"""How long the turns of a server's event loop are in time that it really ran: by samples.

A clock goes on while the host of a virtual machine lets it stand still; a sample falls only into
what runs. So a turn is counted in samples, taken by perf each 50 us, between the return of one
epoll_wait and the next call."""

import collections
import os
import re
import signal
import subprocess
import tempfile

SAMPLE_MS = 0.05
EVENTS = ["cpu-clock/freq=20000/", "syscalls:sys_exit_epoll_wait", "syscalls:sys_enter_epoll_wait"]
LINE = re.compile(r"\s*(\d+)\s+(\S+?):?\s*$")

Longest = collections.namedtuple("Longest", ["loop_ms", "process_ms"])


class TurnSamples:
    """Samples the process while the block runs. Then `longest` tells of its turns the most that the
    loop's thread ran in one, and the most that all threads of the process did; None where perf may
    not sample."""

    def __init__(self, pid):
        self.pid = pid
        self.longest = None

    def __enter__(self):
        handle, self.path = tempfile.mkstemp(suffix=".perf")
        os.close(handle)
        events = [word for event in EVENTS for word in ("-e", event)]
        orders, self.order = os.pipe()  # perf would end with it
        answer, answers = os.pipe()
        try:
            self.perf = subprocess.Popen(
                ["perf", "record", "-q", "-m", "8192", *events, "-p", str(self.pid), "-o",
                 self.path, "--delay=-1", f"--control=fd:{orders},{answers}"],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, pass_fds=(orders, answers))
        except FileNotFoundError:
            self.perf = None
        os.close(answers)
        os.write(self.order, b"enable\n")
        os.read(answer, 16)  # it samples from here on, or has ended
        os.close(answer)
        os.close(orders)
        return self

    def __exit__(self, *_):
        if self.perf is not None and self.perf.poll() is None:
            self.perf.send_signal(signal.SIGINT)
            self.perf.wait()
            self.longest = self.read()
        os.close(self.order)
        os.unlink(self.path)

    def read(self):
        script = subprocess.Popen(["perf", "script", "-i", self.path, "-F", "tid,event"],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        turns = longest_turns(script.stdout, self.pid)
        script.wait()
        return turns


def longest_turns(lines, loop_thread):
    """The longest turn in lines of "thread event"; None when there is no whole turn."""
    loop = process = loop_max = process_max = 0
    in_turn = seen = False
    for line in lines:
        found = LINE.match(line)
        if not found:
            continue
        is_loop = int(found[1]) == loop_thread
        if "epoll_wait" not in found[2]:
            loop += is_loop
            process += 1
        elif is_loop:
            if in_turn and "enter" in found[2]:
                loop_max, process_max, seen = max(loop_max, loop), max(process_max, process), True
            in_turn = "exit" in found[2]
            loop = process = 0
    return Longest(loop_max * SAMPLE_MS, process_max * SAMPLE_MS) if seen else None
