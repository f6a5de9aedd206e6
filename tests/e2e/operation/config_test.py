#!/usr/bin/env python3
"""Configuration files of a Redis in the real server: what redis-server has written, renamed
commands, and CONFIG REWRITE on files that cannot be replaced."""

import grp
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import unittest
from collections.abc import Sequence

import clusters
import isolation
import servers
from on_disk import wait_for
from resp import Connection

SERVER = str(servers.BUILD / "cloakroom-server")
UNKNOWN = b"-ERR unknown command"


def renaming(*names: str) -> list[str]:
    """Arguments that put "my-" before each of these commands."""
    return [word for name in names for word in ("--rename-command", name, "my-" + name)]


class FileCase(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "redis.conf"

    def start(self, *arguments: str, program: str = SERVER,
              under: Sequence[str] = ()) -> servers.Server:
        port = servers.free_port()
        command = [*under, program, str(self.file), "--port", str(port), "--bind", "127.0.0.1",
                   *arguments]
        return self.enterContext(servers.Server(command, port, str(self.folder), False))

    def connect(self, server: servers.Server) -> Connection:
        client = server.connect()
        self.addCleanup(client.close)
        return client


class Files(FileCase):
    def test_config_rewrite_output_is_interchangeable_with_redis(self) -> None:
        self.file.write_text('io-threads 2\nrename-command FLUSHALL ""\nsave ""\nappendonly no\n')
        for program, old, new in (("redis-server", None, "a"), (SERVER, "a", "b"),
                                  ("redis-server", "b", "c")):
            server = self.start(program=program)
            client = self.connect(server)
            if old:
                self.assertIn(b"NOAUTH", client.raw("GET", "k"))
                client.call("AUTH", old)
            self.assertIn(UNKNOWN, client.raw("FLUSHALL"))
            client.call("CONFIG", "SET", "requirepass", new)
            client.call("CONFIG", "REWRITE")
            server.stop()
            if program == SERVER:
                self.assertIn("redis.conf, line 1: io-threads '2' has no effect", server.log())

    def test_latency_percentiles_option_is_parsed_as_in_redis(self) -> None:
        def answers(program: str, *arguments: str) -> list[object]:
            self.file.write_text(f"{option} 50.0 099.90\n")
            client = self.connect(server := self.start(*arguments, program=program))
            found: list[object] = [client.call("PING")]
            for value in ("1e1 .5 +7 0x10 100.0", "99.9999999 33.3333333 -0", "", "101", "-1",
                          "inf", "nan", "p50", "50  99", "50,99", "0"):
                stats = client.call("INFO", "latencystats")
                found += [re.sub(rb"=[\d.]+", b"", re.findall(rb"usec_ping:.*", stats)[0]),
                          client.call("CONFIG", "GET", option), client.call("CONFIG", "REWRITE"),
                          re.findall(f"{option}.*", self.file.read_text()),
                          client.raw("CONFIG", "SET", option, value)]
            server.stop()
            return found

        servers.need_model()
        option = "latency-tracking-info-percentiles"
        for arguments in ([], [f"--{option}", "25.50", "75.0"], [f"--{option}", "25.50 75.0"]):
            self.assertEqual(answers(SERVER, *arguments), answers("redis-server", *arguments))

    def test_config_error_names_the_included_file_or_the_command_line(self) -> None:
        self.file.write_text("\n\nsentinel monitor a 10.0.0.1 6379 2\n")
        for arguments, said in ((["--include", str(self.file)], f"line 3 of {self.file}"),
                                (["--prot", "1"], "Reading the command line")):
            ended = subprocess.run([SERVER, "--port", "0", *arguments], capture_output=True,
                                   text=True, timeout=60, cwd=self.folder, check=False)
            self.assertEqual(ended.returncode, 1)
            self.assertIn(said, ended.stderr)

    def test_unixsocketgroup_sets_the_group_of_the_socket(self) -> None:
        allowed = [group for group in grp.getgrall()
                   if os.geteuid() == 0 or group.gr_gid in (os.getegid(), *os.getgroups())]
        group = next((each for each in allowed if each.gr_gid != os.getegid()), None)
        if group is None:
            self.skipTest("this user has only one group")
        self.file.write_text(f"unixsocket s\nunixsocketgroup {group.gr_name}\n")
        self.connect(self.start()).call("PING")
        self.assertEqual((self.folder / "s").stat().st_gid, group.gr_gid)


class MissingValues(FileCase):
    """An empty shell variable makes an option take the next option as its value."""

    def failure(self, line: str) -> str:
        self.file.write_text("bind 127.0.0.1\n")  # a file comes first, as in the container image
        ended = subprocess.run(
            [SERVER, str(self.file), "--port", str(servers.free_port()), *shlex.split(line)],
            capture_output=True, text=True, timeout=60, cwd=self.folder, check=False)
        self.assertEqual(ended.returncode, 1, line)
        self.assertNotIn("hunter2", ended.stdout + ended.stderr, line)
        return ended.stdout + ended.stderr

    def test_failed_start_names_both_options_and_no_secret(self) -> None:
        for line in ("--requirepass --maxmemory 128mb", "--requirepass --masterauth hunter2",
                     "--masterauth --save 60 1", "--requirepass --check-log", "--copy-out --save",
                     "--user --maxmemory 1gb", "--rename-command --maxmemory 1gb",
                     "--requirepass --restore f", "--maxmemory --save", "--dir --save",
                     "--dir --requirepass hunter2", "--dir '--requirepass hunter2'",
                     "--dir --requirepas hunter2", "--dir --requirepass --hunter2",
                     "--dir --restore f --requirepass hunter2", "--hz --user ana on >hunter2",
                     "--include --save", "--restore --requirepass hunter2", "--restore --save",
                     "--import-rdb --maxmemroy 1gb", "--recover-from --maxmemory 1gb",
                     "--loadmodule --requirepass hunter2",
                     "--unixsocket --daemonize no", "--aclfile --replicaof no one"):
            option, following = " ".join(shlex.split(line)).split()[:2]
            self.assertIn(f"{option} needs a value, but is followed by the option {following}.",
                          self.failure(line))

    def test_password_that_begins_with_dashes_is_valid_and_never_shown(self) -> None:
        self.assertIn("an argument that begins with --", self.failure("--requirepass --hunter2 x"))
        for password in "--hunter2", "--maxmemory", "--dir=hunter2":
            said = self.failure(f"--requirepass {password} --hz many")
            self.assertIn("hz", said)
            self.assertNotIn("needs a value", said)
            client = self.connect(self.start("--requirepass", password, "--appendonly", "no",
                                             "--dir", tempfile.mkdtemp(dir=self.folder)))
            self.assertEqual(client.call("AUTH", password), b"OK")

    def test_failed_tool_names_both_options(self) -> None:
        self.file.write_text("requirepass --hunter2\n")
        tool = [str(servers.BUILD / "cloakroom-cli"), "-p", str(self.start().port)]
        for line, said in (("-a -n 1 PING", "--pass needs a value"),
                           ("-n --raw PING", "option --raw"), ("-a --hunter2 PING", "PONG"),
                           ("cluster set --role --multi split", "option --multi"),
                           ("sessions revoke shop ana --reason --dry-run", "option --dry-run"),
                           ("-n --pass=hunter2 PING", "option --pass"),
                           ("-n -ahunter2 PING", "option -a"),
                           ("--tls --cacert -ahunter2 PING", "option -a"),
                           ("--tls --cacert --url=redis://:hunter2@localhost PING", "option --url"),
                           ("--user -a -xhunter2 PING", "option -a"),
                           ("copy-in --sample redis://:hunter2@localhost", "variable empty"),
                           ("doctor --user -a hunter2", "before the command"),
                           ("-a --hunter2 GET", "wrong number")):
            ended = subprocess.run([*tool, *line.split()], capture_output=True, text=True,
                                   timeout=60, check=False)
            self.assertIn(said, ended.stdout + ended.stderr)
            self.assertNotIn("hunter2", ended.stdout + ended.stderr)


class Mounts(FileCase):
    TEXT = "# ours\ntimeout      1\n"

    def rewrite(self, mounts: str, *setting: str) -> tuple[bytes, str]:
        """Runs the server behind these shell commands, which see the file as $F and its folder as
        $D. Returns the reply to CONFIG REWRITE, and what the server then finds in the file."""
        etc = self.folder / "etc"
        etc.mkdir()
        self.file = etc / "redis.conf"
        self.file.write_text(self.TEXT)
        script = f'D={shlex.quote(str(etc))}; F=$D/redis.conf; {mounts} && exec "$@"'
        unshare = [word for word in isolation.own_spaces("--mount") if word != "--fork"]
        server = self.start(under=[*unshare, "sh", "-c", script, "sh"])
        client = self.connect(server)
        client.call("CONFIG", "SET", *setting)
        reply = client.raw("CONFIG", "REWRITE")
        self.assertEqual(os.listdir(etc), ["redis.conf"])
        return reply, pathlib.Path(f"/proc/{server.process.pid}/root{self.file}").read_text()

    def test_config_rewrite_works_on_a_bind_mounted_file(self) -> None:
        reply, text = self.rewrite('mount --bind "$F" "$F"', "timeout", "7")
        self.assertEqual(reply, b"+OK\r\n")
        self.assertTrue(text.startswith("# ours\ntimeout 7\n"), text)

    def test_config_rewrite_works_in_a_read_only_directory(self) -> None:
        reply, text = self.rewrite('mount --bind "$F" "$F" && mount --rbind "$D" "$D" && '
                                   'mount -o remount,bind,ro "$D"', "timeout", "7")
        self.assertEqual(reply, b"+OK\r\n")
        self.assertIn("timeout 7\n", text)

    def test_config_rewrite_fails_on_a_read_only_mount(self) -> None:
        reply, text = self.rewrite('mount --bind -o ro "$F" "$F"', "timeout", "7")
        self.assertIn(b"Read-only", reply)
        self.assertEqual(text, self.TEXT)

    def test_config_rewrite_on_a_full_disk_leaves_the_file_unchanged(self) -> None:
        reply, text = self.rewrite('mkdir small && mount -t tmpfs -o size=4k none small && '
                                   'cp "$F" small/f && mount --bind small/f "$F"',
                                   "masterauth", "x" * 100_000)
        self.assertIn(b"No space", reply)
        self.assertEqual(text, self.TEXT)


class Renamed(FileCase):
    def test_rename_command_applies_to_clients_scripts_and_transactions(self) -> None:
        self.file.write_text('rename-command FLUSHALL ""\n')
        client = self.connect(self.start(*renaming("SET", "EXEC", "CONFIG", "SESSION.GET"),
                                         "--slowlog-log-slower-than", "0"))
        for words in (["FLUSHALL"], ["SET", "k", "1"], ["CONFIG", "SET", "requirepass", "hunter2"]):
            reply = client.raw(*words)
            self.assertIn(UNKNOWN, reply)
            self.assertNotIn(b"hunter2", reply)
        client.call("MULTI")
        client.call("MY-set", "k", "1")
        self.assertEqual(len(client.call("my-EXEC")), 1)
        client.call("EVAL", "redis.call('my-SET', 'k', '2')", "0")
        self.assertIn(b"Unknown", client.raw("EVAL", "redis.call('FLUSHALL')", "0"))
        self.assertEqual(client.call("GET", "k"), b"2")
        self.assertEqual(client.call("my-CONFIG", "GET", "timeout"), [b"timeout", b"0"])
        self.assertEqual(client.call("COMMAND", "INFO", "flushall", "set"), [None, None])
        self.assertEqual(client.call("COMMAND", "INFO", "my-set")[0][0], b"set")
        self.assertEqual(client.call("COMMAND", "INFO", "my-config|get")[0][0], b"config|get")
        self.assertNotIn(b"flushall", client.call("COMMAND", "LIST"))
        self.assertNotIn(b"my-", client.raw("COMMAND") + client.raw("INFO", "everything"))
        client.raw("my-SESSION.GET", "hunter2")
        self.assertNotIn(b"hunter2", client.raw("SLOWLOG", "GET"))


class RenamedInCluster(clusters.ClusterCase):
    def test_forwarding_works_between_nodes_with_different_renamed_commands(self) -> None:
        nodes = [clusters.Node() for _ in range(2)]
        for node in nodes:
            self.addCleanup(self.end, node)
        primary, other = nodes
        same = [*renaming("SET", "MULTI", "EXEC", "HELLO", "CLIENT", "AUTH"), "--masterauth", "a"]
        primary.start(*same, *renaming("SELECT", "FLUSHALL"))
        primary.call("CLUSTER", "CREATE")
        other.start("--cluster-join", f"{primary.host}:{primary.link_port}", *same)
        wait_for(lambda: clusters.is_whole(primary, 2))
        client = other.connect()
        self.addCleanup(client.close)
        client.call("my-SET", "k", "0")
        client.call("SELECT", "1")
        client.call("my-MULTI")
        client.call("my-SET", "k", "1")
        self.assertEqual(len(client.call("my-EXEC")), 1)
        self.assertIn(UNKNOWN, client.raw("SET", "k", "2"))
        self.assertIn(UNKNOWN, client.raw("FLUSHALL"), "the primary has renamed it")
        for words in (["my-MULTI"], ["SELECT", "0"], ["my-SET", "k", "3"]):
            client.call(*words)
        self.assertIn(b"EXECABORT", client.raw("my-EXEC"))
        self.assertEqual((client.call("GET", "k"), primary.call("GET", "k")), (b"1", b"0"))


if __name__ == "__main__":
    unittest.main()
