"""The cores of Node and Python share sessions, as client/FORMAT.md describes. Each test runs with
each core as the owner of logins and renewals, and the other as a second service."""

import itertools
import json
import os
import re
import subprocess
import sys
import time
import typing
import unittest
from typing import Any

import redis
import servers
from apps import HERE, NAMESPACE
from cases import DAY, SLACK, named

sys.path.insert(0, str(servers.ROOT / "client" / "python"))

from cloakroom._format import PRIVATE  # noqa: E402
from cloakroom.core import Session, Sessions  # noqa: E402

LISTED = re.findall(r"(?m)^\| `([^`]+)` \|",
                    (servers.ROOT / "client/FORMAT.md").read_text("utf-8"))
VALUES = {"text": "é€😀\u2028\0\\\"", "half": "\ud83d", "ключ": [1.5, None, True, {"é": -0.25}],
          "digits": "12", "count": -3, "empty": {}, "constructor": 2**53 - 1, "": 1e-7}


class Reply(typing.NamedTuple):
    user: str | None
    data: dict[str, Any]
    cookie: str | None
    max_age: int | None


class Service:
    def call(self, name: str, *args: Any) -> Any:
        raise NotImplementedError

    def visit(self, cookie: str | None, *calls: tuple[Any, ...]) -> Reply:
        for each in (("open", cookie), *calls):
            self.call(*each)
        return Reply(*self.call("commit"))


