"""Tests prepend.php and session.save_path, under php-fpm."""

import os
import subprocess
from unittest import mock

from fpm import ID, Fpm
import servers

LOGIN = "session_start(); $_SESSION['uid'] = 7;"
DEVICES = "echo count(Cloakroom\\DropInHandler::fromSavePath()->devices(7));"


class Prepend(Fpm):
    def test_prepend_file_needs_only_php_ini(self):
        self.serve()
        self.page(LOGIN)
        self.assertEqual((self.session(), self.page(DEVICES), self.log()), ("uid|i:7;", "1", ""))

    def test_save_path_names_the_impersonator_and_the_label(self):
        self.path += "&impersonator=by&label[]=profile&label[]=mail"
        self.serve()
        self.page(LOGIN + "$_SESSION['profile']['mail'] = 'sam@example.org';")
        self.page("session_start(); $_SESSION['by'] = 7; $_SESSION['uid'] = 8;")
        shown = self.page("""[$device] = Cloakroom\\DropInHandler::fromSavePath()->devices(7);
            echo $device->actingAs, ' ', $device->meta['user_label'];""")
        self.assertEqual(shown, "8 sam@example.org")

    def test_save_path_names_a_nested_impersonator(self):
        self.path += "&impersonator[]=support&impersonator[]=by"
        self.serve()
        self.page(LOGIN)
        self.page("session_start(); $_SESSION['support']['by'] = 7; $_SESSION['uid'] = 8;")
        self.assertEqual(self.page(
            "echo Cloakroom\\DropInHandler::fromSavePath()->devices(7)[0]->actingAs;"), "8")

    def test_prepend_file_leaves_a_page_without_a_session_alone(self):
        self.place.server.stop()
        for self.path in (self.path, "invalid"):
            self.serve()
            self.assertEqual(self.page("""echo json_encode([get_defined_functions()['user'],
                preg_grep('/^(_[A-Z]+|arg[cv])$/', array_keys($GLOBALS), PREG_GREP_INVERT)]);"""),
                             "[[],[]]")
            self.assertEqual(self.log(), "")

    def test_prepend_file_follows_auto_start(self):
        self.place.call("SESSION.SAVE", "shop", ID, "FIELDS", 1, "n", 1)
        self.serve("session.save_handler=redis", "session.auto_start=1",
                   "session.use_strict_mode=1")
        self.assertEqual([self.page("echo ++$_SESSION['n'];") for _ in range(2)], ["2", "3"])
        self.assertIn(ID, self.page("echo implode(preg_grep('/Cookie/', headers_list()));"))

    def test_prepend_file_warns_if_it_cannot_replace_the_handler(self):
        self.serve(pool="php_admin_value[session.save_handler]=redis")
        self.page(LOGIN)
        self.assertEqual(self.page(DEVICES), "0")
        self.assertIn("php_admin_value", self.log())

    def start_with_tls(self, *options):
        """Returns a server, and the beginning of a save path for its TLS port."""
        key, certificate = (str(self.folder / name) for name in ("key", "crt"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key,
                        "-subj", "/CN=store", "-out", certificate], check=True, capture_output=True)
        tls = servers.free_port()
        server = self.enterContext(servers.cloakroom(
            "--tls-port", str(tls), "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-auth-clients", "no", *options))
        return server, f"tls://127.0.0.1:{tls}?stream[cafile]={certificate}&stream[peer_name]=store"

    def test_persistent_tls_connection_outlives_a_save_at_shutdown(self):
        """These variables make PHP overwrite the memory that it frees."""
        self.path = self.start_with_tls()[1] + "&namespace=shop&persistent=1"
        with mock.patch.dict(os.environ, USE_ZEND_ALLOC="0", MALLOC_PERTURB_="165"):
            self.serve(pool="pm.max_children=1")
        counts = [self.page("session_start(); echo @++$_SESSION['n'];") for _ in range(4)]
        self.assertEqual((counts, self.log()), (["1", "2", "3", "4"], ""))

    def test_save_path_takes_the_addresses_and_accounts_of_phpredis(self):
        unix = str(self.folder / "unix")
        server, tls_path = self.start_with_tls("--unixsocket", unix)
        client = server.connect()
        self.addCleanup(client.close)
        client.call("ACL", "SETUSER", "web", "on", ">for#tests", "+@session", "+echo", "ns:shop")
        client.call("CONFIG", "SET", "requirepass", "for-tests")
        self.serve()
        for count, start in enumerate((
                f"127.0.0.1:{server.port}?auth=for-tests&timeout=20.5&retry_interval=10",
                f"unix://{unix}?auth[]=web&auth[]=for#tests&persistent=1&persistent_id=a",
                f"{unix}?auth[user]=web&auth[pass]=for%23tests&weight=1&database=0",
                f"{tls_path}&auth=for-tests"), 1):
            self.assertEqual(self.page(f"""session_start(['save_path' => '{start}&namespace=shop']);
                echo @++$_SESSION['n'];"""), str(count), self.log())
        self.assertEqual(self.log(), "")

    def test_save_path_migrates_with_prefix_database_and_a_nested_user(self):
        self.path += "&user[]=auth&user[]=id&prefix=old:&database=2"
        self.serve("auto_prepend_file=", "session.save_handler=redis")
        self.page("session_start(); $_SESSION['auth']['id'] = 7;")
        self.path += f"&take_over[since]={10**12}&take_over[keep]=1"
        self.serve()
        self.assertEqual((self.page("session_start();" + DEVICES), self.log()), ("1", ""))

    def test_each_site_uses_its_database_also_on_a_shared_persistent_connection(self) -> None:
        self.serve()
        for name, database in (("staging", 1), ("production", 0)):
            self.place.call("SESSION.DATABASE", name, database)
        for persistent in (0, 1):
            for query in ("staging&database=1", "production", "staging&database=1",
                          "production&database=0"):
                path = f"{self.path}&persistent={persistent}&namespace={query}"
                self.assertEqual(self.page(f"""session_start(['save_path' => '{path}']);
                    $_SESSION['n'] = 1; session_write_close(); echo 'saved';"""), "saved")
        self.assertEqual(self.log(), "")
        self.page(f"session_start(['save_path' => '{self.path}&namespace=production&database=1']);")
        self.assertIn("WRONGDB", self.log())

    def test_account_that_may_not_select_stays_on_database_0_with_a_warning(self) -> None:
        self.place.call("ACL", "SETUSER", "web", "on", ">pw", "+@session", "+echo", "ns:shop")
        self.path += "&auth[]=web&auth[]=pw&database=2"
        self.serve()
        self.page(LOGIN)
        self.assertEqual(self.session(), "uid|i:7;")
        self.assertIn("lacks +select", self.log())

    def test_save_path_errors_name_the_fault_but_not_the_password(self):
        self.serve()
        for path, fault in (("?", "name a server"), ("/tmp?", "parameter namespace"),
                            (f"{self.path}&timeout=soon", "timeout must be a number"),
                            (f"{self.path}&namespace[]=a", "namespace must be a single"),
                            (f"{self.path}&user=", "user must name a key"),
                            (f"{self.path}&take_over=1", "take_over[since]"),
                            (f"{self.path}&stream=1", "stream takes options"),
                            (self.path, "StoreException")):
            self.page(f"session_save_path('{path}&auth=for-tests'); session_start();")
            self.assertIn(fault, self.log())
        self.assertNotIn("for-tests", self.log())

    def test_settings_that_are_ignored_are_logged(self):
        self.path += f"&weight=2&prefix=a&usr=b, {self.path}"
        self.serve("redis.session.compression=zstd", "redis.session.compression_level=9",
                   "redis.session.lock_release_cmd=DELEX")
        self.page(LOGIN)
        self.assertEqual(self.session(), "uid|i:7;")
        for name in ("weight", "prefix", "usr", "all servers", "compression,",
                     "compression_level", "lock_release_cmd"):
            self.assertEqual(self.log().count(name), 1, name)
