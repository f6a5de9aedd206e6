"""Builds site/ in build/next, with the packed cloakroom-session and without a server. The build
also checks the types of the manual's examples."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SITE = ROOT / "build/next"


def run(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, cwd=SITE, env=os.environ | {"NEXT_TELEMETRY_DISABLED": "1"},
                          stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, end="")
    done.check_returncode()
    return done.stdout


def copy_sources() -> None:
    for folder in ("app", "lib", "manual"):
        shutil.rmtree(SITE / folder, ignore_errors=True)
    shutil.copytree(HERE / "site", SITE, dirs_exist_ok=True)
    shutil.copy(HERE.parent / "fastify/pages.js", SITE / "lib")
    for page in ("docs/frameworks/next.md", "docs/testing-node.md"):
        text = (ROOT / page).read_text("utf-8")
        for name, code in re.findall(r"(?s)```\w+\n// (\S+\.tsx?)\n(.*?)```", text):
            path = SITE / "manual" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(code, "utf-8")


def install() -> None:
    lock, installed = HERE / "package-lock.json", SITE / "node_modules/.installed"
    for file in (lock, HERE / "package.json"):
        shutil.copy(file, SITE)
    options = ("--ignore-scripts", "--no-audit", "--no-fund")
    if "CLOAKROOM_NEWEST" in os.environ:
        names = json.loads((HERE / "package.json").read_text("utf-8"))["dependencies"]
        installed.unlink(missing_ok=True)
        run("npm", "install", *options, *(f"{name}@latest" for name in names))
    elif not installed.exists() or installed.read_bytes() != lock.read_bytes():
        run("npm", "ci", *options)
        shutil.copy(lock, installed)
    package = SITE / "node_modules/cloakroom-session"
    shutil.rmtree(package, ignore_errors=True)
    package.mkdir()
    tarball = run("npm", "pack", "--silent", "--offline", ROOT / "client/node").strip()
    run("tar", "-xf", tarball, "-C", package, "--strip-components=1")


if __name__ == "__main__":
    copy_sources()
    install()
    if "creating a client" in run("node_modules/.bin/next", "build"):
        sys.exit("the build has tried to reach the server")
