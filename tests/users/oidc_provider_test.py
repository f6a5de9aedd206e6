"""oidc-provider, from npm, with an adapter over ioredis. The test is both browser and client."""

import base64
import hashlib
import http.client
import http.cookies
import json
import os
import typing
from urllib.parse import parse_qs, urlencode, urlsplit

from users import HERE, UserCase

CLIENT = {"client_id": "shop", "redirect_uri": "http://127.0.0.1/back"}
VERIFIER = "v" * 43
CHALLENGE = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")


class OidcProvider(UserCase):
    def setUp(self) -> None:
        super().setUp()
        self.site = self.serve(lambda port: ["node", os.path.join(HERE, "oidc_site.js"), str(port),
                                             str(self.server.port)])

    def request(self, path: str, form: dict[str, str] | None, status: int,
                **headers: str) -> tuple[http.client.HTTPMessage, bytes]:
        """Sends a GET, or a POST of `form`, whose response must have that status."""
        connection = http.client.HTTPConnection("127.0.0.1", self.site.port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("POST" if form else "GET", path, form and urlencode(form),
                           {"Content-Type": "application/x-www-form-urlencoded", **headers})
        response = connection.getresponse()
        body = response.read()
        self.assertEqual(response.status, status, f"{path}: {body!r}\n{self.site.log()}")
        return response.headers, body

    def log_in(self, user: str) -> str:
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

    def user_of(self, tokens: dict[str, str], status: int = 200) -> typing.Any:
        _, body = self.request("/me", None, status,
                               Authorization=f"Bearer {tokens['access_token']}")
        return json.loads(body).get("sub")

    def test_revoking_a_grant_ends_all_its_tokens_and_no_others(self) -> None:
        first = self.redeem(self.log_in("ana"))
        second = self.refresh(first)
        other = self.redeem(self.log_in("bob"))
        self.assertEqual([self.user_of(each) for each in (first, second, other)],
                         ["ana", "ana", "bob"])
        self.request("/token/revocation", {**CLIENT, "token": second["refresh_token"]}, 200)
        self.user_of(first, 401)
        self.user_of(second, 401)
        self.assertEqual(self.refresh(second, 400)["error"], "invalid_grant")
        self.assertEqual(self.user_of(other), "bob")
        self.assertEqual(self.client.call("KEYS", "oidc:AccessToken:*"),
                         [f"oidc:AccessToken:{other['access_token']}".encode()])
        [tokens] = self.client.call("KEYS", "oidc:tokens:*")
        self.assertGreater(self.client.call("TTL", tokens), other["expires_in"])

    def test_a_code_that_is_used_twice_revokes_its_grant(self) -> None:
        code = self.log_in("ana")
        tokens = self.redeem(code)
        self.assertEqual(self.user_of(tokens), "ana")
        self.assertEqual(self.redeem(code, 400)["error"], "invalid_grant")
        self.user_of(tokens, 401)
        self.assertEqual(self.client.call("KEYS", "oidc:*Token:*"), [])
