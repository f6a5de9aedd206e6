"""Clocks that a test sets for other processes."""

import glob
import pathlib
import struct

import servers


class ApplicationClock:
    """The time of day of the applications that run under the command `under`."""

    def __init__(self, folder: pathlib.Path) -> None:
        libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        assert libraries, "install the package faketime"
        library = folder / "faketime.so"  # other platforms hide this machine's /usr
        library.write_bytes(pathlib.Path(libraries[0]).read_bytes())
        self.file = folder / "clock"
        self.set("+0")
        self.under = ("env", f"LD_PRELOAD={library}", f"FAKETIME_TIMESTAMP_FILE={self.file}",
                      "FAKETIME_NO_CACHE=1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1",
                      "FAKETIME_FORCE_MONOTONIC_FIX=0")

    def set(self, setting: str) -> None:
        """Takes an offset or a date, in libfaketime's format."""
        draft = self.file.with_suffix(".new")
        draft.write_text(setting)
        draft.replace(self.file)


class SharedClock:
    """Moves the time of day of applications and of a server together. The server's sessions do not
    age with its time of day, so they also need TEST.ADVANCE."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.ahead = 0  # seconds
        self.applications = ApplicationClock(folder)
        self.file = folder / "step"
        self.file.write_bytes(bytes(8))
        self.server_under = ("env", f"LD_PRELOAD={servers.BUILD / 'clock_step.so'}",
                             f"CLOCK_STEP={self.file}")

    def advance(self, seconds: int) -> None:
        self.ahead += seconds
        self.applications.set(f"{self.ahead:+}")
        with self.file.open("r+b") as file:  # the server has mapped it
            file.write(struct.pack("<q", self.ahead * 1000))
