"""Prints a setting as two sessions of the pooler see it, and what the first hears from the second."""

import os

import psycopg

first, second = (psycopg.connect(os.environ["POOLER_URL"], autocommit=True) for _ in range(2))
first.execute("SET lock_timeout = '7s'")
first.execute("LISTEN news")
second.execute("NOTIFY news, 'hello'")
heard = [notification.payload for notification in first.notifies(timeout=10, stop_after=1)]
print(*(session.execute("SHOW lock_timeout").fetchone()[0] for session in [first, second]), *heard)
