"""The benchmark's data in each database.

A row has about 1 kB, of which half is random. The table `marks` has a row only at the time to go back to.
"""

import base64
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from typing import Any

from pymongo import MongoClient
from support.clients import Mysql, Postgresql, SqlSession, mongodb, mongodb_errors
from support.servers import Login

ROWS_PER_MEGABYTE = 956
TEXT_BYTES = 480
# The random bytes whose base64 has that length.
RANDOM_BYTES = TEXT_BYTES // 4 * 3
# The most seconds for a statement on all the data.
LONG = 3600


class Shop(ABC):
    """The database `shop` on one server, for one user."""

    def __init__(self, login: Login) -> None:
        self.login = login

    @abstractmethod
    def prepare(self, application: Login) -> None:
        """Lets this user write `marks`."""

    @abstractmethod
    def load(self, table: str, rows: int) -> None: ...

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Tunes this server for the load."""
        yield

    @abstractmethod
    def mark(self) -> None: ...

    @abstractmethod
    def change(self, table: str) -> None:
        """Updates every row, and removes the mark."""

    @abstractmethod
    def flush(self, table: str) -> None:
        """Writes at least this table's changes to its files, as the server would have done within minutes."""

    @abstractmethod
    def digest(self, table: str) -> str: ...

    @abstractmethod
    def probe(self) -> AbstractContextManager[Callable[[], bool]]:
        """A session whose function commits an update of the mark, or returns false if there is none."""

    @abstractmethod
    def voters(self) -> int:
        """The members that count towards a commit, as the primary sees them."""


class SqlShop(Shop):
    connect: Callable[[Login], SqlSession]

    def sql(self, text: str) -> str:
        with closing(self.connect(self.login)) as session:
            return b"\n".join(session.sql(text, within=LONG)).decode()

    def mark(self) -> None:
        self.sql("INSERT INTO marks VALUES (1, 0)")

    def change(self, table: str) -> None:
        self.sql(f"UPDATE {table} SET note = reverse(note); DELETE FROM marks")

    @contextmanager
    def probe(self) -> Iterator[Callable[[], bool]]:
        with closing(self.connect(self.login)) as session:

            def commit() -> bool:
                # An error ends the session, so a replica is not asked to write before it has the mark.
                if not session.sql("SELECT id FROM marks"):
                    return False
                return bool(session.sql("UPDATE marks SET commits = commits + 1; SELECT id FROM marks"))

            yield commit


class PostgresqlShop(SqlShop):
    connect = Postgresql

    def prepare(self, application: Login) -> None:
        self.sql(f"CREATE TABLE marks (id int PRIMARY KEY, commits int); GRANT ALL ON marks TO {application.user}")

    def load(self, table: str, rows: int) -> None:
        """The rows are frozen, so that no vacuum or first read writes them again during a measurement."""
        notes = f"head -c {rows * RANDOM_BYTES} /dev/urandom | base64 -w {TEXT_BYTES}"
        self.sql(f"""BEGIN;
            CREATE TABLE {table} (id serial, note text, terms text DEFAULT repeat('x', {TEXT_BYTES}))
                WITH (autovacuum_enabled = off);
            COPY {table} (note) FROM PROGRAM '{notes}' (FREEZE);
            ALTER TABLE {table} ADD PRIMARY KEY (id);
            COMMIT""")

    def flush(self, table: str) -> None:
        self.sql("CHECKPOINT")

    def digest(self, table: str) -> str:
        return self.sql(f"SELECT count(*), sum(hashtext(id || note || terms)) FROM {table}")

    def voters(self) -> int:
        return 1 + int(self.sql("SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('quorum', 'sync')"))


