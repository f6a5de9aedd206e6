"""A browser's key for device binding. The `openssl` program makes the keys and the signatures."""

import base64
import json
import re
import subprocess
import tempfile


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _openssl(*arguments: str, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=given, capture_output=True,
                          check=True).stdout


class DeviceKey:
    def __init__(self, algorithm: str = "ES256", bits: int = 2048) -> None:
        self.algorithm = algorithm
        if algorithm == "ES256":
            self._pem = _openssl("ecparam", "-genkey", "-name", "prime256v1", "-noout")
            point = _openssl("pkey", "-pubout", "-outform", "DER", given=self._pem)[-64:]
            self.jwk = {"kty": "EC", "crv": "P-256", "x": base64url(point[:32]),
                        "y": base64url(point[32:])}
        else:
            self._pem = _openssl("genrsa", str(bits))
            modulus = _openssl("rsa", "-noout", "-modulus", given=self._pem).partition(b"=")[2]
            self.jwk = {"kty": "RSA", "e": "AQAB", "n": base64url(bytes.fromhex(modulus.decode()))}

    def prove(self, challenge: str | bytes, **header: object) -> str:
        """A proof for a refresh. `header` adds or replaces members of its header."""
        jti = challenge if isinstance(challenge, str) else challenge.decode()
        parts = ({"typ": "dbsc+jwt", "alg": self.algorithm, **header}, {"jti": jti})
        text = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        with tempfile.NamedTemporaryFile() as key:
            key.write(self._pem)
            key.flush()
            signature = _openssl("dgst", "-sha256", "-sign", key.name, given=text.encode())
        if self.algorithm == "ES256":
            listed = _openssl("asn1parse", "-inform", "DER", given=signature)
            signature = b"".join(int(number, 16).to_bytes(32, "big")
                                 for number in re.findall(rb"INTEGER +:(\w+)", listed))
        return f"{text}.{base64url(signature)}"

    def register(self, challenge: str | bytes) -> str:
        return self.prove(challenge, jwk=self.jwk)
