#!/usr/bin/env python3
"""usage: platforms.py PLATFORM COMMAND...: runs the command with other versions of the frameworks
than this machine has. The platform is installed in build/platforms at its first use.

trixie, sid       `php`, `php-fpm` and `ruby` are that Debian's, which is in $CLOAKROOM_SYSTEM
experimental      `php` is that of sid, with Symfony and Predis from Debian experimental
django5, django6  $CLOAKROOM_PYTHON is a Python from conda-forge with Django, Flask and redis-py
newest            `node` is conda-forge's newest, and the Node tests' libraries are npm's newest"""

import fcntl
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("CLOAKROOM_BUILD", ROOT / "build" / "release"))
SKIPPED = 77

PHP = ["php-cli", "php-fpm", "php-redis", "php-predis", "php-laravel-framework", "php-igbinary",
       "php-msgpack", "php-sqlite3", "php-symfony-framework-bundle", "php-symfony-security-bundle",
       "php-symfony-yaml"]
PHP_PROGRAMS = ["dokuwiki", "phpunit"]
RUBY = ["ruby", "ruby-redis", "ruby-redis-store", "ruby-connection-pool", "ruby-rack",
        "ruby-rackup", "ruby-rack-session", "ruby-rack-test", "ruby-webrick", "ruby-railties",
        "ruby-actionpack", "ruby-actioncable", "ruby-activerecord", "ruby-sqlite3", "ruby-bcrypt",
        "ruby-orm-adapter", "puma"]
# Debian 12 is the last release with these gems. They are pure Ruby, and go on the load path.
BOOKWORM_GEMS = ["ruby-warden", "ruby-devise", "ruby-responders", "ruby-redis-rack",
                 "ruby-redis-actionpack"]
PYTHON = ["redis-py", "hiredis", "django-redis", "django-allauth", "djangorestframework",
          "channels", "flask=3", "flask-login", "flask-session", "flask-socketio", "pip",
          "setuptools", "fastapi-core", "uvicorn", "wsproto"]
DEBIAN = {"trixie": [*PHP, *PHP_PROGRAMS, *RUBY],
          "sid": [*PHP, *PHP_PROGRAMS, *RUBY, "simplesamlphp"],
          "experimental": PHP}
CONDA = {"django5": ["django=5.2", *PYTHON],
         "django6": ["django=6", *PYTHON, "gunicorn", "httptools", "uvloop"], "newest": ["nodejs"]}
FROM_PYPI = ["Django", "Flask", "Flask-SocketIO", "channels", "fastapi", "starlette", "redis",
             "django-redis", "django-allauth", "djangorestframework", "starsessions"]
NODE_PROJECTS = [ROOT / "tests/stores/express", ROOT / "client/node"]


def debian_hook(name: str) -> str:
    """Returns the option of mmdebstrap that adds packages from a second suite."""
    if name == "experimental":
        # Apt takes a package from experimental only if it is pinned.
        pin = r"Package: php-symfony* php-predis\nPin: release a=experimental\nPin-Priority: 990\n"
        return ("""--setup-hook=cd "$1/etc/apt" && sed -i '1{p; s/ sid / experimental /}'"""
                f" sources.list && printf '{pin}' >preferences")
    gems = (f"sed -i '2,$d; s/ {name} / bookworm /' /etc/apt/sources.list && apt-get -qq update &&"
            f" cd /tmp && apt-get -qq download {' '.join(BOOKWORM_GEMS)} &&"
            " for each in *.deb; do dpkg-deb -x $each /usr/local/bookworm; done")
    return f'--customize-hook=chroot "$1" sh -ec {shlex.quote(gems)}'


def install_debian(name: str, home: pathlib.Path) -> None:
    suite = "sid" if name == "experimental" else name
    archive = home.with_suffix(".tar")
    # Sid's index expires after a week, and a mirror may be older. Signatures are still checked.
    dated = ['--aptopt=Acquire::Check-Valid-Until "false"'] if suite == "sid" else []
    subprocess.run(["mmdebstrap", "--variant=apt", f"--include={','.join(DEBIAN[name])}", *dated,
                    debian_hook(name), suite, archive], check=True, stdin=subprocess.DEVNULL)
    (home / "bin").mkdir(parents=True)
    subprocess.run(["tar", "-xf", archive, "-C", home, "./usr", "./etc", "./var"], check=True)
    archive.unlink()
    old = home / "usr/local/bookworm"
    load_path = ":".join(map(str, [*old.glob("**/gems/*/lib"), *old.glob("**/vendor_ruby")]))
    mounts = [word for top in ("usr", "etc", "var/lib")
              for word in ("--ro-bind", str(home / top), f"/{top}")]
    fpm = max(home.glob("usr/sbin/php-fpm*")).relative_to(home)
    for command, program in {"php": "php", "ruby": "ruby", "php-fpm": f"/{fpm}"}.items():
        wrapper = home / "bin" / command
        wrapper.write_text(
            f'#!/bin/sh\nexport PATH=/usr/bin RUBYLIB="${{RUBYLIB:+$RUBYLIB:}}{load_path}"\n'
            f'exec bwrap --die-with-parent --dev-bind / / {shlex.join(mounts)} {program} "$@"\n')
        wrapper.chmod(0o755)


