"""Tests update_all_devices in each store."""

import itertools
import pickle
import time
import unittest

import asgi_test
import flask
import flask_login
import redis.asyncio
from clients import StoreCase, in_another_request, later
from django.contrib import auth
from django_site import ANA, DjangoCase, SessionStore, saved, stored
from flask_site import FlaskCase, User

from cloakroom import AsyncSessions, Cloakroom, Sessions
from cloakroom.django import cloakroom

ADMIN = {"role": "admin", "teams": [1]}
CHANGE = {"role": "guest"}, ["teams"]
GUEST = "guest", None


def rights(data):
    return data.get("role"), data.get("teams")


def demote(room, user="ana"):
    """Calls update_all_devices as if from another request."""
    return in_another_request(room.update_all_devices, user, *CHANGE)


class CoreTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    def log_in(self, user="ana", data=ADMIN, **options):
        self.sessions = Sessions(self.client, self._testMethodName, **options)
        self.room = self.sessions.cloakroom
        session = self.sessions.open(None)
        session.data.update(data)
        session.login(user)
        return session

    def data(self, session):
        return self.sessions.open(session.id).data

    async def test_update_all_devices_encodes_values_for_all_sessions_of_one_user(self):
        devices = [self.log_in(user, serializer=pickle) for user in (7, 7, 8)]
        client = redis.asyncio.Redis(host="127.0.0.1", port=self.port)
        self.addAsyncCleanup(client.connection_pool.disconnect)
        room = AsyncSessions(client, self._testMethodName, serializer=pickle).cloakroom
        self.assertEqual(await room.update_all_devices(7, {"role": {1}}, ["teams"]), 2)
        self.assertEqual([*map(self.data, devices)], [{"role": {1}}, {"role": {1}}, ADMIN])
        self.assertEqual(await room.update_all_devices(7), 2)
        self.assertEqual(self.sessions.open(None).update_all_devices(*CHANGE), 0)

    def test_update_all_devices_is_not_undone_by_a_concurrent_request(self):
        writes = (lambda: slow.save(), lambda: slow.renew(), lambda: slow.login("ana"),
                  lambda: slow.increment("count"), lambda: slow.logout(keep_data=True))
        for (number, write), is_renewed in itertools.product(enumerate(writes), (False, True)):
            with self.subTest(write=number, is_renewed=is_renewed):
                other = self.log_in()
                slow = self.sessions.open(old := other.id)
                if is_renewed:
                    other.renew()
                demote(self.room)
                slow.data["cart"] = 3
                write()
                slow.commit()
                self.assertEqual(self.data(other if slow.id == old else slow) | {"count": 1},
                                 {"role": "guest", "cart": 3, "count": 1})

    def test_update_all_devices_is_not_undone_by_a_changed_copy(self):
        def copy():
            data = dict(slow.data)
            slow.logout()
            slow.data.update(data)

        for leave in (copy, lambda: self.room.end_all_devices("ana"),
                      lambda: self.sessions.open(slow.id).renew()):
            slow = self.log_in()
            demote(self.room)
            slow.data["teams"].append(2)
            leave()
            slow.login("ana")
            slow.data["role"] = "owner"
            slow.commit()
            self.assertEqual(rights(self.data(slow)), GUEST)

    def test_update_all_devices_does_not_reach_a_login_as_another_user(self):
        for leave in (lambda: None, lambda: slow.logout(keep_data=True), lambda: slow.logout()):
            slow = self.log_in()
            demote(self.room)
            leave()
            slow.login("bob")
            slow.data["role"] = "member"
            slow.commit()
            self.assertEqual(self.data(slow)["role"], "member")

    def test_update_all_devices_blocks_only_other_requests(self):
        session = self.log_in()
        demote(self.room)
        session.update_all_devices({"plan": "free"})
        session.data.update(plan="paid", role="owner")
        session.commit()
        self.assertEqual(self.data(session), {"role": "guest", "plan": "paid"})

    def test_update_all_devices_is_not_undone_by_a_socket_write(self):
        page = self.log_in()
        socket = self.sessions.open(page.id, can_set_cookie=False)
        page.renew()
        demote(self.room)
        socket.data.update(cart=3, role="owner")
        socket.save()
        self.assertEqual(self.data(page), {"role": "guest", "cart": 3})

    def test_update_all_devices_is_not_written_again_by_its_own_request(self):
        session = self.log_in()
        session.update_all_devices({"role": "owner", "teams": [2]})
        demote(self.room)
        session.commit()
        self.assertEqual(rights(self.data(session)), GUEST)

    def test_update_all_devices_changes_a_profile_but_not_its_user(self):
        for option in ("who", lambda data: data["who"]["id"]):
            session = self.log_in(data={"who": {"id": "ana"}})
            room = Sessions(self.client, self._testMethodName, user=option).cloakroom
            for change in (({"a": 1, "who": {"id": "bob"}},), ({"who": "bob"},), ({}, ["who"])):
                with self.assertRaisesRegex(ValueError, "'who'"):
                    room.update_all_devices("ana", *change)
            room.update_all_devices("ana", profile := {"who": {"id": "ana", "role": "guest"}})
            self.assertEqual(self.data(session), profile)

    def test_update_all_devices_refuses_bad_input(self):
        session = self.log_in()
        for remove, text in ((["_replaced_tokens"], "_replaced_tokens"), (["role"], "both"),
                             (["_cookie_max_age"], "_cookie_max_age"), ("teams", "a list")):
            with self.assertRaisesRegex((TypeError, ValueError), text):
                session.update_all_devices({"role": "guest"}, remove)
        self.assertEqual(self.data(session), ADMIN)

    def test_update_all_devices_by_a_plain_client_rejects_sessions_of_a_store(self):
        room = Cloakroom(self.client, self._testMethodName)
        token = room.login("ana", {"teams": 1})
        self.assertEqual((demote(room), room.get_session(token).fields), (1, {"role": "guest"}))
        self.log_in()
        self.assertRaisesRegex(ValueError, "store's own object", demote, room)


