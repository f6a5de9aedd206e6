"""An example shop with Cloakroom as its only database for sessions, users and friendships."""

import contextlib
import secrets
import threading
import time
from collections import Counter
from collections.abc import Iterator
from datetime import timedelta
from typing import Literal, cast

import argon2
import flask
import redis
from cloakroom import (Blocked, Cloakroom, Error, NoUser, Partial, Revoked, Taken, User,
                       VersionConflict, Watcher)
from cloakroom.flask import CloakroomInterface, CloakroomSession
from flask import abort, flash, g, render_template, request
from flask.typing import ResponseReturnValue as Page
from flask_wtf.csrf import CSRFError, CSRFProtect
from werkzeug.exceptions import HTTPException
from werkzeug.middleware.shared_data import SharedDataMiddleware

import forms

NAMESPACE = "shop"
PRICES = {"coat": 120, "hat": 35, "umbrella": 24}
FOR_VISITORS = ("home", "add_to_cart", "remove_from_cart", "sign_up", "log_in")
TRIES_MAX = 10  # Password attempts per user and minute.
STREAMS_MAX = 56  # Each event stream occupies a server thread.
PASSWORD_CHANGED = "password changed"  # Support reads this reason in the console.
REASONS = {"logout": "you asked for it",
           "revoked": "this session was ended from another device",
           "support": "our support has ended this session",
           "password": "your password was changed on another device",
           "blocked": "your account was blocked",
           "cap": "you have logged in on too many other devices",
           "reuse": "somebody has used an old cookie of yours",
           "idle": "you were away for too long",
           "absolute": "your login was too long ago"}
HASHER = argon2.PasswordHasher()
NOBODY = HASHER.hash(secrets.token_hex())

app = flask.Flask(__name__, static_folder=None)
app.config.update(SESSION_COOKIE_NAME="shop", SESSION_COOKIE_SAMESITE="Lax",
                  PERMANENT_SESSION_LIFETIME=timedelta(days=14), WTF_CSRF_TIME_LIMIT=None)
# Static files need no session, so they are served even while the store is down.
app.wsgi_app = SharedDataMiddleware(  # type: ignore
    app.wsgi_app, [("/static", f"{app.root_path}/static")])
session = cast(CloakroomSession, flask.session)
watcher, streams, stopping = Watcher(), threading.Semaphore(STREAMS_MAX), threading.Event()
local_tries: dict[int, Counter[str]] = {}  # The counts of the current minute: see count_try.


def store() -> Cloakroom:
    return cast(CloakroomInterface, app.session_interface).cloakroom


def go(view: str, message: str = "", kind: str = "done") -> Page:
    if message:
        flash(message, kind)
    return flask.redirect(flask.url_for(view), 303)


# Hooks that run for every request

@app.before_request
def identify() -> Page | None:
    if request.endpoint == "events":
        return None
    if session.new and (ended := session.why_ended()):
        by_support = ended.reason == "revoked" and ended.by != app.config["STORE_USER"]
        is_password_change = ended.reason == "revoked" and ended.detail == PASSWORD_CHANGED
        reason = "support" if by_support else "password" if is_password_change else ended.reason
        return go("log_in", f"You were logged out because {REASONS[reason]}.", "problem")
    g.user = store().get_user(session["user"]) if "user" in session else None
    if g.user is None and request.endpoint not in (*FOR_VISITORS, None):
        if request.method == "POST" and request.endpoint == "change_password":
            abort(403, "Please log in again. If you have sent this form twice, the first one has "
                       "changed your password, so use the new one.")
        return go("log_in")
    if g.user and request.endpoint in ("log_in", "sign_up"):
        return go("home")
    return None


# The CSRF check must run after identify(), because it would reject the forms of an ended session.
CSRFProtect(app)


@app.after_request
def protect(response: flask.Response) -> flask.Response:
    response.headers["Cache-Control"] = "no-store"
    response.headers["Content-Security-Policy"] = (
        "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; "
        "script-src 'self'; connect-src 'self'; frame-ancestors 'none'; base-uri 'none'")
    return response


@app.errorhandler(HTTPException)
def explain(error: HTTPException) -> Page:
    """Renders an error page without changing the session, so that neither an outage nor a
    cross-site form logs anyone out."""
    title, text, status = error.name, error.description, error.code or 500
    cause = getattr(error, "original_exception", None)
    if isinstance(error, CSRFError):
        title, text = "This form has expired", "Nothing was changed. Load the page again."
        if request.endpoint == "sign_up":
            text = "If you have sent it twice, your account exists, so log in. Or sign up again."
    elif isinstance(cause, (Error, redis.RedisError)):
        text, status = g.get("if_it_fails", "Please try again in a moment."), 503
        if request.method != "POST":
            title = "This page is not available"
        elif isinstance(cause, Partial):
            title = "That has worked only in part"
        else:  # The cause is UNCERTAIN, a lost connection, or one rejected command out of several.
            title = "That may or may not have worked"
    return render_template("error.html", title=title, text=text), status


