USER = None  # the user lies inside a serialized object, so the sessions are those of visitors


def log_in(person):
    person.open("/?page=private")
    person.submit({"username": "ana", "password": "only for tests"})


def is_logged_in(person):
    return person.open("/?page=public") == "Hello ana"


def work(person):
    assert person.open("/?page=private") == "Hello ana"


def log_out(person):
    person.open("/?page=logout")
