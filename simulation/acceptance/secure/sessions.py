"""Connections that stay open, from this machine through a Service. None of them retries a request."""

import os
import re
import select
import subprocess
from typing import Protocol

import pymongo
from pymongo.errors import PyMongoError
from support.commands import Failed, installed_at

from secure.cluster import Cluster

ITEMS = 20_000
# No index helps with it, so a read costs some milliseconds of CPU.
PATTERN = "7.*7"
MATCHES = sum(bool(re.search(PATTERN, str(number))) for number in range(ITEMS))
TIMEOUT = 10


class Service:
    """Its address, and the login of the user `app`."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.address = cluster.run(f"kubectl get service {name} -o jsonpath={{.spec.clusterIP}}")
        self.password = cluster.secret("orders-user-app", "password")


class Session(Protocol):
    """Every method but `close` can raise `Failed`."""

    def __init__(self, service: Service) -> None: ...
    def create_items(self) -> None: ...
    def count_matches(self) -> int: ...
    def add_order(self) -> None: ...
    def count_orders(self) -> int: ...
    def close(self) -> None: ...


class SqlSession:
    """A database's own client, which reads statements from a pipe, and exits at the first error."""

    def __init__(self, command: list[str], **variables: str) -> None:
        self.process = subprocess.Popen(
            command,
            env={**os.environ, **variables},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            bufsize=0,
        )

    def number(self, statements: str) -> int:
        """The statements must print one number."""
        assert self.process.stdin and self.process.stdout and self.process.stderr
        try:
            self.process.stdin.write(f"{statements};\n".encode())
            self.await_answer()
            return int(self.process.stdout.readline())
        except (BrokenPipeError, ValueError) as error:
            raise Failed(self.process.stderr.read().decode()) from error

    def await_answer(self) -> None:
        """A client with timeouts of its own needs no other."""

    def count_orders(self) -> int:
        return self.number("SELECT count(*) FROM orders")

    def close(self) -> None:
        self.process.communicate()


class PostgresqlSession(SqlSession):
    def __init__(self, service: Service) -> None:
        psql = f"{installed_at('postgresql')}/psql"
        options = f"host={service.address} user=app dbname=app sslmode=require connect_timeout={TIMEOUT}"
        super().__init__(
            [psql, "-XqAtw", "--set=ON_ERROR_STOP=1", f"{options} tcp_user_timeout={TIMEOUT}000"],
            PGPASSWORD=service.password,
            PGOPTIONS=f"-c statement_timeout={TIMEOUT}s",
        )

    def create_items(self) -> None:
        items = f"CREATE TABLE items AS SELECT generate_series(0, {ITEMS - 1})::text AS name"
        self.number(f"{items}; CREATE TABLE orders (id serial PRIMARY KEY); SELECT 1")

    def count_matches(self) -> int:
        return self.number(f"SELECT count(*) FROM items WHERE name ~ '{PATTERN}'")

    def add_order(self) -> None:
        self.number("INSERT INTO orders DEFAULT VALUES RETURNING id")


class MysqlSession(SqlSession):
    def __init__(self, service: Service) -> None:
        mysql = f"{installed_at('mysql')}/mysql"
        output = ["--batch", "--skip-column-names", "--unbuffered"]
        login = [f"--host={service.address}", "--user=app", "--database=app", "--ssl-mode=REQUIRED"]
        super().__init__([mysql, "--no-defaults", "--skip-reconnect", *output, *login], MYSQL_PWD=service.password)

    def await_answer(self) -> None:
        """The client has no timeout for a statement."""
        if not select.select([self.process.stdout], [], [], TIMEOUT)[0]:
            self.process.kill()
            raise Failed(f"no answer within {TIMEOUT} s")

    def create_items(self) -> None:
        rows = ",".join(f"({number},'{number}')" for number in range(ITEMS))
        self.number("CREATE TABLE orders (id serial PRIMARY KEY); SELECT 1")
        self.number("CREATE TABLE items (id int PRIMARY KEY, name varchar(10)); SELECT 1")
        self.number(f"INSERT INTO items VALUES {rows}; SELECT 1")

    def count_matches(self) -> int:
        return self.number(f"SELECT count(*) FROM items WHERE name REGEXP '{PATTERN}'")

    def add_order(self) -> None:
        self.number("INSERT INTO orders VALUES (); SELECT last_insert_id()")


class MongodbSession:
    def __init__(self, service: Service) -> None:
        self.client: pymongo.MongoClient[dict[str, object]] = pymongo.MongoClient(
            service.address,
            username="app",
            password=service.password,
            authSource="admin",
            tls=True,
            # The certificate has the Service's name, which this machine cannot resolve.
            tlsInsecure=True,
            directConnection=True,
            serverMonitoringMode="poll",
            retryReads=False,
            retryWrites=False,
            w="majority",
            socketTimeoutMS=TIMEOUT * 1000,
            serverSelectionTimeoutMS=TIMEOUT * 1000,
        )

    def count(self, collection: str, query: dict[str, object]) -> int:
        try:
            return self.client.app[collection].count_documents(query)
        except PyMongoError as error:
            raise Failed(str(error)) from error

    def insert(self, collection: str, documents: list[dict[str, object]]) -> None:
        try:
            self.client.app[collection].insert_many(documents)
        except PyMongoError as error:
            raise Failed(str(error)) from error

    def create_items(self) -> None:
        self.insert("items", [{"name": str(number)} for number in range(ITEMS)])

    def count_matches(self) -> int:
        return self.count("items", {"name": {"$regex": PATTERN}})

    def add_order(self) -> None:
        self.insert("orders", [{}])

    def count_orders(self) -> int:
        return self.count("orders", {})

    def close(self) -> None:
        self.client.close()


SESSIONS: dict[str, type[Session]] = {"postgresql": PostgresqlSession, "mysql": MysqlSession, "mongodb": MongodbSession}
