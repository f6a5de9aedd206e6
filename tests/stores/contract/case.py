"""The fixture of the contract's tests: one store, and a server whose time they can advance."""

import contextlib
import pathlib
import typing
import unittest

import servers
from apps import NAMESPACE, App, Browser
from cases import named

from . import differences
from .differences import Difference


Test = typing.Callable[[typing.Any], None]


def not_for(*traits: str | Difference) -> typing.Callable[[Test], Test]:
    """Leaves a test out for stores of this kind, folder or permitted difference."""
    def mark(test: Test) -> Test:
        vars(test)["not_for"] = traits
        return test
    return mark


class ContractCase(unittest.TestCase):
    """run.py derives a class for each store."""
    folder: pathlib.Path
    kind: str
    client: str
    store: str
    permitted: list[Difference]

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "folder" not in vars(cls):
            return
        cls.store = cls.folder.name + (" drop-in" if cls.kind == "drop-in" else "")
        cls.permitted = differences.of(cls.store)
        traits = [cls.kind, cls.folder.name, *cls.permitted]
        for name in dir(cls):
            if any(each in traits for each in getattr(getattr(cls, name), "not_for", ())):
                setattr(cls, name, None)


class StoreCase(ContractCase):
    @classmethod
    def server_options(cls) -> list[str]:
        return []

    @classmethod
    def setUpClass(cls) -> None:
        server = cls.enterClassContext(
            servers.cloakroom("--test-mode", "yes", *cls.server_options()))
        cls.server = cls.enterClassContext(contextlib.closing(server.connect()))
        cls.port = server.port
        cls.app = cls.enterClassContext(cls.start())

    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", cls.client, kind=cls.kind)

    def setUp(self) -> None:
        self.server.call("TEST.RESET")

    def has(self, difference: Difference) -> bool:
        return difference in self.permitted

    def visitor(self, **data: str) -> Browser:
        browser = Browser(self.app)
        for key, value in (data or {"cart": "3"}).items():
            browser.get("/set", key=key, value=value)
        return browser

    def logged_in(self, user: str = "ana", **data: str) -> Browser:
        browser = self.visitor(**data)
        browser.get("/login", user=user)
        return browser

    def devices(self, user: str = "ana") -> list[dict[str, typing.Any]]:
        return [named(each) for each in self.server.call("SESSION.LIST", NAMESPACE, user)[1]]

    def advance(self, seconds: int) -> None:
        self.server.call("TEST.ADVANCE", seconds * 1000)
