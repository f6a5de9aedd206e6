"""Flask-specific tests. The cases that all stores share are in tests/stores."""

import decimal
import pickle
import time
import uuid
from datetime import datetime, timedelta, timezone

import flask_login
import flask_session
import redis
from flask import Response, session
from flask.json.provider import DefaultJSONProvider
from flask.json.tag import JSONTag, TaggedJSONSerializer
from flask_site import FlaskCase, User, who

from cloakroom import Revoked


class FlaskTest(FlaskCase):
    def test_session_values_keep_their_types(self):
        data = {"pair": (1, b"\xff"), "id": uuid.uuid4(), "flag": False, "count": -3}
        self.visit(lambda: session.update(data))
        self.assertNotIn("Expires", self.sent[0])
        self.assertEqual(self.visit(lambda: dict(session)), data)

    def test_nested_change_is_saved(self):
        self.visit(lambda: session.update(cart={"items": [(1, "é")]}))
        self.visit(lambda: session["cart"]["items"].append(b"2"))
        self.assertEqual(self.visit(lambda: session["cart"]), {"items": [(1, "é"), b"2"]})

    def test_floats_including_nan_and_infinity_are_saved(self):
        numbers = {"a": 0.1, "b": 1e100, "c": -0.0, "d": float("inf"), "e": float("nan")}
        self.visit(lambda: session.update(numbers))
        self.assertEqual(self.visit(lambda: repr(sorted(session.items()))),
                         repr(sorted(numbers.items())))

    def test_custom_json_provider_decodes_session_values(self):
        class Exact(DefaultJSONProvider):
            def loads(self, text, **options):
                return super().loads(text, parse_float=decimal.Decimal, **options)

        self.app.json = Exact(self.app)
        self.visit(lambda: session.update(total=0.1))
        self.assertEqual(self.visit(lambda: session["total"]), decimal.Decimal("0.1"))

    def test_custom_json_tag_applies_to_any_value(self):
        class Reversed(JSONTag):
            key = " r"

            def check(self, value):
                return isinstance(value, str)

            def to_json(self, value):
                return value[::-1]

            to_python = to_json

        self.configure(serializer=(serializer := TaggedJSONSerializer()))
        serializer.register(Reversed)
        self.visit(lambda: session.update(name="ab"))
        self.assertEqual(self.room.get_session(self.cookies["session"]).fields["name"],
                         '{" r":"ba"}')
        self.assertEqual(self.visit(lambda: session["name"]), "ab")

    def test_vary_cookie_is_set_when_a_page_uses_the_session(self):
        def page(headers):
            session["cart"] = 1
            return Response(headers=headers)

        for headers, vary in (({}, "Cookie"), ({"Vary": "Accept"}, "Accept, Cookie")):
            self.assertEqual(self.visit(lambda: page(headers)).headers.getlist("Vary"), [vary])

    def test_custom_serializer_works_with_increment(self):
        self.configure(serializer=pickle)
        self.visit(lambda: session.update(tags={"a", "b"}))
        self.assertEqual(self.visit(lambda: session.increment("count", 2)), 2)
        self.assertEqual(self.visit(lambda: dict(session)), {"tags": {"a", "b"}, "count": 2})

    def test_auth_at_rejects_a_login_even_after_its_own_revocation(self):
        def log_in():
            session.auth_at = self.room.get_user("ana").at - 1
            self.room.end_all_devices("ana")
            self.assertRaises(Revoked, flask_login.login_user, User("ana"))
            session["cart"] = session.get("cart", 0) + 1
        self.room.create_user("ana", {})
        for cart in (1, 2):  # The first request has no session, and the second has one.
            self.visit(log_in)
            self.assertEqual(self.visit(lambda: (who(), session["cart"])), (None, cart))
        self.assertEqual(self.room.devices("ana"), [])

    def test_remember_me_is_a_long_session_that_can_be_ended(self):
        self.visit(lambda: flask_login.login_user(User("ana"), remember=True))
        self.assertEqual(sorted(self.cookies), ["session", "session_fresh"])
        self.assert_cookie_lasts(365)
        self.assertGreater(self.room.devices("ana")[0].deadline.timestamp(),
                           time.time() + 364 * 86400)
        self.visit(flask_login.logout_user)
        self.assertNotIn("Expires", self.sent[0])
        self.assertEqual(self.room.devices("ana"), [])

    def test_old_remember_cookie_cannot_undo_a_logout(self):
        self.configure(remember_cookie=True)
        self.visit(lambda: flask_login.login_user(User("ana"), remember=True))
        self.room.end_all_devices("ana")
        self.assertEqual(self.visit(who), "ana")
        self.room.end_all_devices("ana")
        self.configure()
        self.assertIsNone(self.visit(who))
        self.assertNotIn("remember_token", self.cookies)

    def test_cookie_is_resent_only_when_its_expiry_changes(self):
        self.visit(lambda: session.update(_permanent=True, cart=3))
        self.assert_cookie_lasts(31)
        self.visit(lambda: session.update(cart=4))
        self.assertEqual(self.sent, [])
        self.app.permanent_session_lifetime = timedelta(days=32)
        self.visit(lambda: session["cart"])
        self.assert_cookie_lasts(32)

    def test_login_works_without_flask_login(self):
        self.configure(user="account", meta=lambda request: {"path": request.path})
        self.visit(lambda: session.update(cart=3))
        old = self.cookies["session"]
        self.visit(lambda: (session.clear(), session.update(account=7)))
        self.assertEqual(self.visit(lambda: dict(session)), {"account": 7})
        self.assertIsNone(self.room.get_session(old))
        self.assertEqual([each.meta for each in self.room.devices(7)], [{"path": "/"}])
        self.visit(lambda: (session.clear(), session.update(flash="bye")))
        self.assertEqual((self.visit(lambda: dict(session)), self.room.devices(7)),
                         ({"flash": "bye"}, []))
        self.visit(lambda: session.clear())
        self.assertEqual(self.cookies, {})

    def test_logout_with_a_replaced_token_ends_the_session(self):
        for logout in (flask_login.logout_user, lambda: session.clear()):
            self.visit(lambda: flask_login.login_user(User("ana")))
            old = dict(self.cookies)
            self.visit(lambda: session.renew())
            self.cookies = old
            self.assertEqual((self.visit(who), len(self.room.devices("ana"))), (None, 1))
            self.visit(logout)
            self.assertEqual(self.room.devices("ana"), [])

    def old_session(self, value, id=None):
        self.configure(take_over={"since": datetime.now(timezone.utc)})
        self.cookies = {"session": id or str(uuid.uuid4())}
        self.client.set(f"session:{self.cookies['session']}",
                        value if isinstance(value, bytes) else pickle.dumps(value))

    def test_take_over_replaces_a_session_that_cannot_migrate(self):
        self.policy("max-bytes", 5000)
        for old in ([{"cart": "x" * 6000}], [{"_user_id": "x" * 2000}], [{"_user_id": {"a": 1}}],
                    [{"_remember_seconds": "x"}], [{"\ud800": 1}], [b"\x80\x04cut"], [b"{"],
                    [b"\xc1"], [7], [{"cart": 1}, "short"]):
            self.old_session(*old)
            with self.assertLogs("cloakroom"):
                self.visit(lambda: flask_login.login_user(User("ana")))
            self.assertEqual(self.visit(lambda: (who(), session.get("cart"))), ("ana", None))

    def test_take_over_loses_nothing_after_a_temporary_error(self):
        self.old_session({"_user_id": "ana"})
        with self.tap.calling(lambda name: b"-OOM full\r\n" if name == b"SESSION.PUT" else None):
            self.assertRaises(redis.ResponseError, self.visit, who)
        self.assertEqual(self.visit(who), "ana")

    def test_removed_and_unknown_options_are_refused(self):
        for name, message in (("switched_at", '"since" of take_over'), ("namspace", "no option"),
                              ("keep_old", '"keep" of take_over')):
            self.assertRaisesRegex(TypeError, message, self.configure, **{name: None})

    def test_migration_cannot_begin_in_the_future(self):
        since = datetime.now(timezone.utc) + timedelta(hours=1)
        self.assertRaisesRegex(ValueError, "future", self.configure, take_over={"since": since})

    def test_migration_follows_the_settings_of_flask_session(self):
        plain = self.enterContext(redis.Redis("127.0.0.1", self.port))
        self.app.config.update(SESSION_TYPE="redis", SESSION_REDIS=plain,
                               SESSION_KEY_PREFIX="old:", SESSION_USE_SIGNER=True)
        flask_session.Session(self.app)
        self.visit(lambda: flask_login.login_user(User("ana")))
        self.configure(take_over={"since": datetime.now(timezone.utc)})
        signed = self.cookies["session"]
        self.cookies["session"] = signed.split(".")[0] + ".forged"
        self.assertIsNone(self.visit(who))
        self.cookies["session"] = signed
        self.assertEqual((self.visit(who), self.client.keys("old:*")), ("ana", []))
        self.assertEqual(len(self.room.devices("ana")), 1)