class DjangoTest(DjangoCase):
    def test_update_all_devices_is_not_undone_by_a_concurrent_request(self):
        for name in ("save", "cycle_key", "create", "load", "login"):
            def view(request):
                request.session.update({"cart": name, "role": "owner"})
                demote(cloakroom(), ANA.pk)
                auth.login(request, ANA) if name == "login" else getattr(request.session, name)()

            with self.subTest(name):
                self.log_in()
                self.visit(lambda request: request.session.update(ADMIN))
                self.visit(view)
                self.assert_sees(ANA, name)
                self.assertEqual(rights(stored(self.key)), GUEST)

    def test_update_all_devices_neither_extends_nor_revives_a_session(self):
        expired, live = (saved(_auth_user_id="1", _session_expiry=age).session_key
                         for age in (1000, 3000))
        with later(2000):
            self.assertEqual([demote(cloakroom(), 1) for _ in range(2)], [2, 2])
            self.assertEqual((stored(expired), rights(stored(live))), ({}, GUEST))
        with later(3001):
            self.assertEqual(stored(live), {})

    def test_update_all_devices_writes_once_for_all_sessions(self):
        for age in (1000, 3000) * 3:
            saved(_auth_user_id="1", _session_expiry=age)
        commands = []
        with self.tap.calling(commands.append):
            self.assertEqual(demote(cloakroom(), 1), 6)
        self.assertEqual(commands.count(b"SESSION.UPDATE"), 1)

    def test_session_update_command_does_not_revive_an_expired_session(self):
        room = cloakroom()
        for preset, has_int_version in (("none", False), ("none", True), ("aal3", False)):
            self.policy("preset", preset)
            key = saved(_auth_user_id="1", _session_expiry=900).session_key
            if has_int_version:
                room.send("SESSION.SET", key, "IDLE", 900,
                          "FIELDS", 1, "_valid_until", f"[{time.time() + 900},2]")
            room.send("SESSION.UPDATE", room.namespace, 1, "ALL", "META", 1, "note", "x")
            self.assertTrue(stored(key))
            with later(901):
                self.assertEqual(stored(key), {}, (preset, has_int_version))

    def test_update_all_devices_keeps_an_expiry_that_other_writes_extended(self):
        def save_as_0_2_0():
            cloakroom().send("SESSION.SET", key, "IDLE", 1000, "FIELDS", 1, "cart", 1)

        for write in (save_as_0_2_0, lambda: SessionStore(key).increment("cart"),
                      lambda: cloakroom().set_session(key, {"cart": 1})):
            key = saved(_auth_user_id="1", _session_expiry=1000).session_key
            with later(800):
                write()
            with later(1600):
                demote(cloakroom(), 1)
                self.assertEqual(stored(key).get("cart"), 1)

    async def test_update_all_devices_is_visible_to_the_calling_request(self):
        session = SessionStore(saved(_auth_user_id="1", **ADMIN).session_key)
        self.assertEqual(await session.aupdate_all_devices(*CHANGE), 1)
        self.assertEqual((rights(session), session.modified), (GUEST, False))

    def test_update_all_devices_rejects_django_auth_and_expiry_keys(self):
        for key in (auth.SESSION_KEY, auth.BACKEND_SESSION_KEY, "_session_expiry", "_valid_until"):
            self.assertRaisesRegex(ValueError, key, cloakroom().update_all_devices, 1, {key: 2})


