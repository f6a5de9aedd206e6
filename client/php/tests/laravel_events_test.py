"""Tests that the store ends the logins that Laravel ends, with Eloquent's users."""

import json

from laravel_impersonation_test import CHECKS_HASH
from laravel_remember_test import WHO, RememberCase
from pages import NAMESPACE, Browser, details, owners, refusing, restarted

ELOQUENT = """
class User extends Illuminate\\Foundation\\Auth\\User {
    use Illuminate\\Database\\Eloquent\\SoftDeletes;
    public $timestamps = false, $incrementing = false;
    protected $guarded = [], $keyType = 'string';
}
class Admin extends User {}
class_alias(Illuminate\\Support\\Facades\\DB::class, 'DB');
touch('site.db');
config(['auth.providers.users' => ['driver' => 'eloquent', 'model' => User::class],
    'auth.providers.admins' => ['driver' => 'eloquent', 'model' => Admin::class],
    'auth.guards.admin.provider' => 'admins', 'database.default' => 'site',
    'database.connections.site' => ['driver' => 'sqlite', 'database' => getcwd() . '/site.db'],
    'database.connections.other' => ['driver' => 'sqlite', 'database' => ':memory:'],
    'hashing' => ['driver' => 'bcrypt', 'bcrypt' => ['rounds' => 4]]]);
$app->register(Illuminate\\Database\\DatabaseServiceProvider::class);
$app->register(Illuminate\\Hashing\\HashServiceProvider::class);
"""
DELETE = "User::find('ana')->delete();"
RESET = """$user = %s::find('ana'); $user->update(['password' => bcrypt('new')]);
    event(new Illuminate\\Auth\\Events\\PasswordReset($user));"""
COUNT = "return count(session()->devices('ana'));"


