"""Refuses a library that is too old, before importing from it fails with an obscure error."""

import importlib
import re


def require(name: str, oldest: tuple[int, int]) -> None:
    """Raises ImportError if the library is installed in an older major and minor version."""
    try:
        library = importlib.import_module(name.lower())
    except ImportError:
        return
    # Only recent releases lack `__version__`, or compute it with a deprecation warning.
    version = vars(library).get("__version__", "")
    found = re.match(r"(\d+)\.(\d+)", str(version))
    if found and (int(found[1]), int(found[2])) < oldest:
        raise ImportError(f"cloakroom-session needs {name} {oldest[0]}.{oldest[1]} or later, "
                          f"but {version} is installed")


require("redis", (4, 3))