class MysqlShop(SqlShop):
    connect = Mysql

    def prepare(self, application: Login) -> None:
        self.sql("CREATE TABLE marks (id int PRIMARY KEY, commits int)")

    @contextmanager
    def loading(self) -> Iterator[None]:
        """The sandbox's redo log is so small that the load would mostly wait for checkpoints."""
        before = self.sql("SELECT @@innodb_redo_log_capacity")
        self.sql(f"SET GLOBAL innodb_redo_log_capacity = {256 << 20}")
        yield
        self.sql(f"SET GLOBAL innodb_redo_log_capacity = {before}")

    def load(self, table: str, rows: int) -> None:
        self.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, note text, terms text)")
        batch = 5000
        values = f"replace(to_base64(random_bytes({RANDOM_BYTES})), '\\n', ''), repeat('x', {TEXT_BYTES})"
        with closing(self.connect(self.login)) as session:
            session.sql(f"SET cte_max_recursion_depth = {batch}")
            for first in range(0, rows, batch):
                last = min(first + batch, rows) - 1
                keys = f"WITH RECURSIVE k (id) AS (SELECT {first} UNION ALL SELECT id + 1 FROM k WHERE id < {last})"
                session.sql(f"INSERT INTO {table} {keys} SELECT id, {values} FROM k", within=LONG)

    def change(self, table: str) -> None:
        """In steps, because Group Replication limits the size of a transaction."""
        batch = 10_000
        for first in range(0, int(self.sql(f"SELECT count(*) FROM {table}")), batch):
            self.sql(f"UPDATE {table} SET note = reverse(note) WHERE id >= {first} AND id < {first + batch}")
        self.sql("DELETE FROM marks")

    def flush(self, table: str) -> None:
        self.sql(f"FLUSH TABLES {table} FOR EXPORT; UNLOCK TABLES")

    def digest(self, table: str) -> str:
        return self.sql(f"SELECT count(*), sum(crc32(concat(id, note, terms))) FROM {table}")

    def voters(self) -> int:
        members = "performance_schema.replication_group_members"
        return int(self.sql(f"SELECT count(*) FROM {members} WHERE member_state = 'ONLINE'"))


class MongodbShop(Shop):
    @contextmanager
    def client(self) -> Iterator[MongoClient[Any]]:
        with mongodb_errors(), mongodb(self.login, w="majority", serverSelectionTimeoutMS=500) as client:
            yield client

    def prepare(self, application: Login) -> None:
        with self.client() as client:
            roles = [{"role": "readWrite", "db": "shop"}]
            client.admin.command("createUser", application.user, pwd=application.password, roles=roles)

    def load(self, table: str, rows: int) -> None:
        batch = 5000
        with self.client() as client:
            for first in range(0, rows, batch):
                client.shop[table].insert_many(
                    {"_id": key, "note": base64.b64encode(os.urandom(RANDOM_BYTES)).decode(), "terms": "x" * TEXT_BYTES}
                    for key in range(first, min(first + batch, rows))
                )

    def mark(self) -> None:
        with self.client() as client:
            client.shop.marks.insert_one({"_id": 1, "commits": 0})

    def change(self, table: str) -> None:
        with self.client() as client:
            client.shop[table].update_many({}, [{"$set": {"note": {"$toUpper": "$note"}}}])
            client.shop.marks.delete_many({})

    def flush(self, table: str) -> None:
        with self.client() as client:
            client.admin.command("fsync")

    def digest(self, table: str) -> str:
        with self.client() as client:
            return str(client.shop.command("dbHash", collections=[table])["collections"].get(table))

    @contextmanager
    def probe(self) -> Iterator[Callable[[], bool]]:
        with self.client() as client:
            marks = client.shop.marks
            yield lambda: bool(marks.find_one() and marks.update_one({}, {"$inc": {"commits": 1}}).modified_count)

    def voters(self) -> int:
        with self.client() as client:
            status = client.admin.command("replSetGetStatus")
        serving = sum(member["stateStr"] in ("PRIMARY", "SECONDARY") for member in status["members"])
        return min(serving, int(status["votingMembersCount"]))


SHOPS: dict[str, Callable[[Login], Shop]] = {"postgresql": PostgresqlShop, "mysql": MysqlShop, "mongodb": MongodbShop}
