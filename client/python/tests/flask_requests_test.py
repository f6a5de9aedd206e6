"""Tests ids, cookies and remembered logins over whole requests."""

import copy
import hashlib
import importlib.util
import itertools
import unittest
from datetime import datetime, timedelta, timezone

import flask_login
from clients import later
from flask import Response, session, stream_with_context
from flask_login import confirm_login, login_fresh, login_user, logout_user
from flask_site import FlaskCase, User, who

from cloakroom import Blocked, CookieNotSendable, NoSession


def log_in():
    return login_user(User("ana"))


def remember():
    return login_user(User("ana"), remember=True)


def sees():
    return who(), session.get("cart")


class Ids(FlaskCase):
    def test_sid_matches_the_cookie_and_the_old_id_is_invalid(self):
        for action in (lambda: session.update(cart=3), log_in, log_in, confirm_login,
                       lambda: self.app.session_interface.regenerate(session),
                       lambda: session.update(_user_id="bob"), lambda: (logout_user(), log_in()),
                       lambda: (self.room.end_all_devices("ana"), log_in())):
            old = dict(self.cookies)
            self.assertEqual(self.visit(lambda: (action(), session.sid))[1],
                             self.cookies["session"])
            new, self.cookies = self.cookies, old
            self.assertEqual(self.visit(sees), (None, None))
            self.cookies = new
            self.assertEqual(self.visit(sees)[1], 3)

    def test_login_signal_receivers_see_the_final_sid_in_any_order(self):
        seen = set()
        for _ in range(30):
            self.enterContext(flask_login.user_logged_in.connected_to(
                lambda app, user: seen.add(session.sid)))
        for _ in range(2):
            seen.clear()
            self.visit(log_in)
            self.assertEqual(seen, {self.cookies["session"]})

    def test_login_user_replaces_the_id_even_with_another_user_key(self):
        self.configure(user="account")
        for data in ({"cart": 3}, {"account": 7}):
            old = self.visit(lambda: session.update(data) or session.sid)
            self.visit(log_in)
            self.assertIsNone(self.room.get_session(old))

    def test_end_other_devices_uses_a_login_made_without_the_signal(self):
        self.visit(log_in)
        tokens = [self.room.login(name) for name in ("ana", "bob")]
        self.visit(lambda: (session.update(_user_id="bob"), session.end_other_devices()))
        self.assertEqual([bool(self.room.get_session(each)) for each in tokens], [True, False])
        self.assertEqual(self.visit(who), "bob")

    def test_session_copy_is_independent_of_the_session(self):
        self.visit(lambda: session.update(cart=3))
        for clone in (copy.copy, copy.deepcopy):
            self.assertEqual(self.visit(lambda: clone(session)), {"cart": 3})
            self.visit(lambda: clone(session).clear())

    def test_nested_change_is_saved(self):
        self.visit(lambda: session.update(cart={"tea": [1]}))
        self.visit(lambda: session["cart"]["tea"].append(2))
        self.assertEqual(self.visit(sees), (None, {"tea": [1, 2]}))

    def test_nested_change_does_not_undo_a_concurrent_change(self):
        def view(meanwhile, assigns):
            session["token"]["expires_in"] = session["cart"]["tea"] = 1
            if assigns:
                session["token"] = session["token"]
            self.room.send("SESSION.SET", session.sid, *meanwhile)

        for meanwhile, assigns, token in ((["DEL", 1, "token"], False, None),
                                          (["FIELDS", 1, "token", 2], False, 2),
                                          (["FIELDS", 1, "other", 2], False, {"expires_in": 1}),
                                          (["DEL", 1, "token"], True, {"expires_in": 1})):
            self.visit(lambda: session.update(token={}, cart={}))
            self.visit(lambda: view(meanwhile, assigns))
            self.assertEqual(self.visit(lambda: (session.get("token"), session["cart"])),
                             (token, {"tea": 1}))

    def test_user_option_takes_the_id_from_a_profile_dict(self):
        self.configure(user="profile")
        self.visit(lambda: session.update(profile={"sub": "ana", "access_token": "secret"}))
        self.assertEqual(self.visit(lambda: session["profile"]["sub"]), "ana")
        self.assertEqual(len(self.room.devices("ana")), 1)

    def test_logout_in_a_stream_raises_if_it_cannot_end_the_login(self):
        def body():
            yield "begun"
            self.room.send("SESSION.ROTATE", session.sid, "REAUTH")
            logout_user()

        self.visit(log_in)
        with self.assertRaises(NoSession):
            self.visit(lambda: Response(stream_with_context(body())))

    def test_reads_do_not_extend_the_session_without_refresh_each_request(self):
        self.app.config["SESSION_REFRESH_EACH_REQUEST"] = False
        self.visit(log_in)
        for days, user in ((30, "ana"), (32, None)):
            with later(days * 86400):
                self.assertEqual(self.visit(who), user)

    def test_session_transaction_of_the_test_client_can_log_in(self):
        browser = self.app.test_client()
        for name in ("ana", "bob"):
            with browser.session_transaction() as outside:
                outside.clear()
                outside["_user_id"] = name
        self.assertEqual([len(self.room.devices(name)) for name in ("ana", "bob")], [0, 1])


