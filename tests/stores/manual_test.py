"""Runs the manual's code for PHP, Ruby and Java: the recipes of docs/testing.md, and the set-ups of
the packages' READMEs."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import time
import unittest
from unittest import mock

import servers
from apps import HERE, App, Browser, description
from on_disk import wait_for
from spring.install_test import QUICK, Projects, starter

CLIENT = servers.ROOT / "client"
HANG_SECONDS_MAX = 90
AUTOLOAD = CLIENT / "php" / "autoload.php"
LARAVEL = f"""<?php namespace Tests;
require 'Illuminate/autoload.php';
abstract class TestCase extends \\Illuminate\\Foundation\\Testing\\TestCase {{
    public function createApplication() {{
        require '{HERE}/laravel/bootstrap.php';
        // Laravel 10 leaves its handlers installed, which PHPUnit 11 reports as a risky test.
        restore_error_handler();
        restore_exception_handler();
        $app['env'] = 'testing';
        $app->instance('request', \\Illuminate\\Http\\Request::create('http://localhost'));
        $app->instance(\\Illuminate\\Contracts\\Http\\Kernel::class, $kernel);
        $app['router']->middleware('web')->get('/account',
            fn () => new \\Illuminate\\Http\\Response('', auth()->check() ? 200 : 401));
        return $app;
    }}
}}"""
RAILS = """
gem "minitest", "< 6" # Rails 7 cannot run Minitest 6 in parallel
%w[logger rails action_controller/railtie cloakroom/session].each { |name| require name }
class Shop < Rails::Application
  config.eager_load = false
  config.hosts.clear
  config.session_store :cloakroom_store, namespace: "shop", user: :id, expire_after: 1800
  routes.append { root to: ->(env) { [200, {}, [env["rack.session"][:id] ||= SecureRandom.hex]] } }
end
Shop.initialize!
require "rails/test_help"
require "./test/test_helper"
class ShopTest < ActionDispatch::IntegrationTest
  parallelize(workers: 2)
  def user = get("/").then { response.body }
  60.times do |number|
    test "timeout #{number}" do
      first = travel_to(1.year.ago) { user }
      assert_equal first, user
      TestServer.call("TEST.ADVANCE", 31 * 60_000)
      refute_equal first, user
    end
  end
