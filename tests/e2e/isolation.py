"""Name spaces of their own for test programs, in which they may do what needs root."""

import os
import subprocess
import sys
import unittest

SKIPPED = 77  # tests/CMakeLists.txt tells ctest what this exit code means


def own_spaces(*kinds: str) -> list[str]:
    """The command that runs another in name spaces of these kinds, which are options of unshare."""
    for user in ("--fork", "--map-root-user"):  # root needs no user name space
        command = ["unshare", user, *kinds]
        tried = subprocess.run([*command, "true"], capture_output=True, text=True, check=False)
        if tried.returncode == 0:
            return command
        refused = " ".join(tried.stderr.split())
    raise unittest.SkipTest(f"this machine does not allow Linux namespaces: {refused}")


def isolate(*kinds: str) -> None:
    """Starts this program again in name spaces of these kinds, and returns only there. Where none
    can be made, as in some containers, the program ends."""
    if "isolated" in sys.argv:
        sys.argv.remove("isolated")
        return
    try:
        command = own_spaces(*kinds)
    except unittest.SkipTest as skipped:
        print(skipped)
        sys.exit(SKIPPED)
    os.execvp(command[0], [*command, sys.executable, "-B", *sys.argv, "isolated"])
