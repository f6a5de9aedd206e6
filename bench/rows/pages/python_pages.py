"""The rows of the session stores for Python."""

from row import Row

ROWS: list[Row] = []
