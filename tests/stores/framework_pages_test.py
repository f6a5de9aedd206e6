"""Follows the pages of docs/frameworks: runs their commands, writes their files, and uses each site
as the overview describes. Installed packages take the place of downloads."""

import contextlib
import html
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from urllib.parse import urljoin

import servers
from apps import HERE, PYTHON
from on_disk import wait_for
from spring.install_test import MAIN, POM, QUICK, Projects, starter

CLIENT = servers.ROOT / "client"
PAGES = servers.ROOT / "docs" / "frameworks"
AUTOLOAD = CLIENT / "php" / "autoload.php"
ANA = {"username": "ana", "password": "example"}
SET_UP = (r"cloakroom\(\{|(?<!sessions\.)\bSessions\(|session\(\{|\.middleware\(\{|"
          r"register\((cloak|fastifyS)|"
          r"SESSION_ENGINE|CloakroomInterface\(|SessionMiddleware, |session_start\(|handler_id:|"
          r"'namespace' =>|Session::Cloakroom|:cloakroom_store|session\.namespace=")
LIFETIME = r"(?i)max_?age|cookie_age|lifetime|expire_after|expiresIn|session\.timeout"

# Only Composer can download the project skeletons of Laravel and Symfony. These two replace them.
LARAVEL = r"""<?php
require '%s/laravel/bootstrap.php';
config(['session' => [%s
] + config('session'), 'database.redis.default' => [%s
] + config('database.redis.default'), 'hashing.driver' => 'bcrypt',
    'view' => ['paths' => ['resources/views'], 'compiled' => 'bootstrap/cache']]);
$app->register(Illuminate\Filesystem\FilesystemServiceProvider::class);
$app->register(Illuminate\Hashing\HashServiceProvider::class);
$app->register(Illuminate\View\ViewServiceProvider::class);
auth()->provider('anybody', fn () => new class extends Illuminate\Auth\DatabaseUserProvider {
    public function __construct() { $this->hasher = app('hash'); }
    public function retrieveByCredentials($given) { return $this->retrieveById($given['email']); }
    public function rehashPasswordIfRequired($user, $credentials, $force = false) {}
    public function retrieveById($id) {
        return new Illuminate\Auth\GenericUser(['id' => $id, 'remember_token' => null,
            'password' => password_hash('password', PASSWORD_BCRYPT, ['cost' => 4])]);
    }
});
$app['router']->middleware(['web', Illuminate\Foundation\Http\Middleware\VerifyCsrfToken::class])
    ->group('routes/web.php');
$kernel->terminate($request, $kernel->handle($request)->send());"""
SYMFONY = r"""<?php
require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require 'Symfony/Component/Yaml/autoload.php';
require getenv('AUTOLOAD');
class_exists(Composer\InstalledVersions::class) || require '%s/symfony/InstalledVersions.php';
$route = 'Symfony\Component\Routing\Attribute\Route';
class_exists($route) || class_alias('Symfony\Component\Routing\Annotation\Route', $route);
require '../src/Controller/AccountController.php';
class Kernel extends Symfony\Component\HttpKernel\Kernel {
    use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
    public function getProjectDir(): string { return dirname(__DIR__); }
    public function registerBundles(): iterable {
        yield new Symfony\Bundle\FrameworkBundle\FrameworkBundle();
        yield new Symfony\Bundle\SecurityBundle\SecurityBundle();
    }
    protected function build($container): void {
        $container->autowire(App\Controller\AccountController::class)->setAutoconfigured(true);
        $container->loadFromExtension('framework', ['secret' => 'only for tests',
            'session' => ['storage_factory_id' => 'session.storage.factory.native']]);
        self::MAJOR_VERSION < 6
            && $container->loadFromExtension('security', ['enable_authenticator_manager' => true]);
    }
    protected function configureRoutes(
            Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator $routes): void {
        $routes->import('../src/Controller/', self::MAJOR_VERSION < 6 ? 'annotation' : 'attribute');
    }
}
$request = Symfony\Component\HttpFoundation\Request::createFromGlobals();
(new Kernel('prod', false))->handle($request)->send();"""


def section(page, heading="A new project"):
    return (PAGES / page).read_text("utf-8").split(f"## {heading}\n")[1].split("\n## ")[0]


def blocks(text, language=r"\w+"):
    return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)


def git_install(*names):
    """The shell code with which these pages install from a git URL. They must agree on it."""
    found = {tuple(re.findall(r"`([^`\n]*\$REPOSITORY[^`\n]*)`",
                              (PAGES / f"{name}.md").read_text("utf-8"))) for name in names}
    assert len(found) == 1, f"the pages differ: {found}"
    code, = found.pop()
    return code


