"""A device is a dataclass for programs and templates, and a dict for JSON encoders."""

import copy
import dataclasses
import json
import pickle
import unittest
from datetime import datetime, timezone

from cloakroom import _replies

REPLY = {b"handle": b"h", b"current": 0, b"created": 1000, b"seen": 2500, b"deadline": 3000,
         b"meta": {b"agent": b"Shop/2 (iPad)"}, b"addresses": {b"192.0.2.1": 2500}}
SEEN = datetime(1970, 1, 1, 0, 0, 2, 500_000, timezone.utc)


class DeviceJsonTest(unittest.TestCase):
    def setUp(self) -> None:
        self.device = _replies.device(REPLY | {b"name": b"Shop on iPad"})

    def test_copies_encode_as_json(self) -> None:
        for each in (copy.deepcopy(self.device), pickle.loads(pickle.dumps(self.device)),
                     dataclasses.replace(self.device, current=True)):
            shown = json.loads(json.dumps(each))
            self.assertEqual([shown["name"], shown["current"], shown["addresses"][0]["seen"]],
                             ["Shop on iPad", each.current, SEEN.isoformat()])

    def test_attributes_and_templates_get_datetimes(self) -> None:
        as_in_a_django_template = self.device["seen"]
        self.assertEqual([self.device.seen, as_in_a_django_template,
                          dataclasses.asdict(self.device)["seen"]], [SEEN] * 3)

    def test_agent_stands_in_if_the_server_sends_no_name(self) -> None:
        self.assertEqual(_replies.device(REPLY).name, "Shop/2 (iPad)")


if __name__ == "__main__":
    unittest.main()
