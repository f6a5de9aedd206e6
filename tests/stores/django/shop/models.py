"""Users who need no database: any name is one."""

from django.contrib.auth.base_user import AbstractBaseUser
from django.db import models


class User(AbstractBaseUser):
    name = models.CharField(max_length=100, primary_key=True)
    last_login = None
    USERNAME_FIELD = "name"


class Backend:
    def get_user(self, name):
        return User(name=name)

    async def aget_user(self, name):
        return self.get_user(name)
