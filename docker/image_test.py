#!/usr/bin/env python3
"""Runs the images that `./dev image` builds, and logs in through them. The containers share a
network that has nothing else, so no port of this machine is taken.

`./dev image-test` sets ENGINE, the command of Docker or Podman, and RUN_OPTIONS for its `run`."""

import json
import os
import subprocess
import time
import unittest

ENGINE = os.environ.get("ENGINE", "docker").split()
RUN_OPTIONS = os.environ.get("RUN_OPTIONS", "").split()
WAIT_S = 300
PASSWORD = "of the test"

# Run inside the site's container: a browser that logs in and out. It prints what it sees.
BROWSER = """
import re, socket, time, urllib.request
while socket.socket().connect_ex(("127.0.0.1", 8080)):
    time.sleep(0.05)
browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
page = browser.open("http://127.0.0.1:8080/").read().decode()
for path in ("cart/hat/add", "signup", "logout-everywhere", "login"):
    token = re.search('name="csrf_token"[^>]* value="(.*?)"', page)[1]
    form = f"csrf_token={token}&email=zoe@example.org&username=Zoe&password=of+the+site"
    page = browser.open(f"http://127.0.0.1:8080/{path}", form.encode()).read().decode()
    print(*re.sub("<[^>]*>", " ", page).split())
"""
SEEN = "Hello, Zoe.*1 × Hat.*\n.*logged out everywhere.*\n.*Hello, Zoe"


def engine(*words: str, given: str | None = None) -> str:
    done = subprocess.run([*ENGINE, *words], input=given, capture_output=True, text=True,
                          timeout=WAIT_S, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(done.args)}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


class Image(unittest.TestCase):
    def run_image(self, image: str, *words: str, options: tuple[str, ...] = ()) -> str:
        name = engine("run", "--detach", "--read-only", "--cap-drop", "ALL",
                      "--security-opt", "no-new-privileges", *RUN_OPTIONS, *options, image, *words)
        self.addCleanup(engine, "rm", "--force", "--volumes", name)
        return name

    def store(self, *words: str, options: tuple[str, ...] = ("--network", "none")) -> str:
        name = self.run_image("cloakroom", "--requirepass", PASSWORD, "--masterauth", PASSWORD,
                              *words, options=("--env", f"REDISCLI_AUTH={PASSWORD}", *options))
        return name

    def wait_healthy(self, name: str) -> None:
        deadline = time.monotonic() + WAIT_S
        while engine("inspect", "--format", "{{.State.Health.Status}}", name) != "healthy":
            self.assertLess(time.monotonic(), deadline, engine("logs", name))
            if ENGINE[0] == "podman":  # without systemd, nothing else starts the check
                subprocess.run([*ENGINE, "healthcheck", "run", name], capture_output=True,
                               timeout=WAIT_S, check=False)
            time.sleep(0.1)

    def ask(self, name: str, *words: str) -> list[str]:
        return engine("exec", name, "cloakroom-cli", "--raw", *words).splitlines()

    def test_a_session_outlives_its_container(self) -> None:
        volume = engine("volume", "create")
        self.addCleanup(engine, "volume", "rm", volume)
        kept = ("--network", "none", "--volume", f"{volume}:/data")
        first = self.store(options=kept)
        self.wait_healthy(first)
        token = self.ask(first, "SESSION.CREATE", "web", "ana")[1]
        engine("stop", first)
        self.assertEqual(engine("inspect", "--format", "{{.State.ExitCode}}", first), "0")
        second = self.store(options=kept)
        self.wait_healthy(second)
        self.assertIn("ana", self.ask(second, "SESSION.GET", token))

    def test_a_replica_follows(self) -> None:
        primary = self.store()
        self.wait_healthy(primary)
        self.ask(primary, "SET", "k", "v")
        replica = self.store("--port", "6380", "--admin-port", "9122",
                             "--replicaof", "127.0.0.1", "6379",
                             options=("--network", f"container:{primary}", "--no-healthcheck"))
        deadline = time.monotonic() + WAIT_S
        while self.ask(replica, "-p", "6380", "GET", "k") != ["v"]:
            self.assertLess(time.monotonic(), deadline, engine("logs", replica))
            time.sleep(0.1)

    def test_a_browser_logs_in_and_out(self) -> None:
        store = self.store()
        self.wait_healthy(store)
        site = self.run_image("cloakroom-site", options=(
            "--network", f"container:{store}", "--env", f"STORE_PASSWORD={PASSWORD}"))
        seen = engine("exec", "--interactive", site, "python3", "-", given=BROWSER)
        self.assertRegex(seen, SEEN)

    def test_it_is_small_and_runs_as_nobody(self) -> None:
        facts = json.loads(engine("image", "inspect", "cloakroom"))[0]
        self.assertLess(facts["Size"], 50_000_000)
        self.assertEqual(facts["Config"]["User"], "10001:10001")


if __name__ == "__main__":
    unittest.main()
