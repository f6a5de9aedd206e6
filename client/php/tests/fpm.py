"""The base of the tests that run prepend.php under php-fpm."""

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest

from pages import ROOT, Place
from on_disk import wait_for

ID = "an-id-of-more-than-22-characters"
BEGIN, END, PARAMS, STDIN, STDOUT = 1, 3, 4, 5, 6  # FastCGI's record types.


class Fpm(unittest.TestCase):
    def setUp(self):
        self.place = self.enterContext(Place())
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = f"tcp://127.0.0.1:{self.place.port}?namespace=shop&user=uid"

    def serve(self, *settings, pool=""):
        """Starts php-fpm with extra lines in php.ini."""
        self.home = home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        (home / "log").touch()
        (home / "php.ini").write_text("\n".join((
            f"auto_prepend_file={ROOT}/client/php/prepend.php", f'session.save_path="{self.path}"',
            "display_errors=0", "log_errors=1", f"error_log={home}/log", "output_buffering=4096",
            "zend.exception_string_param_max_len=1000", *settings)))
        (home / "fpm.conf").write_text(
            f"[global]\npid={home}/pid\nerror_log={home}/fpm.log\n[www]\nlisten={home}/socket\n"
            f"pm=static\npm.max_children=4\n{pool}\n")
        program = shutil.which("php-fpm") or max(glob.glob("/usr/sbin/php-fpm*"))
        self.enterContext(subprocess.Popen(
            [program, "--nodaemonize", "--allow-to-run-as-root",
             "-c", home / "php.ini", "-y", home / "fpm.conf"], stderr=subprocess.DEVNULL))
        # A platform's wrapper would kill only the master, and leave its workers.
        self.addCleanup(lambda: os.kill(int((home / "pid").read_text()), signal.SIGTERM))
        wait_for(lambda: any("ready" in each.read_text() for each in home.glob("fpm.log")), 60)

    def send(self, code):
        """Requests a page that runs `code`. Returns a function that waits for the response body."""
        page = self.folder / f"{time.time_ns()}.php"
        page.write_text(f"<?php {code}")
        variables = {"SCRIPT_FILENAME": str(page), "REQUEST_METHOD": "GET",
                     "HTTP_COOKIE": f"PHPSESSID={ID}"}
        params = b"".join(struct.pack(">BI", len(name), len(value) | 1 << 31)
                          + (name + value).encode() for name, value in variables.items())
        link = self.enterContext(socket.socket(socket.AF_UNIX))
        link.settimeout(60)
        link.connect(str(self.home / "socket"))
        link.sendall(b"".join(
            struct.pack(">BBHHxx", 1, kind, 1, len(content)) + content for kind, content in (
                (BEGIN, struct.pack(">H6x", 1)), (PARAMS, params), (PARAMS, b""), (STDIN, b""))))

        def body():
            output, kind = b"", None
            with link, link.makefile("rb") as stream:
                while kind != END:
                    kind, length, padding = struct.unpack(">xBxxHBx", stream.read(8))
                    content = stream.read(length + padding)[:length]
                    output += content if kind == STDOUT else b""
            return output.decode().partition("\r\n\r\n")[2]
        return body

    def page(self, code):
        return self.send(code)()

    @contextlib.contextmanager
    def slow(self, code):
        """Runs a page that starts its session before the `with` block, and runs `code` after it."""
        with socket.create_server(("127.0.0.1", 0)) as gate:
            gate.settimeout(60)
            body = self.send(f"""session_start();
                fgets(fsockopen('127.0.0.1', {gate.getsockname()[1]})); {code}""")
            with gate.accept()[0]:
                yield
        body()

    def session(self):
        return self.page("session_start(); echo session_encode();")

    def log(self):
        return (self.home / "log").read_text()
