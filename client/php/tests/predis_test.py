"""Tests all stores and device calls with Predis, in each protocol that its version has."""

import json

from laravel_test import LaravelCase
from pages import NAMESPACE, PHP, Browser, Pages

# Predis gives the map of these keys as an array that looks like a list.
NUMBERED = "[0 => 'a', 1 => 'b']"


class Managed(Pages):
    frame = "require 'Predis/autoload.php';" + PHP
    HANDLER, PROTOCOL = "SessionHandler", 2
    WHO, PUT = "return $_SESSION['user'] ?? null;", "$_SESSION += %s;"
    LOGIN = "$_SESSION['user'] = 'ana'; session_regenerate_id(true);"
    DATA, RENEW = "$_SESSION", "session_regenerate_id(true);"

    def setUp(self) -> None:
        super().setUp()
        version = self.page("return Predis\\Client::VERSION;")
        if self.PROTOCOL == 3 and int(version.split(".")[0]) < 3:
            self.skipTest(f"Predis {version} has no RESP3")

    def call(self, code: str, browser: Browser | None = None):
        return self.page(f"""
            $redis = @new Predis\\Client(
                ['port' => {self.place.port}, 'protocol' => {self.PROTOCOL}]);
            $store = new Cloakroom\\{self.HANDLER}($redis, 'shop', 'user');
            session_set_save_handler($store, false);
            ini_set('session.serialize_handler', 'php_serialize');
            session_start(); {code}""", browser)

    def test_data_survives_a_login_and_a_renewal(self) -> None:
        self.call(self.PUT % NUMBERED)
        for code in ("", self.LOGIN, self.RENEW):
            self.call(code)
            self.assertEqual(self.call(f"return [{self.DATA}[0], {self.DATA}[1]];"), ["a", "b"])
        self.assertEqual(self.call(self.WHO), "ana")

    def test_device_calls(self) -> None:
        others = [Browser(self.app) for _ in range(2)]
        for browser in (*others, self.browser):
            self.call(self.LOGIN, browser)
        token = self.place.call("SESSION.CREATE", NAMESPACE, "ana", "META", 1, "0", "x")
        self.place.call("SESSION.GET", token[1], "FROM", "192.0.2.1")
        devices = self.call("return $store->devices();")
        made, = (each for each in devices if "agent" not in each["meta"])
        self.assertEqual((sum(each["current"] for each in devices), len(devices)), (1, 4))
        self.assertEqual((made["meta"], made["addresses"][0]["address"]), (["x"], "192.0.2.1"))
        self.assertEqual(self.call("return $store->updateAllDevices(['role' => 'guest']);"), 4)
        self.assertEqual(self.call(f"return {self.DATA}['role'];", others[0]), "guest")
        self.assertGreater(self.call("return $store->endsIn();"), 0)
        self.assertTrue(self.call(f"return $store->endDevice('{made['handle']}');"))
        self.assertEqual(self.call("return $store->endOtherDevices();"), 2)
        self.assertEqual(self.call("return $store->whyEnded()->detail;", others[0]),
                         "other devices logged out")
        self.assertEqual(len(self.call("return $store->endedDevices();")), 3)
        self.assertEqual((self.call("return $store->endAllDevices();"), self.call(self.WHO)),
                         (1, None))


class Connections(Pages):
    def test_refused_connection_is_retried(self) -> None:
        with self.app.tap.refusing_connections():
            self.assertEqual(self.page(f"""require 'Predis/autoload.php';
                $ports = [{self.place.port}, {self.app.tap.port}];
                $connect = function () use (&$ports) {{
                    return @new Predis\\Client(['port' => array_pop($ports)]);
                }};
                return Cloakroom\\Internal\\Connection::to($connect)->call(['EXISTS', 'a']);"""), 0)


class DropIn(Managed):
    HANDLER = "DropInHandler"


class Laravel(LaravelCase, Managed):
    WHO, PUT = "return Auth::id();", "session(%s);"
    LOGIN, DATA, RENEW = LaravelCase.REMEMBER, "session()->all()", "session()->regenerate();"

    def call(self, code: str, browser: Browser | None = None):
        config = {"database.redis.client": "predis",
                  "database.redis.default.protocol": self.PROTOCOL}
        return self.page(f"$store = session()->driver(); {code}", browser,
                         config=json.dumps(config))

    def test_remember_cookie_resumes_its_device(self) -> None:
        self.call(self.LOGIN)
        handle, self.browser.cookie = self.listed()["handle"], ""
        self.assertEqual((self.call(self.WHO), self.listed()["handle"]), ("ana", handle))


class ManagedResp3(Managed):
    PROTOCOL = 3


class DropInResp3(DropIn):
    PROTOCOL = 3


class LaravelResp3(Laravel):
    PROTOCOL = 3