def attributes(tag):
    return {name: html.unescape(value)
            for name, _, value in re.findall(r"""(\w+)=(["'])(.*?)\2""", tag)}


class PageCase(unittest.TestCase):
    prelude = ""  # Shell code that runs before a page's commands, and replaces its installers.
    headers = ()  # Options of curl that add headers to each visit.

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "shop")
        self.folder.mkdir()
        self.server = self.enterContext(servers.cloakroom())

    def execute_in_project(self, *command):
        done = subprocess.run(command, cwd=self.folder, text=True, capture_output=True,
                              env=os.environ | {"no_proxy": "127.0.0.1"}, timeout=600)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def write(self, name, text, mode="w"):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.folder / name).open(mode, encoding="utf-8") as file:
            file.write(text)

    def write_files(self, text, mode="w"):
        """A block is a file if it begins with a comment naming one."""
        for block in blocks(text):
            if name := re.match(r"(?:<\?php )?[^\w\s]+ ([\w/.+]+\.\w+)\W*\n", block):
                self.write(name[1], block, mode)

    def follow(self, text, mode="w"):
        """Creates and starts a site."""
        self.port = servers.free_port()
        ports = {"6379": self.server.port, "8000": self.port}
        text = re.sub("6379|8000", lambda found: str(ports[found[0]]), text)
        install, serve = blocks(text, "sh")
        self.execute_in_project("bash", "-ec", f"{self.prelude}\n{install}")
        self.write_files(text, mode)
        with (self.folder.parent / "log").open("w") as log:
            self.site = self.enterContext(subprocess.Popen(
                ["bash", "-ec", f"{self.prelude}\n{serve}"], cwd=self.folder, stdout=log,
                stderr=log, stdin=subprocess.DEVNULL, start_new_session=True))
        self.addCleanup(self.stop_site)
        wait_for(self.site_listens, 600)

    def stop_site(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.site.pid, signal.SIGKILL)

    def site_listens(self):
        self.assertIsNone(self.site.poll(), self.log())
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def log(self):
        return (self.folder.parent / "log").read_text("utf-8", "replace")[-4000:]

    def check_lifetimes(self, jar):
        """The only login and its cookie, in curl's file, must end at about the same time."""
        client = self.server.connect()
        self.addCleanup(client.close)
        sessions = [dict(zip(each[::2], each[1::2]))
                    for each in client.call("SESSION.SCAN", "shop", "COUNT", 1000)[1]]
        deadline, = (each[b"deadline"] / 1000 for each in sessions if each[b"user"])
        cookie_end, = re.findall(r"(?m)^#HttpOnly_(?:\S+\t){4}(\d+)",
                                 (self.folder / jar).read_text("utf-8"))
        self.assertAlmostEqual(int(cookie_end), deadline, delta=600)

    def check_with_curl(self):
        script, = blocks(section("README.md", "Try it with curl"))
        script += 'visit phone /login -d "${ANA/example/wrong}"  # 401\n'
        script += 'visit tablet /login -d "$ANA"  # 204\n'
        output = self.execute_in_project("bash", "-ec", script.replace("8000", str(self.port)))
        replies = re.findall(r"(.*?) status (\d+)\n", output, re.DOTALL)
        for (body, status), comment in zip(replies, re.findall("# (.*)", script), strict=True):
            self.assertIn(status, comment, output + self.log())
            if status == "200":
                self.assertCountEqual([device["meta"]["agent"] for device in json.loads(body)],
                                      re.findall("phone|laptop", comment))
        self.check_lifetimes("tablet.cookies")
        self.block_users()
        refused = self.visit("new", "/login", "--no-fail-with-body", "-w", " %{http_code}",
                             "--json", json.dumps(ANA))
        self.assertRegex(refused, " 403$", self.log())

    def block_users(self):
        with contextlib.closing(self.server.connect()) as client:
            for session in client.call("SESSION.SCAN", "shop", "COUNT", 1000)[1]:
                if user := dict(zip(session[::2], session[1::2]))[b"user"]:
                    client.call("SESSION.BLOCK", "shop", user)

    def check_refusal_in_browser(self, status=403, credentials=ANA):
        self.submit("tablet", "password", **credentials)
        self.block_users()
        refused = self.submit("new", "password", "--no-fail-with-body", "-w", " %{http_code}",
                              **credentials)
        self.assertRegex(refused, f" {status}$", self.log())

    def visit(self, device, path, *options):
        return self.execute_in_project(
            "curl", "-sSL", "--fail-with-body", "-A", f"agent-{device}", "-b", device, "-c", device,
            "-H", "Accept: text/html,*/*;q=0.8", *self.headers, *options,
            urljoin(f"http://127.0.0.1:{self.port}", path))

    def submit(self, device, label, *options, **values):
        """Submits the form of the home page that has this button or field."""
        page, url = self.visit(device, "/", "-w", " %{url_effective}").rsplit(" ", 1)
        form, = (each for each in re.findall(r"(?s)<form.*?</form>", page)
                 if re.search(f'[">]{label}["<]', each))
        head, *inputs = map(attributes, re.findall(r"<(?:form|input)[^>]*", form))
        option = "--form-string" if "multipart/form-data" in form else "--data-urlencode"
        fields = [f"{each['name']}={values.get(each['name'], each.get('value', ''))}"
                  for each in inputs if "name" in each]
        body = [word for field in fields for word in (option, field)] or ["--data", ""]
        return self.visit(device, head["action"] or url, *body, *options,
                          "-H", f"Origin: http://127.0.0.1:{self.port}")

    def check_in_browsers(self, credentials=ANA, devices="/"):
        def lists():
            return [set(re.findall("agent-(phone|laptop)", self.visit(device, devices)))
                    for device in ("phone", "laptop")]

        refused = self.submit("phone", "password", "--no-fail-with-body", "-w", " %{http_code}",
                              **credentials | {"password": "wrong"})
        self.assertRegex(refused, " (200|401)$")
        self.assertEqual(lists(), [set(), set()])
        self.submit("phone", "password", **credentials)
        self.check_lifetimes("phone")
        self.submit("laptop", "password", **credentials)
        self.assertEqual(lists(), [{"phone", "laptop"}] * 2)
        self.submit("phone", "Log out")
        self.assertEqual(lists(), [set(), {"laptop"}])
        self.submit("phone", "password", **credentials)
        self.submit("laptop", "Log out everywhere")
        self.assertEqual(lists(), [set(), set()])


