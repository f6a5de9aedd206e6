"""A faster version of Flask's session serializer. It bypasses the application's JSON provider
whenever the result would be the same."""

import json
import math
from typing import Any

from flask import current_app
from flask.json.tag import TaggedJSONSerializer

from .._codec import Codec

_SCALARS = str, float, bool, type(None)


def _has_default_provider() -> bool:
    try:
        app = current_app._get_current_object()  # type: ignore[attr-defined]
        # In Flask 2.2, an application can give the default provider a decoder of its own.
        return (type(app.json).__module__ == "flask.json.provider"
                and not getattr(app, "_json_decoder", None))
    except (RuntimeError, AttributeError):  # There is no application context, or this is Flask 2.1.
        return False


def codec(serializer: Any) -> Codec:
    general = Codec(serializer.dumps, serializer.loads)
    if type(serializer) is not TaggedJSONSerializer:
        return general
    decoder = json.JSONDecoder(object_hook=serializer.untag)
    flasks_tags = [tag for tag in serializer.order if type(tag).__module__ == "flask.json.tag"]

    def is_plain() -> bool:
        """Whether the application has neither tags nor a provider of its own. They may change any
        value, and may need its context, which ends too early for lazy decoding."""
        return serializer.order == flasks_tags and _has_default_provider()

    def dumps(value: Any) -> Any:
        if type(value) in _SCALARS and is_plain():
            # For a float, such as a timestamp, json.dumps sets up an encoder only to call repr.
            is_number = type(value) is float and math.isfinite(value)
            return repr(value) if is_number else json.dumps(value)
        return serializer.dumps(value)

    def loads_array(text: str) -> Any:
        return decoder.raw_decode(text)[0] if _has_default_provider() else serializer.loads(text)

    return Codec(dumps, general.loads, loads_array, is_lazy=is_plain)
