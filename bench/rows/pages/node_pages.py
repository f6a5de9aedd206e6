"""The rows of the session stores for Node.js."""

from row import Row

ROWS: list[Row] = []