end"""


def blocks(page, language):
    return re.findall(rf"```{language}\n(.*?)```", page.read_text("utf-8"), re.DOTALL)


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write_recipe(self, language, below="", head=""):
        """Writes the code blocks of docs/testing.md to the files that their first lines name."""
        for block in blocks(servers.ROOT / "docs" / "testing.md", language):
            path = self.folder / below / block.splitlines()[0].split()[-1]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(head + block, "utf-8")

    def expect(self, command, text, passes=True, **variables):
        """A server that outlives the command keeps its output open, which causes a timeout."""
        done = subprocess.run(
            command, cwd=self.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=600, env=os.environ | {
                "CLOAKROOM_SERVER": str(servers.BUILD / "cloakroom-server"),
                "CLOAKROOM_TEST_URLS": ""} | variables)
        self.assertTrue(text in done.stdout and passes == (done.returncode == 0),
                        done.stdout[-6000:])

    def check_recipe(self, command, success):
        self.expect(command, success)
        with (servers.cloakroom("--test-mode", "yes", "--requirepass", "secret") as server,
              contextlib.closing(server.connect()) as other):
            url = f"redis://:secret@127.0.0.1:{server.port}"
            other.call("AUTH", "secret")
            other.call("SET", "left", "over")
            other.call("CLIENT", "SETNAME", "cloakroom-test-worker")
            self.expect(command, "Another worker uses", False, CLOAKROOM_TEST_URLS=url)
            self.assertEqual(other.call("EXISTS", "left"), 1)
            other.call("CLIENT", "SETNAME", "")
            self.expect(command, success, CLOAKROOM_TEST_URLS=url)
            self.assertEqual(other.call("EXISTS", "left"), 0)


class PHPUnit(Case):
    COMMAND = ["php", "/usr/bin/phpunit", "--bootstrap"]

    def setUp(self):
        super().setUp()
        # Without a configuration file, PHPUnit would write its cache beside its own program.
        (self.folder / "phpunit.xml").write_text("<phpunit/>")

    def test_phpunit_example_passes_with_plain_php(self):
        self.write_recipe("php")
        self.check_recipe([*self.COMMAND, AUTOLOAD, "--stderr", "tests/SessionTest.php"],
                          "OK (1 test")

    def test_phpunit_example_passes_with_laravel(self):
        self.write_recipe("php")
        (self.folder / "laravel.php").write_text(LARAVEL)
        with mock.patch.dict(os.environ, AUTOLOAD=str(AUTOLOAD), STORE_CLIENT="phpredis",
                             STORE_NAMESPACE="shop", STORE_PORT=str(servers.free_port())):
            self.check_recipe([*self.COMMAND, "laravel.php", "tests/Feature"], "OK (1 test")


class Minitest(Case):
    COMMAND = ["ruby", "-I", CLIENT / "ruby" / "lib"]

    def test_minitest_example_passes_with_rack(self):
        self.write_recipe("ruby")
        self.check_recipe([*self.COMMAND, "test/session_test.rb"], "1 runs, 2 assertions")

    def test_minitest_example_passes_with_parallel_rails_tests_and_time_travel(self):
        self.write_recipe("ruby")
        (self.folder / "shop.rb").write_text(RAILS)
        self.expect([*self.COMMAND, "shop.rb", "--no-plugins"], "60 runs, 120 assertions",
                    RAILS_ENV="test")


class JUnit(Case, Projects):
    def test_junit_example_passes_with_spring_boot(self):
        self.folder = self.project("4.2.0", *map(starter, (
            "webmvc", "data-redis", "security", "webmvc-test", "security-test")))
        self.write_recipe("java", "src/test/java/a", "package a;\n")
        with mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=" ".join(QUICK)):
            self.check_recipe(["mvn", "-B", f"-Dmaven.repo.local={self.home}/repository", "test"],
                              "Tests run: 1, Failures: 0")


class SetUpCase(Case):
    def check_survival(self, browser, path, threads):
        """While the server hangs, the requests' timeouts must not add up."""
        def statuses(count):
            sent = [browser.send(path) for _ in range(count)]
            for each in sent:
                each.sock.settimeout(HANG_SECONDS_MAX)
            return {browser.receive(each)[0] for each in sent}

        self.assertEqual(statuses(1), {200})
        cookie, server = browser.cookie, self.server
        self.assertTrue(cookie)
        self.assertEqual(statuses(200), {200})
        server.process.send_signal(signal.SIGSTOP)
        try:
            began = time.monotonic()
            self.assertEqual(statuses(threads), {500})
            self.assertLess(time.monotonic() - began, HANG_SECONDS_MAX)
        finally:
            server.process.send_signal(signal.SIGCONT)
        wait_for(lambda: statuses(1) == {200})
        server.stop()
        self.assertEqual(statuses(threads), {500})
        self.enterContext(servers.cloakroom(folder=server.folder, port=server.port))
        wait_for(lambda: statuses(1) == {200}, 60)
        self.assertEqual((statuses(200), browser.cookie), ({200}, cookie))


class SetUps(SetUpCase):
    def serve(self, name, code, about):
        self.server = self.enterContext(servers.cloakroom())
        (self.folder / name).write_text(code.replace("6379", str(self.server.port)))
        (self.folder / "app.json").write_text(json.dumps(about))
        return Browser(self.enterContext(App(self.folder, self.server.port, "cloakroom")))

    def check_php(self, number, page=""):
        code = re.sub(r"'\S*autoload.php'", f"'{AUTOLOAD}'",
                      blocks(CLIENT / "php" / "README.md", "php")[number])
        self.check_survival(self.serve("app.php", code + page, description(HERE / "php")), "/", 1)

    def test_php_managed_handler_recovers_from_a_server_outage(self):
        self.check_php(0)

    def test_php_drop_in_handler_recovers_from_a_server_outage(self):
        self.check_php(1, "session_start(); $_SESSION['uid'] = 7;")

    def test_rack_store_recovers_from_a_server_outage(self):
        puma = ["ruby", "/usr/bin/puma", "-t32", "-b", "tcp://127.0.0.1:{port}", "{app}/config.ru"]
        browser = self.serve("config.ru", blocks(CLIENT / "ruby" / "README.md", "ruby")[0],
                             description(HERE / "rack") | {"command": puma})
        self.check_survival(browser, "/login", 32)


class SpringSetUps(SetUpCase, Projects):
    def test_spring_store_recovers_from_a_server_outage_with_lettuce_and_jedis(self):
        jedis = "<groupId>redis.clients</groupId><artifactId>jedis</artifactId>"
        for client in ("lettuce", "jedis"):
            with (self.subTest(client),
                  mock.patch.dict(os.environ, SPRING_DATA_REDIS_CLIENTTYPE=client)):
                browser = self.browser("4.2.0", starter("webmvc"), starter("data-redis"),
                                       f"<dependency>{jedis}</dependency>")
                self.check_survival(browser, "/visits", 64)


if __name__ == "__main__":
    unittest.main()
