USER, EMAIL, PASSWORD = "1", "ana@example.org", "only for tests"


def log_in(person):
    person.open("/users/edit")
    person.submit({"user[email]": EMAIL, "user[password]": PASSWORD})
    assert person.page.url.endswith("/users/edit"), "the login forgot where the visitor was going"


def is_logged_in(person):
    return EMAIL in person.open("/")


def work(person):
    person.open("/users/edit")
    assert "updated successfully" in person.submit({"user[current_password]": PASSWORD})


def log_out(person):
    person.open("/")
    assert "Signed out successfully" in person.submit({})
