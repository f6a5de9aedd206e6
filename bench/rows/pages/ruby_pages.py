"""The rows of the session stores for Ruby."""

from row import Row

ROWS: list[Row] = []
