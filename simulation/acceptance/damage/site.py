"""A cluster with two backups. Row 1 is in both, row 2 only in the second, and row 3 only in the log archive."""

import json
import shlex
import shutil
import sys
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

from support.clients import Mongodb, Mysql, Postgresql
from support.commands import Failed, eventually, note, run, shell
from support.sandbox import SoleSandbox

# The database with the bad file. MySQL encodes this name on disk.
HIT = "hit-eu"
ZSTD = shutil.which("zstd") or Path(sys.executable).with_name("zstd")


class Site:
    def __init__(self, cluster: SoleSandbox) -> None:
        self.name = cluster.name
        self.directory = cluster.directory
        self.login = cluster.login({"postgresql": "postgres", "mysql": "root", "mongodb": "admin"}[self.name])
        eventually("the first backup", self.take)
        if self.name == "mongodb":
            self.mongo = Mongodb(self.login).client
            self.mongo.odd.items.insert_one({})
            self.mongo.odd.create_collection("dangling", viewOn="absent")
        self.create("kept")
        self.insert(1, "kept")
        self.good = self.take()
        self.create(HIT)
        self.insert(2, "kept", HIT)
        self.path = self.flushed_file()
        self.bad = self.take()
        self.insert(3, "kept", HIT)
        if self.name == "postgresql":
            self.sql("postgres", f'CREATE DATABASE cloned TEMPLATE "{HIT}" STRATEGY file_copy')
        self.rows("kept")
        self.time = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
        self.insert(4, "kept")
        self.rewrite_live_file()
        self.restore(f"--to {self.time} --replace --dry-run")

        self.chunk = self.chunk_in(self.bad)
        self.content = self.chunk.read_bytes()
        self.finding = f"file {self.path} of database {HIT} is missing or corrupt"

    def chunk_in(self, backup: str) -> Path:
        (manifest,) = self.directory.glob(f"backups/*/*/manifests/{backup}/*")
        (file,) = [file for file in json.loads(run(ZSTD, "-dc", manifest))["files"] if file["path"] == self.path]
        return manifest.parents[2] / "chunks" / str(file["chunks"][0])

    def corrupt(self) -> None:
        self.chunk.write_bytes(bytes(byte ^ 255 for byte in self.content))

    def backup(self, command: str) -> str:
        verb, *arguments = command.split()
        return run("pilot", "backup", verb, self.name, *arguments)

    def take(self) -> str:
        return str(json.loads(self.backup("create -o json"))["backup"])

    def damaged(self) -> list[str]:
        return [one["name"] for one in json.loads(self.backup("list -o json"))["backups"] if one.get("damaged")]

    def restore(self, arguments: str) -> str:
        try:
            printed = shell(shlex.join(["pilot", "backup", "restore", self.name, *arguments.split()]) + " 2>&1")
        except Failed as error:
            note(str(error))
            raise
        note(printed)
        return printed

    def sql(self, database: str, statement: str) -> list[bytes]:
        if self.name == "postgresql":
            with closing(Postgresql(self.login)) as postgresql:
                return postgresql.sql(f"\\c {database}\n{statement}")
        with closing(Mysql(self.login)) as mysql:
            return mysql.sql(f"USE `{database}`;\nSET sql_mode = ANSI_QUOTES; {statement}")

    def create(self, database: str) -> None:
        if self.name == "mongodb":
            self.mongo[database].items.create_index("origin")
            self.mongo[database].create_collection("all", viewOn="items")
            return
        self.sql("shop", f'CREATE DATABASE "{database}"')
        self.sql(database, "CREATE TABLE items (id int PRIMARY KEY)")

    def drop(self, database: str) -> None:
        if self.name == "mongodb":
            self.mongo.drop_database(database)
        else:
            self.sql("shop", f"DROP DATABASE {database}")

    def insert(self, row: int, *databases: str) -> None:
        if self.name == "mongodb":
            with self.mongo.start_session() as session, session.start_transaction():
                for database in databases:
                    self.mongo[database].items.insert_one({"_id": row, "origin": database}, session=session)
            return
        for database in databases:
            self.sql(database, f"INSERT INTO items VALUES ({row})")

    def rows(self, database: str) -> list[int]:
        if self.name == "mongodb":
            return sorted(item["_id"] for item in self.mongo[database].all.find())
        return sorted(int(row) for row in self.sql(database, "SELECT id FROM items"))

    def rewrite_live_file(self) -> None:
        """A restore would otherwise take the damaged file from the live data. The rows stay as they are."""
        if self.name == "mongodb":
            # WiredTiger appends to the file until later checkpoints have freed the earlier blocks.
            (file,) = [one for one in self.directory.glob(f"volumes/**/{self.path}") if "staged" not in one.parts]
            before = file.read_bytes()
            while file.read_bytes().startswith(before):
                self.mongo[HIT].items.insert_one({"_id": 0})
                self.mongo.admin.command("fsync")
                self.mongo[HIT].items.delete_one({"_id": 0})
                self.mongo.admin.command("fsync")
            return
        self.sql(HIT, "INSERT INTO items VALUES (0); DELETE FROM items WHERE id = 0")
        if self.name == "postgresql":
            self.sql(HIT, "CHECKPOINT")
        else:
            self.flushed_file()

    def flushed_file(self) -> str:
        """The file of the table that will be damaged."""
        if self.name == "postgresql":
            return self.sql(HIT, "SELECT pg_relation_filepath('items')")[0].decode()
        if self.name == "mongodb":
            return f"{self.mongo[HIT].command('collStats', 'items')['wiredTiger']['uri'].split(':')[-1]}.wt"

        def lsn(kind: str) -> int:
            return int(self.sql(HIT, f"SHOW GLOBAL STATUS LIKE 'Innodb_redo_log_{kind}_lsn'")[0].split()[1])

        # InnoDB does not start without a file that its redo log changes.
        self.sql(HIT, "SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0, GLOBAL innodb_max_dirty_pages_pct = 0")
        written = lsn("current")
        eventually("a checkpoint", lambda: lsn("checkpoint") >= written)
        return "hit@002deu/items.ibd"
