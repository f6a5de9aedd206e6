"""usage: custom_user_site.py PORT field|property

Deactivates and deletes the users of a custom model, which needs a process of its own. The second
argument says what `is_active` is."""

import sys
import threading
import uuid
from unittest import mock

import django
from django.conf import settings
from django.db import connections, models, transaction

port, kind = sys.argv[1:]
settings.configure(
    SECRET_KEY="of the tests", SESSION_ENGINE="cloakroom.django",
    CLOAKROOM={"CLIENT": f"redis://127.0.0.1:{port}", "NAMESPACE": kind},
    DATABASES={name: {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
               for name in ("default", "archive")},
    DEFAULT_AUTO_FIELD="django.db.models.AutoField", AUTH_USER_MODEL="auth.Member",
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "cloakroom.django"])
# The auth app would look for the user model, which is defined below.
with mock.patch("django.contrib.auth.apps.AuthConfig.ready"):
    django.setup()

from django.contrib.auth.base_user import AbstractBaseUser  # noqa: E402

from cloakroom.django import cloakroom  # noqa: E402
from cloakroom.django._commits import AfterCommit  # noqa: E402

room = cloakroom()


class Team(models.Model):
    class Meta:
        app_label = "auth"


class Member(AbstractBaseUser):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    team = models.ForeignKey(Team, models.CASCADE)
    is_active = (models.BooleanField(default=True) if kind == "field" else
                 property(lambda self: not self.password, lambda self, _: self.set_password(None)))
    USERNAME_FIELD = "id"

    class Meta:
        app_label = "auth"


class Proxy(Member):
    class Meta:
        app_label = "auth"
        proxy = True


class Seller(Member):
    number = models.AutoField(primary_key=True)

    class Meta:
        app_label = "auth"


def deactivate(user):
    user.is_active = False
    user.save()


def archive(user):
    user.team.save(using="archive")
    user.save(using="archive")
    deactivate(user)
    user.delete()


def ends_login(model, change):
    user = model.objects.create(team=Team.objects.create())
    id = str(user.id)
    room.login(id)
    change(user)
    return not room.devices(id)


for database in connections.all():
    with database.schema_editor() as editor:
        for each in (Team, Member, Seller):
            editor.create_model(each)
for each in (Member, Proxy, Seller):
    assert ends_login(each, deactivate) == (kind == "field"), each
    assert ends_login(each, each.delete), each
    assert ends_login(each, lambda user: user.team.delete()), each
assert not ends_login(Seller, lambda user: user.delete(keep_parents=True))
assert not ends_login(Member, archive)

# A commit in another thread or database must not take the changes of an open transaction.
handled = []
changes = AfterCommit(lambda items, database: handled.append((items, database)))
with transaction.atomic():
    changes.add(1, "default")
    changes.add(2, "archive")
    thread = threading.Thread(target=changes.add, args=(3, "default"))
    thread.start()
    thread.join()
    changes.add(4, "default")
assert handled == [([2], "archive"), ([3], "default"), ([1, 4], "default")], handled
