"""A session's data that decodes each value at its first use."""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from ._codec import MISSING, Codec, Data, Fields, Fingerprints, Unread, fingerprints

# Decoding this much in one piece costs less than decoding the few keys of a page one by one.
_SMALL_KEYS, _SMALL_BYTES = 24, 1024


def _after_decoding_all(name: str) -> Callable[..., Any]:
    def method(data: "LazyData", /, *args: Any) -> Any:
        for each in (data, *args):
            if isinstance(each, LazyData):
                each._decode_all()
        return getattr(dict, name)(data, *args)
    return method


class LazyData(dict[str, Any]):
    """A dict that has all keys from the start. The value of a key is an Unread until a method needs
    it, and a key that then turns out to be unreadable disappears.

    Methods that only write are those of dict. `dict(data)`, `**data` and `json.dumps` use the
    methods below, because the class has an `__iter__` of its own. Some native libraries, such as
    pydantic, do not. So this class cannot serve a framework that hands its dict to them.
    """

    _as_opened: Fingerprints  # Only the result of `lazy_data` has it.

    def _decode(self, key: Any) -> Any:
        value = dict.get(self, key, MISSING)
        if type(value) is Unread:
            value = value.decode(key)
            if value is MISSING:
                dict.pop(self, key, None)
            else:
                dict.__setitem__(self, key, value)
        return value

    def _decode_all(self) -> None:
        unread = {key: value for key, value in dict.items(self) if type(value) is Unread}
        for each in set(unread.values()):
            each.decode_together(unread)
        for key in unread:
            self._decode(key)

    def __contains__(self, key: object) -> bool:
        return self._decode(key) is not MISSING

    def __getitem__(self, key: str) -> Any:
        value = self._decode(key)
        if value is MISSING:
            raise KeyError(key)
        return value

    def get(self, key: str, default: Any = None) -> Any:
        value = dict.get(self, key, MISSING)
        if type(value) is Unread:
            value = self._decode(key)
        return default if value is MISSING else value

    def pop(self, key: str, *default: Any) -> Any:
        self._decode(key)
        return super().pop(key, *default)

    def setdefault(self, key: str, default: Any = None) -> Any:
        self._decode(key)
        return super().setdefault(key, default)

    def __bool__(self) -> bool:
        """Decodes nothing, so an unreadable key counts until it is used."""
        return dict.__len__(self) > 0

    def copy(self) -> Data:
        return dict(self.items())

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (self.copy(),)

    __iter__ = _after_decoding_all("__iter__")
    __reversed__ = _after_decoding_all("__reversed__")
    __len__ = _after_decoding_all("__len__")
    __eq__ = _after_decoding_all("__eq__")
    __ne__ = _after_decoding_all("__ne__")
    __repr__ = _after_decoding_all("__repr__")
    keys = _after_decoding_all("keys")
    values = _after_decoding_all("values")
    items = _after_decoding_all("items")
    popitem = _after_decoding_all("popitem")


def lazy_data(codec: Codec, fields: Fields, first_keys: Collection[str]) -> Data:
    """Decodes `first_keys`, which every request reads. Decodes the other fields too if that is
    cheaper, or if they cannot be decoded later."""
    is_small = len(fields) <= _SMALL_KEYS and sum(map(len, fields.values())) <= _SMALL_BYTES
    if is_small or not codec.is_lazy():
        return codec.data(fields)
    unread = Unread(codec, fields)
    placeholders: Fingerprints = dict.fromkeys(fields, unread)
    data = LazyData(placeholders)
    data.update(unread.decode_together(fields.keys() & first_keys))
    placeholders.update(unread.fingerprints)
    data._as_opened = placeholders
    return data


def first_fingerprints(data: Data) -> Fingerprints:
    """Returns the fingerprints of a result of `lazy_data`, without decoding any more of it."""
    return data._as_opened if type(data) is LazyData else fingerprints(data)


def raw_items(data: Data) -> Iterable[tuple[str, Any]]:
    """Returns a dict's items without decoding them, and without calling its class's methods."""
    return dict.items(data)


def lazy_copy(data: Data) -> Data:
    has_unread = Unread in map(type, dict.values(data))
    return LazyData(raw_items(data)) if has_unread else dict(raw_items(data))
