"""PostgreSQL, through psycopg."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

import psycopg
from family import MOVER, TIMEOUT, Family, Login, NoTable, Session
from processes import NOBODY, make_private_directory
from verdicts import Check, Failed, eventually

TIMELINE = 5000
# Nothing reads the history files of earlier timelines, which would take 500 MB. They stay empty.
FIRST_WHOLE_HISTORY = 4900
# A freeze follows each, because no row may be 2^31 transactions old. The IDs wrap around soon after the last.
TRANSACTION_IDS = [0x6000_0000, 0xC000_0000, 0xFFFF_FF00]
TRANSACTIONS_PER_FILE = 1 << 20


def unprivileged() -> list[str]:
    """Starts a command that refuses to run as root."""
    if os.getuid() != 0:
        return []
    return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=keep"]


def write_as_server(path: Path, content: bytes) -> None:
    path.write_bytes(content)
    owner = path.parent.stat()
    os.chown(path, owner.st_uid, owner.st_gid)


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
    def keys(self, table: str = "orders") -> set[int]:
        return {key for (key,) in self.connection.execute(f"TABLE {table}")}

    def drop_table(self, name: str) -> None:
        self.run(f"DROP TABLE IF EXISTS {name}")

    def drop_database(self, name: str) -> None:
        self.run(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")

    def close(self) -> None:
        self.connection.close()


class Postgresql(Family):
    administrator = "postgres"
    # The pilots' terms are timelines, and only an adoption takes those from the data.
    is_aged_before_adoption = True

    def connect(self, login: Login) -> PostgresqlSession:
        return PostgresqlSession(login)

    def initialize_source(self, programs: Path, data: Path, owner: Login) -> list[str]:
        as_user = unprivileged()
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

    def age(self, programs: Path, data: Path) -> str:
        def run(program: str, *arguments: str, statement: str = "") -> None:
            command = [*unprivileged(), f"{programs}/{program}", *arguments]
            subprocess.run(command, input=statement, text=True, cwd="/", capture_output=True, check=True)

        data.parent.mkdir(parents=True)
        make_private_directory(data)
        run("initdb", "-NUpostgres", "--auth-local=trust", "--auth-host=scram-sha-256", "--locale=C.UTF-8", str(data))
        with open(data / "pg_hba.conf", "a") as rules:
            rules.write("host all all all scram-sha-256\n")
        for transaction in TRANSACTION_IDS:
            run("pg_resetwal", "--epoch=9", f"--next-transaction-id={transaction}", str(data))
            statuses = data / "pg_xact" / f"{transaction // TRANSACTIONS_PER_FILE:04X}"
            write_as_server(statuses, bytes(TRANSACTIONS_PER_FILE // 4))
            for database in ["template0", "template1", "postgres"]:
                run("postgres", "--single", "-F", f"-D{data}", database, statement="VACUUM FREEZE")
        run("pg_resetwal", "--next-oid=4000000000", f"--next-wal-file={TIMELINE:08X}000002A1000000FD", str(data))
        lines = [f"{parent}\t2A0/{parent << 15:X}\tno recovery target specified\n" for parent in range(1, TIMELINE)]
        for timeline in range(2, TIMELINE + 1):
            history = "".join(lines[: timeline - 1]) if timeline >= FIRST_WHOLE_HISTORY else ""
            write_as_server(data / "pg_wal" / f"{timeline:08X}.history", history.encode())
        return f"the server has had {TIMELINE} timelines, 2.9 TB of WAL, 43 billion transactions and 4 billion OIDs"


FAMILY = Postgresql()
