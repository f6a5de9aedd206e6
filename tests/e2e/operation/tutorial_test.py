"""Runs the commands of docs/tutorial.md in a network namespace, and compares their standard output
with the page. Shell functions stand in for the build and for the downloads of npm. Also runs the
README's application, with the tutorial's set-up."""

import json
import re
import subprocess
import tempfile
import unittest

import servers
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
# An application of connect-redis, around the lines that the README shows.
README_SITE = """
const express = require('express');
const session = require('express-session');
const client = require('./client');
const app = express();
const secret = 'readme';
const requireUser = (req, res, next) => (req.session.userId ? next() : res.sendStatus(401));
%s
app.post('/login', (req, res) => req.session.regenerate(() => {
  req.session.userId = 'ana';
  res.end();
}));
app.listen(3000, '127.0.0.1');
"""
README_VISITS = (
    "curl -s --retry 5 --retry-connrefused -c laptop -A Laptop -X POST 127.0.0.1:3000/login\n"
    "curl -s -c phone -A Phone -X POST 127.0.0.1:3000/login\n"
    "curl -s -b laptop 127.0.0.1:3000/devices\n",
    "curl -s -b laptop -X POST 127.0.0.1:3000/log-out-everywhere\n"
    "curl -s -b phone 127.0.0.1:3000/devices\n")
# What differs from run to run, with what stands for it in the comparison.
VARIES = (
    (r" +", " "),  # a column is as wide as its values
    (r"\b[0-9a-f]{16}\b", "ID"),
    (r"version \d+", "version N"),
    (r"(?<=ID )(\w+ 0 \w+ \w+) (-|\d+ m?s|never heard) (-|\d+)$", r"\1 SILENCE RECORD"),
    (r"^0 \d+ ", "0 EPOCH "),
    (r":700[23]\b", ":SURVIVOR"),  # either may win the election
    (r"unreachable for \d+ s", "unreachable for N s"),
    (r"^[\w-]{16} (?=Laptop|Phone)", "HANDLE "),
    (r"[\d-]{10} [\d:]{8} \S+ (just now|\d+ \w+ ago)", "BEGAN USED"),
    # A starved machine may add warnings about the other nodes.
    (r"^warning: (?!Node 127.0.0.1:7001 ).*\n", ""),
)


def constant_part(output: str) -> str:
    """The output without what varies, and with nodes and devices in a fixed order."""
    for pattern, replacement in VARIES:
        output = re.sub(pattern, replacement, output, flags=re.M)
    return re.sub(r"(?m)(^(127\.0\.0\.1:|HANDLE ).*\n)+",
                  lambda rows: "".join(sorted(rows[0].splitlines(True))), output).rstrip()


class Tutorial(unittest.TestCase):
    def run_in_clone(self, *blocks: str) -> list[str]:
        """Runs the blocks in one shell, and returns the standard output of each."""
        script = "".join(f"{commands}printf '\\0'\n" for commands in blocks)
        with tempfile.TemporaryDirectory() as clone:
            done = subprocess.run(
                [*own_spaces("--net", "--pid", "--mount-proc", "--kill-child"), "bash", "-ec",
                 CLONE + script, "bash", servers.BUILD.resolve(), servers.ROOT],
                cwd=clone, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120,
                check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout.split("\0")[:-1]

    def test_tutorial_commands_print_the_documented_output_and_clean_up(self) -> None:
        *outputs, left = self.run_in_clone(*(commands for commands, _ in STEPS),
                                           "jobs -rp; ls build\n")
        for (commands, shown), output in zip(STEPS, outputs, strict=True):
            if shown:
                self.assertEqual(constant_part(output), constant_part(shown), commands + output)
        self.assertEqual(left, "release\n")

    def test_readme_application_lists_two_devices_and_logs_both_out(self) -> None:
        readme = (servers.ROOT / "README.md").read_text("utf-8")
        example, = re.findall(r"^```js\n(.*?)^```", readme, re.M | re.S)
        start, install, application = (commands for commands, _ in STEPS[:3])
        site = re.sub(r"(?s)(?<=cat > app.js <<'END'\n).*",
                      lambda _: f"{README_SITE % example}END\nnode app.js &\n", application)
        *_, devices, afterwards = self.run_in_clone(start, install, site, *README_VISITS)
        self.assertCountEqual([each["agent"] for each in json.loads(devices)], ["Laptop", "Phone"])
        self.assertEqual(afterwards, "Unauthorized")

    def test_comparison_notices_a_wrong_role_state_warning_or_session(self) -> None:
        shown = "".join(output for _, output in STEPS)
        for right, wrong in (("primary  0", "replica  0"), ("yes    no ", "yes    yes"),
                             ("warning: Node 127.0.0.1:7001", "warning: Node 127.0.0.1:7002"),
                             ("16384", "8192"), ("in 14 days", "in 30 min"), ("ana", "bob")):
            with self.subTest(right):
                self.assertNotEqual(constant_part(shown.replace(right, wrong)),
                                    constant_part(shown))


if __name__ == "__main__":
    unittest.main()
