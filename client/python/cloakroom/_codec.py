"""Converts between the data of a session and its stored fields, one field for each key."""

import enum
import json
import pickle
import re
import secrets
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from typing import Any

from ._errors import log

Data = dict[str, Any]
Fields = dict[str, bytes]
Fingerprints = dict[str, object]
# The new field and fingerprint of each changed key. The field of a removed key is None.
Changes = dict[str, tuple[bytes | None, object]]


class _Missing(enum.Enum):
    MISSING = enum.auto()


MISSING: Any = _Missing.MISSING  # Unlike a plain object, it survives pickling and copying.
INTEGER = re.compile(rb"-?[0-9]+")
# A random separator between fields that are parsed as one JSON array. No field can contain it, so a
# malformed field cannot forge its neighbor's value.
_BOUNDARY = secrets.token_hex(8)
_SEPARATOR = f',"{_BOUNDARY}",'.encode()
_DECODER = json.JSONDecoder()


def plain_json(array: str) -> Any:
    return _DECODER.raw_decode(array)[0]


class Unread:
    """Stands in for the values of a session that its data has not decoded: see _lazy.py. It decodes
    each field once, so that copies of the data get the same objects."""

    def __init__(self, codec: "Codec", fields: Fields) -> None:
        self._codec = codec
        self._fields = fields
        self._values: Data = {}  # MISSING for an unreadable field.
        self.fingerprints: Fingerprints = {}  # Of the values as they were decoded.

    def decode(self, key: str) -> Any:
        """Returns the key's value, or MISSING if it is unreadable."""
        if key not in self._values:
            self.decode_together((key,))
        return self._values[key]

    def decode_together(self, keys: Iterable[str]) -> Data:
        """Returns the readable values of the keys that were not decoded before."""
        new_keys = [key for key in keys if key not in self._values]
        data = self._codec.data({key: self._fields[key] for key in new_keys if key in self._fields})
        self.fingerprints.update(fingerprints(data))
        for key in new_keys:
            self._values.setdefault(key, data.get(key, MISSING))  # Another thread may be first.
        return data

    def is_unreadable(self, key: str) -> bool:
        return self._values.get(key) is MISSING


_IMMUTABLE = {str, int, float, bool, type(None)}


def _pickled(value: Any) -> object:
    try:
        return pickle.dumps(value)
    except Exception:
        # A value that cannot be pickled has no fingerprint, so each commit serializes it.
        return MISSING


def fingerprints(data: Data) -> Fingerprints:
    """Returns a fingerprint of each value, to detect changes at any depth. Fingerprints are much
    cheaper than serializing, and are only compared, never unpickled. An immutable value is its own
    fingerprint."""
    if _IMMUTABLE.issuperset(map(type, data.values())):
        return data.copy()
    return {key: value if type(value) in _IMMUTABLE else _pickled(value)
            for key, value in data.items()}


def with_changes(old: Fields, old_fingerprints: Fingerprints, changes: Changes
                 ) -> tuple[Fields, Fingerprints]:
    fields = old.copy()
    new_fingerprints = old_fingerprints.copy()
    for key, (field, fingerprint) in changes.items():
        new_fingerprints[key] = fingerprint
        if field is None:
            fields.pop(key, None)
        else:
            fields[key] = field
    return fields, new_fingerprints


def _never() -> bool:
    return False


@dataclass
class Codec:
    dumps: Callable[[Any], bytes | str]
    loads: Callable[[bytes], Any]
    # For JSON fields: decodes a whole array at once, which is much faster than `loads` on each.
    loads_array: Callable[[str], Any] | None = None
    encoding: str = "utf-8"  # The text encoding of JSON fields.
    # Whether a session that is opened now may decode its values only when they are used.
    is_lazy: Callable[[], bool] = _never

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

    def changes(self, data: Data, old: Fields, old_fingerprints: Fingerprints,
                kept: Collection[str] = ()) -> Changes:
        """Encodes the changed values. Unchanged values keep their stored bytes, and unread ones are
        not even decoded. As `data` does, it drops unreadable fields from `old`.

        kept  the fields that stay although the data lack them
        """
        changes: Changes = {}
        for key in old.keys() - dict.keys(data):
            before = old_fingerprints.get(key)
            if type(before) is Unread and before.is_unreadable(key):
                del old[key]
            elif key not in kept:
                changes[key] = None, MISSING
        # Only these can have changed: each of the others is still the same immutable object.
        suspects = {str(key): value.decode(key) if type(value) is Unread else value
                    for key, value in dict.items(data)
                    if value is not old_fingerprints.get(key, MISSING)}
        for key, value in suspects.items():
            if value is MISSING:
                continue
            now = value if type(value) in _IMMUTABLE else _pickled(value)
            field = self._field(key, value, now, old, old_fingerprints)
            if field != old.get(key):
                changes[key] = field, now
            else:
                changes.pop(key, None)  # The data may have the key as a number.
        return changes

    def _field(self, key: str, value: Any, now: object, old: Fields,
               old_fingerprints: Fingerprints) -> bytes:
        """Returns the old field if it has this value, whose fingerprint is `now`."""
        if key not in old:
            return self.encode(value)
        before = old_fingerprints.get(key, MISSING)
        if type(before) is Unread:
            before = before.fingerprints.get(key, MISSING)
        if before is not MISSING:
            # Equal numbers such as 1, 1.0 and True are serialized differently.
            is_same = now is before or (isinstance(now, (str, bytes)) and now == before)
            return old[key] if is_same else self.encode(value)
        field = self.encode(value)
        try:  # Compare re-encoded values, because decoding and encoding can change the bytes.
            is_same = field == old[key] or field == self.encode(self.decode(old[key]))
        except Exception:  # The new value replaces an unreadable one.
            is_same = False
        return old[key] if is_same else field

    def portable(self, data: Data) -> Fields:
        """Encodes migrated data, skipping unsupported values. The old store may use pickle."""
        fields = {}
        for key, value in data.items():
            try:
                fields[str(key)] = self.encode(value)
            except (TypeError, ValueError):
                log().warning("The session key %r cannot be serialized, and is left out", key)
        return fields
