"""PostgreSQL, through psycopg."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

import psycopg
from family import MOVER, TIMEOUT, Family, Login, NoTable, Session
from processes import NOBODY
from verdicts import Check, Failed, eventually


@contextmanager
def errors() -> Iterator[None]:
    try:
        yield
    except psycopg.errors.UndefinedTable as error:
        raise NoTable(str(error)) from error
    except psycopg.Error as error:
        raise Failed(str(error)) from error


class PostgresqlSession(Session):
    def __init__(self, login: Login) -> None:
        with errors():
            self.connection = psycopg.connect(
                host=login.host,
                port=login.port,
                user=login.user,
                password=login.password,
                dbname=login.database,
                connect_timeout=TIMEOUT,
                gssencmode="disable",
                autocommit=True,
            )

    @errors()
    def run(self, statement: str) -> None:
        self.connection.execute(statement)

    def create_table(self) -> None:
        self.run("CREATE TABLE orders (id bigint PRIMARY KEY)")

    def insert(self, key: int) -> None:
        self.run(f"INSERT INTO orders VALUES ({key})")

    def look_up(self, key: int) -> None:
        self.run(f"SELECT id FROM orders WHERE id = {key}")

    @errors()
    def keys(self) -> set[int]:
        return {key for (key,) in self.connection.execute("TABLE orders")}

    def drop_database(self, name: str) -> None:
        self.run(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")

    def close(self) -> None:
        self.connection.close()


class Postgresql(Family):
    administrator = "postgres"

    def connect(self, login: Login) -> PostgresqlSession:
        return PostgresqlSession(login)

    def initialize_source(self, programs: Path, data: Path, owner: Login) -> list[str]:
        as_user = []
        if os.getuid() == 0:
            as_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=keep"]
        password = data.with_name("password")
        password.write_text(owner.password)
        options = ["-NUpostgres", "-Ascram-sha-256", f"--pwfile={password}", "--locale=C.UTF-8"]
        subprocess.run([*as_user, programs / "initdb", *options, data], cwd="/", stdout=subprocess.DEVNULL, check=True)
        network = [f"-h{owner.host}", f"-p{owner.port}", "-k", ""]
        settings = ["--wal_level=logical", "--max_slot_wal_keep_size=1GB", "--shared_buffers=16MB"]
        return [*as_user, f"{programs}/postgres", f"-D{data}", *network, *settings]

    def create_accounts(self, owner: Login) -> None:
        login = replace(owner, user=self.administrator, database="postgres")
        password = f"PASSWORD '{owner.password}'"
        with closing(eventually(Check.DONE, "the source", lambda: self.connect(login))) as session:
            session.run(f"CREATE USER {owner.user} {password}")
            session.run(f"CREATE USER {MOVER} REPLICATION {password} IN ROLE {owner.user}, pg_signal_backend")
            session.run(f"CREATE DATABASE {owner.database} OWNER {owner.user}")


FAMILY = Postgresql()
