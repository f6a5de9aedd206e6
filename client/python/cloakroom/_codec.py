"""Converts between the data of a session and its stored fields, one field for each key."""

import json
import pickle
import re
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ._errors import log

Data = dict[str, Any]
Fields = dict[str, bytes]
Fingerprints = dict[str, object]

_IMMUTABLE = {str, int, float, bool}
INTEGER = re.compile(rb"-?[0-9]+")
# A random separator between fields that are parsed as one JSON array. No field can contain it, so a
# malformed field cannot forge its neighbor's value.
_BOUNDARY = secrets.token_hex(8)
_SEPARATOR = f',"{_BOUNDARY}",'.encode()
_DECODER = json.JSONDecoder()


def plain_json(array: str) -> Any:
    return _DECODER.raw_decode(array)[0]


def _pickled(value: Any) -> bytes | None:
    try:
        return pickle.dumps(value)
    except Exception:
        # A value that cannot be pickled has no fingerprint, so each commit serializes it.
        return None


def fingerprints(data: Data) -> Fingerprints:
    """Returns a fingerprint of each value, to detect changes at any depth. Fingerprints are much
    cheaper than serializing, and are only compared, never unpickled."""
    return {str(key): value if type(value) in _IMMUTABLE else _pickled(value)
            for key, value in data.items()}


@dataclass
class Codec:
    dumps: Callable[[Any], bytes | str]
    loads: Callable[[bytes], Any]
    # For JSON fields: decodes a whole array at once, which is much faster than `loads` on each.
    loads_array: Callable[[str], Any] | None = None
    encoding: str = "utf-8"  # The text encoding of JSON fields.

    # Integers are stored as plain digits with any serializer, so that SESSION.INCR works on them.
    def encode(self, value: Any) -> bytes:
        field = b"%d" % value if type(value) is int else self.dumps(value)
        return field.encode() if isinstance(field, str) else field

    def decode(self, field: bytes) -> Any:
        return int(field) if INTEGER.fullmatch(field) else self.loads(field)

    def data(self, fields: Fields) -> Data:
        """Decodes the fields. Drops unreadable ones from `fields`, so that a later commit does not
        delete them from the server."""
        if self.loads_array:
            try:
                text = _SEPARATOR.join([*fields.values(), b"0"]).decode(self.encoding)
                values = self.loads_array(f"[{text}]")
                if values[1::2] == [_BOUNDARY] * len(fields):
                    return dict(zip(fields, values[::2]))
            except Exception:  # Fall back to decoding the fields one by one.
                pass
        data = {}
        for key, field in list(fields.items()):
            try:
                data[key] = self.decode(field)
            except Exception:  # Serializers have no common exception type.
                log().warning("The session field %r cannot be read, and is left out", key)
                del fields[key]
        return data

    def fields(self, data: Data, old: Fields, old_fingerprints: Fingerprints
               ) -> tuple[Fields, Fingerprints]:
        """Encodes the changed values. Unchanged values keep their stored bytes."""
        fields = {}
        new_fingerprints = fingerprints(data)
        for key, value in data.items():
            name = str(key)
            before = old_fingerprints.get(name)
            if before is not None:
                # Equal numbers such as 1, 1.0 and True are serialized differently.
                now = new_fingerprints[name]
                is_same = now is before or (isinstance(now, (str, bytes)) and now == before)
            else:  # Compare re-encoded values, because decoding and encoding can change the bytes.
                is_same = name in old and self.encode(value) == self.encode(self.decode(old[name]))
            fields[name] = old[name] if is_same else self.encode(value)
        return fields, new_fingerprints

    def portable(self, data: Data) -> Fields:
        """Encodes migrated data, skipping unsupported values. The old store may use pickle."""
        fields = {}
        for key, value in data.items():
            try:
                fields[str(key)] = self.encode(value)
            except (TypeError, ValueError):
                log().warning("The session key %r cannot be serialized, and is left out", key)
        return fields
