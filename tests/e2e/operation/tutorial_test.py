"""Runs the commands of docs/tutorial.md in a network namespace, and compares their standard output
with the page. Shell functions stand in for the build and for the downloads of npm."""

import re
import subprocess
import tempfile
import unittest

import servers
from examples import Received
from isolation import own_spaces

PAGE = (servers.ROOT / "docs" / "tutorial.md").read_text("utf-8")
STEPS = re.findall(r"^```sh\n(.*?)^```\n(?:```text\n(.*?)^```)?", PAGE, re.M | re.S)
CLONE = r"""
BUILD=$1 ROOT=$2
unset REDISCLI_AUTH
export no_proxy=127.0.0.1
PATH=$PATH:/sbin ip link set lo up
ln -s "$ROOT/client" client
./dev() {
  mkdir -p "$1/$2"
  for program in "${@:3}"; do ln -s "$BUILD/$program" "$1/$2"; done
}
npm() {
  mkdir -p node_modules
  for package in "${@:2}"; do
    case $package in
      -*) ;;
      */*) ln -sr "$package" node_modules/cloakroom-session ;;
      *) ln -s "$ROOT/client/node/node_modules/${package/@/-}" "node_modules/${package%@*}" ;;
    esac
  done
}
"""


class Tutorial(unittest.TestCase):
    def test_tutorial_commands_print_the_documented_output_and_clean_up(self) -> None:
        script = "".join(f"{commands}printf '\\0'\n" for commands, _ in STEPS)
        with tempfile.TemporaryDirectory() as clone:
            done = subprocess.run(
                [*own_spaces("--net", "--pid", "--mount-proc", "--kill-child"), "bash", "-ec",
                 f"{CLONE}{script}jobs -rp; ls build", "bash", servers.BUILD.resolve(),
                 servers.ROOT],
                cwd=clone, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120,
                check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        *outputs, left = done.stdout.split("\0")
        for (commands, shown), output in zip(STEPS, outputs, strict=True):
            pattern, _ = Received().pattern(shown.splitlines() or ["..."])
            self.assertRegex(output, rf"\A{pattern}\Z", commands + done.stderr)
        self.assertEqual(left, "release\n")


if __name__ == "__main__":
    unittest.main()
