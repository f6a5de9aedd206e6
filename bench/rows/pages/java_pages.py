"""The rows of the session stores for Java."""

from row import Row

ROWS: list[Row] = []