# The cart. Each item is a field of the session, so two tabs do not undo each other's changes.

@app.get("/")
def home() -> Page:
    cart = {item: count for item in PRICES if (count := session.get(f"cart:{item}"))}
    total = sum(PRICES[item] * count for item, count in cart.items())
    return render_template("home.html", prices=PRICES, cart=cart, total=total)


@app.post("/cart/<item>/add")
def add_to_cart(item: str) -> Page:
    if item not in PRICES:
        abort(404)
    g.if_it_fails = "Look into your cart before you try again."
    session.increment(f"cart:{item}")
    return go("home")


@app.post("/cart/<item>/remove")
def remove_from_cart(item: str) -> Page:
    session.pop(f"cart:{item}", None)
    return go("home")


# Logging in

def count_try(key: str) -> int:
    """Counts a password attempt. While the store has no memory for keys, this process counts by
    itself, so that a full queue neither stops logins nor lifts the limit."""
    try:
        count = store().send("INCR", key)
    except redis.ResponseError as error:
        if "maxmemory" not in str(error):
            raise
        minute = int(time.monotonic() // 60)
        if minute not in local_tries:
            local_tries.clear()
        counts = local_tries.setdefault(minute, Counter())
        counts[key] += 1
        return counts[key]
    store().send("EXPIRE", key, 60, "NX")
    return int(count)


def is_password(user: User | None, password: str) -> bool:
    """Verifies a password. Computes a hash even if the user does not exist."""
    tries = f"{NAMESPACE}:tries:{user.id if user else ''}"
    count = count_try(tries)
    if user and count > TRIES_MAX:
        abort(429, "Too many wrong passwords. Try again in a minute.")
    try:
        HASHER.verify(user.fields["pw"] if user else NOBODY, password)
    except argon2.exceptions.VerifyMismatchError:
        return False
    store().send("DEL", tries)
    for counts in list(local_tries.values()):
        counts.pop(tries, None)
    return True


def try_login(email: str, password: str) -> bool:
    user = store().find_user("email", email)
    if not is_password(user, password) or user is None:
        return False
    # If the password changed during verification, `auth_at` makes the store reject the login.
    session.auth_at = user.at
    session["user"], session.permanent = user.id, True
    session["email"] = user.fields["email"]  # The label by which support finds her: see site.py.
    # An attacker who planted the visitor's cookie would know the CSRF token.
    session.pop("csrf_token", None)
    try:
        session.save()  # Saving the login replaces the session token and keeps the cart.
    except Revoked:
        return False
    return True


@app.errorhandler(Blocked)
def refuse_login(error: Blocked) -> Page:
    """Reports a block. Only the correct password triggers it, so strangers learn nothing."""
    return go("log_in", "Your account is blocked. Please contact our support.", "problem")


@app.route("/signup", methods=["GET", "POST"])
def sign_up() -> Page:
    form = forms.SignUp()
    if form.validate_on_submit():
        g.if_it_fails = "Try to log in. If that fails, sign up again."
        try:
            store().create_user(store().next_id(), {
                "email": form.email.data, "username": form.username.data,
                "pw": HASHER.hash(form.password.data)})
        except Taken as taken:
            # After a double click, the first request has created this very account.
            user = store().find_user("email", form.email.data)
            if (user and user.fields["username"] == form.username.data
                    and try_login(form.email.data, form.password.data)):
                return go("home", f"Welcome, {form.username.data}!")
            form[taken.field].errors.append("That belongs to another account.")
        else:
            is_in = try_login(form.email.data, form.password.data)
            return go("home" if is_in else "log_in", f"Welcome, {form.username.data}!")
    return render_template("form.html", title="Sign up", form=form)


@app.route("/login", methods=["GET", "POST"])
def log_in() -> Page:
    form = forms.LogIn()
    if form.validate_on_submit():
        if try_login(form.email.data, form.password.data):
            return go("home")
        form.password.errors.append("Wrong email or password.")
    return render_template("form.html", title="Log in", form=form)


@app.post("/logout")
def log_out() -> Page:
    g.if_it_fails = "You may still be logged in. Please try again."
    session.clear()
    session.save()
    return go("log_in", "You are logged out.")


# Devices and the account

@app.get("/account")
def account() -> Page:
    return render_template("account.html", title="Account", devices=session.devices())


@app.post("/devices/<handle>/logout")
def log_out_device(handle: str) -> Page:
    g.if_it_fails = "The device may still be logged in. Please try again."
    if not any(device.handle == handle for device in session.devices()):
        return go("account", "That device is not logged in.", "problem")
    session.end_device(handle)
    return go("account", "The device is logged out.")


@app.post("/logout-everywhere")
def log_out_everywhere() -> Page:
    g.if_it_fails = "Some devices may still be logged in. Please try again."
    session.end_all_devices()
    return go("log_in", "You are logged out everywhere.")


@app.get("/events")
def events() -> Page:
    """Server-sent events that tell static/session.js when this device is logged out."""
    if "user" not in session:
        return flask.Response("data: ended\n\n", mimetype="text/event-stream")
    # Save now: a failure after this view would drop the response without closing it.
    session.save()
    if not streams.acquire(blocking=False):
        return flask.Response("retry: 10000\n\n", mimetype="text/event-stream")
    ended = threading.Event()
    watch = watcher.watch(session, lambda reason: ended.set())

    def stream() -> Iterator[str]:
        while not (ended.is_set() or stopping.is_set()):
            yield ":\n\n"  # Only a write can detect that the browser has disconnected.
            ended.wait(1)
        yield f"data: {watch.reason or 'unavailable'}\n\n"

    response = flask.Response(stream(), mimetype="text/event-stream")
    response.call_on_close(watch.stop)
    response.call_on_close(streams.release)
    return response


def store_password(form: forms.ChangePassword) -> bool:
    """Returns whether the new password is in force. Otherwise the form says why not."""
    knows_old = is_password(g.user, form.password.data)
    if knows_old:
        with contextlib.suppress(VersionConflict, NoUser):
            store().set_user(g.user.id, {"pw": HASHER.hash(form.new_password.data)},
                             if_version=g.user.version)
            return True
    # After a double click, the first request has stored it.
    if is_password(store().get_user(g.user.id), form.new_password.data):
        return True
    form.password.errors.append("Not changed: another device has changed the account."
                                if knows_old else "Wrong password.")
    return False


@app.route("/password", methods=["GET", "POST"])
def change_password() -> Page:
    form = forms.ChangePassword()
    g.if_it_fails = ("Other devices may still be logged in. Change the password again; "
                     "the new one may be in force already.")
    if form.validate_on_submit() and store_password(form):
        # End other devices after the change, or the old password could still log in afterwards.
        session.end_other_devices(reason=PASSWORD_CHANGED)
        session.reauth()  # The new id invalidates any stolen copy of this device's cookie.
        return go("account", "Your password is changed, and your other devices are logged out.")
    return render_template("form.html", title="Change password", form=form,
                           note="This logs out your other devices.")


def is_confirmed(form: forms.DeleteAccount) -> bool:
    if form.validate_on_submit():
        if is_password(g.user, form.password.data):
            return True
        form.password.errors.append("Wrong password.")
    return False


@app.route("/delete", methods=["GET", "POST"])
def delete_account() -> Page:
    form = forms.DeleteAccount()
    if is_confirmed(form):
        g.if_it_fails = "Friendships may be gone. If you can log in, delete the account again."
        # Remove friendships first, while the user can still log in and retry.
        store().clear_friends(g.user.id)
        store().delete_user(g.user.id)  # Deleting the user also ends all of their sessions.
        session.clear()
        store().clear_friends(g.user.id)  # Remove friend requests that arrived meanwhile.
        return go("home", "Your account is deleted.")
    return render_template("form.html", title="Delete account", form=form, danger=True,
                           note="This ends your logins and friendships, and cannot be undone.")


# Friends

def people(state: Literal["friends", "sent", "received"]) -> Iterator[User]:
    cursor: str | None = "0"
    while cursor:
        page = store().list_friends(g.user.id, state, cursor=cursor)
        for friend in page.items:
            if user := store().get_user(friend.id, fields=["username"]):
                yield user
        cursor = page.cursor


@app.route("/friends", methods=["GET", "POST"])
def friends() -> Page:
    form = forms.AddFriend()
    if form.validate_on_submit():
        other = store().find_user("username", form.username.data, fields=[])
        if other and other.id != g.user.id:
            store().add_friend(g.user.id, other.id, ask=True)  # Sends or accepts a friend request.
            return go("friends")
        form.username.errors.append("Nobody else has that name.")
    return render_template("friends.html", title="Friends", form=form, people=people)


@app.post("/friends/<int(max=9007199254740991):other>/remove")
def remove_friend(other: int) -> Page:
    if str(other) != g.user.id:
        store().remove_friend(g.user.id, other)  # Also declines or withdraws a friend request.
    return go("friends")
