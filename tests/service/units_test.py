"""The package's units, under the systemd of a container with a private network."""

import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import zlib

import servers
from guide import PAGE
from isolation import SKIPPED, own_spaces
from on_disk import wait_for

CONFIG = "/etc/cloakroom/cloakroom.conf"
AUDIT_LOG = "/var/log/cloakroom/audit.log"
TOOLS = "systemd, dbus, init-system-helpers, iproute2, openssl, haproxy, logrotate"


def system_for(package: pathlib.Path) -> pathlib.Path:
    """Returns an archive of this machine's Debian release, with what the package depends on."""
    needs = subprocess.check_output(["dpkg-deb", "--field", package, "Depends"], text=True)
    names = ",".join(each.split()[0] for each in f"{TOOLS}, {needs}".split(","))
    suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
    archive = servers.ROOT / "build" / "systemd" / f"{suite}-{zlib.crc32(names.encode()):x}.tar"
    if not archive.exists():
        archive.parent.mkdir(parents=True, exist_ok=True)
        partial = archive.with_stem("partial")
        subprocess.run(["mmdebstrap", "--quiet", "--variant=essential", f"--include={names}",
                        suite, partial], stdin=subprocess.DEVNULL, check=True)
        partial.rename(archive)
    return archive


class Units(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        own_spaces("--net", "--pid", "--mount-proc")  # skips where containers cannot run
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        subprocess.run([servers.ROOT / "docker/debian/package.sh", servers.BUILD, folder / "debs"],
                       check=True)
        package = next(folder.glob("debs/cloakroom_*.deb"))
        root = folder / "cloakroom-test"
        root.mkdir()
        subprocess.run(["tar", "-xf", system_for(package), "-C", root], check=True)
        # Unlike that of ./dev package, this build needs its compiler's runtime, which may be newer.
        linked = subprocess.check_output(["ldd", servers.BUILD / "cloakroom-server"], text=True)
        for runtime in re.findall(r"=> (\S+/libstdc\+\+\S+)", linked):
            shutil.copy(runtime, next(root.glob("usr/lib/*/libstdc++.so.6")))
        package.rename(root / "cloakroom.deb")
        # Without systemd on this machine, nothing could create a unit for the container.
        unit = [] if os.path.isdir("/run/systemd/system") else ["--keep-unit"]
        container = cls.enterClassContext(subprocess.Popen(
            ["systemd-nspawn", "--quiet", "--boot", "--private-network", "--register=no", *unit,
             "--link-journal=no", "--console=read-only", f"--machine=cloakroom-{os.getpid()}",
             "--directory", root], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL))
        cls.addClassCleanup(container.terminate)

        def find_systemd() -> str:
            assert container.poll() is None, "the container has ended"
            return subprocess.run(["pgrep", "-xP", str(container.pid), "systemd"], text=True,
                                  stdout=subprocess.PIPE, check=False).stdout.strip()

        cls.init = wait_for(find_systemd)
        cls.until("systemctl is-active multi-user.target")

    @classmethod
    def shell(cls, script: str) -> str:
        done = subprocess.run(["nsenter", "--all", "--target", cls.init, "bash", "-ec", script],
                              env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=240, check=False)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    @classmethod
    def until(cls, condition: str) -> None:
        cls.shell(f"until {condition}; do [ $SECONDS -lt 90 ]; sleep 0.2; done")

    def setUp(self) -> None:
        self.shell("dpkg -i /cloakroom.deb; cloakroom-cli SET kept yes")
        self.addCleanup(self.shell, "dpkg --purge cloakroom")

    def test_systemd_retries_startup_until_the_bind_address_exists(self) -> None:
        self.shell(f"echo bind 127.0.0.1 10.0.0.9 >> {CONFIG}; ! systemctl restart cloakroom")
        self.until("journalctl -u cloakroom | grep -F 10.0.0.9")
        # By default, systemd gives up after five starts.
        self.until("[ $(systemctl show -P NRestarts cloakroom) -gt 5 ]")
        self.shell("ip address add 10.0.0.9 dev lo")
        self.until("systemctl is-active cloakroom")
        self.assertEqual(self.shell("cloakroom-cli GET kept"), "yes\n")

    def test_failed_startup_reports_its_reason_in_the_systemd_journal(self) -> None:
        for lines, reason in (
                ("maxmemory plenty", "maxmemory"),
                ("audit-log /usr/audit.log", "/usr/audit.log"),
                ("admin-port 6379", "already in use"),
                ("tls-port 6380\ntls-auth-clients no\ntls-cert-file /lost\ntls-key-file /lost",
                 "/lost")):
            with self.subTest(reason):
                self.shell(f"printf 'dir /var/lib/cloakroom\nlogfile log\n{lines}\n' > {CONFIG}\n"
                           "! systemctl restart cloakroom")
                self.until(f"journalctl -u cloakroom | grep -F '{reason}'")

    def test_systemd_restarts_a_killed_server_with_its_data(self) -> None:
        self.shell("kill -9 $(systemctl show -P MainPID cloakroom)")
        self.until("[ $(systemctl show -P NRestarts cloakroom) = 1 ] && cloakroom-cli PING")
        self.assertEqual(self.shell("cloakroom-cli GET kept"), "yes\n")

    def test_new_installation_writes_and_rotates_the_audit_log(self) -> None:
        for user in "ana", "ben":
            self.shell(f"logrotate --force /etc/logrotate.d/cloakroom\n"
                       f"cloakroom-cli SESSION.CREATE shop {user}")
            self.until(f"grep {user} {AUDIT_LOG}")
        self.shell(f"grep ana {AUDIT_LOG}.1; sed -i /^audit-log/d {CONFIG}\n"
                   "dpkg --remove cloakroom; dpkg -i /cloakroom.deb")
        self.assertEqual(self.shell("cloakroom-cli CONFIG GET audit-log").split(), ["audit-log"])

    # Up to 0.7.0, cloakroom.conf was a conffile without audit-log. A question would fail, because
    # dpkg has no input.
    def test_upgrade_asks_nothing_and_leaves_the_configuration_as_it_is(self) -> None:
        self.shell(f"""
            dpkg-deb --raw-extract /cloakroom.deb /earlier
            grep -v ^audit-log /usr/share/cloakroom/cloakroom.conf > /earlier{CONFIG}
            echo {CONFIG} >> /earlier/DEBIAN/conffiles
            sed -i 's/^Version: .*/Version: 0.1/' /earlier/DEBIAN/control
            dpkg-deb -Znone --build /earlier /earlier.deb""")
        for edit in ":", f"echo maxclients 500 >> {CONFIG}":
            self.shell(f"""
                dpkg --purge cloakroom; dpkg -i /earlier.deb; {edit}; cp {CONFIG} /before
                dpkg -i /cloakroom.deb; cmp {CONFIG} /before""")
            self.assertEqual(self.shell("ls /etc/cloakroom; cloakroom-cli CONFIG GET audit-log")
                             .split(), ["cloakroom.conf", "audit-log"])
        self.shell(f"dpkg --purge cloakroom; dpkg -i /cloakroom.deb; grep ^audit-log {CONFIG}")

    # The container is the admin machine and the only node, so HAProxy finds 10.0.0.1 down.
    def test_production_guide_sets_up_scheduled_backups_through_haproxy(self) -> None:
        steps = "".join(re.findall(r"^```sh\n(.*?)^```", PAGE.split("## Doctor")[0], re.M | re.S))
        steps = re.sub(r"(?m)^(NODES|ADDRESS)=.*", r"\1=10.0.0.2", steps)
        steps = steps.replace("-h 10.0.0.1", "-h 10.0.0.2").replace("apply", "apply --replicas 0")
        self.addCleanup(self.shell, "systemctl stop haproxy")
        self.shell(f"""
            ip address add 10.0.0.2 dev lo
            apt() {{ :; }}
            scp() {{ cp -p node/* /etc/cloakroom; }}
            {steps}
            systemctl is-active cloakroom-backup.timer
            cloakroom-cli backup verify /var/backups/cloakroom""")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("systemd-nspawn needs root")
        sys.exit(SKIPPED)
    unittest.main()
