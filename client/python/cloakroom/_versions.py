"""Names a library that is too old. A version with which this package has never worked is refused,
before importing from it fails with an obscure error. Any other gets a warning."""

import importlib
import logging
import re


def _version_of(name: str) -> tuple[int, ...]:
    """Returns the library's version, or nothing if it is missing or recent."""
    try:
        library = importlib.import_module(name.lower())
    except ImportError:
        return ()
    # Only recent releases lack `__version__`, or compute it with a deprecation warning.
    found = re.match(r"\d+(\.\d+)+", str(vars(library).get("__version__", "")))
    return tuple(map(int, found[0].split("."))) if found else ()


def _text(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))


def require(name: str, oldest: tuple[int, ...], works_from: tuple[int, int] | None = None,
            risk: str = "Some features may fail") -> None:
    """Warns if the library is older than `oldest`, the oldest supported version. Raises ImportError
    instead if it is also older than `works_from`, which by default is the same version."""
    version = _version_of(name)
    if not version or version >= oldest:
        return
    if version < (works_from or oldest):
        raise ImportError(f"cloakroom-session needs {name} {_text(oldest)} or later, "
                          f"but {_text(version)} is installed")
    logging.getLogger("cloakroom").warning(
        "cloakroom-session: %s %s is older than the supported %s. %s: upgrade it",
        name, _text(version), _text(oldest), risk)


require("redis", (4, 3), works_from=(4, 1))

# These versions of redis-py reuse a connection whose reply is unread, after a call has been
# cancelled or interrupted. `_wire` keeps the calls of an asyncio client safe from that.
REUSES_INTERRUPTED_CONNECTIONS = (4, 4) <= _version_of("redis") < (4, 5, 5)
if REUSES_INTERRUPTED_CONNECTIONS:
    logging.getLogger("cloakroom").warning(
        "cloakroom-session: redis %s can give the reply of an interrupted call to the next caller, "
        "and so one user's session to another: upgrade it to 4.5.5 or later",
        _text(_version_of("redis")))
