"""usage: run.py APPLICATION [OPTION ...]: runs the tests of the application of that folder.
The options are those of unittest. `Walks` runs only if it is named."""

import concurrent.futures
import os
import pathlib
import subprocess
import sys
import unittest
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

import apps  # noqa: E402
import cases  # noqa: E402
import differential  # noqa: E402
import drop_in  # noqa: E402
import faults  # noqa: E402
import matrix  # noqa: E402
import places  # noqa: E402
import released  # noqa: E402
import servers  # noqa: E402
import sockets  # noqa: E402
from contract import (  # noqa: E402
    bearer, browsers, copies, databases, declarations, device_lists, earlier_logins, full_disk,
    history, impersonation, lifetimes, logins, no_secret, pairs, passive, phones, refusals,
    server_version, unknown_logins, updates)
from recorded import logins as recorded, recording  # noqa: E402
from walks import planted, suite  # noqa: E402

PAGE = servers.ROOT / "docs" / "clients.md"
IS_OTHER_PLATFORM = bool(os.environ.keys() & {"CLOAKROOM_PYTHON", "CLOAKROOM_SYSTEM"})


def documented(library: str, number: int) -> str:
    """The cell of the table in which the page compares the libraries."""
    rows = [[cell.strip() for cell in line.split("|")[1:-1]]
            for line in PAGE.read_text("utf-8").splitlines() if line.startswith("|")]
    head = next(at for at, row in enumerate(rows) if row[0] == "Case")
    row = dict(zip(rows[head], rows[head + 1 + number], strict=True))
    assert row["Case"].startswith(f"{number}. "), row
    return row[library]


def measured(case: Callable[[cases.Cases], None]) -> Callable[[cases.Cases], None]:
    """A test that passes if the case ends for the plain-key library as the page says."""
    def test(self: cases.Cases) -> None:
        outcome, why = "yes", ""
        try:
            case(self)
        except apps.NotOffered:
            outcome = "–"
        except AssertionError as error:
            outcome, why = "no", str(error).splitlines()[0]
        library, number = self.app.about["plain"], int(case.__name__.split("_")[1])
        print(f"{library}, case {number}: {outcome} {why}".rstrip(), flush=True)
        self.assertEqual(outcome, documented(library, number), f"{PAGE} says otherwise")
    return test


