"""oidc-provider, from npm, with an adapter over ioredis. The test is both browser and client."""

import base64
import hashlib
import http.client
import http.cookies
import json
import os
import typing
import unittest
from urllib.parse import parse_qs, urlencode, urlsplit

from growing import GrowingCase
from users import HERE, UserCase

CLIENT = {"client_id": "shop", "redirect_uri": "http://127.0.0.1/back"}
VERIFIER = "v" * 43
CHALLENGE = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")


class OidcCase(unittest.TestCase):
    def start_site(self, redis_port: int) -> None:
        self.site = self.serve(lambda port: ["node", os.path.join(HERE, "oidc_site.js"), str(port),
                                             str(redis_port)])

    def request(self, path: str, form: dict[str, str] | None, status: int,
                **headers: str) -> tuple[http.client.HTTPMessage, bytes]:
        """Sends a GET, or a POST of `form`, and checks the status of the response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.site.port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("POST" if form else "GET", path, form and urlencode(form),
                           {"Content-Type": "application/x-www-form-urlencoded", **headers})
        response = connection.getresponse()
        body = response.read()
        self.assertEqual(response.status, status, f"{path}: {body!r}\n{self.site.log()}")
        return response.headers, body

    def authorize(self, user: str) -> str:
        """Goes through login and consent in a new browser. Returns the authorization code."""
        jar = http.cookies.SimpleCookie()
        place = "/auth?" + urlencode({
            **CLIENT, "response_type": "code", "scope": "openid offline_access",
            "prompt": "consent", "code_challenge": CHALLENGE, "code_challenge_method": "S256"})
        for form in (None, {"prompt": "login", "login": user}, None, {"prompt": "consent"}, None):
            cookies = "; ".join(f"{name}={each.value}" for name, each in jar.items())
            headers, _ = self.request(place, form, 303, Cookie=cookies)
            for cookie in headers.get_all("Set-Cookie", []):
                jar.load(cookie)
            location = urlsplit(headers["Location"])
            place = location.path
        self.assertEqual(place, "/back")
        return parse_qs(location.query)["code"][0]

    def token(self, status: int, **form: str) -> typing.Any:
        return json.loads(self.request("/token", {**CLIENT, **form}, status)[1])

    def redeem(self, code: str, status: int = 200) -> typing.Any:
        return self.token(status, grant_type="authorization_code", code=code,
                          code_verifier=VERIFIER)

    def refresh(self, tokens: dict[str, str], status: int = 200) -> typing.Any:
        return self.token(status, grant_type="refresh_token", refresh_token=tokens["refresh_token"])

    def subject(self, tokens: dict[str, str], status: int = 200) -> typing.Any:
        _, body = self.request("/me", None, status,
                               Authorization=f"Bearer {tokens['access_token']}")
        return json.loads(body).get("sub")


class OidcProvider(OidcCase, UserCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_site(self.server.port)

    def test_revoking_a_grant_ends_all_its_tokens_and_no_others(self) -> None:
        first = self.redeem(self.authorize("ana"))
        second = self.refresh(first)
        other = self.redeem(self.authorize("bob"))
        self.assertEqual([self.subject(each) for each in (first, second, other)],
                         ["ana", "ana", "bob"])
        self.request("/token/revocation", {**CLIENT, "token": second["refresh_token"]}, 200)
        self.subject(first, 401)
        self.subject(second, 401)
        self.assertEqual(self.refresh(second, 400)["error"], "invalid_grant")
        self.assertEqual(self.subject(other), "bob")
        self.assertEqual(self.client.call("KEYS", "oidc:AccessToken:*"),
                         [f"oidc:AccessToken:{other['access_token']}".encode()])
        [tokens] = self.client.call("KEYS", "oidc:tokens:*")
        self.assertGreater(self.client.call("TTL", tokens), other["expires_in"])

    def test_authorization_code_reuse_revokes_the_grant(self) -> None:
        code = self.authorize("ana")
        tokens = self.redeem(code)
        self.assertEqual(self.subject(tokens), "ana")
        self.assertEqual(self.redeem(code, 400)["error"], "invalid_grant")
        self.subject(tokens, 401)
        self.assertEqual(self.client.call("KEYS", "oidc:*Token:*"), [])


class OidcProviderOverShards(OidcCase, GrowingCase):
    """The adapter's transactions have keys of several slots."""
    SESSIONS = "oidc:AccessToken:*"

    def log_in(self, user: str) -> dict[str, str]:
        return self.refresh(self.redeem(self.authorize(user)))

    def user_of(self, tokens: dict[str, str]) -> str | None:
        response = self.ask(self.site.port, "GET", "/me",
                            {"Authorization": f"Bearer {tokens['access_token']}"}).getresponse()
        self.assertIn(response.status, (200, 401), self.site.log())
        return json.load(response).get("sub")

    def log_out(self, tokens: dict[str, str]) -> None:
        self.request("/token/revocation", {**CLIENT, "token": tokens["refresh_token"]}, 200)
        self.assertEqual(self.refresh(tokens, 400)["error"], "invalid_grant")

    def test_oidc_grants_survive_resharding_and_failover_with_split_transactions(self) -> None:
        self.set_rule("multi", "split")
        self.start_site(self.entry.port)
        self.check_logins_outlast_growth_and_failover()
