"""Workers with the package of the last release, and with this checkout's, share browsers."""

import contextlib
import itertools
import pathlib
import shutil
import subprocess
import tempfile
import time
import typing
import unittest
from collections.abc import Iterator

import servers
from apps import NAMESPACE, App, Browser, description
from cases import CART, DAY, SLACK, named
from places import Place

RELEASE = "e37c607a"  # 0.7.0
APPLICATIONS = ("django", "express", "fastapi", "fastify", "flask", "go", "hono", "laravel", "php",
                "rack", "rails", "symfony")


@contextlib.contextmanager
def checkout(*paths: str, release: str = RELEASE) -> Iterator[pathlib.Path]:
    """A temporary folder with these paths of the release."""
    archive = subprocess.run(["git", "archive", release, *paths], cwd=servers.ROOT,
                             capture_output=True)
    if archive.returncode:
        raise unittest.SkipTest(f"git does not have {release}; try git fetch --unshallow")
    with tempfile.TemporaryDirectory() as root:
        subprocess.run(["tar", "-x", "-C", root], input=archive.stdout, check=True)
        yield pathlib.Path(root)


@contextlib.contextmanager
def old_and_new_workers(folder: pathlib.Path, store_port: int,
                        **options: typing.Any) -> Iterator[list[App]]:
    """Runs the application of the release, and that of this checkout. For the walks, both workers
    run this checkout's site, and only their packages differ. A hosted site is not replaced, because
    it is compiled together with an application that needs the new package."""
    with contextlib.ExitStack() as stack:
        path = folder.relative_to(servers.ROOT)
        root = stack.enter_context(checkout("tests/stores", description(folder)["package"]))
        if options.get("walks") and not description(folder).get("hosted"):
            shutil.copytree(folder, root / path, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("node_modules"))
        modules = pathlib.Path("tests/stores/express/node_modules")
        (root / modules).symlink_to(servers.ROOT / modules)
        starting = [stack.enter_context(contextlib.closing(
            App(each / path, store_port, "cloakroom", root=each, **options)))
            for each in (root, servers.ROOT)]
        yield list(map(stack.enter_context, starting))


class Released(unittest.TestCase):
    folder: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        workers = old_and_new_workers(cls.folder, cls.place.port)
        cls.workers = dict(zip(("old", "new"), cls.enterClassContext(workers)))

    def assert_both_see(self, browser: Browser, **wanted: object) -> None:
        for age, worker in self.workers.items():
            me = browser.copy(worker).get("/me")
            self.assertEqual({key: me[key] for key in wanted}, wanted, f"at the {age} worker")

    def live_through(self, ages: tuple[str, ...], way_out: str) -> None:
        name, browser = self.place.new_user(), Browser(self.workers["old"])
        turns = itertools.cycle(ages)

        def visit(path: str, **query: object) -> None:
            browser.app = self.workers[next(turns)]
            browser.get(path, **query)

        visit("/set", key="cart", value=CART)
        self.assert_both_see(browser, user=None, cart=CART)
        visitor = browser.copy()
        visit("/login", user=name, remember=60 * DAY)
        self.assert_both_see(browser, user=name, cart=CART)
        self.assert_both_see(visitor, user=None, cart=None)
        visit("/incr")
        visit("/renew")
        visit("/incr")
        visit("/set", key="lang", value="pt")
        visit("/unset", key="cart")
        self.assert_both_see(browser, user=name, cart=None, lang="pt", count=2)
        device, = map(named, self.place.call("SESSION.LIST", NAMESPACE, name)[1])
        self.assertGreater(device["deadline"] / 1000, time.time() + 60 * DAY - SLACK)
        stolen = browser.copy()
        visit(way_out)
        self.assert_both_see(browser, user=None)
        visit("/set", key="cart", value="4")
        visit("/login", user=name)
        self.assert_both_see(browser, user=name, cart="4")
        self.assert_both_see(stolen, user=None)

    def test_old_and_new_package_versions_can_serve_one_session_in_turn(self) -> None:
        for ages in itertools.product(self.workers, repeat=3):
            for way_out in ("/logout", "/leave", "/end-all") if len(set(ages)) > 1 else ():
                with self.subTest(ages=ages, way_out=way_out):
                    self.live_through(ages, way_out)

    def test_old_and_new_package_versions_handle_overlapping_requests(self) -> None:
        for slow, fast in itertools.permutations(self.workers.values()):
            name, browser = self.place.new_user(), Browser(slow)
            browser.get("/login", user=name)
            with browser.slow("/set", key="cart", value="4"):
                browser.copy(fast).get("/set", key="lang", value="pt")
            self.assert_both_see(browser, user=name, cart="4", lang="pt")
            with browser.slow("/set", key="cart", value="5"):
                browser.copy(fast).get("/leave")
            self.assert_both_see(browser, user=None)
