"""The rows of what a page costs the web process: see README.md."""
