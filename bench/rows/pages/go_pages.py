"""The rows of the session stores for Go."""

from row import Row

ROWS: list[Row] = []