def suites(folder: pathlib.Path) -> dict[str, type]:
    about = apps.description(folder)
    ours = {"folder": folder, "mode": "cloakroom", "client": "", "place_type": places.Place}
    if not about.get("takeover", True):
        ours[cases.Cases.test_12_sessions_migrate_from_plain_redis_keys.__name__] = None
    kinds = {f"Single_{client}": ours | members
             for client, members in matrix.by_client(cases.Cases, about["clients"]).items()}
    kinds["Shards"] = ours | {"place_type": places.Shards}
    kinds["ReplicaReads"] = ours | {"place_type": places.ReadingShards}
    # The page compares the versions that Debian has, and another platform's may behave otherwise.
    if "plain" in about and not IS_OTHER_PLATFORM:
        kinds["Plain"] = ours | {"mode": "plain"} | {
            name: measured(case) if name[5].isdigit() else None
            for name, case in vars(cases.Cases).items() if name[:4] == "test"}
    is_managed = about.get("managed", True)
    found = {name: (cases.Cases, members) for name, members in kinds.items() if is_managed}

    def add_for_each(base: type, clients: list[str]) -> None:
        for client, members in matrix.by_client(base, clients).items():
            found[f"{base.__name__}_{client}"] = base, ours | members

    stores = {"": {"kind": "managed"}} if is_managed else {}
    if "drop-in" in about:
        stores["DropIn"] = {"kind": "drop-in", "client": about["drop-in"]["faults"][0]}
    for prefix, store in stores.items():
        for base in (pairs.Pairs, logins.Logins, browsers.Browsers, updates.Updates, phones.Phones,
                     impersonation.Impersonation, passive.Passive, history.History,
                     lifetimes.Lifetimes, full_disk.FullDisk):
            found[prefix + base.__name__] = base, ours | store
        if "package" in about:
            found[prefix + "Databases"] = databases.Databases, ours | store
            found[prefix + "DeviceLists"] = device_lists.DeviceLists, ours | store
            found[prefix + "ServerVersion"] = server_version.ServerVersion, ours | store
            found[prefix + "Refusals"] = refusals.Refusals, ours | store
            found[prefix + "UnknownLogins"] = unknown_logins.UnknownLogins, ours | store
        if about.get("package") in ("client/go", "client/java"):
            found[prefix + "NamedLogins"] = unknown_logins.NamedLogins, ours | store
        if about.get("takeover", True) and "package" in about:
            found[prefix + "MigratedLogins"] = earlier_logins.MigratedLogins, ours | store
        if prefix and folder.name != "spring":  # Spring's store always knows the user
            found["DropInAdoptedLogins"] = earlier_logins.AdoptedLogins, ours | store
    if is_managed:
        found["Copies"] = copies.Copies, ours | {"kind": "managed"}
    if "drop-in" in about:
        found["DropInCopies"] = copies.DropInCopies, ours | stores["DropIn"]
    if about.get("bearer"):
        found["BearerCopies"] = copies.BearerCopies, ours | {"kind": "managed"}
    if folder.name in no_secret.APPLICATIONS:
        found["NoSecret"] = no_secret.NoSecret, ours | {"kind": "managed"}
    if about.get("bearer"):
        for base in (bearer.Bearer, *[bearer.BearerBrowsers, bearer.BearerPairs] * matrix.IS_FULL):
            found[base.__name__] = base, ours | {"kind": "managed"}
    if "walks" in about:
        # The release's jar is slow to build.
        left_out = [suite.Walks.test_walks_with_a_worker_of_the_last_release.__name__] * (
            "hosted" in about and not matrix.IS_FULL)
        if folder.name != planted.STORE:
            left_out.append(suite.Walks.test_planted_faults_are_found.__name__)
        found["Walks"] = suite.Walks, ours | dict.fromkeys(left_out)
        found["FullDiskSite"] = full_disk.FullDiskSite, ours | {"kind": "managed"}
    if folder.name == "recipe":
        found["Declarations"] = declarations.Declarations, {}
    if is_managed and (folder / "api.py").exists():
        found["Differential"] = differential.Differential, ours
    # What a framework itself has put into a session need not be valid in its other versions.
    if not IS_OTHER_PLATFORM and os.environ.get("CLOAKROOM_BOOT", "4") == "4":
        for site in recording.recorded_sites(folder):
            base = recorded.RememberCookies if site.variant == "accounts" else recorded.Sessions
            found[f"Recorded_{site.variant.replace('-', '_')}"] = base, {"site": site}
    if folder.name in released.APPLICATIONS:
        found["Released"] = released.Released, ours
    if is_managed and "package" in about:
        add_for_each(faults.Faults, about.get("worker", {}).get("clients", about["clients"]))
    if "sockets" in about:
        add_for_each(sockets.Sockets, about["sockets"].get("clients", about["clients"]))
        found["SocketsInShards"] = sockets.SocketsInShards, ours | {"place_type": places.Shards}
    if "drop-in" in about:
        its = ours | {name: case for name, case in vars(cases.Cases).items()
                      if name[5:7] in about["drop-in"].get("cases", [])}
        if not is_managed:
            its[drop_in.DropInCases.test_drop_in_and_managed_stores_share_sessions.__name__] = None
        found["DropInSingle"] = drop_in.DropInCases, its
        found["DropInShards"] = drop_in.DropInCases, its | {"place_type": places.Shards}
        add_for_each(drop_in.DropInDifferential, about["drop-in"]["differential"])
        add_for_each(drop_in.DropInFaults, about["drop-in"]["faults"])
    return {name: type(name, (base,), members) for name, (base, members) in found.items()}


def all_pass(application: str, names: list[str]) -> bool:
    """The fault tests mostly wait for timeouts, so other processes run them beside the rest.
    A hosted application is too slow to start for that."""
    is_hosted = apps.description(apps.HERE / application).get("hosted")
    aside = [name for name in names if "Faults" in name and not is_hosted]

    def run(name: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, "-B", __file__, application, name], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        others = pool.map(run, aside)
        passed = unittest.main(defaultTest=[name for name in names if name not in aside],
                               verbosity=2, exit=False).result.wasSuccessful()
        for done in others:
            print(done.stdout, end="", flush=True)
            passed &= done.returncode == 0
    return passed


if __name__ == "__main__":
    if len(sys.argv) < 2 or not (apps.HERE / sys.argv[1] / "app.json").exists():
        sys.exit(__doc__)
    application = sys.argv.pop(1)
    classes = suites(apps.HERE / application)
    globals().update(classes)
    if len(sys.argv) > 1:
        unittest.main(verbosity=2)
    sys.exit(0 if all_pass(application, sorted(classes.keys() - {"Walks"})) else 1)