def lend_libraries(home: pathlib.Path) -> None:
    """Copies the shared libraries that the platform lacks, so its tests can start our server. Of
    two versions, ldconfig links the newer, such as the libstdc++ of a compiler outside /usr."""
    linked = subprocess.check_output(["ldd", BUILD / "cloakroom-server"], text=True)
    folder = next(home.glob("usr/lib/*-linux-gnu"))
    for path in map(os.path.realpath, re.findall(r"=> (/\S+)", linked)):
        if not (folder / os.path.basename(path)).exists():
            shutil.copy(path, folder)
    subprocess.run(["/sbin/ldconfig", "-n", folder], check=True)


def install_conda(name: str, home: pathlib.Path) -> None:
    if not shutil.which("micromamba"):
        print(f"{name} needs micromamba", file=sys.stderr)
        sys.exit(SKIPPED)
    subprocess.run(["micromamba", "create", "-qy", "-p", home, "--override-channels",
                    "-c", "conda-forge", *CONDA[name]], check=True, stdout=sys.stderr)
    if name == "django6":  # conda-forge gets new releases months later than PyPI.
        subprocess.run([home / "bin/python", "-m", "pip", "install", "--quiet", "--upgrade",
                        *FROM_PYPI], check=True, stdout=sys.stderr)


def newest_modules() -> list[str]:
    """The libraries of the Node tests, without the linters. An alias keeps its older version, and
    so does connect-redis, whose newer releases the tests cannot `require`."""
    versions: dict[str, str] = {}
    for project in NODE_PROJECTS:
        manifest = json.loads((project / "package.json").read_text("utf-8"))
        versions |= manifest.get("dependencies", {}) | manifest.get("devDependencies", {})
    return [f"{name}@{version if 'npm:' in version or name == 'connect-redis' else 'latest'}"
            for name, version in versions.items()
            if not re.search("eslint|^globals$|^typescript$|^@types/", name)]


def install_modules(modules: list[str], home: pathlib.Path) -> None:
    (home / "package.json").write_text("{}")
    subprocess.run(["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", *modules],
                   cwd=home, env=os.environ | {"PATH": f"{home}/bin:{os.environ['PATH']}"},
                   check=True, stdout=sys.stderr)


def enter(name: str) -> list[str]:
    """Installs the platform if needed, and returns the words that run a command on it. Each list of
    packages has a folder of its own."""
    packages = CONDA.get(name) or DEBIAN[name] + BOOKWORM_GEMS
    modules = newest_modules() if name == "newest" else []
    digest = hashlib.sha256(" ".join(packages + modules).encode()).hexdigest()[:8]
    home = ROOT / "build" / "platforms" / f"{name}-{digest}"
    home.parent.mkdir(parents=True, exist_ok=True)
    with home.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / "installed").exists():
            print(f"installing {name} in {home}", file=sys.stderr)
            shutil.rmtree(home, ignore_errors=True)
            (install_conda if name in CONDA else install_debian)(name, home)
            if modules:
                install_modules(modules, home)
            (home / "installed").touch()
        path = f"PATH={home}/bin:{os.environ['PATH']}"
        if modules:
            mounts = [word for project in NODE_PROJECTS
                      for word in ("--bind", f"{home}/node_modules", f"{project}/node_modules")]
            return ["bwrap", "--die-with-parent", "--dev-bind", "/", "/", *mounts,
                    "env", path, "CLOAKROOM_NEWEST=1"]
        if name in CONDA:
            return ["env", f"CLOAKROOM_PYTHON={home}/bin/python"]
        lend_libraries(home)
        return ["env", path, f"CLOAKROOM_SYSTEM={home}"]


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in DEBIAN | CONDA:
        sys.exit(__doc__)
    command = enter(sys.argv[1]) + sys.argv[2:]
    os.execvp(command[0], command)