class Failures(FlaskCase):
    def test_writes_to_an_ended_session_raise(self):
        def view():
            self.room.end_all_devices("ana")
            session["_user_id"] = "ana"
            for call in (session.save, session.renew, lambda: session.increment("count")):
                self.assertRaises(NoSession, call)
        self.visit(log_in)
        self.visit(view)
        self.assertEqual(self.room.devices("ana"), [])

    def test_outage_at_any_login_command_leaves_a_valid_cookie(self):
        self.app.testing, self.app.logger.disabled = False, True
        for spared, executed in itertools.product(range(3), (False, True)):
            self.visit(lambda: (session.clear(), session.update(cart=3)))
            with self.outage(spared, executed):
                self.visit(log_in)
            self.assertEqual(self.status, 500)
            self.visit(log_in)
            with self.outage(spared, executed):
                self.visit(lambda: session.renew())
            self.assertEqual(self.visit(sees), ("ana", 3))
            self.assertEqual(self.visit(lambda: (session.sid, len(session.devices()))),
                             (self.cookies["session"], 1))

    def without_a_response(self):
        for call in (session.renew, log_in, confirm_login, lambda: login_user(User("bob"))):
            session["second factor"] = True
            self.assertRaises(CookieNotSendable, call)
            self.assertEqual((*sees(), session.get("second factor")), ("ana", 3, None))
        session.increment("cart")
        logout_user()
        return "done"

    def test_streamed_body_cannot_replace_the_session_id(self):
        self.visit(lambda: (session.update(cart=3), log_in()))
        self.visit(lambda: Response(stream_with_context(self.without_a_response() for _ in "1")))
        self.assertEqual((self.body, *self.visit(sees)), ("done", None, 4))

    @unittest.skipUnless(importlib.util.find_spec("flask_socketio"), "needs Flask-SocketIO")
    def test_socket_cannot_replace_the_session_id(self):
        from flask_socketio import SocketIO
        sockets = SocketIO(self.app, manage_session=False)
        sockets.on_event("try", self.without_a_response)
        sockets.on_event("clear", lambda: (session.clear(), session.update(cart=0)))
        sid = self.visit(lambda: (session.update(cart=3), log_in(), session.sid))[2]
        socket = sockets.test_client(self.app, headers={"Cookie": f"session={sid}"})
        for event, cart in (("try", 4), ("clear", 0)):
            socket.emit(event)
            self.assertEqual(self.visit(sees), (None, cart))

    @unittest.skipUnless(importlib.util.find_spec("flask_socketio"), "needs Flask-SocketIO")
    def test_socket_can_log_out_after_renewals(self):
        from flask_socketio import SocketIO
        self.policy("on-reuse", "revoke")
        sockets = SocketIO(self.app)
        sockets.on_event("who", who)
        sockets.on_event("only logout", logout_user)
        sockets.on_event("logout", lambda: (logout_user(), session.clear()))
        for sockets.manage_session, renewals in ((False, 1), (False, 9), (True, 1)):
            sid = self.visit(lambda: (log_in(), session.update(cart=3), session.sid))[2]
            socket = sockets.test_client(self.app, headers={"Cookie": f"session={sid}"})
            socket.emit("who")
            for _ in range(renewals):
                self.visit(lambda: session.renew())
            self.assertEqual(socket.emit("who", callback=True) == "ana", renewals == 1)
            self.assertEqual(self.visit(who), "ana")
            socket.emit("logout")
            self.assertEqual(self.visit(sees), (None, None))
        old = self.visit(lambda: (log_in(), session.sid))[1]
        socket = sockets.test_client(self.app, headers={"Cookie": f"session={old}"})
        self.visit(confirm_login)
        # The logout fails because the socket did not read its session when it connected.
        for sockets.manage_session in (False, True):
            self.assertRaises(NoSession, socket.emit, "only logout")
        self.assertEqual(self.visit(who), "ana")


