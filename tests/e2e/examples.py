"""Runs the examples of a page of documentation: `python3 examples.py PAGE.md` says what is wrong.

An example is a fenced block of one of two kinds. Each page runs on a network of its own, in an
empty directory, from top to bottom.

    ```console   `$ ` begins a line for bash, which `> ` lines continue. What it prints into a pipe
                 follows. A line that ends with ` &` starts a server; the next one waits for it.
    ```redis     `> ` begins a command for redis-cli -3. What it prints follows. The server is the
                 one on port 6379, or on the port that is named: ```redis 6380. One block is one
                 connection. Below SUBSCRIBE stands what arrives until the page or a server ends.

A cloakroom-server on port 6379 is there, unless the page starts one first. In what is printed,
`...` stands for anything within a line, and a line `...` for any lines. Tokens, handles and unix
times in milliseconds match others of their kind; in a later command each stands for the one that
was received in its place. A date with a time in UTC matches any other."""

import codecs
import contextlib
import fcntl
import os
import pathlib
import pty
import re
import select
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import time
from dataclasses import dataclass, field

import servers
from isolation import own_spaces
from on_disk import wait_for

WAIT_S = 60
PORT = 6379

WORD = "[A-Za-z0-9_-]"
TOKEN = WORD + "{35}"
HANDLE = WORD + "{16}"
TIME = r"\d{13}"
DATE = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC"
# Random characters have both cases; that tells a handle from a word of the same length.
VARIES = re.compile(rf"(?<!{WORD})(?={WORD}*[A-Z])(?={WORD}*[a-z])(?:{TOKEN}|{HANDLE})(?!{WORD})"
                    rf"|(?<!\w){TIME}(?!\w)")
PROMPT = re.compile(r"(?:[\d.]+:\d+(?:\[\d+\])?(?:\(TX\))?|not connected)> \Z")
# What pages do not have: blanks at the end of a line, and the time that redis-cli adds where a
# command took long.
LEFT_OUT = re.compile(r"[ \r]+$|^\(\d+\.\d+s\)\n", re.MULTILINE)
# What redis-cli says to people who wait for messages. Newer versions say it again and again.
HINT = re.compile(r"Reading messages\.\.\. \(press Ctrl-C to quit[^)]*\)[\r\n]|\x1b\[K")
SUBSCRIBES = re.compile(r"\s*[PS]?SUBSCRIBE\b", re.IGNORECASE)


@dataclass
class Example:
    """A command and what is printed below it."""
    line: int
    block: int
    port: int  # 0: it is for bash
    command: str
    printed: list[str] = field(default_factory=list)


def read_examples(text: str) -> list[Example]:
    examples: list[Example] = []
    port = -1  # outside of examples
    block = 0
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("```"):
            kind = re.fullmatch(r"```(console|redis)(?: (\d+))?", line) if port < 0 else None
            port = -1 if kind is None else 0 if kind[1] == "console" else int(kind[2] or PORT)
            block += 1
        elif port < 0:
            continue
        elif line.startswith("> " if port else "$ "):
            examples.append(Example(number, block, port, line[2:]))
        elif not examples or examples[-1].block != block:
            raise ValueError(f"line {number}: before what is printed a command must stand: {line}")
        elif not port and line.startswith("> ") and not examples[-1].printed:
            examples[-1].command += "\n" + line[2:]
        else:
            examples[-1].printed.append(line.rstrip())
    for example in examples:
        while example.printed and not example.printed[-1]:
            example.printed.pop()
    return examples


class Received:
    """What was received in the place of the tokens, handles and times of the page."""

    def __init__(self) -> None:
        self.values: dict[str, str] = {}

    def fill_in(self, command: str) -> str:
        return VARIES.sub(lambda found: self.values.get(found[0], found[0]), command)

    def take(self, names: list[str], found: re.Match[str]) -> None:
        self.values.update(zip(names, found.groups()))

    def pattern(self, expected: list[str]) -> tuple[str, list[str]]:
        """What matches the expected lines, and the names of its groups: the page's values."""
        names: list[str] = []
        pattern = ""
        for line in expected:
            if line.strip() == "...":
                pattern += r"(?:.*\n)*?"
                continue
            end = 0
            for found in re.finditer(rf"{VARIES.pattern}|{DATE}|\.\.\.", line):
                pattern += re.escape(line[end:found.start()]) + self.part(found[0], names)
                end = found.end()
            pattern += re.escape(line[end:]) + r"\n"
        return pattern, names

    def part(self, text: str, names: list[str]) -> str:
        if text == "...":
            return ".*"
        if re.fullmatch(DATE, text):
            return DATE
        if re.fullmatch(TIME, text):  # two that are equal on the page need not be so again
            names.append(text)
            return f"({TIME})"
        if text in self.values:
            return re.escape(self.values[text])
        if text in names:
            return rf"(?:\{names.index(text) + 1})"
        names.append(text)
        return f"({TOKEN if len(text) == 35 else HANDLE})"


