"""The rows of the session stores for PHP."""

from row import Row

ROWS: list[Row] = []