class NodeCase(PageCase):
    def link_packages(self, installed):
        (self.folder / "node_modules").mkdir()
        packages = {"cloakroom-session": CLIENT / "node"}
        for name, path in (packages | {each.name: each for each in installed.iterdir()}).items():
            (self.folder / "node_modules" / name).symlink_to(path)


class Node(NodeCase):
    prelude = f"npm() {{ :; }}; export SECRET={'s' * 32}"

    def check(self, text):
        self.link_packages(CLIENT / "node" / "node_modules")
        self.follow(text)
        self.check_with_curl()

    def test_express_example_works_with_the_managed_store(self):
        self.check(section("express.md"))

    def test_express_example_works_with_the_drop_in_store(self):
        self.check(section("express.md").replace("CloakroomStore", "DropInStore"))

    def test_fastify_example_works_with_the_managed_store(self):
        self.check(section("fastify.md"))

    def test_fastify_example_works_with_the_drop_in_store(self):
        changes = section("fastify.md", "The drop-in store")
        text = re.sub(r"app\.register.*", blocks(changes)[0], section("fastify.md"))
        for managed, drop_in in re.findall(r"\| `(.*)` \| `(.*)` \|", changes):
            text = text.replace(managed, drop_in)
        self.check(text)

    def test_hono_example_logs_in_lists_devices_and_logs_out(self):
        self.check(section("hono.md"))

    def check_sveltekit(self, text, settings=""):
        """Installs npm's current SvelteKit, as the page does. Returns the page after a login."""
        if "CLOAKROOM_NEWEST" not in os.environ:
            self.skipTest("SvelteKit needs the Node.js of ./dev stores-test newest")
        self.execute_in_project("npm", "pack", "--offline", "--pack-destination", "..",
                                CLIENT / "node")
        self.prelude = f"""export PACKAGES=$PWD/.. {settings}
            export npm_config_{{audit,fund,update_notifier}}=false npm_config_ignore_scripts=true"""
        self.follow(text)
        self.check_in_browsers()
        page = self.submit("phone", "password", **ANA)
        self.assertIn("Hello, ana", page)
        self.check_refusal_in_browser()
        return page

    def test_sveltekit_example_works_in_the_development_server(self):
        self.assertIn("agent-phone at 127.0.0.1", self.check_sveltekit(section("sveltekit.md")))

    def test_sveltekit_example_builds_with_a_prerendered_page_and_works_behind_a_proxy(self):
        self.write("src/routes/about/+page.js", "export const prerender = true;")
        self.write("src/routes/about/+page.svelte", "About")
        text, production = section("sveltekit.md"), section("sveltekit.md", "Production")
        text = text.replace(blocks(text, "sh")[1], blocks(production, "sh")[0])
        setting, = re.findall("`(ADDRESS_HEADER=.*?)`", production)
        self.headers = ("-H", "X-Forwarded-For: 192.0.2.7")
        self.assertIn("agent-phone at 192.0.2.7", self.check_sveltekit(text, setting))
        self.assertTrue((self.folder / "build/prerendered/about.html").exists())

    def test_each_example_that_sets_up_a_store_names_a_lifetime(self):
        pages = [servers.ROOT / "README.md", *PAGES.parent.rglob("*.md"),
                 *CLIENT.glob("*/README.md"), CLIENT / "node/lib/core/README.md"]
        self.assertEqual([(page.name, block) for page in pages
                          for block in blocks(page.read_text("utf-8"))
                          if re.search(SET_UP, block) and not re.search(LIFETIME, block)], [])


