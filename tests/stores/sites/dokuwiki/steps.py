import itertools

USER = "ana"
edits = itertools.count()


def log_in(person):
    person.open("/doku.php?do=login")
    person.submit({"u": USER, "p": "only for tests"})


def is_logged_in(person):
    return "Logged in as" in person.open("/doku.php")


def work(person):
    """The form's token is derived from session_id()."""
    name = f"page{next(edits)}"
    person.open(f"/doku.php?id={name}&do=edit")
    person.submit({"wikitext": f"The text of {name}", "do[save]": "1"})
    assert f"The text of {name}" in person.open(f"/doku.php?id={name}")


def log_out(person):
    person.open("/doku.php")
    person.follow("do=logout")
