"""usage: record.py VERSION COMMIT [APPLICATION ...]: adds to data/ the sessions and cookies that
the packages of that release write. Without names, it runs each application that the release has."""

import pathlib
import shutil
import subprocess
import sys
import typing
from collections.abc import Iterator

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS / "stores"), str(TESTS / "e2e")]

import apps  # noqa: E402
from cases import DAY  # noqa: E402
from recorded.recording import CART, Jar, Recording, Site, restart_browser  # noqa: E402
from released import checkout  # noqa: E402

# The applications whose framework has its own "remember me".
REMEMBERING = ("flask", "laravel", "rails", "spring", "symfony")
# The key in which an application's own code keeps the employee who acts as the user. Express has
# none here: its option `impersonator` ends a session that names an employee who does not own it.
EMPLOYEE_KEYS = {"laravel": "impersonated_by"} | dict.fromkeys(
    ("django", "flask", "php", "rack", "rails", "spring", "scs", "gorilla", "gin", "echo"),
    "impersonator")
SCS_SECONDS = 100 * 365 * DAY  # scs stores a deadline, and libfaketime cannot set Go's clock back
# Where a release has no application with today's secret keys, its package runs in that of 0.7.0.
# An entry has the application, the variant, a remark, and the variables of that configuration.
LENDER = "e37c607a"
ACCOUNTS: list[tuple[str, str, str, dict[str, str]]] = [
    (name, "accounts", "", {}) for name in ("flask", "laravel", "rails", "symfony")]
BORROWED = {"0.2.0": [*ACCOUNTS[:3], ("symfony", "managed", "", {"UPGRADE_STEP": "0"})],
            "0.3.0": ACCOUNTS, "0.4.0": ACCOUNTS, "0.5.0": ACCOUNTS,
            "0.6.0": [*ACCOUNTS, ("spring", "accounts", "", {})],
            "0.7.0": [("symfony", "managed", " with whole bags", {"UPGRADE_STEP": "1"})]}
Stories = dict[str, dict[str, typing.Any]]


def sites_of(root: pathlib.Path, name: str) -> Iterator[Site]:
    about = apps.description(root / "tests" / "stores" / name)
    has = {"managed": about.get("managed", True), "drop-in": "drop-in" in about,
           "bearer": about.get("bearer"),
           "accounts": "walks" in about and name in REMEMBERING}
    return (Site(apps.HERE / name, variant) for variant, exists in has.items() if exists)


def record_sessions(recording: Recording, app: apps.App, tag: str) -> Stories:
    name = recording.site.folder.name
    browsers = {story: recording.browser(app) for story in
                ("visitor", "login", "renewed", "remembered", "impersonation")}
    users = {story: story + tag for story in browsers}
    for story, browser in browsers.items():
        if story != "visitor":
            browser.get("/login", user=users[story], **(
                {"remember": SCS_SECONDS if name == "scs" else 60 * DAY}
                if story == "remembered" else {}))
    browsers["renewed"].get("/renew")
    stories: Stories = {story: {"user": users[story]} for story in browsers}
    stories["visitor"]["user"] = None
    stories["impersonation"] = {"user": "customer" + tag, "employee": users["impersonation"]}
    if not impersonate(browsers["impersonation"], name, **stories["impersonation"]):
        del stories["impersonation"]
    for story, facts in stories.items():
        browser = browsers[story]
        browser.get("/set", key="cart", value=CART)
        if browser.sees("cart") != (facts["user"], CART):
            raise apps.Unexpected(f"{story}: {browser.sees('cart')}")
        facts["cookie"] = browser.cookie
        facts["other_cookies"] = {key: each for key, each in browser.other_cookies.items() if each}
    return stories


def impersonate(browser: apps.Browser, name: str, user: str, employee: str) -> bool:
    """Where the application has no page for this, does what a site's own code would do."""
    if name == "symfony":
        browser.status("/me", _switch_user=user)
    else:
        browser.status("/impersonate", user=user)
    if browser.user != user and name in EMPLOYEE_KEYS:
        browser.get("/login", user=user)
        browser.get("/set", key=EMPLOYEE_KEYS[name], value=employee)
    return browser.user == user


def record_remember_cookies(recording: Recording, app: apps.App, tag: str) -> Stories:
    stories: Stories = {}
    for story in ("present", "returning", "resumed"):
        name = story + tag
        jar: Jar = {}
        user = recording.visit(app, "signup", name, {})["user"]
        recording.visit(app, "remember", name, jar)
        if story == "resumed":
            restart_browser(app, jar)
        if recording.visit(app, "save", name, jar)["user"] != user:
            raise apps.Unexpected(f"{story}: {jar} has not logged {name} in")
        stories[story] = {"user": user, "name": name, "cookies": jar}
    return stories


def record(site: Site, root: pathlib.Path, writer: str, **variables: str) -> None:
    """`writer` names the package of the checkout `root`, with any unusual configuration."""
    tag = "".join(filter(str.isalnum, writer))
    with Recording(site) as recording:
        if writer in recording.browsers:
            return
        app = recording.start(root, **variables)
        play = record_remember_cookies if site.variant == "accounts" else record_sessions
        recording.browsers[writer] = play(recording, app, tag)
        recording.save()
        print(writer, site.folder.name, site.variant, *recording.browsers[writer], flush=True)


def prepare(root: pathlib.Path) -> None:
    stores = root / "tests" / "stores"
    (stores / "express" / "node_modules").symlink_to(apps.HERE / "express" / "node_modules")
    for path in stores.glob("go/scs.go"):
        path.write_text(path.read_text().replace(
            "Lifetime = lifetime", f"Lifetime = {SCS_SECONDS} * time.Second"))
    for script in ("go/serve.sh", "spring/serve.sh"):  # these build with the true clock
        if (stores / script).exists():
            shutil.copy(apps.HERE / script, stores / script)


def main(version: str, commit: str, *names: str) -> None:
    with (checkout("client", release=commit) as root,
          checkout("tests/stores", release=LENDER) as lender):
        (lender / "tests").rename(root / "tests")
        for name, variant, remark, variables in BORROWED.get(version, []):
            if name in names or not names:
                record(Site(apps.HERE / name, variant), root, version + remark, **variables)
    with checkout("tests/stores", "client", release=commit) as root:
        prepare(root)
        stores = root / "tests" / "stores"
        for name in names or sorted(path.parent.name for path in stores.glob("*/app.json")):
            if (stores / name).exists() and "package" in apps.description(apps.HERE / name):
                if name == "go":  # Its build can take longer than an application may need to start.
                    subprocess.run([stores / "go" / "serve.sh", "versions"], check=True)
                for site in sites_of(root, name):
                    record(site, root, version)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
