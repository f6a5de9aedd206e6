"""usage: oldest_glibc.py PROGRAM...: prints the glibc version of the oldest distributions that run
the programs. Fails if they need a library that a distribution may lack."""

import platform
import re
import subprocess
import sys

SYSTEM_LIBRARY = re.compile(r"lib[cm]\.so\.6|lib(ssl|crypto)\.so\.3|ld-.*")
# The newest symbol versions of RHEL 9.0. Ubuntu 22.04 has them too.
BASELINE = {"GLIBC": "2.34", "OPENSSL": "3.0.0"}


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def is_in_baseline(symbol_version: str) -> bool:
    library, _, version = symbol_version.rpartition("_")
    return library in BASELINE and numbers(version) <= numbers(BASELINE[library])


def oldest_glibc(headers: str) -> str:
    """`headers` is the output of `objdump -p`."""
    if others := {name for name in re.findall(r"NEEDED +(\S+)", headers)
                  if not SYSTEM_LIBRARY.fullmatch(name)}:
        sys.exit(f"The programs are not portable: they need {', '.join(sorted(others))}")
    newer = {each for each in re.findall(r"(?m)^ +0x\w+ 0x\w+ \d+ (\S+)$", headers)
             if not is_in_baseline(each)}
    if not newer:
        return BASELINE["GLIBC"]
    print(f"The programs need {', '.join(sorted(newer))}, so the packages are for distributions "
          "at least as new as this one.", file=sys.stderr)
    return platform.libc_ver()[1]


if __name__ == "__main__":
    print(oldest_glibc(subprocess.check_output(["objdump", "-p", *sys.argv[1:]], text=True)))
