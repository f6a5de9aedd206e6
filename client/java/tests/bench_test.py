"""Runs the `spring-page` benchmark of ./dev bench with a tiny input."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import servers
from apps import QUICK_JVM


class Bench(unittest.TestCase):
    def test_spring_benchmark_reports_cpu_time_of_each_kind_of_page(self) -> None:
        report = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "figures.md")
        subprocess.run([sys.executable, "-B", servers.ROOT / "bench" / "rows" / "bench.py",
                        "spring-page", "--runs", "1", "--scale", "0.001", "--out", report],
                       check=True, timeout=600, env=os.environ | {"JDK_JAVA_OPTIONS": QUICK_JVM})
        self.assertRegex(report.read_text("utf-8"), r"\| Ratio( \| [*0-9.]+){11} \|")
