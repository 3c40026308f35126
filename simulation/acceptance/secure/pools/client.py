"""An application with psycopg's pool. ../applications.py describes its arguments and its output."""

import itertools
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
from psycopg_pool import ConnectionPool

_database, address, work, prefix = sys.argv[1:5]
clients, pause = int(sys.argv[5]), int(sys.argv[6]) / 1000
stop = threading.Event()


def transact(pool: ConnectionPool, key: str) -> dict[str, str]:
    """The fields of the error, if there is one."""
    phase = "connect"
    try:
        with pool.connection() as connection:
            phase = "first"
            if work == "write":
                connection.execute("INSERT INTO t VALUES (%s)", [key])
                time.sleep(pause)
            else:
                connection.execute("SELECT k FROM t WHERE k = %s", [key])
                time.sleep(pause)
                phase = "later"
                connection.execute("SELECT k FROM t WHERE k = %s", [key])
            # Leaving the block would also commit, but silently skips that on a closed connection.
            phase = "commit"
            connection.commit()
    except psycopg.Error as error:
        return {"phase": phase, "code": error.sqlstate or "", "message": str(error)}
    return {}


def run(pool: ConnectionPool, client: int) -> None:
    time.sleep(pause * client / clients)
    for number in itertools.count():
        if stop.is_set():
            return
        key, start = f"{prefix}-{client}-{number}", time.time()
        error = transact(pool, key)
        line = json.dumps({"client": client, "key": key, "start": start, "end": time.time(), **error})
        os.write(1, f"{line}\n".encode())
        if error:
            time.sleep(0.02)


def main() -> None:
    url = f"postgresql://app@{address}/app?sslmode=require"
    with (
        ConnectionPool(url, kwargs={"password": os.environ["PASSWORD"]}, min_size=clients) as pool,
        ThreadPoolExecutor(clients) as threads,
    ):
        running = [threads.submit(run, pool, client) for client in range(clients)]
        sys.stdin.read()
        stop.set()
        for future in running:
            future.result()


if __name__ == "__main__":
    main()
