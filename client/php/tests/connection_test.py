"""Tests that replies always reach the right command, and that errors never hold a session id."""

import re

from pages import Browser, Pages, refusing
from certificates import TlsCase
from tap import RESET, Fault


def unread(*words: str) -> str:
    """PHP code that sends a command with the Predis client `$redis`, and leaves the reply."""
    return (f"$redis->getConnection()->writeRequest("
            f"Predis\\Command\\RawCommand::create(...{list(words)}));")


class Connections(Pages):
    def test_connection_with_an_unread_reply_is_closed(self) -> None:
        for connect in ("connect", "pconnect"):
            self.assertEqual(self.page(f"""ini_set('redis.pconnect.echo_check_liveness', '0');
                $redis = new Redis(); $redis->{connect}('127.0.0.1', {self.place.port});
                $redis->select(2); $redis->set('key', 'mine');
                $connection = new Cloakroom\\Internal\\Connection(fn () => $redis);
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 0.1);
                try {{ $connection->call(['BLPOP', 'nothing', 2]); }}
                catch (Cloakroom\\StoreException) {{}}
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 30);
                return [$connection->call(['GET', 'key']), $redis->get('key')];"""), ["mine"] * 2)

    def test_unread_application_reply_is_never_taken_for_a_session(self) -> None:
        """Predis can leave a reply unread without a timeout."""
        self.page(self.LOGIN)
        other, self.browser = self.id(), Browser(self.app)
        self.page("start(); $_SESSION['user'] = 'bob';")
        for words in (["INCR", "n"], ["TIME"], ["KEYS", "x"], ["WRONG"],
                      ["SESSION.GET", other, "BRIEF"]):
            self.assertEqual(self.page(f"""require 'Predis/autoload.php';
                $redis = @new Predis\\Client(['port' => {self.place.port}]);
                session_set_save_handler(new Cloakroom\\SessionHandler($redis, 'shop'));
                {unread(*words)}
                try {{ return session_start(); }} catch (Cloakroom\\StoreException) {{}}
                session_start(); return $_SESSION;"""), {"user": "bob"}, words)

    def test_timeout_of_an_application_command_is_detected_by_the_handler(self) -> None:
        self.page(self.LOGIN)
        for then in ("session_reset();", "$_SESSION['a'] = 1; session_write_close();"):
            self.assertEqual(self.page(f"""start();
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 0.01);
                try {{ $redis->rawCommand('BLPOP', 'queue', 0); }} catch (RedisException) {{}}
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 30);
                $other = new Redis(); $other->connect('127.0.0.1', {self.place.port});
                $other->rPush('queue', 'job');
                try {{ {then} }} catch (Cloakroom\\StoreException) {{}}
                return $redis->rawCommand('ECHO', 'in step');"""), "in step")
            self.assertEqual(self.session()["user"], "ana")

    def test_late_nil_reply_to_the_application_is_not_a_logout(self) -> None:
        self.page(self.LOGIN)
        late = "try { $redis->rawCommand('GET', 'nothing'); } catch (RedisException) {}"
        where = f"('127.0.0.1', {self.app.tap.port}, 30, null, 0, 0.1);"
        pooled = f"$redis = new Redis(); $redis->pconnect{where}"
        for code in (f"$redis = new Redis(); $redis->connect{where} {late}",
                     f"ini_set('redis.pconnect.echo_check_liveness', 0); {pooled} {late} {pooled}"):
            with self.app.tap.spoiling(Fault.LATE, 0, 30):
                self.assertEqual(self.page(f"""{code}
                    session_set_save_handler(new Cloakroom\\SessionHandler($redis, 'shop'));
                    try {{ session_start(); }}
                    catch (Cloakroom\\StoreException) {{ return 'failed'; }}"""), "failed")

    def test_late_reply_to_the_application_is_neither_a_secret_nor_a_logout(self) -> None:
        self.place.call("SET", "text", "x" * 43)
        for late, call, expected in (("'GET', 'text'", "$site->users()->secretOf('id')",
                                      self.place.call("SESSION.SECRET", "shop", "id").decode()),
                                     ("'EXISTS', 'text'", "$site->destroy('id')", False)):
            with self.subTest(late), self.app.tap.spoiling(Fault.LATE, 0, 30):
                self.assertEqual(self.page(f"""$redis = new Redis();
                    $redis->connect('127.0.0.1', {self.app.tap.port}, 30, null, 0, 0.1);
                    try {{ $redis->rawCommand({late}); }} catch (RedisException) {{}}
                    $redis->setOption(Redis::OPT_READ_TIMEOUT, 30);
                    $site = (new Cloakroom\\SessionHandler($redis, 'shop'))->site;
                    return {call};"""), expected)

    def test_unread_nil_reply_does_not_leak_a_session_without_an_id_digest(self) -> None:
        self.place.call("SESSION.PUT", "shop", "a" * 26, "ana", "FIELDS", 1, "pin", 7)
        self.assertEqual(self.page(f"""require 'Predis/autoload.php';
            $redis = @new Predis\\Client(['port' => {self.place.port}]);
            session_set_save_handler(new Cloakroom\\SessionHandler($redis, 'shop'));
            {unread("GET", "nothing")}
            session_id('{"a" * 26}'); session_start(); session_abort(); session_id('{"b" * 26}');
            try {{ session_start(); }} catch (Cloakroom\\StoreException) {{}}
            return $_SESSION;"""), [])

    def test_expected_replies_need_no_echo_check(self) -> None:
        self.page(self.LOGIN)
        self.place.call("CONFIG", "RESETSTAT")
        self.page("start()->increment('n'); $_SESSION['a'] = 1;")
        # A stored session may have no id digest.
        self.place.call("SESSION.SET", self.id(), "DEL", 1, "_cloakroom_id")
        self.assertEqual(self.session()["user"], "ana")
        self.place.call("SESSION.DESTROY", self.id())
        self.assertEqual(self.session(), [])
        self.assertNotIn(b"echo", self.place.call("INFO", "commandstats"))

    def test_login_works_without_permission_for_echo(self) -> None:
        self.place.call("ACL", "SETUSER", "default", "-echo")
        self.addCleanup(self.place.call, "ACL", "SETUSER", "default", "+echo")
        self.page(self.LOGIN)
        self.assertEqual(self.session(), {"user": "ana"})

    def test_reconnect_restores_the_client_settings(self) -> None:
        self.place.call("ACL", "SETUSER", "web", "on", ">only-for-tests", "~*", "+@all")
        self.assertEqual(self.page(f"""$redis = new Redis(); $other = new Redis();
            foreach ([$redis, $other] as $each) $each->connect('127.0.0.1', {self.place.port});
            $redis->auth(['web', 'only-for-tests']); $redis->select(2);
            $redis->setOption(Redis::OPT_PREFIX, 'shop:'); $redis->set('key', 'mine');
            $redis->setOption(Redis::OPT_MAX_RETRIES, 0);
            $connection = new Cloakroom\\Internal\\Connection(fn () => $redis);
            $other->rawCommand('CLIENT', 'KILL', 'ID', $connection->call(['CLIENT', 'ID']));
            return [$connection->callWithRetry(['ACL', 'WHOAMI']), $redis->get('key')];"""),
                         ["web", "mine"])


