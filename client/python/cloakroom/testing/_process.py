"""Finds and starts the server program."""

import os
import re
import shutil
import subprocess
import sysconfig
import threading
from importlib import metadata

_NAME = "cloakroom-server"
_START_S = 60


def find_program() -> str:
    if path := os.environ.get("CLOAKROOM_SERVER"):
        return path
    # The wheel's file list locates the binary even after `pip install --user`.
    folders = [os.path.dirname(file.locate()) for wheel in metadata.distributions(name=_NAME)
               for file in wheel.files or () if file.name == _NAME]
    folders += [sysconfig.get_path("scripts"), *os.get_exec_path()]
    if path := shutil.which(_NAME, path=os.pathsep.join(folders)):
        return path
    raise RuntimeError(
        f"{_NAME} was not found. Install its wheel, or set CLOAKROOM_SERVER to its path. On macOS "
        "and Windows, set CLOAKROOM_TEST_URLS to containers in test mode, one for each worker.")


def start() -> tuple["subprocess.Popen[str]", str]:
    """Returns a server that ends with this process, and its URL."""
    program = find_program()
    output = ""
    try:
        # Start a new process session, so that the server survives a Ctrl-C in the debugger.
        process = subprocess.Popen(
            [program, "--test-mode", "yes", "--port", "0", "--parent-pid", str(os.getpid())],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, errors="replace", start_new_session=True)
    except OSError as error:
        raise RuntimeError(f"Cannot run {program}: {error.strerror}. Set CLOAKROOM_SERVER to the "
                           f"path of {_NAME}.") from None
    assert process.stdout
    timeout = threading.Timer(_START_S, process.kill)
    timeout.start()
    try:
        for line in process.stdout:
            if ready := re.search(r"Ready to accept connections on port (\d+)", line):
                return process, f"redis://127.0.0.1:{ready[1]}"
            output += line
        raise RuntimeError(f"{program} did not start in test mode "
                           f"(exit status {process.wait()}):\n{output}")
    finally:
        process.stdout.close()
        timeout.cancel()
        timeout.join()
