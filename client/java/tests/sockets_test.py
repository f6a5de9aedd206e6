"""Tests Spring Session's events, and the WebSockets that they close."""

import typing

from apps import NAMESPACE, App, Browser
from on_disk import wait_for
from shop import ShopCase, calls, ends_of, id_of, sign_in
from socket_clients import WebSocket


class Stomp(WebSocket):
    def receive(self) -> typing.Any:
        """Fails unless the socket is open."""
        self.send("CONNECT\naccept-version:1.2\n\n\0")
        assert self.read_text().startswith("CONNECTED")
        return {"user": None}

    def await_close(self) -> None:
        try:
            raise RuntimeError(f"an unasked message: {self.read_text()}")
        except AssertionError as closed:
            assert closed.args[0].startswith("1008 "), closed


class Sockets(ShopCase):
    """Tests sockets that one process holds while another handles the logouts. By default, the first
    process polls so rarely that only a Pub/Sub message can close a socket."""

    socket_client = "lettuce"

    def socket_app(self, check_every: str = "1h") -> App:
        return self.other_app(f"{self.socket_client}+sockets+events",
                              settings={"cloakroom.session.check-every": check_every})

    def connect(self, app: App) -> tuple[Browser, Stomp, str]:
        self.name = self.place.new_user()
        browser = self.login()
        return browser, self.enterContext(Stomp(browser.copy(app))), id_of(browser)

    def events(self, app: App, session_id: str) -> list[str]:
        found = wait_for(lambda: Browser(app).get("/events", id=session_id))
        return [kind.removeprefix("Session").removesuffix("Event") for kind, _ in found]

    def await_watch(self, app: App) -> None:
        """Waits for the watcher to catch up, by logging out a new socket and awaiting its close."""
        browser, socket, _ = self.connect(app)
        browser.get("/logout")
        socket.await_close()

    def test_session_end_closes_only_the_sockets_of_that_session(self) -> None:
        app = self.socket_app()
        *_, bystander = self.connect(app)
        channel = f"__sessions__:{NAMESPACE}"
        wait_for(lambda: self.connect(app) and self.place.call("PUBSUB", "NUMSUB", channel)[1])
        for kind, end in (
                ("Deleted", lambda browser, _: browser.get("/logout")),
                ("Deleted", lambda browser, _: browser.get("/leave")),
                ("Deleted", lambda browser, _: browser.copy(app).get("/logout")),
                ("Deleted", lambda browser, _: [browser.get(p) for p in ("/renew", "/logout")]),
                ("Deleted", lambda _, user: self.place.call("SESSION.BLOCK", NAMESPACE, user)),
                ("Deleted", lambda _, user: calls(Browser(self.app), ["ExpireAll", user])),
                ("Expired", lambda browser, _: calls(browser, ["setInterval", 1]))):
            (browser, socket, session_id), user = self.connect(app), self.name
            self.await_watch(app)
            end(browser, user)
            socket.await_close()
            self.await_watch(app)
            self.assertEqual(self.events(app, session_id), [kind])
        self.assertEqual(Browser(app).get("/events", id=bystander), [])
        self.place.call("SESSION.REVOKEALL", NAMESPACE)
        self.assertEqual(self.events(app, bystander), ["Destroyed"])

    def test_polling_recovers_lost_messages_and_closes_no_socket_on_errors(self) -> None:
        app = self.socket_app("50ms")
        with app.tap.without_subscribers():
            (browser, socket, session_id), (*_, bystander) = self.connect(app), self.connect(app)
            errors = [b"-ERR out of order\r\n", b"-TRYAGAIN later\r\n"]
            with app.tap.calling(lambda _: errors.pop() if errors else None):
                wait_for(lambda: not errors)
            browser.get("/logout")
            socket.await_close()
        # Either the poll for sockets or the poll for listeners may detect the end first.
        self.assertIn(self.events(app, session_id), (["Destroyed"], ["Deleted"]))
        self.assertEqual(Browser(app).get("/events", id=bystander), [])


class SocketsWithJedis(Sockets):
    socket_client = "jedis"


class Listeners(ShopCase):
    client = "lettuce+events"

    def test_revocation_notifies_listeners_in_other_processes(self) -> None:
        self.name += ' "\\\n\x01é'
        app = self.other_app("jedis+events")
        wait_for(lambda: self.place.call("PUBSUB", "NUMSUB", f"__sessions__:{NAMESPACE}")[1] == 2)
        unseen, seen = self.anonymous(), self.anonymous()
        unseen.get("/login", user=self.name)
        listed, = calls(Browser(self.app), ["List", self.name])[0]
        seen.copy(app).get("/me")
        seen.get("/login", user=self.name)
        seen.copy(app).get("/me")
        self.place.call("SESSION.REVOKE", NAMESPACE, self.name, "ALL")
        self.assertEqual(ends_of(app, id_of(seen)), [["SessionDeletedEvent", "3"]])
        self.assertEqual(ends_of(app, listed), [["SessionDeletedEvent", "null"]])

    def test_in_memory_registry_detects_an_ended_session_without_pubsub(self) -> None:
        app = self.other_app("lettuce+local-limit",
                             settings={"cloakroom.session.check-every": "200ms"})
        with app.tap.without_subscribers():
            browser = self.login(app)
            self.assertEqual(sign_in(Browser(app), self.name), "/sign-in?error")
            calls(browser, ["setInterval", 1])
            wait_for(lambda: sign_in(Browser(app), self.name) == "/")

    def test_session_creation_and_deletion_notify_local_listeners(self) -> None:
        browser = self.anonymous()
        session_id = id_of(browser)
        browser.get("/set", key="cart", value="4")
        browser.get("/logout")
        self.assertEqual(browser.get("/events", id=session_id),
                         [["SessionCreatedEvent", "3"], ["SessionDeletedEvent", "4"]])
