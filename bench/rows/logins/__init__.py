"""The row `logins`: see README.md."""