class Next(NodeCase):
    """Needs the packages that next/build.py installs."""

    prelude = """npm() { [ "$1" = install ] || command npm "$@"; }
        export NEXT_TELEMETRY_DISABLED=1 npm_config_offline=true npm_config_update_notifier=false"""

    def test_next_example_logs_in_lists_devices_and_logs_out(self):
        self.link_packages(servers.ROOT / "build/next/node_modules")
        # The root must contain the linked packages, and agentUpgrade would use the network.
        self.write("next.config.mjs", "export default { turbopack: { root: '/' },"
                                      " experimental: { agentUpgrade: false } };")
        self.follow(section("next.md"))
        self.check_in_browsers()
        self.check_refusal_in_browser()

    def vitest(self, text):
        self.link_packages(servers.ROOT / "build/next/node_modules")
        self.write("package.json", '{"type": "module"}')
        self.write_files(section("next.md") + text)
        command, = blocks(section("../testing-node.md", "Next.js"), "sh")
        return self.execute_in_project(
            "env", f"CLOAKROOM_SERVER={servers.BUILD}/cloakroom-server", "NO_COLOR=1",
            "bash", "-ec",
            f"{self.prelude}\n{command.strip()} --testTimeout=120000 --hookTimeout=120000")

    def test_next_example_passes_the_tests_of_the_testing_page(self):
        self.assertRegex(self.vitest(section("../testing-node.md", "Next.js")), "Tests +2 passed")

    def test_next_browser_and_a_mock_of_next_headers_work_in_vitest(self):
        shutil.copytree(HERE / "next" / "unit", self.folder / "unit")
        inline, = re.findall("add `(.*?)` to Vitest",
                             section(CLIENT / "node/lib/testing/README.md", "NextBrowser"))
        self.write("vitest.config.js",
                   "export default { test: { server: { deps: { inline: [%s] } } } };" % inline)
        self.assertRegex(self.vitest(""), "Test Files +2 passed")


class Python(PageCase):
    prelude = f"""python3() {{ mkdir -p venv/bin; touch venv/bin/activate; }}; pip() {{ :; }}
        python() {{ PYTHONPATH='{CLIENT}/python' '{PYTHON}' -B "$@"; }}"""

    def test_django_example_logs_in_lists_devices_and_logs_out(self):
        self.follow(section("django.md"), mode="a")
        self.check_in_browsers()
        self.check_refusal_in_browser()

    def test_flask_example_logs_in_lists_devices_and_logs_out(self):
        self.follow(section("flask.md"))
        self.check_with_curl()

    def test_fastapi_example_logs_in_lists_devices_and_logs_out(self):
        self.follow(section("fastapi.md"))
        self.check_with_curl()


class PHP(PageCase):
    prelude = f"composer() {{ :; }}; export AUTOLOAD='{AUTOLOAD}'"

    def check(self, text):
        self.write("vendor/autoload.php", "<?php require getenv('AUTOLOAD');")
        self.follow(text)
        self.check_with_curl()

    def test_php_example_works_with_the_managed_store(self):
        self.check(section("php.md"))

    def test_php_example_works_with_the_drop_in_store(self):
        self.check(section("php.md").replace("SessionHandler", "DropInHandler"))

    def test_symfony_example_logs_in_lists_devices_and_logs_out(self):
        self.write("public/index.php", SYMFONY % HERE)
        self.check(section("symfony.md"))

    def test_laravel_example_logs_in_lists_devices_and_logs_out(self):
        text = section("laravel.md")
        self.write("index.php", LARAVEL % (HERE, *blocks(text, "php")[0].splitlines()))
        self.prelude += f""" STORE_CLIENT=phpredis STORE_PORT={self.server.port}
            php() {{ [ "$2" != serve ] || command php -S "127.0.0.1:$4" index.php; }}"""
        self.follow(text)
        credentials = {"email": "test@example.com", "password": "password"}
        self.check_in_browsers(credentials)
        self.check_refusal_in_browser(credentials=credentials)


