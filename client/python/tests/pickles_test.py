"""Tests a Django session that release 0.6.0 has pickled."""

import base64
import pickle
import zlib

from django.contrib.sessions.backends.base import UpdateError
from django_site import DjangoCase, stored

from cloakroom.django import SessionStore, cloakroom

KEY = "mtzbcrxg91nn7ps8swu40qh9hgqy28us"
# A request of user 1 has read version 3 of the session KEY, with cart=3 and lang="de". It has then
# set cart=4 without saving. The pickle has an object of each private class that a session could
# refer to. Only the large table of its TokenForm was emptied.
PICKLE = zlib.decompress(base64.b64decode("""
eNrdV8tuHMcVHYrzJCnqYRl+BFACemMm9mjIGZJiVjZHNBPTIg3RCIgYQqG6u2aqNN3Vo6pqvgAF9iKSZRQCByoHyBdkn1WWAYJs
ss0m8D6b/ERyqqfnQSuLAFnZHBLTdevRt+4959zLz8pf/2OplP/YN8I4pQOVpkkzekRlP20SzbQWqXR26Wj0dGRSxdwLt/q5e+Le
tm+Qwr5DNSPj5WTAzp39UWIuglCd9bfXpNwa6rv6NOu0HvNt3n98vn43087WaRhiC4vcF7aepJHoify5RsI0HQjmeNVW8IxX2mtT
7wrL8gP2OGPaFC5Mvaro3Et7fWZLYap86wINSROmhzTEXNXgMHLmbDnTTDl7ldDMcOIHRETYG6YRCy8fW5gq3fx76kGUJUN/wSAT
sRESj7U+M9QYhUV26ZFOZZNJvxsvWvzw6PBgtxhNzqjrgRgikto9t0tM6kwxQnUoBAK0HHIWDkgoVJjFVMHSoHGcnhJJpR/oVBlS
7K0KGTFp3IFdFoYlSNKQKoowODv3Dm6JZZdsP3VZYKsj59xT9wC3w30j7fhb9pUCGD4BTS36Usg+EuH9P2JK0FhcjK/AN/O9i/le
QpWi547/wC4MYyok8QHwkajn78lPqcUUkXp3LX+9ZqFixtk3/xsmDdb1EdJFMlqW4w2HVWSKFLpVZDIdMB/0GzOpGtsan/iHD1KV
zMSaxDiVKe12SnOlEg3CiPX6XDwaxIlMh4+VNtnJ6dn5RWttvd3Z2Ny6u/19XgOEEs5ohKjIvuFu/7ZtEJ31euIM8X2SZ+iUKgmy
ApskpuFAk0waEY8mywmwPiIC7Xvs2ZKzV8QQwV9b32q28EGaQWkqkUIZjen+3JZ5GkeXyT6ylH/mvyYJqxaE5rdsJU8spIK/zo9t
lVMZxZg4tteFd8oTHBdJ+0Li/EXYFAMGw9z3q/SUCqMn74fvuI7oMSMSRtKe4yV7DQqQ0Xhi9khbxiEe1kOVxinA+9xrDjXMc+Sy
6nijVx3/jY2Njw739nbvkZ8f5NTioXfbzq05Htnr7OicpooekQcftw/4wQ5urRmutj9vywM2NO7t3wL0J2BZVER77/1v/v77vyW3
/wS3MzBJ9oTCdcF1HyCKOBwgc4pBwk5gfgLCkRPA3MslTm1MY/HQ2QWC4Bja7+ehwQHU7+GJrR9JOtQ8NaP4H+QJgFTHkc6TUQ6p
Mq4714bDMUjquuWViK28pKDd+ZU1WG/OWANABwBw3Z+sTKRFGiWCpl/TLKZ18z7EKN4ZjXDEtZkjONXcdXdW2u0e29xcD4MN2mnT
YLvTWmtTGnY2gmCrE3S2WaezsbWxud4Owo12L9hiYXsz2mxtBZvbnV7Y3l4BIqtDJaTJb8W/2J/nX9orEEFuuea/sav/s4eOf2Xf
+3/9gTuVHLyOa1ufoO/DUnazlD11ga15R9gZ2PXayyp5IrTATOUX+fcMbwLWR43Ye+8Pd/7ywz//6gLAUewkDaG9KdRxFQyoEX0q
TMidvTUD5UT0Vb4IhfJoND85dT6n6Ksve5HbFw7jaFeCf9COaYUkfqHjXduYbPMEqQKBAXBrb38r2kVvoZuJDzR0fLmo+/ephMjM
FM4boLPURmUhJAKVB6Vi9QnoBmaCtf4KWAD+YM/+gq3k5zn+R1ubNhK27COPmpQGj1gIQNh5EgUYQz5pFhvvJy+QkgWI2RUKWz0C
y/MkzTy+cN2F2r/m5kZNluN/tXVvv0iln8Ow4YdwAYr5wu2X/OcZpOHX+MsrKKjPhl6aeAPt0JIXHpIOR+l66Nn3wYPD+47/ktlF
aKmZaZ3KPV/k7Pze7ieo63d8CGqK9TJdKESIUpx4ybo5k2dUagGJ8T1NPu1zcvjx7sHuvZE7NZIq4cX0UnEd26qHo4dxMkYCB/pE
3PCn/BnPwKoTfmorPSHxFv5PW/2I+sbLX35+qib8+XdbS8CrWaHu3vp07W6r1cbv+nZzq7XxTrvZeugyKPoz9/kIQ3UCv5jJk9Mg
PTR03mUMapg4Eb5FnU1UgL4ub5wW7+WzXd8SzrY0Y5Dwf9uroyWHhWXKQn+IbxJvKIaezjdqUaR8S67RRi6iOvhGMpXxOdbUEnpG
QDV3//iKLQ8pGgN7805z4tKdsZfVMQSP7Zt5W4oCDNzhXE6EFEb4ThOcmvsxUG6Xx/81THct+EZZBJnv5vgxkL/Al4HXxLM2N6AA
T3ZR9MKFYJf5l7xQa/41/4r/LsuC5n8AZQ/+PQ==
"""))


class Pickles(DjangoCase):
    def setUp(self):
        super().setUp()
        self.policy("tombstone", 0)
        self.addCleanup(cloakroom().logout, KEY)
        cloakroom().send("SESSION.PUT", self._testMethodName, KEY, "1",
                         "FIELDS", 2, "_auth_user_id", '"1"', "cart", 3)
        for language in ('"de"', '"fr"'):
            cloakroom().send("SESSION.SET", KEY, "FIELDS", 1, "lang", language)
        self.session = pickle.loads(PICKLE)

    def test_save_writes_only_the_unsaved_change(self):
        self.assertEqual((self.session.session_key, self.session["cart"]), (KEY, 4))
        self.session.save()
        self.assertEqual(stored(KEY), {"_auth_user_id": "1", "cart": 4, "lang": "fr"})

    def test_save_does_not_undo_a_logout(self):
        SessionStore(KEY).flush()
        self.assertRaises(UpdateError, self.session.save)
        self.assertEqual(cloakroom().devices(1), [])

    def test_session_can_be_pickled_again_and_log_out(self):
        session = pickle.loads(pickle.dumps(self.session))
        self.assertEqual(len(session.devices()), 1)
        session.flush()
        self.assertEqual(stored(KEY), {})
