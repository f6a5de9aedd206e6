"""Code that serves only older servers, or sessions that older workers have written.

detection.py  finds out which options a server lacks
fallbacks.py  the commands that such a server gets instead
pickles.py    Django sessions that release 0.6.0 has pickled
workers.py    expiry times as releases 0.2.0 to 0.4.0 of this package write and read them
"""
