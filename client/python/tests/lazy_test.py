"""Tests that a large session is decoded key by key, and still behaves like a plain dict."""

import copy
import json
import pickle
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import flask
from django.contrib import auth
from django_site import ANA, DjangoCase
from flask.json.tag import JSONTag, TaggedJSONSerializer
from flask_site import FlaskCase

from cloakroom._codec import Codec
from cloakroom._replies import named
from cloakroom.django import SessionStore, cloakroom

DATA = {"cart": [{"id": id} for id in range(200)], "name": "Ana", "none": None, "one": 1}
# Each gives the same result for the session's data as for a plain dict.
USES: dict[str, Callable[[Any], object]] = {
    "dict": dict, "unpack": lambda data: {**data}, "keywords": lambda data: dict(**data),
    "copy": lambda data: data.copy(), "shallow": lambda data: dict(copy.copy(data)),
    "deep": lambda data: dict(copy.deepcopy(data)),
    "pickle": lambda data: dict(pickle.loads(pickle.dumps(data))),
    "json": lambda data: json.loads(json.dumps(data)), "len": len, "bool": bool, "keys": sorted,
    "reversed": lambda data: sorted(reversed(data)), "items": lambda data: dict(data.items()),
    "values": lambda data: sorted(map(repr, data.values())),
    "equal": lambda data: (data == DATA, DATA == data, data != DATA, DATA != data),
    "or": lambda data: data | {"a": 1}, "reflected or": lambda data: {"a": 1} | data,
    "repr": lambda data: repr(DATA["cart"]) in repr(data),
    "format": "{name} {none}".format_map, "get": lambda data: data.get("none", "default"),
    "pop": lambda data: data.pop("cart"), "setdefault": lambda data: data.setdefault("cart", 0),
    "popitem": lambda data: data.popitem() in DATA.items()}


class LargeSessions:
    """The cases for both frameworks."""

    def use(self, action: Callable[[Any], object]) -> Any:
        """Runs `action` on the session's dict in a request that then saves it."""
        raise NotImplementedError

    def send(self, command: str, *args: object) -> Any:
        raise NotImplementedError

    def fill(self) -> None:
        self.use(lambda data: data.update(DATA))

    def fields(self) -> dict[str, bytes]:
        return named(named(self.send("SESSION.GET"))["fields"])

    def test_page_decodes_only_the_keys_that_it_uses(self) -> None:
        self.fill()
        with mock.patch.object(Codec, "data", autospec=True, side_effect=Codec.data) as decode:
            self.use(lambda data: data and data.update(greeting=data["name"]))
        self.assertNotIn("cart", [key for call in decode.call_args_list for key in call.args[1]])
        self.assertEqual(self.use(dict), DATA | {"greeting": "Ana"})

    def test_data_behaves_like_a_plain_dict(self) -> None:
        for name, use in USES.items():
            with self.subTest(name):
                self.fill()
                self.assertEqual(self.use(use), use(dict(DATA)))

    def test_change_in_place_is_saved_however_the_value_was_found(self) -> None:
        for find in (lambda data: data["cart"], lambda data: data.get("cart"),
                     lambda data: data.setdefault("cart", []), lambda data: data.copy()["cart"],
                     lambda data: {**data}["cart"], lambda data: dict(data.items())["cart"]):
            self.fill()
            self.use(lambda data: find(data)[0].update(id="new"))
            self.assertEqual(self.use(lambda data: data["cart"][0]), {"id": "new"})

    def test_unread_key_can_be_removed_or_replaced(self) -> None:
        self.fill()
        self.use(lambda data: (data.__delitem__("name"), data.update(one=True)))
        self.assertEqual(self.use(lambda data: ("name" in data, repr(data["one"]))),
                         (False, "True"))

    def test_save_keeps_a_concurrent_change_of_a_read_or_unread_key(self) -> None:
        def page(data: Any) -> None:
            self.assertEqual(len(data["cart"]), 200)
            self.send("SESSION.SET", "FIELDS", 2, "cart", "[]", "name", '"Bob"')
            data["one"] = 2

        self.fill()
        self.use(page)
        self.assertEqual(self.use(dict), DATA | {"cart": [], "name": "Bob", "one": 2})

    def test_unreadable_key_is_hidden_and_stays_until_it_is_assigned(self) -> None:
        self.fill()
        self.send("SESSION.SET", "FIELDS", 1, "bad", "{")
        for use in (lambda data: "bad" in data, lambda data: data.get("bad"),
                    lambda data: data.pop("bad", None), lambda data: data != DATA,
                    lambda data: len(data) - len(DATA), lambda data: "bad" in list(data)):
            with self.assertLogs("cloakroom", "WARNING"):
                self.assertFalse(self.use(use))
            self.assertEqual(self.fields()["bad"], b"{")
        self.use(lambda data: data.update(bad="good"))
        self.assertEqual(self.use(lambda data: data["bad"]), "good")


