"""MediaWiki, from Debian, with its sessions and its cache in a cluster that grows."""

import subprocess
import tempfile
import typing
from urllib.parse import urlencode

from growing import USERS, Browser, GrowingCase

WIKI = "/usr/share/mediawiki"
PASSWORD = "only for the tests"
SETTINGS = """
$wgObjectCaches['redis'] = ['class' => 'RedisBagOStuff', 'servers' => ['127.0.0.1:%d']];
$wgMainCacheType = 'redis';
$wgSessionCacheType = 'redis';

$wgServer = 'http://127.0.0.1:' . $_SERVER['SERVER_PORT'];
$wgCacheDirectory = __DIR__;
$wgPingback = false;
$wgEnableEmail = false;
$wgJobRunRate = 0;
$wgPasswordConfig['pbkdf2']['cost'] = '1';  // or hashing would take most of the test's time
"""


def api(browser: Browser, action: str, **form: str) -> typing.Any:
    answer = browser.request("/api.php", urlencode({"action": action, "format": "json", **form}),
                             "application/x-www-form-urlencoded")
    assert "error" not in answer, answer
    return answer.get(action)


def token(browser: Browser, kind: str) -> str:
    """Fetches a form token. MediaWiki stores it in the session, so this starts a session."""
    return api(browser, "query", meta="tokens", type=kind)["tokens"][f"{kind}token"]


class MediaWiki(GrowingCase):
    SESSIONS = "*:MWSession:*"

    def install(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-users-"))
        php = ["env", f"MW_CONFIG_FILE={folder}/LocalSettings.php", "php"]
        subprocess.run([*php, f"{WIKI}/maintenance/install.php", "--dbtype", "sqlite",
                        "--dbpath", folder, "--confpath", folder, "--scriptpath", "",
                        "--skins", "Vector", "--pass", PASSWORD, "Wiki", "Admin"],
                       stdout=subprocess.DEVNULL, timeout=120, check=True)
        with open(f"{folder}/LocalSettings.php", "a") as settings:
            settings.write(SETTINGS % self.entry.port)
        self.site = self.serve(lambda port: [*php, "-S", f"127.0.0.1:{port}", "-t", WIKI])

    def sign_up(self, user: str) -> None:
        browser = Browser(self.site)
        answer = api(browser, "createaccount", createtoken=token(browser, "createaccount"),
                     username=user, password=PASSWORD, retype=PASSWORD,
                     createreturnurl="http://127.0.0.1/")
        self.assertEqual(answer["status"], "PASS", answer)

    def log_in(self, user: str) -> str:
        """Logs in without "keep me logged in", whose cookie would recreate a lost session."""
        browser = Browser(self.site)
        answer = api(browser, "clientlogin", logintoken=token(browser, "login"), username=user,
                     password=PASSWORD, loginreturnurl="http://127.0.0.1/")
        self.assertEqual(answer["status"], "PASS", answer)
        return browser.cookies()

    def user_of(self, cookies: str) -> str | None:
        user = api(Browser(self.site, cookies), "query", meta="userinfo")["userinfo"]
        return None if "anon" in user else user["name"]

    def log_out(self, cookies: str) -> None:
        browser = Browser(self.site, cookies)
        api(browser, "logout", token=token(browser, "csrf"))

    def test_mediawiki_logins_survive_resharding_and_failover(self) -> None:
        self.install()
        for user in USERS:
            self.sign_up(user)
        self.check_logins_outlast_growth_and_failover()