class FlaskTest(FlaskCase):
    def log_in(self):
        self.visit(lambda: (flask_login.login_user(User("ana")), flask.session.update(ADMIN)))

    def test_update_all_devices_is_not_undone_by_a_concurrent_request(self):
        for write in (lambda: flask.session.update(cart=3), lambda: flask.session.renew(),
                      lambda: flask.session["teams"].append(2), flask_login.confirm_login,
                      lambda: flask_login.login_user(User("ana")), flask_login.logout_user):
            self.log_in()
            self.visit(lambda: (demote(self.room), write()))
            self.assertEqual(self.visit(lambda: rights(flask.session)), GUEST)

    def test_update_all_devices_replaces_an_unsaved_value_of_its_own_request(self):
        self.log_in()
        self.visit(lambda: (flask.session.update(role="owner"),
                            self.room.update_all_devices("ana", {"role": (b"a", 1)})))
        self.assertEqual(self.visit(lambda: flask.session["role"]), (b"a", 1))

    def test_update_all_devices_skips_the_calling_request_after_it_switched_users(self):
        self.log_in()
        self.visit(lambda: (flask.session.update(_user_id="bob", role="member"),
                            self.room.update_all_devices("ana", {"role": "owner"})))
        self.assertEqual(self.visit(lambda: flask.session["role"]), "member")

    def test_update_all_devices_does_not_extend_a_session(self):
        self.app.config.update(SESSION_REFRESH_EACH_REQUEST=False, PERMANENT_SESSION_LIFETIME=1000)
        self.log_in()
        demote(self.room)
        with later(1001):
            self.assertIsNone(self.visit(lambda: flask.session.get("role")))


class AsgiTest(asgi_test.AsgiCase, unittest.IsolatedAsyncioTestCase):
    async def test_update_all_devices_does_not_keep_a_removed_login_key(self):
        def view(session):
            in_another_request(Sessions(self.client, self._testMethodName).cloakroom
                               .update_all_devices, "ana", {"user": {"id": "ana", "role": "guest"}})
            del session["user"]

        await self.visit(lambda session: session.update(user={"id": "ana"}))
        await self.visit(view)
        self.assertEqual(self.sees(self.cookie)[1], {})

    async def test_update_all_devices_is_visible_to_its_caller_and_rejects_the_login_key(self):
        async def view(session):
            session.update(ADMIN)
            self.assertEqual(await session.cloakroom.update_all_devices("ana", *CHANGE), 1)
            with self.assertRaisesRegex(ValueError, "'user'"):
                await session.update_all_devices({"user": "bob"})
            await session.renew()

        await self.visit(view)
        self.assertEqual(self.sees(self.cookie), ("ana", {"role": "guest"}))
