#!/usr/bin/env python3
"""usage: roots.py ROOT COMMAND...: runs the command in a bare Debian, which is installed in
build/roots at its first use. The command sees build/package as /packages, and can write to the
current directory. Its only network is its own loopback.

bookworm, trixie, sid  the essential packages, libstdc++ and OpenSSL 3
python, node           Debian 13 with that language and its package manager"""

import fcntl
import os
import pathlib
import shutil
import subprocess
import sys
import zlib

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build"
PACKAGES = BUILD / "package"
ROOTS = {"bookworm": ("bookworm", "libstdc++6,libssl3"),
         "trixie": ("trixie", "libstdc++6,libssl3t64"),
         "sid": ("sid", "libstdc++6,libssl3t64"),
         "python": ("trixie", "apt,python3-venv"),
         "node": ("trixie", "apt,npm")}


def install(name: str) -> pathlib.Path:
    suite, packages = ROOTS[name]
    root = BUILD / "roots" / f"{suite}-{zlib.crc32(packages.encode()):x}"
    root.parent.mkdir(parents=True, exist_ok=True)
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            archive, partial = root.with_suffix(".tar"), root.with_suffix(".partial")
            # Sid's index expires after a week, and a mirror may be older.
            dated = ['--aptopt=Acquire::Check-Valid-Until "false"'] if suite == "sid" else []
            subprocess.run(["mmdebstrap", "--variant=essential", f"--include={packages}", *dated,
                            suite, archive], stdin=subprocess.DEVNULL, check=True)
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            subprocess.run(["tar", "-xf", archive, "-C", partial, "./usr", "./etc"], check=True)
            archive.unlink()
            (partial / "etc/hosts").write_text("127.0.0.1 localhost\n")
            partial.rename(root)
    return root


def prefix(name: str, folder: pathlib.Path) -> list[str]:
    """The words that run a command in a root, with `folder` as its current directory."""
    root = install(name)
    words = ["bwrap", "--die-with-parent", "--unshare-pid", "--unshare-net", "--clearenv",
             "--setenv", "PATH", "/usr/bin", "--setenv", "HOME", "/tmp",
             "--ro-bind", root / "usr", "/usr", "--ro-bind", root / "etc", "/etc",
             "--dev", "/dev", "--proc", "/proc", "--tmpfs", "/tmp",
             "--bind", folder, folder, "--chdir", folder, "--ro-bind-try", PACKAGES, "/packages"]
    for top in ("bin", "lib", "lib64"):
        words += ["--symlink", f"usr/{top}", f"/{top}"]
    return [str(word) for word in words]


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in ROOTS:
        sys.exit(__doc__)
    os.execvp("bwrap", [*prefix(sys.argv[1], pathlib.Path.cwd()), *sys.argv[2:]])