class Program:
    """A program that is told what to do line by line: redis-cli on a terminal, bash over pipes."""

    def __init__(self, command: list[str], terminal: bool) -> None:
        self.screen, other_end = pty.openpty() if terminal else os.pipe()
        if terminal:
            modes = termios.tcgetattr(other_end)
            modes[1] &= ~termios.ONLCR
            modes[3] &= ~termios.ECHO
            termios.tcsetattr(other_end, termios.TCSANOW, modes)
        self.process = subprocess.Popen(command, stdin=other_end if terminal else subprocess.PIPE,
                                        stdout=other_end, stderr=other_end)
        os.close(other_end)
        self.keys = self.process.stdin.fileno() if self.process.stdin else self.screen
        self.decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self.seen = ""

    def type(self, text: str) -> None:
        os.write(self.keys, text.encode())

    def read_until(self, end: re.Pattern[str]) -> re.Match[str]:
        """Reads on until `end` is found; returns it, and forgets what was read."""
        deadline = time.monotonic() + WAIT_S
        while (found := end.search(self.seen)) is None:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self.screen], [], [], left)[0]:
                raise TimeoutError(f"no end after {WAIT_S} s of:\n{self.seen}")
            more = b""
            with contextlib.suppress(OSError):  # a terminal that nobody uses any more
                more = os.read(self.screen, 1 << 16)
            if not more:
                raise EOFError(f"the program ended:\n{self.seen}")
            self.seen = HINT.sub("", self.seen + self.decoder.decode(more))
        self.seen = self.seen[found.end():]
        return found


def listening() -> dict[str, int]:
    """The listening sockets of this network, each with its port."""
    found = {}
    for table in ("/proc/self/net/tcp", "/proc/self/net/tcp6"):
        for line in pathlib.Path(table).read_text(encoding="ascii").splitlines()[1:]:
            words = line.split()
            if words[3] == "0A":
                found[words[9]] = int(words[1].rsplit(":", 1)[1], 16)
    return found


def answers(port: int) -> bool:
    """Whether a server is there that has loaded its data."""
    try:
        with socket.create_connection(("127.0.0.1", port), WAIT_S) as client:
            client.sendall(b"PING\r\n")
            return not client.recv(100).startswith(b"-LOADING")
    except OSError:
        return False


