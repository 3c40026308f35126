"""The client of each database, and a session on it. That stays connected, so a fence must stop it too."""

import os
import select
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from pymongo import MongoClient
from pymongo.errors import PyMongoError

from support.commands import Failed, installed_at
from support.servers import Login


class Session(ABC):
    @abstractmethod
    def prepare(self) -> None:
        """Creates the tables unless they exist."""

    @abstractmethod
    def ping(self) -> None: ...

    @abstractmethod
    def write(self, key: int) -> None: ...

    @abstractmethod
    def keys(self) -> set[int]: ...

    @abstractmethod
    def delete_all(self) -> None: ...

    @abstractmethod
    def fill(self, kilobytes: int) -> None:
        """Adds up to 1000 rows of random text in one commit."""

    @abstractmethod
    def close(self) -> None: ...


def postgresql_address(login: Login, database: str) -> str:
    return f"host={login.host} port={login.port} user={login.user} dbname={database} connect_timeout=5"


def psql(login: Login, database: str, *options: str) -> list[str]:
    """A client that prints bare values, and exits at the first error. It needs PGPASSWORD."""
    program = f"{installed_at('postgresql', '18')}/psql"
    return [program, "-XAtqw", "-vON_ERROR_STOP=1", *options, postgresql_address(login, database)]


def mysql_address(login: Login) -> list[str]:
    return ["--no-defaults", f"-h{login.host}", f"-P{login.port}", f"-u{login.user}", "--default-character-set=utf8mb4"]


def mysql(login: Login, database: str, *options: str) -> list[str]:
    """The same for MySQL. It needs MYSQL_PWD."""
    return [f"{installed_at('mysql')}/mysql", *mysql_address(login), "-N", *options, database]


def mongodb(login: Login, **options: Any) -> MongoClient[Any]:
    """A client of this one member. Without a password, it does not log in."""
    if login.password:
        options.update(username=login.user, password=login.password)
    return MongoClient(login.host, login.port, directConnection=True, **options)


class SqlSession(Session):
    """Talks to a command-line client, which exits at the first error."""

    def __init__(self, command: list[str], environment: dict[str, str]) -> None:
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT)

    def sql(self, text: str, within: float = 60) -> list[bytes]:
        assert self.process.stdin and self.process.stdout
        try:
            os.write(self.process.stdin.fileno(), f"{text};\nSELECT 'acknowledged';\n".encode())
        except BrokenPipeError as error:
            raise Failed(self.process.stdout.read().decode()) from error
        output = b""
        while not output.endswith(b"acknowledged\n"):
            readable, _, _ = select.select([self.process.stdout], [], [], within)
            more = os.read(self.process.stdout.fileno(), 1 << 16) if readable else b""
            if not more:
                raise Failed(output.decode() or "no answer")
            output += more
        return output.splitlines()[:-1]

    def ping(self) -> None:
        self.sql("SELECT 1")

    def prepare(self) -> None:
        self.sql("CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, label bigint)")
        self.sql("CREATE TABLE IF NOT EXISTS filler (id serial PRIMARY KEY, body text)")

    def write(self, key: int) -> None:
        self.sql(f"INSERT INTO orders (label) VALUES ({key})")

    def keys(self) -> set[int]:
        labels = [int(line) for line in self.sql("SELECT label FROM orders")]
        assert len(labels) == len(set(labels)), "a write was applied twice"
        return set(labels)

    def delete_all(self) -> None:
        self.sql("DELETE FROM orders")

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()


class Postgresql(SqlSession):
    def __init__(self, login: Login) -> None:
        super().__init__(psql(login, "shop"), {"PGPASSWORD": login.password})

    def fill(self, kilobytes: int) -> None:
        rows = f"SELECT string_agg(md5(random()::text), '') FROM generate_series(0, {kilobytes * 30 - 1}) n"
        self.sql(f"INSERT INTO filler (body) {rows} GROUP BY n / 30")


class Mysql(SqlSession):
    def __init__(self, login: Login) -> None:
        command = mysql(login, "shop", "--unbuffered", "--skip-reconnect", "--connect-timeout=5")
        super().__init__(command, {"MYSQL_PWD": login.password})

    def fill(self, kilobytes: int) -> None:
        self.sql("INSERT INTO filler (body) VALUES " + ",".join(["(hex(random_bytes(450)))"] * kilobytes))


@contextmanager
def mongodb_errors() -> Iterator[None]:
    try:
        yield
    except PyMongoError as error:
        raise Failed(str(error)) from error


class Mongodb(Session):
    def __init__(self, login: Login) -> None:
        timeouts = {"serverSelectionTimeoutMS": 2000, "socketTimeoutMS": 60000}
        self.client = mongodb(login, retryWrites=False, w="majority", **timeouts)

    @mongodb_errors()
    def create_user(self, name: str, password: str) -> None:
        self.client.admin.command("createUser", name, pwd=password, roles=[{"role": "readWrite", "db": "shop"}])

    @mongodb_errors()
    def ping(self) -> None:
        self.client.admin.command("ping")

    @mongodb_errors()
    def prepare(self) -> None:
        self.client.shop.orders.create_index("label", unique=True)

    @mongodb_errors()
    def write(self, key: int) -> None:
        self.client.shop.orders.insert_one({"label": key})

    @mongodb_errors()
    def keys(self) -> set[int]:
        return {order["label"] for order in self.client.shop.orders.find()}

    @mongodb_errors()
    def delete_all(self) -> None:
        self.client.shop.orders.delete_many({})

    @mongodb_errors()
    def fill(self, kilobytes: int) -> None:
        self.client.shop.filler.insert_many({"body": os.urandom(480).hex()} for _ in range(kilobytes))

    def close(self) -> None:
        self.client.close()


SESSIONS: dict[str, Callable[[Login], Session]] = {"postgresql": Postgresql, "mysql": Mysql, "mongodb": Mongodb}
