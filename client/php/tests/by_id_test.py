"""Tests what happens when the application calls the methods of PHP's handler itself, with the id of
any session."""

from pages import Browser, Pages

HANDLER = """$redis = new Redis(); $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    $store = new Cloakroom\\SessionHandler($redis, 'shop');"""
BOB = 'user|s:3:"bob";'


class ById(Pages):
    def setUp(self) -> None:
        super().setUp()
        self.page("start(); $_SESSION['user'] = 'bob';")
        self.bob, self.other, self.browser = self.browser, self.id(), Browser(self.app)
        self.page(self.LOGIN)

    def test_handler_read_returns_the_session_of_the_given_id(self) -> None:
        for begin in (HANDLER, f"{HANDLER} $store->open('', 'sid');", "$store = start();"):
            self.assertEqual(self.page(f"""{begin} return array_map(
                fn ($id) => [$store->validateId($id), $store->read($id)],
                ['{self.other}', '{self.id()}', str_repeat('0', 40)]);"""),
                             [[True, BOB], [True, 'user|s:3:"ana";'], [False, ""]])

    def test_direct_handler_calls_leave_the_open_session_unchanged(self) -> None:
        self.page(f"""$store = start(); $_SESSION['a'] = 1; $store->open('', 'sid');
            $store->read(session_id()); $store->updateTimestamp(session_id(), '');
            $store->write('{self.other}', $store->read('{self.other}') . 'b|i:2;');
            $store->close(); $_SESSION['c'] = 3;""")
        self.assertEqual((self.session(), self.session(self.bob)),
                         ({"user": "ana", "a": 1, "c": 3}, {"user": "bob", "b": 2}))

    def test_handler_destroy_ends_only_the_given_session(self) -> None:
        self.page(f"""$store = start();
            $store->read('{self.other}'); $store->destroy('{self.other}');""")
        self.assertEqual((self.session(), self.session(self.bob)), ({"user": "ana"}, []))

    def test_handler_write_throws_if_the_data_cannot_be_stored(self) -> None:
        for arguments in ("str_repeat('0', 40), 'a|i:1;'", f"'{self.id()}', '{BOB}'",
                          f"'{self.id()}', 'damaged'"):
            self.assertEqual(self.status(f"start()->write({arguments});"), 500, arguments)
            self.assertEqual((self.session(), self.stats()["live"]), ({"user": "ana"}, 2))

    def test_handler_read_prevents_injection_through_field_names(self) -> None:
        self.place.call("SESSION.SET", self.other, "FIELDS", 1, "admin|b:1;x", 1)
        self.assertEqual(self.page(f"return start()->read('{self.other}');"), BOB)

    def test_caller_detection_ignores_methods_named_like_php_functions(self) -> None:
        self.page("""class Sessions {
                function session_regenerate_id() { start(); $this->session_destroy(); }
                function session_destroy() { $_SESSION['a'] = 1; session_abort(); }
            }
            (new Sessions())->session_regenerate_id(); session_start(); $_SESSION['b'] = 2;""")
        self.assertEqual(self.session(), {"user": "ana", "b": 2})

    def test_destroying_the_pre_login_id_keeps_the_login(self) -> None:
        self.browser = Browser(self.app)
        self.page("start(); $_SESSION['cart'] = 3;")
        self.page(f"""{self.LOGIN} $old = session_id(); session_regenerate_id();
            $new = session_id(); session_commit();
            session_id($old); session_start(); session_destroy();
            session_id($new); session_start();""")
        self.assertEqual(self.session(), {"cart": 3, "user": "ana"})