class Page:
    """Runs examples in the present directory and network, and notes what is wrong."""

    def __init__(self) -> None:
        self.received = Received()
        self.bash = Program(["bash", "--noprofile", "--norc"], terminal=False)
        self.wrong: list[str] = []
        self.served = False
        self.redis: Program | None = None
        self.block = -1
        self.subscribed: list[tuple[Example, Program]] = []

    def run(self, text: str) -> list[str]:
        for example in read_examples(text):
            try:
                self.run_one(example)
            except (AssertionError, EOFError, TimeoutError) as error:
                self.note(example, str(error))
                return self.wrong
        self.end_subscriptions()
        return self.wrong

    def end_subscriptions(self) -> None:
        for example, program in self.subscribed:
            try:
                program.read_until(re.compile(rf"\A{self.received.pattern(example.printed)[0]}"))
                if program.seen:
                    self.note(example, f"then it prints\n{program.seen}")
            except TimeoutError as error:
                self.note(example, str(error))
        self.subscribed.clear()

    def run_one(self, example: Example) -> None:
        command = self.received.fill_in(example.command)
        if example.port or re.search(r"-cli\b|--replicaof", command):
            self.serve()
        ends = "SHUTDOWN" in command.upper()
        if ends:
            self.end_subscriptions()
        running = self.jobs()
        if example.port:
            program = self.connect(example)
            program.type(command + "\n")
            if SUBSCRIBES.match(command):
                program.read_until(re.compile(r"(?=.*subscribe\"\n)", re.DOTALL))
                self.subscribed.append((example, program))
                return
            printed, status = program.read_until(
                re.compile(rf"(.*?){PROMPT.pattern}", re.DOTALL))[1], 0
        elif command.endswith(" &"):
            self.start(command)
            printed, status = "", 0
        else:
            printed, status = self.shell(command)
        if ends:
            wait_for(lambda: self.jobs() < running, WAIT_S)
        self.check(example, printed, status)

    def check(self, example: Example, printed: str, status: int = 0) -> None:
        printed = LEFT_OUT.sub("", printed).rstrip("\n") + "\n"
        pattern, names = self.received.pattern(example.printed or [""])
        found = re.fullmatch(pattern, printed)
        if found is None:
            self.note(example, f"it prints\n{printed}")
        elif status != 0 and not example.printed:
            self.note(example, f"it ends with {status}")
        else:
            self.received.take(names, found)

    def note(self, example: Example, what: str) -> None:
        says = "".join(f"{line}\n" for line in example.printed)
        self.wrong.append(f"line {example.line}: {example.command}\n--- the page says\n{says}"
                          f"--- {what}")

    def connect(self, example: Example) -> Program:
        if self.redis is None or self.block != example.block:
            self.redis = Program(["redis-cli", "-3", "-p", str(example.port)], terminal=True)
            self.redis.read_until(PROMPT)
            self.block = example.block
        return self.redis

    def shell(self, command: str) -> tuple[str, int]:
        self.bash.type(f"{{ {command}\n}} < /dev/null; printf '\\n<%s ended>\\n' $?\n")
        found = self.bash.read_until(re.compile(r"(.*?)\n<(\d+) ended>\n", re.DOTALL))
        return found[1], int(found[2])

    def jobs(self) -> set[str]:
        return set(self.shell("jobs -rp")[0].split())

    def serve(self) -> None:
        """Starts the server that the page takes for granted."""
        if not self.served and PORT not in listening().values():
            self.start("cloakroom-server &")
        self.served = True

    def start(self, command: str) -> None:
        before = listening()
        running = self.jobs()
        log = f"{os.environ['HOME']}/{len(before)}.log"
        self.shell(f"{{ {command}\n}} > {log} 2>&1")

        def up() -> bool:
            if self.jobs() <= running:
                raise EOFError(pathlib.Path(log).read_text(encoding="utf-8"))
            return any(answers(port) for name, port in listening().items() if name not in before)
        wait_for(up, WAIT_S)


def run_here(page: str) -> None:
    """In the network and the directory that are made for the page."""
    with socket.socket() as any_socket:  # as `ip link set lo up`
        flags = struct.pack("16sh22x", b"lo", 1)
        fcntl.ioctl(any_socket, 0x8914, flags)
    wrong = Page().run(pathlib.Path(page).read_text(encoding="utf-8"))
    print("\n\n".join(wrong), flush=True)
    os._exit(1 if wrong else 0)  # and with this process all that it has started


def run_page(page: pathlib.Path) -> str:
    """What is wrong with a page's examples, or nothing."""
    with tempfile.TemporaryDirectory(prefix="cloakroom-docs-") as folder:
        home, work = f"{folder}/home", f"{folder}/work"
        os.mkdir(home)
        os.mkdir(work)
        environment = {**os.environ, "PATH": f"{servers.BUILD.resolve()}:{os.environ['PATH']}",
                       "HOME": home, "TERM": "dumb", "TZ": "UTC", "LC_ALL": "C.UTF-8"}
        environment.pop("REDISCLI_AUTH", None)
        network = own_spaces("--net", "--pid", "--fork", "--kill-child")
        done = subprocess.run([*network, sys.executable, "-B", __file__, "--here",
                               str(page.resolve())], cwd=work, env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.stdout.strip() if done.returncode != 0 else ""


if __name__ == "__main__":
    if sys.argv[1] == "--here":
        run_here(sys.argv[2])
    sys.exit(run_page(pathlib.Path(sys.argv[1])) or 0)