class DjangoLazyTest(LargeSessions, DjangoCase):
    def use(self, action: Callable[[Any], object]) -> Any:
        def view(request: Any) -> object:
            request.session.modified = True
            return action(request.session._session)
        return self.visit(view)

    def send(self, command: str, *args: object) -> Any:
        return cloakroom().send(command, self.key, *args)

    def test_unread_keys_follow_a_new_session_key(self) -> None:
        self.fill()
        for action in (lambda request: request.session.cycle_key(),
                       lambda request: auth.login(request, ANA),
                       lambda request: (request.session.get("one"), request.session.create())):
            old = self.key
            self.visit(action)
            self.assertNotEqual(self.key, old)
            self.assertEqual(self.use(lambda data: data["cart"]), DATA["cart"])

    def test_value_that_is_first_read_after_a_save_or_reload_can_change_in_place(self) -> None:
        self.fill()
        self.log_in()
        for step in (SessionStore.save, SessionStore.load):
            session = SessionStore(self.key)
            session["one"] = step.__name__
            step(session)
            session["cart"].append(step.__name__)
            session.save()
        self.assertEqual(SessionStore(self.key)["cart"][-2:], ["save", "load"])

    def test_load_returns_a_plain_dict(self) -> None:
        self.fill()
        for data in (SessionStore(self.key).load(),
                     self.visit(lambda request: request.session["one"] and request.session.load())):
            self.assertEqual((type(data), data), (dict, DATA))

    def test_pickled_session_object_can_be_changed_and_saved(self) -> None:
        self.fill()
        session = SessionStore(self.key)
        session.get("one")
        twin = pickle.loads(pickle.dumps(session))
        twin["cart"].clear()
        twin.save()
        self.assertEqual(self.use(dict), DATA | {"cart": []})


class FlaskLazyTest(LargeSessions, FlaskCase):
    def use(self, action: Callable[[Any], object]) -> Any:
        return self.visit(lambda: action(flask.session._get_current_object()))

    def send(self, command: str, *args: object) -> Any:
        return self.room.send(command, self.cookies["session"], *args)

    def test_change_in_place_yields_to_a_concurrent_write(self) -> None:
        self.fill()
        self.use(lambda data: (data["cart"].pop(),
                               self.send("SESSION.SET", "FIELDS", 1, "cart", "[]")))
        self.assertEqual(self.use(lambda data: data["cart"]), [])

    def test_applications_own_tag_is_decoded_within_the_request(self) -> None:
        class TagSet(JSONTag):
            key = " set"

            def check(self, value: object) -> bool:
                return isinstance(value, set)

            def to_json(self, value: set[str]) -> list[str]:
                return list(value)

            def to_python(self, value: list[str]) -> set[str]:
                return {*value, flask.current_app.name}

        serializer = TaggedJSONSerializer()
        serializer.register(TagSet)
        self.configure(serializer=serializer)
        self.use(lambda data: data.update(DATA, names=set()))
        self.assertEqual(self.use(lambda data: data)["names"], {self.app.name})


if __name__ == "__main__":
    unittest.main()
