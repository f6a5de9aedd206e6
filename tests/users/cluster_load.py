"""Load generators for a cluster: writer programs and simulated site visitors."""

import collections
import http.client
import random
import signal
import subprocess
import threading
import time

KEYS = 64  # a program writes number n to the key NAME:(n modulo KEYS)


class StoreError(Exception):
    """The site could not use its session store."""


class Load(threading.Thread):
    """A client that runs until it is stopped. `faults` collects incorrect replies."""

    def __init__(self, name: str) -> None:
        super().__init__(daemon=True, name=name)
        self.answers = 0
        self.errors: collections.Counter[str] = collections.Counter()
        self.faults: list[str] = []
        self.longest_s = 0.0
        self.answered_at: float | None = None

    def count_answer(self) -> None:
        now = time.monotonic()
        self.longest_s = max(self.longest_s, now - (self.answered_at or now))
        self.answered_at = now
        self.answers += 1

    def __str__(self) -> str:
        return (f"{self.name}: {self.answers} answers, longest wait {self.longest_s * 1000:.0f} "
                f"ms, {self.errors.total()} errors {self.errors.most_common(2)}")


class Writer(Load):
    """Runs one of the cluster_writer.* programs, and parses its output."""

    def __init__(self, name: str, program: list[str], mode: str, ports: list[int]) -> None:
        super().__init__(f"{name}-{mode}")
        self.is_plain = mode == "plain"
        self.command = [*program, mode, self.name, *map(str, ports)]
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)
        self.newest: dict[str, int] = {}  # the last acknowledged number of each key

    def run(self) -> None:
        """Restarts the writer after a crash, as PHP-FPM would: phpredis 5.3 can crash when a shard
        is down."""
        self.read_output()
        while self.process.wait() == -signal.SIGSEGV:
            self.errors["crashed"] += 1
            self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)
            self.read_output()

    def read_output(self) -> None:
        assert self.process.stdout is not None
        with self.process.stdout as lines:
            for line in lines:
                if not line.strip().isdigit():
                    self.errors[line.strip()] += 1
                    continue
                self.newest[f"{self.name}:{int(line) % KEYS}"] = int(line)
                self.count_answer()

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
        self.join(60)


class Visitors(Load):
    """People who log in to session_site.js, visit it, and log out."""

    def __init__(self, port: int) -> None:
        super().__init__("connect-redis")
        self.site = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.cookies: dict[str, str] = {}  # the cookie of each logged-in user
        self.visits: dict[str, int] = {}
        self.ends = threading.Event()

    def run(self) -> None:
        draw = random.Random(1)
        while not self.ends.is_set():
            user = f"user{draw.randrange(100)}"
            try:
                if user not in self.cookies:
                    self.log_in(user)
                elif draw.random() < 0.05:
                    self.log_out(user)
                else:
                    self.visit(user)
                self.count_answer()
            except StoreError as error:
                self.errors[str(error)] += 1

    def post(self, path: str, cookie: str = "") -> tuple[str, str]:
        """The text and the cookie of the response. Raises if the site's store has failed."""
        self.site.request("POST", path, headers={"Cookie": cookie})
        response = self.site.getresponse()
        text = response.read().decode()
        if response.status == 503:
            raise StoreError(text)
        return text, response.getheader("Set-Cookie", "").split(";")[0]

    def log_in(self, user: str) -> None:
        self.cookies[user] = self.post(f"/login?user={user}")[1]
        self.visits[user] = 0

    def log_out(self, user: str) -> None:
        cookie = self.cookies.pop(user)
        self.post("/logout", cookie)
        if self.post("/visit", cookie)[0] != "Unauthorized":
            self.faults.append(f"{user} is still logged in")

    def visit(self, user: str) -> None:
        """A failed visit may still have been counted, so the counter can rise by more than 1."""
        name, _, visits = self.post("/visit", self.cookies[user])[0].partition(" ")
        if name != user or int(visits) <= self.visits[user]:
            self.faults.append(f"{user} got {name} {visits} after {self.visits[user]} visits")
        else:
            self.visits[user] = int(visits)

    def end(self) -> None:
        self.ends.set()
        self.join(60)
        self.site.close()
