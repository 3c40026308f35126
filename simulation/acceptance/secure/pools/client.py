"""An application with psycopg's pool."""

import functools
import os
import time

import psycopg
from loop import ADDRESS, CLIENTS, PAUSE, WORK, run_clients
from psycopg_pool import ConnectionPool


def transact(pool: ConnectionPool, key: str) -> dict[str, str]:
    """The fields of the error, if there is one."""
    phase = "connect"
    try:
        with pool.connection() as connection:
            phase = "first"
            if WORK == "write":
                connection.execute("INSERT INTO t VALUES (%s)", [key])
                time.sleep(PAUSE)
            else:
                connection.execute("SELECT k FROM t WHERE k = %s", [key])
                time.sleep(PAUSE)
                phase = "later"
                connection.execute("SELECT k FROM t WHERE k = %s", [key])
            # Leaving the block would also commit, but silently skips that on a closed connection.
            phase = "commit"
            connection.commit()
    except psycopg.Error as error:
        return {"phase": phase, "code": error.sqlstate or "", "message": str(error)}
    return {}


if __name__ == "__main__":
    url = f"postgresql://app@{ADDRESS}/app?sslmode=require"
    with ConnectionPool(url, kwargs={"password": os.environ["PASSWORD"]}, min_size=CLIENTS) as connections:
        run_clients(functools.partial(transact, connections))
