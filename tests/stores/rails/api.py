"""The session API of Rails: that of Rack without `store` and `replace`, and with the flash."""

import functools
import runpy
import typing

from apps import HERE
from differential import Calls

RACK = runpy.run_path(str(HERE / "rack" / "api.py"))
HEADING, DIFFERENCES = RACK["HEADING"], RACK["DIFFERENCES"]


def only_rails(key: str, value: typing.Any) -> Calls:
    return [["flash", [key, value]], ["flashes"], ["reset_session"], ["to_h"]]


draw = functools.partial(RACK["draw"], more=only_rails)
