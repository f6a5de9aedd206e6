"""The shop's forms and their validation rules."""

from flask_wtf import FlaskForm
from wtforms import EmailField, PasswordField, StringField
from wtforms.validators import InputRequired, Length, Regexp


def stripped(text: str | None) -> str:
    return (text or "").strip()


EMAIL = EmailField("Email", filters=[stripped], render_kw={"autocomplete": "email"}, validators=[
    InputRequired(), Length(max=254),
    Regexp(r"[A-Za-z0-9.!#$%&'*+/=?^_`{|}~-]+@[A-Za-z0-9.-]+\Z", message="That is no email.")])
NAME = StringField("Name", filters=[stripped], validators=[
    InputRequired(), Length(max=30),
    Regexp(r"\w[\w .'-]*\Z", message="A name has letters, digits, spaces and . ' -")])
PASSWORD = PasswordField("Password", [InputRequired()],
                         render_kw={"autocomplete": "current-password"})
NEW_PASSWORD = PasswordField("New password", [InputRequired(), Length(8, 200)],
                             render_kw={"autocomplete": "new-password"})


class SignUp(FlaskForm):
    email, username, password = EMAIL, NAME, NEW_PASSWORD


class LogIn(FlaskForm):
    email, password = EMAIL, PASSWORD


class ChangePassword(FlaskForm):
    password, new_password = PASSWORD, NEW_PASSWORD


class DeleteAccount(FlaskForm):
    password = PASSWORD


class AddFriend(FlaskForm):
    username = NAME