class Repetitions(Pages, TlsCase):
    @classmethod
    def setUpClass(cls) -> None:
        TlsCase.setUpClass.__func__(cls)
        super().setUpClass()

    def test_phpredis_reconnects_with_its_tls_options(self) -> None:
        """The server demands the client's certificate, and the client knows no other authority."""
        port, own = self.start().port, self.ca.client
        self.assertEqual(self.page(f"""$tls = ['cafile' => '{self.ca.cert}',
                'local_cert' => '{own.cert}', 'local_pk' => '{own.key}'];
            $redis = new Redis(); $other = new Redis();
            foreach ([$redis, $other] as $each) {{
                $each->connect('tls://127.0.0.1', {port}, 30, null, 0, 30, ['stream' => $tls]);
            }}
            $connection = Cloakroom\\Internal\\Connection::to($redis);
            $other->set('key', 'mine');
            $other->rawCommand('CLIENT', 'KILL', 'ID', $connection->call(['CLIENT', 'ID']));
            return $connection->call(['GET', 'key']);"""), "mine")

    def test_wrong_password_is_not_retried(self) -> None:
        for client in ("$redis = new Redis(); $redis->connect('127.0.0.1', $port);"
                       "$redis->auth(['nobody', 'wrong']); return $redis;",
                       "require_once 'Predis/autoload.php';"
                       "return @new Predis\\Client(['port' => $port, 'username' => 'nobody',"
                       "'password' => 'wrong']);"):
            self.assertEqual(self.page(f"""$count = 0; $port = {self.place.port};
                $connect = function () use (&$count, $port) {{ $count++; {client} }};
                try {{ Cloakroom\\Internal\\Connection::to($connect)->call(['GET', 'key']); }}
                catch (Cloakroom\\StoreException) {{ return $count; }}"""), 1)

    def test_connection_that_is_lost_during_auth_is_retried(self) -> None:
        self.assertEqual(self.page(f"""$count = 0;
            $connect = function () use (&$count) {{
                ++$count > 1 || throw new RedisException('AUTH failed while reconnecting');
                $redis = new Redis(); $redis->connect('127.0.0.1', {self.place.port});
                return $redis;
            }};
            Cloakroom\\Internal\\Connection::to($connect)->call(['GET', 'key']);
            return $count;"""), 2)

    def test_reply_that_breaks_off_in_the_length_of_a_list_is_not_an_empty_session(self) -> None:
        self.page(self.LOGIN)
        code = f"""require 'Predis/autoload.php';
            $redis = @new Predis\\Client(['port' => {self.app.tap.port}]);
            session_set_save_handler(new Cloakroom\\SessionHandler($redis, 'shop'));
            session_start(); return $_SESSION;"""
        with self.app.tap.recording() as exchanges:
            self.page(code)
        *_, last = re.finditer(rb"\*\d+", exchanges[0].reply)
        with self.app.tap.spoiling(Fault.CUT, 0, 0, cut_at=last.end()):
            self.assertEqual(self.page(code), {"user": "ana"})

    def test_save_is_repeated_unless_it_logs_out_or_checks_the_version(self) -> None:
        self.page(self.LOGIN)
        for option, attempts in (("", 2), ("'LOGOUT',", 1), ("'IFVER', 1,", 1)):
            sent = []
            with self.app.tap.calling(lambda name: sent.append(name) or (
                    RESET if len(sent) == 1 else None)):
                self.page(f"""$redis = new Redis();
                    $redis->connect('127.0.0.1', {self.app.tap.port}, 30, null, 0, 0.5);
                    $args = ['SESSION.SET', '{self.id()}', {option} 'FIELDS', 1, 'a', 1];
                    try {{ Cloakroom\\Internal\\Connection::to($redis)->call($args); }}
                    catch (Cloakroom\\StoreException) {{}}""")
            self.assertEqual(len(sent), attempts, option)


