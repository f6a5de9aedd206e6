#!/usr/bin/env python3
"""The benches themselves, tiny: cloakroom-bench against both servers, and the orchestrator, so that
neither rots. What they measure here means nothing; that the counts add up does."""

import contextlib
import dataclasses
import io
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock
import xml.etree.ElementTree as ElementTree

import servers
from replicas import info

LOAD = servers.ROOT / "bench" / "rows"
sys.path.insert(0, str(LOAD))

import bench  # noqa: E402
import command_rows  # noqa: E402
import curves  # noqa: E402
import figures  # noqa: E402
import one_row_or_two  # noqa: E402
import page  # noqa: E402
import peers  # noqa: E402
import postgres  # noqa: E402
import production_sites  # noqa: E402
import results  # noqa: E402
import site_rows  # noqa: E402
import sqlite_forms  # noqa: E402
import tls_library  # noqa: E402
import user_import  # noqa: E402
from context import Context  # noqa: E402

BENCH = servers.BUILD / "cloakroom-bench"


def run(server, *options):
    return subprocess.run([BENCH, "--port", str(server.port), *map(str, options)], text=True,
                          capture_output=True, check=False, timeout=120)


def labels_outside(plot):
    """The labels of an SVG plot that its edges cut off; a character is taken for 7 px wide."""
    found = []
    for label in plot.iter("{http://www.w3.org/2000/svg}text"):
        width, at = 7 * len(label.text), float(label.get("x"))
        left = at - {"start": 0, "middle": width / 2, "end": width}[label.get("text-anchor")]
        if left < 0 or left + width > float(plot.get("width")):
            found.append(label.text)
    return found


class Figures(unittest.TestCase):
    def test_spread_is_median_least_most(self):
        self.assertEqual(figures.spread([5, 1, 9]), (5, 1, 9))
        self.assertEqual(figures.spread([4, 2]), (3, 2, 4))

    def test_ratios_pair_the_runs(self):
        self.assertEqual(figures.ratios([1, 4], [2, 2]), [0.5, 2])
        self.assertEqual(figures.ratios([1, 4], [0, 2]), [2], "nothing is no measure")

    def test_ratio_divides_the_printed_medians(self):
        self.assertEqual(page.ratio_cell([7.07, 7, 8], [7.13, 6.8, 7.8]), "0.992 [0.992 .. 1.03]")
        self.assertEqual(page.ratio_cell([1.116], [1.104]), "**1.02**")
        self.assertEqual(page.ratio_cell([1.104], [1.096]), "1.00")
        self.assertEqual(page.ratio_cell([1, 1, 1], [0, 0, 2]), "")

    def test_setup_says_whether_the_processor_has_sha_instructions(self):
        self.assertRegex(bench.processor("model name\t: Xeon\nflags\t: aes"), "^Xeon.* without SHA")
        for cpuinfo in ("flags\t: aes sha_ni", "Features\t: sha1 sha2"):
            self.assertIn("with SHA", bench.processor(cpuinfo))

    def test_numbers_have_three_digits(self):
        self.assertEqual([figures.number(n) for n in (0, 0.4567, 4.567, 45.67, 456.7, 45678)],
                         ["0", "0.457", "4.57", "45.7", "457", "45,678"])

    def test_a_thinned_curve_keeps_its_ends(self):
        curve = [[i, i] for i in range(1000)]
        thin = figures.thinned(curve, 10)
        self.assertEqual((len(thin), thin[0], thin[-1]), (10, curve[0], curve[-1]))
        self.assertEqual(figures.thinned(curve[:5], 10), curve[:5])

    def test_plots_are_xml_whatever_they_show(self):
        for points in ([[1, 5.0]], [[0.5, 0.2], [0.999, 7e6], [1, 9e6]], [[1 - 1e-8, 5], [1, 6]],
                       []):
            plot = ElementTree.fromstring(curves.draw("a < b", {"x & y": points}))
            self.assertEqual(labels_outside(plot), [])


