"""Tests that the package's modules form layers, and can be imported."""

import ast
import graphlib
import importlib.util
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).parents[1]
MODULES = {".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
           for path in (ROOT / "cloakroom").rglob("*.py")}


def imported_by(path):
    """Yields a file's imports, including those inside functions and for type checkers."""
    package = ".".join(path.parent.relative_to(ROOT).parts)
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            for each in node.names:
                yield f"{base}.{each.name}" if f"{base}.{each.name}" in MODULES else base


class Imports(unittest.TestCase):
    def test_imports_have_no_cycle(self):
        graph = {name: set(imported_by(path)) for name, path in MODULES.items()}
        # Sorting raises CycleError if the imports form a cycle.
        order = list(graphlib.TopologicalSorter(graph).static_order())
        self.assertLess(order.index("cloakroom._wire"), order.index("cloakroom.django"))

    def test_library_with_a_known_risk_gets_one_warning(self) -> None:
        for library, version, warning in (
                ("redis", "4.2.0", ""),
                ("redis", "4.4.0", "redis 4.4.0 can give the reply of an interrupted call"),
                ("redis", "4.5.4", "redis 4.5.4 can give the reply of an interrupted call"),
                ("redis", "4.5.5", ""),
                ("flask_login", "0.4.1", "Flask-Login 0.4.1"),
                ("flask_login", "0.5.0", "")):
            code = (f"import {library}, django.conf; {library}.__version__ = {version!r}\n"
                    "django.conf.settings.configure(); import cloakroom.django, cloakroom.flask")
            done = subprocess.run([sys.executable, "-B", "-c", code], cwd=ROOT, text=True,
                                  stderr=subprocess.PIPE)
            self.assertEqual((done.returncode, len(done.stderr.splitlines())),
                             (0, 1 if warning else 0), done.stderr)
            self.assertIn(warning, done.stderr)

    def test_import_ignores_a_plain_folder_named_valkey(self):
        with tempfile.TemporaryDirectory() as project:
            pathlib.Path(project, "valkey").mkdir()
            code = f"import sys; sys.path.append({project!r}); import cloakroom"
            subprocess.run([sys.executable, "-B", "-c", code], cwd=ROOT, check=True)