class RememberMe(FlaskCase):
    def test_remembered_login_is_fresh_until_the_browser_closes(self):
        self.visit(remember)
        for proof in ("", "1", "é"):
            self.visit(lambda: session.renew())
            self.assertTrue(self.visit(login_fresh))
            self.cookies["session_fresh"], commands = proof, []
            with self.tap.calling(commands.append):
                self.assertEqual(self.visit(lambda: (who(), login_fresh())), ("ana", False))
            self.assertEqual((commands, self.sent), ([b"SESSION.GET"], []))
            for action in (lambda: session.renew(), lambda: session.update(_permanent=True)):
                self.visit(action)
                self.assertFalse(self.visit(login_fresh))
            self.visit(lambda: (session.update(_permanent=False), confirm_login()))

    def test_remembered_login_stays_fresh_while_the_secret_key_rotates(self):
        old_key = self.app.secret_key
        self.visit(remember)
        self.app.config.update(SECRET_KEY="the new key", SECRET_KEY_FALLBACKS=["older", old_key])
        self.assertTrue(self.visit(login_fresh))
        self.app.config.update(SECRET_KEY_FALLBACKS=None)
        self.assertTrue(self.visit(login_fresh))
        self.app.config.update(SECRET_KEY="another key")
        self.assertEqual(self.visit(lambda: (who(), login_fresh())), ("ana", False))

    def test_remember_me_does_not_carry_over_to_the_next_user(self):
        for between in (logout_user, who):
            self.visit(lambda: (remember(), between(), login_user(User("bob"))))
            self.assertNotIn("Expires", "".join(self.sent))

    def test_refresh_each_request_sets_no_remember_cookie(self):
        self.app.config["REMEMBER_COOKIE_REFRESH_EACH_REQUEST"] = True
        for action in (remember, who):
            self.visit(action)
            self.assertNotIn("remember_token", self.cookies)

    def switch(self):
        self.client.flushall()
        self.configure(take_over={"since": datetime.now(timezone.utc) - timedelta(1)})
        self.cookies = {"remember_token": self.visit(lambda: flask_login.encode_cookie("ana"))}
        return dict(self.cookies)

    def test_take_over_option_migrates_and_requires_since(self):
        self.switch()
        self.configure(take_over={"since": datetime.now(timezone.utc) - timedelta(1)})
        self.assertEqual(self.visit(who), "ana")
        with self.assertRaisesRegex(ValueError, "since"):
            self.configure(take_over={"keep": True})

    def test_migration_turns_a_remember_cookie_into_a_session(self):
        old = self.switch()
        self.visit(lambda: None)
        self.assertEqual(self.visit(lambda: (who(), login_fresh())), ("ana", False))
        self.assertEqual(list(self.cookies), ["session"])
        self.assert_cookie_lasts(365)
        self.client.flushdb()
        self.cookies = old | {"session": "expired-before-the-switch"}
        self.assertEqual((self.visit(who), len(self.room.devices("ana"))), ("ana", 2))

    def test_copied_remember_cookie_cannot_log_an_ended_device_in_again(self):
        for start, end in itertools.product(("cookie", "session", "password"), (
                logout_user, lambda: session.end_device(session.devices()[0].handle))):
            old = self.switch()
            if start == "session":
                self.cookies["session"] = self.room.login("ana", {"_user_id": '"ana"'})
            self.assertTrue(self.visit(log_in if start == "password" else who))
            self.visit(end)
            self.client.flushdb()
            self.cookies = old
            self.assertIsNone(self.visit(who))

    def test_take_over_respects_and_keeps_markers_in_plain_keys(self):
        old = self.switch()
        name = f"{self.room.namespace} {old['remember_token']}".encode()
        self.client.sadd(f"cloakroom.moved.{hashlib.sha256(name).hexdigest()}", "an ended handle")
        for _ in range(2):
            self.cookies = dict(old)
            self.assertIsNone(self.visit(who))
            self.client.flushdb()

    def test_revokeall_invalidates_a_remember_cookie_even_without_its_marker(self):
        old = self.switch()
        self.assertEqual(self.visit(who), "ana")
        self.room.send("SESSION.REVOKEALL", self.room.namespace)
        self.client.flushdb()
        self.cookies = old
        self.assertIsNone(self.visit(who))

    def test_end_all_devices_invalidates_an_unused_remember_cookie(self):
        self.switch()
        self.room.end_all_devices("ana")
        self.assertEqual((self.visit(who), self.cookies), (None, {}))

    def test_remember_cookie_of_a_blocked_user_does_not_log_in(self):
        old = self.switch()
        self.room.send("SESSION.BLOCK", self.room.namespace, "ana")
        self.assertEqual((self.visit(who), self.cookies), (None, {}))
        self.configure(remember_cookie=True)
        for load_user in (User, lambda name: None):  # A deleted user stays blocked.
            self.app.login_manager.user_loader(load_user)
            self.cookies = dict(old)
            self.assertEqual(self.visit(lambda: (session.update(cart=3), who())), (None, None))
            self.assertEqual((list(self.cookies), self.visit(lambda: session["cart"])),
                             (["session"], 3))

    def test_remember_cookie_yields_no_bearer_token(self):
        self.configure(remember_cookie=True, bearer=True)
        self.visit(remember)
        headers = {"Cookie": f"remember_token={self.cookies['remember_token']}",
                   "Authorization": "Bearer none"}
        for agent in ("Mozilla/5.0", "okhttp/5"):
            with self.app.test_request_context(headers=headers | {"User-Agent": agent}):
                self.assertEqual((who(), session.is_bearer), (None, True))

    def test_bearer_login_gets_no_remember_cookie(self):
        self.configure(remember_cookie=True, bearer=True)
        with self.app.test_request_context(headers={"Authorization": "Bearer none"}):
            remember()
            headers = self.app.process_response(self.app.response_class()).headers
        self.assertEqual(("Session-Token" in headers, headers.getlist("Set-Cookie")), (True, []))

    def test_remember_cookie_does_not_log_in_on_a_websocket(self):
        self.configure(remember_cookie=True)
        self.visit(remember)
        self.room.send("SESSION.BLOCK", self.room.namespace, "ana")
        headers = {"Cookie": f"remember_token={self.cookies['remember_token']}",
                   "Upgrade": "websocket"}
        with self.app.test_request_context(headers=headers):
            self.assertIsNone(who())

    def test_blocked_login_by_user_key_is_reverted(self):
        self.room.send("SESSION.BLOCK", self.room.namespace, "ana")
        self.visit(lambda: session.update(cart=3))
        self.visit(lambda: (session.update(_user_id="ana"),
                            self.assertRaises(Blocked, session.save)))
        self.assertEqual(self.visit(lambda: (who(), session["cart"])), (None, 3))

    def test_remember_cookie_does_not_survive_a_logout(self):
        for logout in (logout_user, lambda: session.clear()):
            self.switch()
            self.assertIsNone(self.visit(lambda: (logout(), who()))[1])
            self.assertEqual((self.visit(who), self.room.devices("ana")), (None, []))

    def test_forged_remember_cookie_does_not_log_in(self):
        for forged in (self.switch()["remember_token"].replace("ana", "bob"), "ana", "ana|é"):
            self.cookies = {"remember_token": forged}
            self.assertIsNone(self.visit(who))
