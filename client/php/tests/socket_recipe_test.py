"""Runs the PHP recipe for sockets from the package's README verbatim."""

import json
import re

from pages import ROOT, Pages

README = (ROOT / "client/php/README.md").read_text("utf-8")
RECIPE = re.search(r"\n## Sockets\n.*?```php\n(.*?)```", README, re.S)[1]


class SocketRecipe(Pages):
    def run_recipe(self, code: str) -> object:
        return self.page(f"""{RECIPE} $redis = new Redis();
            $redis->connect('127.0.0.1', {self.place.port}); {code}""")

    def test_socket_recipe_closes_ended_and_reauthenticated_sessions(self) -> None:
        self.policy("on-reuse", "revoke")
        tokens = [self.place.call("SESSION.CREATE", "shop", user)[1].decode() for user in "abc"]
        self.assertEqual(self.run_recipe(f"""$tokens = {json.dumps(tokens)}; $closed = [];
            $watches = array_map(fn ($token) => watch($redis, $token), $tokens);
            $redis->rawCommand('SESSION.DESTROY', $tokens[0]);
            $redis->rawCommand('SESSION.ROTATE', $tokens[1], 'REAUTH');
            $early = watch($redis, $tokens[1]);
            check($redis, $watches, function ($watch, $reason) use (&$closed) {{
                $closed[$watch->user] = $reason;
            }});
            return [$early, $closed];"""), [None, {"a": "ended", "b": "reauth"}])

    def test_socket_recipe_closes_the_customers_socket_when_the_employee_leaves(self) -> None:
        token = self.place.call("SESSION.CREATE", "shop", "sam", "META", 1, "acting_as", "ana")[1]
        self.assertEqual(self.run_recipe(f"""$token = '{token.decode()}';
            $watch = watch($redis, $token);
            foreach (['ana', ''] as $customer) {{
                $redis->rawCommand('SESSION.SET', $token, 'META', 1, 'acting_as', $customer);
                check($redis, [$watch], function ($watch, $why) use (&$closed) {{
                    $closed[] = [$watch->acting_as, $why];
                }});
            }}
            return $closed;"""), [["ana", "reauth"]])

    def test_socket_recipe_does_not_throw_when_the_store_stalls(self) -> None:
        self.assertEqual(self.run_recipe("""$stalled = stream_socket_server('tcp://127.0.0.1:0');
            $port = (int) explode(':', stream_socket_get_name($stalled, false))[1];
            $redis->connect('127.0.0.1', $port, 30, null, 0, 0.05);
            $old = (object) ['user' => 'a', 'handle' => 'h', 'mark' => 1, 'confirmed' => 0];
            check($redis, [$old], function ($watch, $why) use (&$reason) { $reason = $why; });
            return [watch($redis, 'token'), $reason];"""), [None, "unavailable"])
