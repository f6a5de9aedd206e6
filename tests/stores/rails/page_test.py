"""Follows the sections of docs/frameworks/rails.md on impersonation, passive requests, labels."""

import json
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from cases import named  # noqa: E402
from framework_pages_test import ANA, CLIENT, PageCase, section  # noqa: E402

USER = """
```ruby
# app/models/user.rb
User = Struct.new(:email) { def self.find(id) = new("#{id}@example.org") }
```
"""


class Sections(PageCase):
    # The gem is used in place. framework_pages_test.py installs it as the page says.
    prelude = f"""gem() {{ mkdir -p vendor; ln -s '{CLIENT}/ruby' vendor/"$(basename "$2" .gem)"; }}
        bundle() {{ echo "gem '$2'" >> Gemfile; }}
        rails() {{
          ruby /usr/bin/rails "$@" --skip-{{bundle,git,listen,sprockets,asset-pipeline}}
          printf 'gem "%s"\\n' railties activemodel puma > Gemfile
        }}"""

    def device(self) -> dict:
        listed, = self.client.call("SESSION.LIST", "shop", "ana")[1]
        return named(listed)

    def test_examples_impersonate_label_and_do_not_extend(self) -> None:
        text = "".join(section("rails.md", heading) for heading in (
            "A new project", "Impersonation", "Passive requests", "Labels"))
        options = re.findall(r"`(impersonator: .*?|label: ->.*?)`", text)
        self.follow(text.replace("user: :user_id", ", ".join(["user: :user_id", *options])) + USER,
                    mode="a")
        self.client = self.server.connect()
        self.addCleanup(self.client.close)
        self.client.call("SESSION.POLICY", "shop", "SET", "quantum-ms", 0)
        self.submit("phone", "password", **ANA)
        for method, customer in ("post", b"bob"), ("delete", b""):
            token, = re.findall('"csrf-token" content="(.*?)"', self.visit("phone", "/"))
            self.visit("phone", "/impersonation", "-d", f"_method={method}&customer=bob",
                       "--data-urlencode", f"authenticity_token={token}")
            meta = named(self.device()["meta"])
            self.assertEqual((meta["acting_as"], meta["user_label"]),
                             (customer, b"ana@example.org"))
        before = self.device()["deadline"]
        self.assertAlmostEqual(json.loads(self.visit("phone", "/timeout")), 14 * 86400, delta=600)
        self.assertAlmostEqual(self.device()["deadline"], before, delta=2)
        self.visit("visitor", "/")  # The form's CSRF token starts a session.
        self.assertIsNone(json.loads(self.visit("visitor", "/timeout")))


if __name__ == "__main__":
    unittest.main()
