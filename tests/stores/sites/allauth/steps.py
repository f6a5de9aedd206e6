import itertools

USER, PASSWORD = "1", "only for tests"
logins, groups = itertools.count(), itertools.count()


def log_in(person):
    """Through the forms of allauth and of the admin in turn."""
    if next(logins) % 2:
        person.open("/accounts/login/")
        person.submit({"login": "ana", "password": PASSWORD})
        if "/accounts/sessions/" in person.open("/accounts/email/"):
            assert "Current" in person.open("/accounts/sessions/"), "allauth has another key"
    else:
        person.open("/admin/")
        person.submit({"username": "ana", "password": PASSWORD})


def is_logged_in(person):
    return "Site administration" in person.open("/admin/")


def work(person):
    person.open("/admin/auth/group/add/")
    assert "was added successfully" in person.submit({"name": f"group {next(groups)}"})


def log_out(person):
    person.open("/accounts/logout/")
    person.submit({})
