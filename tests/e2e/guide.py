"""Runs the commands of docs/production.md, recipes.md and incidents.md in network namespaces of
their own. Each machine is a directory, and shell functions stand in for apt, scp, chown and
systemd."""

import os
import re
import subprocess
import tempfile

import servers
from isolation import own_spaces


def blocks_of(page: str) -> dict[str, list[str]]:
    """The shell blocks of each section, with their paths below the machine's directory."""
    page = re.sub("/(etc|var)/", r"$ROOT\g<0>", page)
    page = page.replace("/usr/share/doc/cloakroom/docker/", "$PACKAGE/../")
    return {section.split("\n")[0]: re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S)
            for section in page.split("\n## ")}


PAGE = (servers.ROOT / "docs" / "production.md").read_text("utf-8")
STEPS = blocks_of(PAGE)
RECIPES = blocks_of((servers.ROOT / "docs" / "recipes.md").read_text("utf-8"))
INCIDENTS = blocks_of((servers.ROOT / "docs" / "incidents.md").read_text("utf-8"))
ON_A_NODE = STEPS["Cluster"][1].partition("\n")[2]
MACHINES = r"""
ip link set lo up
for machine in admin 10.0.0.{1,2,3,4}; do
  [ $machine = admin ] || ip address add $machine dev lo
  mkdir -p $machine/{etc/{cloakroom,default,haproxy},var/{lib,log,backups}/cloakroom}
  sed "s, /var/, $TOP/$machine/var/," "$PACKAGE/cloakroom.conf" \
    > $machine/etc/cloakroom/cloakroom.conf
done
ROOT=$TOP/admin
apt() { :; }
chown() { :; }
scp() {
  local to=${!#}
  [[ $1 != *:* ]] || { cp $TOP/${1/:$ROOT/} "$to"; return; }
  cp "${@:1:$#-1}" "$TOP/${to%%:*}/etc/cloakroom"
  sed -i "s,$ROOT,$TOP/${to%%:*}," "$TOP/${to%%:*}"/etc/cloakroom/*.conf
}
cloakroom-cli() {  # a path in CONFIG SET is one of the node
  [[ $* =~ -h\ ([0-9.]+)\ CONFIG ]] && set -- "${@/#$ROOT/$TOP/${BASH_REMATCH[1]}}"
  command cloakroom-cli "$@"
}
run_unit() {
  eval "$(sed -nE "s,/usr/bin/,,; s,/(etc|var)/,$ROOT&,g; s/^Environment=/export /p
                   s/^EnvironmentFile=-/set -a; . /p; s/^ExecStart=//p" "$PACKAGE/$1")"
}
systemctl() (
  unset REDISCLI_AUTH
  case $1:$2 in
    enable:*) test -f "$PACKAGE/$3" ;;
    start:*) run_unit $2 ;;
    restart:haproxy)  # a check must not time out on a busy machine
      sed 's/inter 1s/inter 60s/' $ROOT/etc/haproxy/haproxy.cfg > $ROOT/patient.cfg
      haproxy -D -f $ROOT/patient.cfg -p $ROOT/pid -st $(cat $ROOT/pid 2>&-) ;;
    restart:*) run_unit $2.service & ;;
  esac
)
"""
# A person is slower than the cluster, which still hands out votes when `cluster apply` returns.
SETTLE = "while cloakroom-cli $CONNECT cluster status | grep ^warning; do sleep 0.1; done\n"
# A busy machine pauses nodes, which must cause no failover between two steps.
PATIENCE = "cloakroom-cli $CONNECT cluster set --failover-timeout 60000\n"


def follow(steps: list[str], then: str = "") -> subprocess.CompletedProcess[str]:
    script = MACHINES
    for block in (block for step in steps for block in STEPS[step]):
        if block.startswith("ADDRESS="):
            block = f"for ADDRESS in $NODES; do (ROOT=$TOP/$ADDRESS\n{ON_A_NODE}) done\n"
        if "One address" not in steps:
            block = block.replace("$PROXY", "$CONNECT")
        script += block + (PATIENCE + SETTLE if "cluster apply" in block else "")
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run(
            [*own_spaces("--net", "--pid", "--mount-proc", "--kill-child"), "bash", "-ec",
             script + then],
            cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env={"PATH": f"{servers.BUILD}:{os.environ['PATH']}:/sbin", "TOP": folder,
                 "PACKAGE": str(servers.ROOT / "docker" / "debian")},
            text=True, timeout=400, check=False)
