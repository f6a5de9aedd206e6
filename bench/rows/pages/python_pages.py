"""The rows of the session stores for Python."""

from pages.measure import SITES, Program, page_row
from peers import ROOT
from row import Row

# The platform's interpreter, or else this machine's. Like a deployed site, it keeps compiled code.
PYTHON = ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPYCACHEPREFIX={ROOT}/build/bench/pycache",
          "sh", "-c", 'exec "${CLOAKROOM_PYTHON:-/usr/bin/python3}" "$@"', "python"]
GUNICORN = [*PYTHON, "-m", "gunicorn", "--bind", "127.0.0.1:{port}", "--pythonpath", str(SITES)]
UVICORN = [*PYTHON, "-m", "uvicorn", "--port", "{port}", "--no-access-log", "--app-dir", str(SITES)]


def program(command: list[str], *packages: str) -> Program:
    versions = [*PYTHON, "-c", "import importlib.metadata as m, platform, sys\n"
                "print('Python', platform.python_version())\n"
                "for name in sys.argv[1:]: print(name, m.version(name))",
                *packages, "redis", "hiredis"]
    return Program(command, versions, platform="django6", pages=40)


ROWS: list[Row] = [
    page_row("django-page", "Django: `cloakroom.django` against the engine `cache` on django-redis",
             program([*GUNICORN, "django_site:app"], "gunicorn", "Django", "django-redis")),
    page_row("flask-page", "Flask: `CloakroomInterface` against Flask-Session",
             program([*GUNICORN, "flask_site:app"], "gunicorn", "Flask", "Flask-Session")),
    page_row("fastapi-page", "FastAPI: `cloakroom.asgi` against starsessions",
             program([*UVICORN, "fastapi_site:app"], "uvicorn", "fastapi", "starsessions")),
]