class Fallbacks(Pages):
    def test_updated_fields_are_unknown_if_the_server_refuses_the_id(self) -> None:
        """Another request may just have replaced the id, or the account may lack the right."""
        code = f"""$redis = new Redis(); $redis->connect('127.0.0.1', {self.app.tap.port});
            $connection = Cloakroom\\Internal\\Connection::to($redis);
            $users = new Cloakroom\\Internal\\Users($connection, 'shop');
            return $users->updatedSince(str_repeat('x', 40), 1);"""
        for error in ("REPLACED 5", "NOPERM no access"):
            with refusing(self.app, error, "GET"):
                self.assertIsNone(self.page(code), error)


class Errors(Pages):
    def thrown(self, code: str) -> str:
        """Runs PHP code, and returns all that an error reporter could find in its exception."""
        return self.page(f"""ini_set('zend.exception_ignore_args', '0');
            try {{ {code} }} catch (Throwable $e) {{ $_SESSION = []; return print_r($e, true); }}
            """)

    def test_server_errors_contain_no_session_id(self) -> None:
        self.page(self.LOGIN)
        unknown = "ERR unknown command 'SESSION.GET', with args beginning with:"
        for reply, expected in ((f"NOPERM no access to '{self.id()}'", "NOPERM no access"),
                                (f"{unknown} '{self.id()[:20]}'", "is not a Cloakroom server"),
                                (f"{unknown} (redacted)", "needs Cloakroom 0.7.0")):
            with self.app.tap.calling(lambda _: f"-{reply}\r\n".encode()):
                shown = self.thrown("start();")
            self.assertIn(expected, shown)
            self.assertNotIn(self.id()[:20], shown)

    def test_missing_command_or_option_names_the_version_and_is_not_repeated(self) -> None:
        self.page(self.LOGIN)
        for reply in ("ERR unknown command 'SESSION.REVOKE', with args beginning with: (redacted)",
                      "ERR unknown option 'REASON', must be one of: ALL, HANDLE",
                      "PARTIAL Some shards have answered, but shard 1 replied: ERR unknown option",
                      "ERR REASON needs version 0.7.0 on all nodes: upgrade 127.0.0.1:1",
                      "ERR syntax error"):
            sent = []
            with self.app.tap.calling(lambda name: sent.append(name) or f"-{reply}\r\n".encode()
                                      if name == b"SESSION.REVOKE" else None):
                message = self.page("""try { start()->endOtherDevices(); }
                    catch (Cloakroom\\StoreException $e) { return $e->getMessage(); }""")
            advice = ". This needs Cloakroom 0.7.0 or later on all nodes" * ("syntax" not in reply)
            self.assertEqual((message, len(sent)), (reply.split(", with args")[0] + advice, 1))

    def test_error_names_a_proxy_that_closes_the_connection_or_refuses_the_command(self) -> None:
        def message(client: str, port: int) -> str:
            return self.page(f"""require 'Predis/autoload.php'; $port = {port};
                $connect = function () use ($port) {{ {client} }};
                $connection = Cloakroom\\Internal\\Connection::to($connect);
                try {{ $connection->call(['SESSION.REVOKE', 'shop', 'ana', 'ALL']); }}
                catch (Cloakroom\\StoreException $e) {{ return $e->getMessage(); }}""")

        for client in ("$r = new Redis(); $r->connect('127.0.0.1', $port, 30, null, 0, 0.5);"
                       "return $r;",
                       "return @new Predis\\Client(['port' => $port,"
                       "'read_write_timeout' => 0.5]);"):
            tap = self.app.tap
            with tap.spoiling(Fault.DROPPED, 0, 0):
                self.assertIn("proxy", message(client, tap.port), client)
            for error in ("unsupported command 'SESSION.REVOKE'", "ERR unknown command 'SESSION.A'",
                          "ERR unknown command 'session.revoke', with args beginning with: shop"):
                with refusing(self.app, error, "REVOKE"):
                    self.assertIn("proxy", message(client, tap.port), error)
            with tap.spoiling(Fault.LATE, 0, 30):
                self.assertNotIn("proxy", message(client, tap.port), client)
            with tap.refusing_connections():
                self.assertNotIn("proxy", message(client, tap.port), client)

    def test_errors_about_invalid_data_contain_no_session_id(self) -> None:
        drop_in = f"""$redis = new Redis(); $redis->connect('127.0.0.1', {self.place.port});
            session_set_save_handler(new Cloakroom\\DropInHandler($redis, 'shop', 'user'));
            session_start();"""
        bad_user = "$_SESSION['user'] = [1]; session_write_close();"
        for code in (f"start(); {bad_user}", f"{drop_in} {bad_user}",
                     "start(user: fn () => throw new Exception());",
                     "start(meta: fn () => throw new Exception())->reauth(); session_commit();",
                     "start()->write(session_id(), 'not serialized');"):
            with self.subTest(code):
                self.page(self.LOGIN)
                self.assertNotRegex(self.thrown(code), rf"=> [\w,-]{{{len(self.id())}}}\n")