class Ruby(PageCase):
    def test_rails_example_logs_in_lists_devices_and_logs_out(self):
        self.prelude = f"""PACKAGES=$PWD/..
            gem() {{ ruby /usr/bin/gem "$@"; }}
            bundle() {{ echo "gem '$2'" >> Gemfile; }}
            rails() {{
              (cd '{CLIENT}/ruby'; gem build -o "$PACKAGES/{self.gem_name()}")
              ruby /usr/bin/rails "$@" --skip-{{bundle,git,listen,sprockets,asset-pipeline}}
              printf 'gem "%s"\\n' railties activemodel puma > Gemfile
            }}"""
        self.follow(section("rails.md"))
        self.check_in_browsers()
        self.check_refusal_in_browser(409)

    def gem_name(self):
        spec = (CLIENT / "ruby" / "cloakroom-session.gemspec").read_text("utf-8")
        return "cloakroom-session-%s.gem" % re.search(r'\.version = "(.*)"', spec)[1]

    def test_rack_example_logs_in_lists_devices_and_logs_out(self):
        self.prelude = f"""gem() {{ :; }}
            puma() {{ ruby -I '{CLIENT}/ruby/lib' /usr/bin/puma "$@"; }}"""
        self.follow(section("rails.md", "Rack without Rails"))
        self.check_with_curl()


SPRING_USERS = """package a;
import org.springframework.security.core.userdetails.*;
@org.springframework.stereotype.Component
class Users implements UserDetailsService {
  public UserDetails loadUserByUsername(String name) {
    return User.withUsername(name).password("{noop}example").roles("SUPPORT").build();
  }
}"""


class Spring(PageCase, Projects):
    def test_spring_example_logs_in_lists_devices_and_logs_out(self):
        text = "".join(section("spring.md", heading) for heading in (
            "A new project", "Impersonation", "Passive requests", "Labels"))
        self.prelude = f"""PACKAGES={self.home}/build/package
            export MAVEN_OPTS='{" ".join(QUICK)} -Dmaven.repo.local={self.home}/repository'"""
        self.write("pom.xml", POM % ("4.2.0", "".join(
            [*map(starter, ("webmvc", "security", "data-redis")), *blocks(text, "xml")])))
        self.write("src/main/java/a/Main.java", f"package a;\n{MAIN}")
        self.write("src/main/java/a/Users.java", SPRING_USERS)
        self.follow(re.sub(r"// (\w+\.java)", r"// src/main/java/a/\1\npackage a;", text), "a")
        self.check_in_browsers(devices="/devices")
        self.check_impersonation_label_and_passive_route()

    def test_maven_installs_the_jar_from_a_clone(self):
        options = f"{' '.join(QUICK)} -Dmaven.repo.local={self.home}/repository"
        output = self.execute_in_project(
            "env", f"REPOSITORY={servers.ROOT.as_uri()}", f"MAVEN_OPTS={options}",
            "sh", "-ec", git_install("spring"))
        self.assertRegex(output, r"Installing \S+ to \S+/cloakroom-spring-session-[\d.]+\.jar")

    def check_impersonation_label_and_passive_route(self):
        def device():
            listed, = client.call("SESSION.LIST", "shop", "ana")[1]
            return dict(zip(listed[::2], listed[1::2]))

        self.addCleanup((client := self.server.connect()).close)
        client.call("SESSION.POLICY", "shop", "SET", "quantum-ms", 0)
        self.submit("phone", "password", **ANA)
        for path, customer in ("/impersonate", b"bob"), ("/stop-impersonating", b""):
            token = re.search("value='(.*?)'", self.visit("phone", "/"))[1]
            self.visit("phone", path, "-d", f"_csrf={token}&customer=bob")
            meta = device()[b"meta"]
            self.assertLessEqual({(b"acting_as", customer), (b"user_label", b"ana@example.org")},
                                 set(zip(meta[::2], meta[1::2])))
        before = device()[b"deadline"]
        self.assertAlmostEqual(int(self.visit("phone", "/session/ends")), 14 * 86400, delta=600)
        self.assertAlmostEqual(device()[b"deadline"], before, delta=2)


if __name__ == "__main__":
    unittest.main()