class Node(Service):
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process

    def call(self, name: str, *args: Any) -> Any:
        print(json.dumps([name, *args]), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        if "error" in answer:
            raise ValueError(answer["error"])
        return answer.get("result")


class Python(Service):
    session: Session

    def __init__(self, client: redis.Redis) -> None:
        self.sessions = Sessions(client, NAMESPACE)

    def call(self, name: str, *args: Any) -> Any:
        match name, *args:
            case ["private"]:
                return PRIVATE
            case "open", cookie:
                self.session = self.sessions.open(cookie)
            case "login", user, max_age:
                self.session.login(user, max_age=max_age)
            case "set", values:
                self.session.data.update(values)
            case "replace", data:
                self.session.data = data
            case "update", values:
                self.sessions.cloakroom.update_all_devices("ana", values)
            case ["impersonator"]:
                return self.session.impersonator
            case ["commit"]:
                cookie = self.session.commit()
                return (self.session.user, self.session.data, cookie and cookie.value,
                        cookie and cookie.max_age)
            case _:
                return getattr(self.session, name)(*args)


class Sharing:
    """The tests. Each class below gives the services their roles."""

    owner: Service
    other: Service

    def setUp(self) -> None:
        server.call("FLUSHALL")
        self.both = self.owner, self.other
        self.id = self.owner.visit(None, ("set", {"cart": 3}), ("login", "ana")).cookie

    def stored(self, id: str) -> dict[str, bytes]:
        return named(named(server.call("SESSION.GET", id))["fields"])

    def store(self, id: str, fields: dict[str, Any]) -> None:
        server.call("SESSION.SET", id, "FIELDS", len(fields), *itertools.chain(*fields.items()))

    def assert_both_see(self, id: str, user: str | None, data: dict[str, Any]) -> None:
        for each in self.both:
            self.assertEqual(each.visit(id)[:2], (user, data), type(each).__name__)

    def assert_lasts(self, id: str, seconds: int) -> None:
        deadline = named(server.call("SESSION.GET", id))["deadline"] / 1000
        self.assertAlmostEqual(deadline, time.time() + seconds, delta=SLACK)

    def test_list_of_private_fields_is_that_of_the_format(self) -> None:
        self.assertCountEqual(self.owner.call("private"), LISTED)

    def test_private_fields_are_hidden_and_outlast_any_change_of_the_data(self) -> None:
        now = int(time.time())
        self.store(self.id, {
            ".newest": json.dumps(self.id[3:7]), "_replaced_tokens": "5e1c9a0b77d2", ".text": '""',
            "__proto__": json.dumps([{"tag": "", "until": (now + DAY) * 1000, "fields": []}]),
            ".lifetime": json.dumps({"maxAge": DAY, "sentAt": (now + SLACK) * 1000}),
            "_cookie_max_age": DAY, "_cookie_expires": now + DAY, "_valid_until": "[0, 1]"})
        private = {name: self.stored(self.id)[name] for name in LISTED}
        self.assert_both_see(self.id, "ana", {"cart": 3})
        self.other.visit(self.id, ("replace", dict.fromkeys(LISTED, 1) | {"lang": "pt"}))
        self.assertEqual(self.stored(self.id), private | {"lang": b'"pt"'})
        for name in LISTED:
            with self.assertRaisesRegex(ValueError, "reserved"):
                self.other.call("update", {name: 1})

    def test_values_are_the_same_and_a_read_writes_nothing(self) -> None:
        self.owner.visit(self.id, ("replace", dict(VALUES)))
        before = server.call("SESSION.GET", self.id, "BRIEF")
        self.assertEqual(self.other.visit(self.id), ("ana", VALUES, None, None))
        self.assertEqual(server.call("SESSION.GET", self.id, "BRIEF"), before)
        self.other.visit(self.id, ("increment", "count"))
        self.assert_both_see(self.id, "ana", VALUES | {"count": -2})

    def test_values_that_a_core_rounds_or_cannot_parse_keep_their_bytes(self) -> None:
        exact = {"big": b"18446744073709551617", "nested": b'{"id": [9007199254740993, 1.0]}',
                 "nan": b"NaN", "huge": b"1e999", "binary": b"\x80\x04K\x01."}
        self.store(self.id, exact)
        for call in (("set", {"cart": 4}), ("renew",), ("reauth",)):
            self.id = self.other.visit(self.id, call).cookie or self.id
            self.assertLessEqual(exact.items(), self.stored(self.id).items(), call)

    def test_old_ids_never_see_a_second_factor_whoever_renews(self) -> None:
        for turns in itertools.product(self.both, repeat=3):
            ids = [self.owner.visit(None, ("login", "ana")).cookie]
            for number, service in enumerate(turns):
                ids.append(service.visit(ids[-1], ("renew",), ("set", {"factor": number})).cookie)
                self.assert_both_see(ids[-1], "ana", {"factor": number})
                for reader, (age, old) in itertools.product(self.both, enumerate(ids[:-1])):
                    self.assertLess(reader.visit(old).data.get("factor", -1), age)

    def test_reauth_ends_the_old_id_for_both(self) -> None:
        new = self.owner.visit(self.id, ("reauth",), ("set", {"factor": 1})).cookie
        self.assert_both_see(new, "ana", {"cart": 3, "factor": 1})
        self.assert_both_see(self.id, None, {})

    def test_request_that_a_renewal_overtakes_saves_but_learns_nothing(self) -> None:
        self.other.call("open", self.id)
        new = self.owner.visit(self.id, ("renew",), ("set", {"level": 7})).cookie
        self.assertEqual(self.other.call("increment", "level"), 1)
        self.other.call("set", {"cart": 4})
        self.assertIsNone(Reply(*self.other.call("commit")).cookie)
        self.assert_both_see(new, "ana", {"cart": 4, "level": 8})

    def test_superseded_id_sets_no_cookie_but_can_log_out(self) -> None:
        new = self.owner.visit(self.id, ("renew",)).cookie
        self.assertIsNone(self.other.visit(self.id, ("set", {"flash": 1})).cookie)
        self.other.visit(self.id, ("logout",))
        self.assert_both_see(new, None, {})

    def test_cookie_with_two_ids_opens_the_valid_one(self) -> None:
        new = self.owner.visit(self.id, ("reauth",)).cookie
        for cookie in (f"{new}~{self.id}", f"{self.id}~{new}"):
            self.assertEqual(self.other.visit(cookie)[:3], ("ana", {"cart": 3}, new))

    def test_remembered_login_keeps_its_lifetime_until_the_next_login(self) -> None:
        id = self.owner.visit(self.id, ("login", "ana", 60 * DAY)).cookie
        self.assertIsNone(self.other.visit(id, ("set", {"cart": 4})).cookie)
        for service, call in itertools.product((self.other, self.owner), ("renew", "reauth")):
            *_, id, max_age = service.visit(id, (call,))
            self.assertEqual(max_age, 60 * DAY, call)
            self.assert_lasts(id, 60 * DAY)
        id = self.other.visit(id, ("login", "ana")).cookie
        *_, id, max_age = self.owner.visit(id, ("renew",))
        self.assertEqual(max_age, 14 * DAY)
        self.assert_lasts(id, 14 * DAY)

    def test_second_service_extends_the_cookie_once(self) -> None:
        id = self.owner.visit(self.id, ("login", "ana", 60 * DAY)).cookie
        sent = int(time.time()) - DAY
        earlier = {".lifetime": json.dumps({"maxAge": 60 * DAY, "sentAt": sent * 1000}),
                   "_cookie_expires": sent + 60 * DAY}
        self.store(id, {name: earlier[name] for name in earlier.keys() & self.stored(id).keys()})
        self.assertEqual(self.other.visit(id)[2:], (id, 60 * DAY))
        self.assertIsNone(self.other.visit(id).cookie)
        self.assertEqual(self.other.visit(id, ("renew",)).max_age, 60 * DAY)

    def test_update_of_all_devices_reaches_every_id_and_stays(self) -> None:
        self.owner.visit(self.id, ("set", {"role": "editor"}))
        new = self.owner.visit(self.id, ("renew",), ("set", {"role": "admin"})).cookie
        self.owner.call("open", new)
        self.other.call("update", {"role": "guest"})
        self.owner.call("set", {"role": "owner"})
        self.owner.call("commit")
        self.assert_both_see(new, "ana", {"cart": 3, "role": "guest"})
        self.assertIn(self.owner.visit(self.id).data.get("role"), ("guest", None))

    def test_impersonation_is_known_from_its_meta_alone_and_either_service_ends_it(self) -> None:
        def impersonators(id: str) -> list[str | None]:
            for each in self.both:
                each.call("open", id)
            return [each.call("impersonator") or None for each in self.both]

        for ending, user, data in ((("stop_impersonating",), "ana", {"cart": 3}),
                                   (("login", "ana"), "ana", {}), (("logout",), None, {})):
            id = self.owner.visit(self.id, ("set", {"cart": 3}), ("impersonate", "bob")).cookie
            self.assert_both_see(self.id, None, {})
            for call in ("renew", "reauth"):
                id = self.other.visit(id, (call,)).cookie
                self.assert_both_see(id, "bob", {"cart": 3})
            self.assertEqual(impersonators(id), ["ana", "ana"])
            self.assertLessEqual(self.stored(id).keys(), {"cart", *LISTED})
            self.id = self.other.visit(id, ending).cookie or id
            self.assert_both_see(self.id, user, data)
            self.assertEqual(impersonators(self.id), [None, None])

    def test_update_of_all_devices_grants_nothing_in_an_impersonated_session(self) -> None:
        self.owner.visit(self.id, ("set", {"role": "editor"}))
        id = self.owner.visit(self.id, ("impersonate", "bob")).cookie
        self.other.call("update", {"role": "admin"})
        self.assert_both_see(id, "bob", {"cart": 3})


class NodeOwns(Sharing, unittest.TestCase):
    def setUp(self) -> None:
        self.owner, self.other = node, python
        super().setUp()


class PythonOwns(Sharing, unittest.TestCase):
    def setUp(self) -> None:
        self.owner, self.other = python, node
        super().setUp()


def setUpModule() -> None:
    global server, node, python
    started = unittest.enterModuleContext(servers.cloakroom())
    server = started.connect()
    unittest.addModuleCleanup(server.close)
    python = Python(unittest.enterModuleContext(redis.Redis("127.0.0.1", started.port)))
    node = Node(unittest.enterModuleContext(subprocess.Popen(
        ["node", HERE / "express/sharing.js", f"redis://127.0.0.1:{started.port}"],
        env=os.environ | {"NODE_PATH": str(HERE / "express/checkout")},
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")))


if __name__ == "__main__":
    unittest.main()