class EndedLogins(RememberCase):
    def words(self, code: str, **query: str) -> dict[str, str]:
        return super().words(code, **query | {"boot": ELOQUENT + query.get("boot", "")})

    def setUp(self) -> None:
        super().setUp()
        self.operator = Browser(self.app)
        self.operate("""foreach (['users', 'admins'] as $table) {
            DB::statement("drop table if exists $table");
            DB::statement("create table $table (id, password, remember_token, deleted_at)");
            DB::table($table)->insert(['id' => 'ana', 'password' => bcrypt('old')]);
        }""")
        self.page(self.REMEMBER)

    def operate(self, code: str, **query: str):
        return self.page(code, self.operator, **query)

    def test_other_device_logout_ends_them_and_keeps_the_caller(self) -> None:
        self.page(self.REMEMBER, other := Browser(self.app))
        self.page("Auth::logoutOtherDevices('old');", boot=CHECKS_HASH)
        self.assertEqual(details(self.place, "ana"), ["other devices logged out"])
        self.assertEqual([self.page(WHO, other), self.page(WHO), self.remembered(self.browser)],
                         [None, "ana", "ana"])

    def test_other_device_logout_acts_only_if_some_route_checks_the_hash(self) -> None:
        self.page(self.REMEMBER, other := Browser(self.app))
        self.page("Auth::logoutOtherDevices('old');")
        self.assertEqual(self.page(WHO, other), "ana")
        self.page("""app('router')->get('private', fn () => '')
                ->middleware(Illuminate\\Session\\Middleware\\AuthenticateSession::class);
            Auth::logoutOtherDevices('old');""")
        self.assertIsNone(self.page(WHO, other))

    def test_other_guards_user_with_the_same_id_ends_nothing(self) -> None:
        self.operate("""auth('admin')->loginUsingId('ana');
            auth('admin')->logoutOtherDevices('old');""")
        self.operate(RESET % "Admin" + "Admin::find('ana')->delete();", boot=CHECKS_HASH)
        self.assertEqual((self.page(WHO), details(self.place, "ana")), ("ana", []))

    def test_reset_ends_the_logins_only_where_laravel_checks_the_hash(self) -> None:
        self.operate(RESET % "User")
        self.assertEqual(details(self.place, "ana"), [])
        self.operate(RESET % "User" + "Auth::login($user);", boot=CHECKS_HASH)
        self.assertEqual((details(self.place, "ana"), self.operate(WHO)),
                         (["password changed"], "ana"))

    def test_delete_ends_the_logins(self) -> None:
        for code in (DELETE, "User::find('ana')->forceDelete();", "User::destroy('ana');"):
            self.setUp()
            self.operate(code)
            self.assertEqual(details(self.place, "ana"), ["user deleted"], code)

    def test_delete_outside_a_request_ends_the_logins(self) -> None:
        self.operate("", boot=DELETE)
        self.assertEqual(details(self.place, "ana"), ["user deleted"])

    def test_user_can_delete_herself(self) -> None:
        self.page("""$user = Auth::user(); Auth::logout(); $user->delete();
            session()->invalidate(); session()->flash('note', 'bye');""")
        self.assertEqual(self.page("return [Auth::id(), session('note')];"), [None, "bye"])
        self.assertNotIn(("ana", ""), owners(self.place))

    def test_restore_revives_no_cookie(self) -> None:
        untied = self.untied()
        self.operate("$user = User::find('ana'); $user->delete(); $user->restore();")
        self.place.call("FLUSHALL")  # The server forgets a revocation before a cookie expires.
        self.assertEqual([self.page(WHO, each) for each in (restarted(self.browser), untied)],
                         [None, None])

    def test_delete_waits_for_the_commit_of_its_own_connection(self) -> None:
        self.assertEqual(self.operate(f"""DB::beginTransaction();
            DB::connection('other')->transaction(function () {{ {DELETE} }});
            $count = count(session()->devices('ana')); DB::commit();
            return [$count, count(session()->devices('ana'))];"""), [1, 0])

    def test_delete_that_is_undone_ends_nothing(self) -> None:
        for undo in ("DB::rollBack();", "User::withTrashed()->restore(); DB::commit();"):
            self.assertEqual(self.operate(f"DB::beginTransaction(); {DELETE} {undo} {COUNT}"), 1)

    def test_ended_cookie_cannot_stand_in_for_a_user_who_is_gone(self) -> None:
        self.operate("User::create(['id' => 'bob', 'password' => 'x']);")
        self.page("Auth::loginUsingId('bob');", thief := Browser(self.app))
        thief.other_cookies.update(self.browser.other_cookies)
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.operate("User::where('id', 'bob')->delete();")
        self.assertIsNone(self.page("return Auth::user()?->id;", thief))

    def test_employees_cookie_takes_him_back_if_the_customer_is_deleted(self) -> None:
        self.operate("User::create(['id' => 'bob', 'password' => 'x']);")
        self.page("session(['impersonated_by' => 'ana']); Auth::loginUsingId('bob');")
        self.page("Auth::user()->delete();")
        seen = self.page("""app('log')->listen(function ($line) use (&$warning) {
            $warning = $line->message; }); return [Auth::id(), $warning];""")
        self.assertEqual((seen, details(self.place, "ana")), (["ana", None], []))
        self.assertIn(("ana", ""), owners(self.place))
        self.assertEqual(self.remembered(self.browser), "ana")

    def test_provider_that_admits_deleted_users_keeps_them_logged_in(self) -> None:
        boot = """class All extends Illuminate\\Auth\\EloquentUserProvider {
            public function retrieveById($id) { return User::withTrashed()->find($id); } }
            Auth::provider('eloquent', fn () => new All(app('hash'), User::class));"""
        self.assertEqual(self.operate(DELETE + COUNT, boot=boot), 1)

    def test_other_driver_and_own_user_ids_end_nothing(self) -> None:
        for config in ({"session.driver": "redis"}, {"session.cloakroom.user": "key"}):
            self.setUp()
            self.operate("", boot=DELETE + "exit('null');", config=json.dumps(config))
            self.assertEqual(details(self.place, "ana"), [], config)

    def test_delete_succeeds_with_a_warning_if_the_server_fails(self) -> None:
        with refusing(self.app, "ERR out of order", "REVOKE"):
            self.assertEqual(self.operate(DELETE + "return User::count();"), 0)
        self.assertIn("sessions were not ended: ERR out of order", self.app.log())

    def test_save_of_a_user_takes_no_extra_query(self) -> None:
        self.assertEqual(self.operate("""$user = User::find('ana'); DB::enableQueryLog();
            $user->update(['password' => 'x']); return count(DB::getQueryLog());"""), 1)
