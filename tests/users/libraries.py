"""Sites that store sessions through the Redis libraries of Java, Go and Python, and their simulated
visitors. drivers/README.md describes the protocol."""

import dataclasses
import filecmp
import functools
import itertools
import math
import os
import pathlib
import shutil
import subprocess
import threading
import time
import typing

import servers
from cluster_load import Load
from growing import Browser, SiteError

SOURCES = pathlib.Path(__file__).resolve().parent / "drivers"
BUILT = servers.ROOT / "build" / "users"
QUICK_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
LIBRARIES = {
    "java": ["jedis", "lettuce", "redisson", "spring-default-lettuce", "spring-indexed-lettuce",
             "spring-default-jedis", "spring-indexed-jedis"],
    "go": ["go-redis", "rueidis", "rueidis-single", "valkey-go", "valkey-go-single", "scs"],
    "python": ["redis-py", "valkey-py"]}
WITHOUT_CLUSTER_MODE = ["rueidis-single", "valkey-go-single", "scs"]
RESIDENTS = 8  # the users of a site who stay logged in


@functools.cache
def build() -> None:
    """Compiles the drivers. Maven runs only when the pinned versions have changed."""
    java, pom = BUILT / "java", SOURCES / "java" / "pom.xml"
    if not (java / "pom.xml").exists() or not filecmp.cmp(pom, java / "pom.xml"):
        shutil.rmtree(java, ignore_errors=True)
        subprocess.run(["mvn", "-B", "-q", "-f", pom, "dependency:copy-dependencies",
                        f"-DoutputDirectory={java}/lib"], check=True)
        shutil.copy(pom, java)
    subprocess.run(["javac", *(f"-J{each}" for each in QUICK_JVM), "-Xlint:all,-classfile,-path",
                    "-Werror", "-proc:none", "-cp", f"{java}/lib/*", "-d", java,
                    *pom.parent.glob("*.java")], check=True)
    subprocess.run(["go", "build", "-C", SOURCES / "go", "-o", BUILT / "go-driver"], check=True)


def driver_commands(authority: str) -> dict[str, list[object]]:
    """Returns the command line of each language's driver, trusting the CA file `authority`."""
    build()
    trusted = f"{authority}.p12"
    if not os.path.exists(trusted):
        subprocess.run(["keytool", "-importcert", "-noprompt", "-file", authority, "-keystore",
                        trusted, "-storepass", "public"], check=True, capture_output=True)
    trusting = ["env", f"SSL_CERT_FILE={authority}"]
    return {"java": ["java", *QUICK_JVM, f"-Djavax.net.ssl.trustStore={trusted}",
                     "-Djavax.net.ssl.trustStorePassword=public", "-cp",
                     f"{BUILT}/java:{BUILT}/java/lib/*:{SOURCES}/java", "driver.Driver"],
            "go": [*trusting, BUILT / "go-driver"],
            "python": [*trusting, BUILT / "python/bin/python", "-B", SOURCES / "python/driver.py"]}


@dataclasses.dataclass
class Site:
    product: str
    mode: str
    port: int
    timeout_s: float = 60  # how long visitors wait for a page

    def __str__(self) -> str:
        return f"{self.product} {self.mode}"

    def log(self) -> str:
        """Returns an empty log, because all sites of a driver share the driver's log."""
        return ""

    def post(self, path: str, cookies: str = "", user: str = "") -> tuple[typing.Any, str]:
        """Sends a POST, and returns the response and the updated cookies."""
        browser = Browser(self, cookies, self.timeout_s)
        answer = browser.request(path, f"username={user}&password=secret",
                                 "application/x-www-form-urlencoded")
        return answer, browser.cookies()

    def user_of(self, cookies: str) -> str:
        return str(self.post("/visit", cookies)[0])

    def log_in(self, user: str, cookies: str = "") -> str:
        return self.post("/login", cookies, user)[1]

    def come_and_go(self, user: str) -> list[str]:
        """Visits, logs in and logs out. Returns the user that the site recognizes after the login,
        with the pre-login cookies, and after the logout."""
        anonymous = self.post("/visit")[1]
        cookies = self.log_in(user, anonymous)
        seen = [self.user_of(cookies), self.user_of(anonymous)]
        self.post("/logout", cookies)
        return [*seen, self.user_of(cookies)]


class Crowd(Load):
    """Traffic for one site. In each round a logged-in user visits, and a guest logs in and out."""

    def __init__(self, site: Site) -> None:
        super().__init__(str(site))
        self.site = site
        self.residents = {f"resident{number}": site.log_in(f"resident{number}")
                          for number in range(RESIDENTS)}
        self.killed_at = 0.0  # killing a primary can lose the latest writes of plain keys
        self.good_rounds = 0  # successful rounds since the last error
        self.ends = threading.Event()

    def run(self) -> None:
        for number, (resident, cookies) in enumerate(itertools.cycle(self.residents.items())):
            # After recovering, slow down to leave CPU time to the nodes and the other clients.
            if self.ends.wait(1 if self.good_rounds > RESIDENTS else 0.2):
                return
            begun, guest = time.monotonic(), f"guest{number}"
            try:
                if self.site.user_of(cookies) != resident:
                    self.faults.append(f"{resident} was logged out")
                seen = self.site.come_and_go(guest)
                if seen != [guest, "", ""] and begun > self.killed_at:
                    self.faults.append(f"{guest} was seen as {seen}")
                self.good_rounds += 1
                self.count_answer()
            except (SiteError, OSError) as error:
                self.errors[str(error).strip()] += 1
                self.good_rounds = 0

    def end(self) -> None:
        self.ends.set()
        self.join(90)


def kill_under(crowds: list[Crowd], kill: typing.Callable[[], None]) -> None:
    """Calls `kill`, and ignores wrong results in the guest logins that it interrupts."""
    for crowd in crowds:
        crowd.killed_at = math.inf
    kill()
    for crowd in crowds:
        crowd.killed_at = time.monotonic()