class Tool(unittest.TestCase):
    def measure(self, server, *options):
        with tempfile.TemporaryDirectory() as folder:
            files = {name: os.path.join(folder, name) for name in ("json", "svg")}
            done = run(server, *options, "--json", files["json"], "--svg", files["svg"],
                       "--server-pid", server.process.pid)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(labels_outside(ElementTree.parse(files["svg"]).getroot()), [])
            with open(files["json"], encoding="utf-8") as file:
                return json.load(file), done.stdout

    def test_gets_add_up_on_both_servers(self):
        for start in (servers.cloakroom, servers.redis):
            with start() as server:
                measured, table = self.measure(
                    server, "--workload", "get", "--preload", "--keys", 500, "--requests", 2000,
                    "--clients", 5, "--pipeline", 7, "--warmup", 100)
                client = server.connect()
                self.assertEqual(client.call("DBSIZE"), 500)
                client.close()
                for count in ("requests", "steps", "commands", "replies"):
                    self.assertEqual(measured[count], 2000)
                self.assertEqual(measured["latency_us"]["count"], 2000)
                self.assertEqual((measured["misses"], measured["errors"]), (0, {}))
                self.assertGreater(measured["server"]["cpu_us_per_command"], 0)
                self.assertIn("latency p99.9 us", table)

    def test_login_flows_leave_what_was_there(self):
        with servers.cloakroom() as server:
            for workload in ("login-flow", "plain-login-flow"):
                measured, _ = self.measure(server, "--workload", workload, "--preload", "--keys",
                                           100, "--requests", 300, "--clients", 3)
                self.assertEqual((measured["requests"], measured["errors"]), (300, {}))
                self.assertEqual(measured["misses"], 0)
                self.assertEqual(measured["replies"], measured["commands"])
            client = server.connect()
            stats = client.call("SESSION.STATS")
            self.assertEqual(stats[stats.index(b"live") + 1], 100)
            self.assertEqual(client.call("DBSIZE"), 100 + 50, "sessions, and a set for each user")
            client.close()

    def test_one_server_takes_every_workload(self):
        with servers.cloakroom() as server:
            for workload in ("set", "plain-create", "plain-get", "plain-mix", "plain-login-flow",
                             "get"):
                measured, _ = self.measure(server, "--workload", workload, "--keys", 100,
                                           "--requests", 300, "--clients", 3)
                self.assertEqual((measured["errors"], measured["misses"]), ({}, 0), workload)

    def test_awaited_commands_do_the_same_in_more_steps(self):
        with servers.redis() as server:
            measured, _ = self.measure(server, "--workload", "plain-login-flow", "--preload",
                                       "--keys", 100, "--requests", 200, "--await-each")
            self.assertEqual((measured["requests"], measured["misses"]), (200, 0))
            self.assertEqual(measured["steps"], measured["commands"])

    def test_tokens_of_an_earlier_run_are_known(self):
        with servers.cloakroom() as server, tempfile.TemporaryDirectory() as folder:
            tokens = ("--keys", 200, "--tokens", os.path.join(folder, "tokens"))
            done = run(server, "--workload", "session-get", *tokens, "--preload-only")
            self.assertEqual(done.returncode, 0, done.stderr)
            for workload in ("session-get", "session-mix"):
                measured, _ = self.measure(server, "--workload", workload, *tokens,
                                           "--requests", 500)
                self.assertEqual((measured["requests"], measured["misses"]), (500, 0))

    def test_workloads_with_tokens_need_no_other_option(self):
        with servers.cloakroom() as server:
            for workload in ("session-get", "session-mix"):
                measured, _ = self.measure(server, "--workload", workload, "--keys", 100,
                                           "--requests", 500)
                self.assertEqual((measured["requests"], measured["misses"]), (500, 0))

    def test_an_open_loop_keeps_its_rate(self):
        with servers.cloakroom() as server:
            measured, _ = self.measure(server, "--workload", "ping", "--rate", 500, "--clients", 3,
                                       "--duration", 1)
            self.assertEqual(measured["requests"] + measured["unsent"], 500)
            self.assertGreater(measured["seconds"], 0.9)

    # What a server could not take in time must neither prolong the run nor flatter the latencies.
    def test_an_open_loop_ends_in_time_and_counts_what_was_due(self):
        with servers.cloakroom() as server:
            for pipeline in (1, 16):
                measured, table = self.measure(server, "--workload", "ping", "--rate", 10_000_000,
                                               "--clients", 3, "--duration", 0.5, "--pipeline",
                                               pipeline)
                self.assertLess(measured["seconds"], 2)
                self.assertEqual(measured["requests"] + measured["unsent"], 5_000_000)
                self.assertEqual(measured["latency_us"]["count"], 5_000_000)
                self.assertGreater(measured["latency_us"]["p50"], 50_000)
                self.assertIn("due, but never sent", table)

    def test_an_open_loop_counts_what_was_due_after_the_server_died(self):
        with servers.cloakroom() as server:
            with subprocess.Popen(
                    [BENCH, "--port", str(server.port), "--workload", "ping", "--rate", "1000",
                     "--duration", "60", "--json", "-"], text=True, stdout=subprocess.PIPE,
                    stderr=subprocess.DEVNULL) as bench:
                with contextlib.closing(server.connect()) as client:
                    while "cmdstat_ping" not in info(client, "commandstats"):
                        pass
                server.process.kill()
                measured = json.loads(bench.communicate()[0])
                self.assertEqual(bench.returncode, 1)
        self.assertEqual(measured["latency_us"]["count"], 60_000)
        self.assertGreater(measured["unsent"], 0)
        self.assertGreaterEqual(measured["seconds"], 60)

    def test_a_low_rate_is_told_as_it_was(self):
        with servers.cloakroom() as server:
            measured, _ = self.measure(server, "--workload", "ping", "--rate", 8, "--requests", 4)
            late_s = measured["latency_us"]["max"] / 1e6  # a late reply prolongs the run
            self.assertLessEqual(measured["requests_per_second"], 10)
            self.assertGreaterEqual(measured["requests_per_second"], 4 / (4 / 6 + late_s))

    def test_a_preload_ends_with_its_first_errors(self):
        with servers.redis() as server:
            done = run(server, "--workload", "session-get", "--keys", 1_000_000)
            self.assertEqual(done.returncode, 1)
            self.assertIn("unknown command", done.stderr)
            with contextlib.closing(server.connect()) as client:
                self.assertLess(int(info(client, "stats")["total_error_replies"]), 10_000)

    def test_a_window_stays_full(self):
        with servers.cloakroom() as server:
            measured, _ = self.measure(server, "--workload", "get", "--clients", 1, "--pipeline",
                                       5000, "--send", "window", "--requests", 30000, "--preload",
                                       "--keys", 100)
            self.assertEqual(measured["replies"], 30000)

    def test_errors_are_counted_by_message_and_fail(self):
        with servers.redis() as server:
            done = run(server, "--workload", "session-create", "--requests", 10)
            self.assertEqual(done.returncode, 1)
            self.assertIn("10 x ERR unknown command 'SESSION.CREATE'", done.stdout)

    def test_a_server_that_is_not_there_is_said(self):
        done = subprocess.run([BENCH, "--port", str(servers.free_port())], text=True,
                              capture_output=True, check=False, timeout=60)
        self.assertEqual(done.returncode, 1)
        self.assertIn("connection refused", done.stderr)

    def test_a_server_that_never_answers_is_given_up(self):
        with socket.create_server(("127.0.0.1", 0), backlog=100) as silent:
            def ended(*options):
                done = subprocess.run(
                    [BENCH, "--port", str(silent.getsockname()[1]), "--clients", "2", "--timeout",
                     "0.3", *options], text=True, capture_output=True, check=False, timeout=60)
                self.assertEqual(done.returncode, 1)
                return done

            for options in (("--duration", "0.2"), ("--requests", "10"),
                            ("--rate", "1000000", "--duration", "0.2")):
                done = ended(*options)
                self.assertIn("2 requests were never answered", done.stderr)
                self.assertRegex(done.stdout, r"never answered +2\n")
            self.assertIn("preload: ", ended("--preload").stderr)
            self.assertIn("does not answer", ended("--auth", "secret").stderr)

    # Whoever stops a run wants what it has measured, whatever the server does.
    def test_a_signal_ends_a_run_with_its_report(self):
        with socket.create_server(("127.0.0.1", 0), backlog=100) as silent, \
                servers.cloakroom() as server:
            for port, code in ((silent.getsockname()[1], 1), (server.port, 0)):
                with subprocess.Popen([BENCH, "--port", str(port), "--workload", "ping",
                                       "--duration", "3600", "--timeout", "3600", "--progress"],
                                      text=True, stdout=subprocess.PIPE,
                                      stderr=subprocess.PIPE) as load:
                    load.stderr.readline()  # the first line of progress: it is under way
                    load.send_signal(signal.SIGTERM)
                    table, _ = load.communicate(timeout=60)
                    self.assertEqual(load.returncode, code)
                    self.assertIn("requests a second", table)

    def test_a_server_that_dies_leaves_the_table_as_it_is(self):
        with servers.cloakroom() as server:
            with subprocess.Popen([BENCH, "--port", str(server.port), "--duration", "3600",
                                   "--progress"], text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE) as load:
                load.stderr.readline()
                server.process.kill()
                table, _ = load.communicate(timeout=60)
            self.assertEqual(load.returncode, 1)
            self.assertIn("\nlatency p50 us", table)
            self.assertNotIn("commands", table)

    def test_a_server_with_too_many_clients_is_quoted(self):
        for start in (servers.cloakroom, servers.redis):
            with start("--maxclients", 3) as server:
                done = run(server, "--clients", 20)
                self.assertEqual(done.returncode, 1)
                self.assertIn("max number of clients reached", done.stderr + done.stdout)

    def test_standard_output_holds_nothing_but_what_was_asked_for(self):
        with servers.cloakroom() as server:
            json.loads(run(server, "--requests", 100, "--json", "-").stdout)
            ElementTree.fromstring(run(server, "--requests", 100, "--svg", "-").stdout)

    def test_what_it_cannot_write_is_said_before_it_measures(self):
        with servers.cloakroom() as server:
            for option in ("--json", "--svg"):
                for path in ("/nowhere/file", tempfile.gettempdir()):
                    done = run(server, "--workload", "set", option, path)
                    self.assertIn(f"cannot write '{path}'", done.stderr)
            client = server.connect()
            self.assertEqual(client.call("DBSIZE"), 0)
            client.close()

    # A GET that finds nothing is cheaper: whoever forgot to fill the keys must be told.
    def test_reads_that_find_nothing_are_said(self):
        with servers.cloakroom() as server:
            self.assertIn("--preload", run(server, "--requests", 100).stderr)
            self.assertEqual(run(server, "--requests", 100, "--preload").stderr, "")

    # The steps of two servers may differ, a command here and a transaction there: whole flows are
    # alike. Ten round trips of one client fill its time, so that its latencies add up to it.
    def test_latency_is_that_of_a_whole_flow(self):
        with servers.cloakroom() as server:
            for workload in ("login-flow", "plain-login-flow"):
                measured, table = self.measure(server, "--workload", workload, "--requests", 100,
                                               "--clients", 1, "--await-each")
                self.assertIn("latency of a flow p99 us", table)
                latency = measured["latency_us"]
                self.assertEqual(latency["count"], 100)
                self.assertGreater(latency["mean"] * 100, measured["seconds"] * 1e6 / 2)

    def test_each_request_can_have_a_connection_of_its_own(self):
        with servers.cloakroom("--requirepass", "secret") as server:
            measured, _ = self.measure(server, "--workload", "ping", "--reconnect", "--clients", 3,
                                       "--requests", 60, "--auth", "secret")
            self.assertEqual((measured["requests"], measured["errors"]), (60, {}))
            with contextlib.closing(server.connect()) as client:
                client.call("AUTH", "secret")
                self.assertIn("calls=61,", info(client, "commandstats")["cmdstat_auth"])

    def test_passwords(self):
        with servers.cloakroom("--requirepass", "secret") as server:
            self.assertEqual(run(server, "--requests", 10, "--auth", "secret").returncode, 0)
            wrong = run(server, "--requests", 10, "--auth", "wrong")
            self.assertIn("WRONGPASS", wrong.stderr)
            self.assertEqual(wrong.returncode, 1)


