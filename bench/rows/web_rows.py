"""The rows of the session stores for PHP, Python, Ruby and Go: how much CPU time a page costs the
web process, with Cloakroom's store and with the framework's usual one."""

import contextlib
import functools
import http.client
import os
import pathlib
import subprocess
import tempfile

import peers
from context import Context
from peers import Running, servers  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row
from sites import cpu_s
from turns import in_turns

WEB = pathlib.Path(__file__).with_name("web")
# An interpreter with Django and Flask.
PYTHON = os.environ.get("CLOAKROOM_PYTHON", "/usr/bin/python3")
PAGES = 200  # pages per round
TURNS = 11
METRICS = {"read": "a page that reads: web process CPU, us",
           "write": "a page that writes: web process CPU, us"}


def launcher(store: Running) -> list[str]:
    """Starts an application on the load generator's core, with the same settings names as the
    applications of tests/stores."""
    pin = [] if peers.LOAD_CORE is None else ["taskset", "-c", str(peers.LOAD_CORE)]
    client = store.peer.checkout() / "client"
    return [*pin, "env", f"STORE_PORT={store.port}", "STORE_NAMESPACE=shop",
            f"STORE_MODE={'cloakroom' if store.peer.is_cloakroom else 'usual'}",
            "STORE_CLIENT=phpredis", f"AUTOLOAD={client}/php/autoload.php",
            f"PYTHONPATH={client}/python", f"RUBYLIB={client}/ruby/lib"]


class PhpSite:
    """One worker of PHP's own web server. Like one of php-fpm, it keeps compiled code and
    persistent connections between requests."""

    def __init__(self, stack: contextlib.ExitStack, store: Running, script: str,
                 *variables: str) -> None:
        port, folder = servers.free_port(), tempfile.mkdtemp(prefix="cloakroom-bench-")
        command = [*launcher(store), *variables, "php", "-q",
                   "-dopcache.enable_cli=1", "-dopcache.validate_timestamps=0",
                   "-dopcache.file_update_protection=0", "-ddisplay_errors=1",
                   "-S", f"127.0.0.1:{port}", str(WEB / script)]
        self.server = stack.enter_context(servers.Server(command, port, folder, True))
        self.cookie = ""
        self.cookie = self.get("login").headers["Set-Cookie"].partition(";")[0]

    def get(self, page: str) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=60)
        with contextlib.closing(connection):
            connection.request("GET", f"/{page}", headers={"Cookie": self.cookie})
            response = connection.getresponse()
            if (body := response.read()) != b"ana":
                raise RuntimeError(f"the page {page} is {body!r}")
        return response

    def cpu_us(self, page: str, count: int) -> float:
        before_s = cpu_s([self.server])
        for _ in range(count):
            self.get(page)
        return (cpu_s([self.server]) - before_s) * 1e6 / count


class CalledSite:
    """A process that calls its own application, so that no web server dilutes the
    ratio. For each line "PAGE COUNT" it prints the CPU microseconds of one such request."""

    def __init__(self, stack: contextlib.ExitStack, store: Running, *command: str) -> None:
        self.process = stack.enter_context(subprocess.Popen(
            [*launcher(store), *command], cwd=WEB, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True))

    def cpu_us(self, page: str, count: int) -> float:
        assert self.process.stdin and self.process.stdout
        print(page, count, file=self.process.stdin, flush=True)
        return float(self.process.stdout.readline())


def web_row(name: str, title: str, kind: type[PhpSite | CalledSite], *arguments: str,
            versions: list[str], pages: int = PAGES) -> Row:
    """The command `versions` prints "TOOL VERSION" for each tool, or fails if one is missing."""
    def run(context: Context) -> tuple[dict, dict]:
        sides = {}
        for peer, store in context.filled().items():
            site = kind(context.stack, store, *arguments)
            sides[peer] = {page: functools.partial(site.cpu_us, page, context.count(pages, 2))
                           for page in METRICS}
            for warm_up in sides[peer].values():
                warm_up()
        return in_turns(context, TURNS, sides), {}

    def tools() -> dict[str, str]:
        words = subprocess.check_output(versions, text=True).split()
        return dict(zip(words[::2], words[1::2]))

    return Row(name, title, run, METRICS, tools=tools)


def python_versions(*packages: str) -> list[str]:
    return [PYTHON, "-c", "import importlib.metadata as m, redis, sys\n"
            "for name in sys.argv[1:] + ['hiredis'] * redis.utils.HIREDIS_AVAILABLE:\n"
            "    print(name, m.version(name))", *packages, "redis"]


PHP = 'echo "PHP ", PHP_VERSION, " phpredis ", (new ReflectionExtension("redis"))->getVersion();'
LARAVEL = ('require "Illuminate/autoload.php"; require "Predis/autoload.php";'
           'echo " Laravel ", Illuminate\\Foundation\\Application::VERSION;')
RACK = 'puts "Ruby #{RUBY_VERSION} Rack #{Rack.release} redis-rack #{Redis::Rack::VERSION}"'
GO = str(peers.ROOT / "tests/stores/go/serve.sh")

ROWS = [
    web_row("php-page", "PHP: the managed store against phpredis's handler, which is written in C",
            PhpSite, "session.php", "HANDLER=SessionHandler", versions=["php", "-r", PHP]),
    web_row("php-drop-in-page", "PHP: the drop-in store against phpredis's handler",
            PhpSite, "session.php", "HANDLER=DropInHandler", versions=["php", "-r", PHP]),
    web_row("laravel-page", "Laravel: the driver `cloakroom` against `redis`",
            PhpSite, "laravel.php", versions=["php", "-r", PHP + LARAVEL], pages=PAGES // 5),
    web_row("django-page", "Django: `cloakroom.django` against the engine `cache` with "
            "django-redis", CalledSite, PYTHON, "-B", "django_site.py",
            versions=python_versions("Django", "django-redis")),
    web_row("flask-page", "Flask: `CloakroomInterface` against Flask-Session",
            CalledSite, PYTHON, "-B", "flask_site.py",
            versions=python_versions("Flask", "Flask-Session")),
    web_row("rack-page", "Rack: `Rack::Session::Cloakroom` against redis-rack",
            CalledSite, "ruby", "rack_site.rb",
            versions=["ruby", "-rrack", "-rredis/rack/version", "-e", RACK]),
    web_row("go-page", "Go: the managed store against scs with its `redisstore`",
            CalledSite, GO, "bench", "managed", versions=[GO, "versions"], pages=PAGES * 10),
    web_row("scs-page", "Go: scs with the drop-in store against scs with its `redisstore`",
            CalledSite, GO, "bench", "drop-in", versions=[GO, "versions"], pages=PAGES * 10),
]
