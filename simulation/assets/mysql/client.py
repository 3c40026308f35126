"""Runs the sandbox's SQL through PyMySQL.

Each line of standard input is a request in JSON, and each line of standard output the answer with the same `id`.
Requests run concurrently, each on a connection of its own, and are never retried. The program ends with its input.
"""

import json
import os
import queue
import ssl
import sys
import threading
import time
from collections import defaultdict
from contextlib import closing
from decimal import Decimal
from typing import Any

import pymysql
from pymysql.connections import Connection
from pymysql.constants import CLIENT, CR

Json = dict[str, Any]
Rows = list[tuple[Any, ...]]

POLL_SECONDS = 0.1
OUTPUT = threading.Lock()


def execute(connection: Connection, sql: str) -> Rows:
    """Run one or more statements, and return the rows of the last one that has a result."""
    rows: Rows = []
    cursor = connection.cursor()
    cursor.execute(sql)
    while True:
        if cursor.description:
            rows = list(cursor.fetchall())
        if not cursor.nextset():
            return rows


class Pool:
    """The connections to one member, or to whichever member is writable."""

    def __init__(self, target: Json) -> None:
        self.target = target
        self.lock = threading.Lock()
        self.primary: str | None = None
        # By time limit, which PyMySQL fixes when it connects.
        self.idle: dict[float, list[Connection]] = defaultdict(list)

    def open(self, host: str, seconds: float) -> Connection:
        address, port = host.rsplit(":", 1)
        user, password = self.target["role"] or ("", "")
        context = None
        if self.target["authority"]:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            # The hosts are the addresses of pods, which a certificate need not list.
            context.check_hostname = False
            context.load_verify_locations(cadata=self.target["authority"])
        return pymysql.connect(
            host=address.strip("[]"),
            port=int(port),
            user=user,
            password=password,
            ssl=context,
            ssl_disabled=context is None,
            autocommit=True,
            # The handshake claims autocommit whatever the global value is, so PyMySQL would not set it.
            init_command="SET autocommit = 1",
            client_flag=CLIENT.MULTI_STATEMENTS,
            connect_timeout=seconds,
            read_timeout=seconds,
            write_timeout=seconds,
        )

    def find_primary(self, seconds: float) -> str:
        """Poll all members at once, so that a frozen one delays nothing."""
        found: queue.Queue[str] = queue.Queue()
        has_ended = threading.Event()
        states = dict.fromkeys(self.target["hosts"], "no answer")

        def poll(host: str) -> None:
            while not has_ended.is_set():
                try:
                    with closing(self.open(host, seconds)) as connection:
                        if execute(connection, "SELECT @@read_only OR @@offline_mode") == [(0,)]:
                            found.put(host)
                            return
                    states[host] = "read-only"
                except (pymysql.MySQLError, OSError) as error:
                    states[host] = str(error)
                time.sleep(POLL_SECONDS)

        for host in states:
            threading.Thread(target=poll, args=(host,)).start()
        try:
            return found.get(timeout=seconds)
        except queue.Empty:
            raise pymysql.OperationalError(CR.CR_CONN_HOST_ERROR, f"no member is writable: {states}") from None
        finally:
            has_ended.set()

    def take(self, seconds: float) -> Connection:
        deadline = time.monotonic() + seconds
        # One request searches for the primary, and the others wait for its result.
        if not self.lock.acquire(timeout=seconds):
            raise pymysql.OperationalError(CR.CR_CONN_HOST_ERROR, "no member is writable")
        try:
            if self.idle[seconds]:
                return self.idle[seconds].pop()
            if self.target["route"] == "member":
                host: str = self.target["hosts"][0]
            else:
                host = self.primary or self.find_primary(max(deadline - time.monotonic(), POLL_SECONDS))
                self.primary = host
        finally:
            self.lock.release()
        return self.open(host, seconds)

    def run(self, sql: str, seconds: float) -> Rows:
        connection = None
        try:
            connection = self.take(seconds)
            rows = execute(connection, sql)
        except Exception:
            # This rolls back an open transaction. The other connections may lead to a former primary too.
            if connection and connection.open:
                connection.close()
            self.clear()
            raise
        with self.lock:
            self.idle[seconds].append(connection)
        return rows

    def clear(self) -> None:
        self.primary = None
        former, self.idle = self.idle, defaultdict(list)
        for connections in list(former.values()):
            while connections:
                connections.pop().close()


def encode(value: object) -> int | str:
    if isinstance(value, Decimal) and value == value.to_integral_value():
        return int(value)
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def answer(pool: Pool, request: Json) -> None:
    result: Json = {"id": request["id"]}
    try:
        result["reply"] = pool.run(request["sql"], request["seconds"])
    except Exception as error:
        result["error"] = str(error) or repr(error)
        if isinstance(error, pymysql.MySQLError) and error.args:
            result["code"] = error.args[0]
    with OUTPUT:
        print(json.dumps(result, default=encode), flush=True)


def main() -> None:
    pools: dict[int, Pool] = {}
    for request in map(json.loads, sys.stdin):
        number = request["connection"]
        if "sql" in request:
            pool = pools.setdefault(number, Pool(request["target"]))
            threading.Thread(target=answer, args=(pool, request)).start()
        elif number in pools:
            threading.Thread(target=pools.pop(number).clear).start()
    # Threads may still wait for a server, and their answers have no reader.
    os._exit(0)


if __name__ == "__main__":
    main()