class Page(unittest.TestCase):
    """Rows are written into a copy of bench/RESULTS.md."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("bench", "docs"):
            (self.folder / name).mkdir()
        self.page = pathlib.Path(shutil.copy(bench.REPORT, self.folder / "bench"))
        self.rows = {row.name: row for row in bench.ROWS}

    def write(self, name, rows=bench.ROWS, kernel="k", measures_all=False, **others):
        """Enters a ratio of 0.7, and returns the page."""
        row = next(row for row in rows if row.name == name)
        measured = {"cloakroom": dict.fromkeys(row.metrics, [7]),
                    "redis": dict.fromkeys(row.metrics, [10]), **others}
        page.write(self.page, row, rows, results.save(
            self.folder / "raw", row, measured, {"cloakroom": [[1, 5.0]]},
            {"commit": "c0ffee", "versions": {"kernel": kernel}, "runs": 1, "scale": 1,
             "tools": {}}), measures_all)
        return self.page.read_text("utf-8")

    def test_the_page_has_each_row_once(self):
        names = re.findall(r"^\| \*\*(.*?)\*\*", self.page.read_text("utf-8"), re.MULTILINE)
        self.assertCountEqual(names, [row.name for row in bench.ROWS if not row.table])

    def test_a_row_replaces_its_own_lines_and_no_others(self):
        self.write("set-p16")
        before = self.write("get-p16", redis={"cpu_us": [14]}).splitlines()
        after = self.write("get-p16").splitlines()
        self.assertEqual([pair for pair in zip(before, after, strict=True) if len(set(pair)) > 1], [
            ("| | CPU, us | 7.00 | 14.0 redis | 0.500 |",
             "| | CPU, us | 7.00 | 10.0 redis | 0.700 |")])

    def test_each_figure_is_held_against_the_server_that_is_best_in_it(self):
        text = self.write("session-get", other={"full": [5], "brief": [20]})
        self.assertIn("| 7.00 | 5.00 other | **1.40** |", text)
        self.assertIn("| 7.00 | 10.0 redis | 0.700 |", text)

    def test_a_faster_baseline_shows_only_in_the_raw_results(self):
        self.assertEqual(self.write("get-p16"), self.write("get-p16", baseline={"cpu_us": [2]}))
        stored = json.loads((self.folder / "raw" / "get-p16.json").read_text("utf-8"))
        self.assertEqual(stored["baseline_ratios"], {"cpu_us": [3.5]})

    def test_a_row_names_its_commit_and_what_differs_from_the_setup(self):
        before = self.page.read_text("utf-8")
        after = self.write("get-p16")
        self.assertRegex(after, r"\*\*get-p16\*\*.* \(commit c0ffee; 1 run; kernel: k\) \|")
        own = r"\| \*\*get-p16.*\n.*\n"
        self.assertEqual(re.sub(own, "", after), re.sub(own, "", before))

    def test_a_run_of_all_rows_removes_the_figures_of_another_setup(self):
        self.assertRegex(self.write("get-p16", kernel="old", measures_all=True,
                                    other={"cpu_us": [8]}),
                         r"(?s)\(commit c0ffee\).*8.00 other.*otherwise: 1 run; kernel: old")
        self.assertIn("8.00 other", self.write("set-p16", kernel="old", measures_all=True))
        self.assertNotRegex(self.write("set-p16", measures_all=True), "8.00 other|kernel: old")

    def test_a_new_row_follows_the_one_before_it(self):
        first = self.rows["get-p16"]
        self.write("get-p16")
        text = self.write("new", [first, dataclasses.replace(first, name="new")])
        self.assertRegex(text, r"\*\*get-p16\*\*.*\n.*\n\| \*\*new\*\*.*\n.*\n\| \*\*set-p16")

    def test_only_the_plots_that_the_page_shows_are_drawn(self):
        self.write("image")
        self.write("full-sync")
        self.assertEqual(os.listdir(self.folder / "docs" / "plots"), ["image.svg"])

    def test_a_table_of_its_own_goes_between_its_marks_in_any_page(self):
        other = self.folder / "docs" / "other.md"
        other.write_text("a\n<!-- bench get-p1 -->\nold\n<!-- end -->\nz\n", "utf-8")
        before = self.page.read_text("utf-8")
        row = dataclasses.replace(self.rows["get-p1"], table=lambda _: "new\n")
        self.assertEqual(self.write("get-p1", [row]), before)
        self.assertRegex(other.read_text("utf-8"), r"^a\n<!-- bench get-p1 -->\nnew\n\n"
                         r"`./dev bench get-p1`: .*1 run; kernel: k\)\.\n<!-- end -->\nz\n$")

    def test_each_table_of_its_own_has_one_place_in_the_docs(self):
        docs = "".join(each.read_text("utf-8") for each in page.pages_with_tables(bench.REPORT))
        self.assertCountEqual(re.findall(r"^<!-- bench (.*) -->$", docs, re.MULTILINE),
                              [row.name for row in bench.ROWS if row.table])


class Peers(unittest.TestCase):
    # Redis refuses a SIGTERM as long as it writes its first log; here that takes a minute.
    def test_a_server_that_writes_its_first_log_stops_at_once(self):
        redis = peers.Peer("redis", shutil.which("redis-server"))
        server = redis.start("--save", "", "--appendonly", "no", "--rdb-key-save-delay", "1000000")
        for key in range(60):
            server.call("SET", key, "x")
        server.call("CONFIG", "SET", "appendonly", "yes")
        began = time.monotonic()
        server.stop()
        self.assertLess(time.monotonic() - began, 20)
        self.assertFalse(os.path.exists(server.folder))

    def test_what_is_no_server_leaves_no_folder(self):
        with tempfile.TemporaryDirectory() as folder, \
                unittest.mock.patch.object(tempfile, "tempdir", folder):
            with self.assertRaisesRegex(RuntimeError, "ended at once"):
                peers.Peer("other", "/bin/true").start()
            self.assertEqual(os.listdir(folder), [])


class Orchestrator(unittest.TestCase):
    def run_bench(self, *arguments):
        return subprocess.run([sys.executable, "-B", LOAD / "bench.py", *map(str, arguments)],
                              text=True, capture_output=True, check=False, timeout=300)

    def test_rows_are_measured_kept_and_rendered(self):
        with tempfile.TemporaryDirectory() as folder:
            report = pathlib.Path(folder, "figures.md")
            done = self.run_bench(*(row.name for row in command_rows.ROWS), "login-flow", "scripts",
                                  "rss-sessions", "full-sync", "tls-mutual", "collections-p16",
                                  "cluster-reads", "cluster-sockets", "shards-reads", "xadd-p16",
                                  "groups-p16", "groups-backlog", "rss-events", "rss-crawlers",
                                  "large-values", "large-restart", "login-summary", "rss-history",
                                  "--runs", 1, "--scale", 0.001, "--out", report)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("compares with: Redis server", done.stderr)
            stored = json.loads((report.parent / "get-p16.json").read_text("utf-8"))
            self.assertEqual(sorted(stored["measured"]), ["cloakroom", "redis"])
            self.assertEqual(len(stored["measured"]["redis"]["cpu_us"]), 1)
            ElementTree.parse(report.parent / "login-flow.svg")
            self.assertRegex(stored["commit"], "^([0-9a-f]{10}(-dirty)?|unknown)$")
            text = report.read_text("utf-8")
            for expected in ("| **get-p16** |", "| **rss-sessions** |", "redis: Redis server",
                             f"(commit {stored['commit']})", "otherwise: 1 run at scale 0.001",
                             "(OpenSSL 3.", "| stream, RESTORE: CPU, ms |"):
                self.assertIn(expected, text)

    def test_a_baseline_is_compared_in_each_kind_of_row_that_it_supports(self):
        rows = ("session-get", "login-flow", "cluster-forward", "users", "friendships")
        with tempfile.TemporaryDirectory() as folder:
            report, older = pathlib.Path(folder, "figures.md"), pathlib.Path(folder, "older")
            older.write_text(f'#!/bin/sh\nexec "{servers.BUILD}/cloakroom-server" "$@" '
                             "--user default on nopass '~*' +@all -session.check\n", "utf-8")
            older.chmod(0o700)
            done = self.run_bench("cluster-sockets", *rows, "--runs", 1, "--scale", 0.0001,
                                  "--out", report, "--baseline", older)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("measured without the baseline: cluster-sockets\n", done.stderr)
            self.assertEqual(done.stdout.count("| cloakroom / baseline |"), len(rows))
            for row in rows:
                stored = json.loads((report.parent / f"{row}.json").read_text("utf-8"))
                self.assertCountEqual(stored["baseline_ratios"], [
                    metric for metric in stored["measured"]["cloakroom"] if "SQLite" not in metric])
            self.assertIn("**cluster-sockets**", report.read_text("utf-8"))
            for published in (report, report.parent / "login-flow.svg"):
                self.assertNotIn("baseline", published.read_text("utf-8"))

    def test_only_a_baseline_brings_the_packages_of_its_own_checkout(self):
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        server = tree / "build" / "tuned" / "cloakroom-server"
        self.assertEqual(peers.Peer(peers.BASELINE, server).checkout(), peers.ROOT)
        (tree / "client").mkdir()
        (tree / "client" / "pack.sh").touch()
        self.assertEqual(peers.Peer(peers.BASELINE, server).checkout(), tree)
        self.assertEqual(peers.Peer(peers.OURS, server).checkout(), peers.ROOT)

    def test_bench_refuses_to_run_beside_another_run(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(os.close, bench.lock_results(folder))
        done = self.run_bench("get-p16", "--scale", 0.001, "--out", folder / "figures.md")
        self.assertIn("another benchmark is writing", done.stderr)
        self.assertEqual((done.returncode, os.listdir(folder)), (1, []))

    def test_reads_that_miss_are_not_measured(self):
        context = Context([peers.Peer(peers.OURS, servers.BUILD / "cloakroom-server")], 1, 0.001)
        with context.stack:
            server = command_rows.with_strings(context)[peers.OURS]
            server.call("DEL", *sorted(server.call("KEYS", "*"))[-10:])
            with self.assertRaisesRegex(RuntimeError, "GET misses"):
                command_rows.hit_cpu_us(context, server, command_rows.GET, 16)

    def test_only_figures_against_both_new_peers_are_published(self):
        valkey, redis = "Valkey server v=10.0.1", "Redis server v=8.0.2"
        with unittest.mock.patch.object(results, "unfit_tree", lambda _: ""):
            self.assertEqual(bench.unfit_for_report(1, [redis, valkey]), "")
            self.assertIn("Valkey 9.1", bench.unfit_for_report(1, [redis]))
            self.assertIn("Redis 8.0", bench.unfit_for_report(1, ["Redis server v=7.0.15", valkey]))

    def test_the_last_peer_of_a_name_counts(self):
        found = bench.all_peers(None, ["redis=/bin/false", "redis=/bin/true"])
        self.assertEqual([(peer.name, peer.binary) for peer in found[1:]], [("redis", "/bin/true")])

    def test_the_rows_of_tables_have_all_their_figures(self):
        rows = [row for row in bench.ROWS if re.match("ids|users|friend|rss-friend|many", row.name)]
        with tempfile.TemporaryDirectory() as folder:
            report = pathlib.Path(folder, "figures.md")
            done = self.run_bench(*(row.name for row in rows), "--runs", 1, "--scale", 0.0001,
                                  "--out", report)
            self.assertEqual(done.returncode, 0, done.stderr)
            for row in rows:
                stored = json.loads((report.parent / f"{row.name}.json").read_text("utf-8"))
                self.assertLessEqual(row.metrics.keys(),
                                     next(iter(stored["measured"].values())).keys())
            text = report.read_text("utf-8")
        self.assertRegex(text, r"3 shards \| one row, full scan .* \| 1,000 \| 3 \|")
        self.assertRegex(text, r"3 shards \| two rows.* \| 20 \| 1 \|")
        self.assertIn("MULTI-INDEX OR", text)
        self.assertEqual(" postgresql |" in text, postgres.programs() is not None)

    def test_a_site_and_a_restart_are_compared_with_each_server(self):
        with tempfile.TemporaryDirectory() as folder:
            report = pathlib.Path(folder, "figures.md")
            done = self.run_bench("site", "site-production", "restart", "--runs", 1, "--scale",
                                  0.0001, "--out", report)
            self.assertEqual(done.returncode, 0, done.stderr)
            text = report.read_text("utf-8")
        self.assertEqual(text.count("| Cloakroom | Redis | Ratio to Redis |"), 3)
        self.assertIn("| Disk writes", text)  # a tmpfs counts none
        for label in ("CPU, ms", "CPU while", "CPU of HAProxy", "RSS before", "Time to load"):
            self.assertRegex(text, rf"\| {label}[^|]*(\| [*0-9.,]+ ){{3}}\|")

    def test_half_of_the_pages_of_the_production_site_extend_a_live_session(self):
        read_s, away, extensions, logouts = {}, set(), 0, 0
        pages = list(itertools.islice(site_rows.short_visits(site_rows.VISITORS), 200_000))
        for number, visit in enumerate(pages):
            self.assertNotIn(visit.user, away)
            now_s = number / site_rows.PAGES_A_SECOND
            if visit.user not in read_s or now_s - read_s[visit.user] >= site_rows.QUANTUM_S:
                read_s[visit.user] = now_s
                extensions += 1
            if visit.logs_out:
                away.add(visit.user)
                logouts += 1
            if visit.login is not None:
                away.remove(visit.login)
                read_s[visit.login] = now_s
        self.assertEqual((extensions, logouts, away),
                         (len(pages) // 2, len(pages) // site_rows.PAGES_A_LOGIN, set()))

    def test_haproxy_is_not_started_for_servers_of_another_site(self):
        with contextlib.ExitStack() as stack, self.assertRaisesRegex(RuntimeError, "not the site"):
            production_sites.Proxy(stack, None, "    server other 127.0.0.2:1 check\n")

    def test_a_server_with_another_openssl_is_noticed_or_gets_ours(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for path in tls_library.ours():
            shutil.copy(path, folder)
        redis = peers.Peer("redis", shutil.which("redis-server"))
        with unittest.mock.patch.dict(os.environ, LD_LIBRARY_PATH=folder):
            with redis.start() as server, self.assertRaisesRegex(RuntimeError, f"loaded {folder}"):
                tls_library.check("redis", server.process.pid)
            with tls_library.preloaded(), redis.start() as server:
                tls_library.check("redis", server.process.pid)

    def test_real_logins_are_recorded_and_played_with_both_stores(self):
        rows = bench.login_rows
        context = Context(bench.all_peers(None, []), 1, 0.005, quiet=True)
        with unittest.mock.patch.object(rows, "SITES", {"Express": rows.SITES["Express"]}):
            measured, _ = bench.measure(rows.ROWS[0], context)
            text = rows.table(measured)
        self.assertRegex(text, r"\| Express( \| [1-9] in [1-9] / [1-9] in [1-9]){4} \|")
        for page in ("read", "write"):
            trips = f"Express {page} trips"
            self.assertLessEqual(measured["cloakroom"][trips], measured["redis"][trips])

    def test_an_import_is_measured_without_postgresql_too(self):
        context = Context([peers.Peer(peers.OURS, servers.BUILD / "cloakroom-server")], 1, 0.0001)
        with unittest.mock.patch.object(postgres, "programs", lambda: None), \
                contextlib.redirect_stderr(io.StringIO()) as said:
            self.assertEqual(list(user_import.run(context)[0]), [peers.OURS])
        self.assertIn("PostgreSQL is not installed", said.getvalue())

    def test_a_form_of_friendships_that_answers_wrongly_fails(self):
        half = sqlite_forms.Layout((sqlite_forms.TABLE,), (sqlite_forms.BY_A,))
        form = sqlite_forms.SqliteForm(half, ":memory:")
        with contextlib.closing(form.database), self.assertRaisesRegex(RuntimeError, "must be"):
            one_row_or_two.Trial("half", form, 2, [(0, 1, 5)]).list(1)

    # What the page says was measured must be found again later: by a commit that stays.
    def test_only_commits_of_main_are_fit_to_be_named(self):
        with tempfile.TemporaryDirectory() as folder:
            def git(*words):
                subprocess.run(["git", "-c", "user.name=x", "-c", "user.email=x@x", *words],
                               cwd=folder, check=True, capture_output=True)

            self.assertEqual(results.unfit_tree(folder), "", "an unpacked archive")
            git("init", "-q", "-b", "main")
            pages = ("bench/RESULTS.md", "docs/performance.md", "docs/tables.md")
            for name in ("code", *pages):
                path = pathlib.Path(folder, name)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text("1", "utf-8")
            git("add", ".")
            git("commit", "-q", "-m", "one")
            self.assertEqual(results.unfit_tree(folder), "")
            for name in pages:
                pathlib.Path(folder, name).write_text("2", "utf-8")
            self.assertEqual(results.unfit_tree(folder), "", "its own figures do not count")
            pathlib.Path(folder, "code").write_text("2", "utf-8")
            self.assertIn("-dirty", results.unfit_tree(folder))
            git("checkout", "-q", "-b", "aside")
            git("commit", "-q", "-a", "-m", "two")
            self.assertIn("not in the history of main", results.unfit_tree(folder))

    def test_what_it_cannot_run_is_said(self):
        for arguments, words in [(("nonsense",), "no row is called"),
                                 (("--runs", "0"), "at least 1"),
                                 (("--scale", "2"), "up to 1"),
                                 (("--scale", "0.5", "--out", bench.REPORT),
                                  "name another report with --out"),
                                 (("--out", LOAD / "README.md"), "no table of figures"),
                                 (("--peer", "x"), "NAME=BINARY"),
                                 (("--peer", "cloakroom=/bin/true"), "taken"),
                                 (("--peer", "baseline=/bin/true"), "taken"),
                                 (("--baseline", "/nowhere"), "cannot run"),
                                 (("--peer", "other=/nowhere"), "cannot run"),
                                 (("--peer", "other=/tmp"), "cannot run")]:
            done = self.run_bench(*arguments)
            self.assertEqual(done.returncode, 2)
            self.assertIn(words, done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
