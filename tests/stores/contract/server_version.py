"""A server that lacks something that the packages need gets no second attempt without it."""

import re

from apps import Browser

from .case import StoreCase

ADVICE = "This needs Cloakroom 0.7.0 or later on all nodes"
OPTION = b"ERR unknown option '%s', must be one of: IDLE, ABS, AUTHAT"
COMMAND = b"ERR unknown command '%s', with args beginning with: "
PARTIAL = b"PARTIAL Some shards have answered, but shard 1 replied: "
# A path, the words for which the server refuses a command, and its error.
REFUSALS = (("/login", (b"AUTHAGE",), OPTION),
            ("/end-others", (b"REASON",), OPTION),
            ("/end-others", (b"REASON",), PARTIAL + OPTION),
            ("/update-all", (b"SESSION.READ", b"SESSION.UPDATE"), COMMAND))
# The stores whose framework itself saves again while it ends a request whose login has failed.
SAVE_AGAIN = ("express drop-in", "spring drop-in")


class ServerVersion(StoreCase):
    def check_refusal(self, browser: Browser, path: str, lacked: tuple[bytes, ...],
                      error: bytes) -> None:
        def refuse(name: bytes) -> bytes | None:
            word = next((each for each in lacked if each in tap.last[name]), None)
            return word and b"-%s\r\n" % (error % word)

        tap, known = self.app.tap, len(self.app.log())
        tap.last.clear()
        with tap.calling(refuse), tap.recording() as exchanges:
            status = browser.status(path, user="ana", key="role", value="guest")
        names = [each.words[0] for each in exchanges]
        refused = [each.words[0] for each in exchanges if b"ERR unknown" in each.reply]
        self.assertTrue(refused, names)
        self.assertGreaterEqual(status, 500, names)
        first = next(at for at, each in enumerate(exchanges) if b"ERR unknown" in each.reply)
        attempts = names[first:].count(refused[0])
        self.assertEqual(attempts, refused.count(refused[0]), f"repeated with less: {names}")
        if path != "/login" or self.store not in SAVE_AGAIN:
            self.assertEqual(attempts, 1, f"the command was repeated: {names}")
        self.assertNotIn(b"INFO", tap.last, "applications' accounts lack INFO")
        self.app.wait_for_log("unknown (option|command) .*" + re.escape(ADVICE), known)

    def test_refusal_fails_the_request_and_names_the_version_that_is_needed(self) -> None:
        for path, lacked, error in REFUSALS:
            with self.subTest(path, error=error):
                self.setUp()
                other = self.logged_in(role="admin")
                browser = self.logged_in() if path == "/end-others" else Browser(self.app)
                self.check_refusal(browser, path, lacked, error)
                self.assertEqual(other.sees("role"), ("ana", "admin"))
