"""MySQL, through PyMySQL."""

import getpass
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pymysql
from family import MOVER, TIMEOUT, Family, Login, NoTable, Session
from processes import BOUND
from pymysql.constants import ER
from verdicts import PATIENCE, Check, Failed, eventually

PRIVILEGES = """SELECT, SHOW VIEW, TRIGGER, EVENT, XA_RECOVER_ADMIN, SYSTEM_VARIABLES_ADMIN,
    REPLICATION SLAVE, REPLICATION CLIENT, RELOAD, PROCESS"""
# Only the group's own GTIDs grow, and not the pilots' marks. The log's files soon get a seventh digit.
AGE = """SET @executed = REGEXP_REPLACE(@@gtid_executed, '(-b10c-[0-9a-f]+):[-0-9]+', '$1:1-5000000000');
RESET BINARY LOGS AND GTIDS TO 999997;
SET GLOBAL gtid_purged = @executed;
SHUTDOWN;
"""

# The servers sign their own certificates. Without a context, the driver loads the system's CAs for each connection.
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname = False
TLS.verify_mode = ssl.CERT_NONE


@contextmanager
def errors() -> Iterator[None]:
    try:
        yield
    except (pymysql.Error, OSError) as error:
        kind = NoTable if error.args[:1] == (ER.NO_SUCH_TABLE,) else Failed
        raise kind(str(error)) from error


class MysqlSession(Session):
    def __init__(self, login: Login) -> None:
        with errors():
            self.connection = pymysql.connect(
                host=login.host,
                port=login.port,
                user=login.user,
                password=login.password,
                database=login.database,
                ssl=TLS,
                read_timeout=TIMEOUT,
                autocommit=True,
            )

    @errors()
    def run(self, statement: str) -> None:
        self.connection.cursor().execute(statement)

    def create_table(self) -> None:
        self.run("CREATE TABLE orders (id bigint PRIMARY KEY)")

    def insert(self, key: int) -> None:
        self.run(f"INSERT INTO orders VALUES ({key})")

    def look_up(self, key: int) -> None:
        self.run(f"SELECT id FROM orders WHERE id = {key}")

    @errors()
    def keys(self, table: str = "orders") -> set[int]:
        cursor = self.connection.cursor()
        cursor.execute(f"TABLE {table}")
        return {key for (key,) in cursor.fetchall()}

    def drop_table(self, name: str) -> None:
        self.run(f"DROP TABLE IF EXISTS {name}")

    def drop_database(self, name: str) -> None:
        self.run(f"DROP DATABASE IF EXISTS {name}")

    @errors()
    def close(self) -> None:
        self.connection.close()


class Mysql(Family):
    administrator = "root"

    def connect(self, login: Login) -> MysqlSession:
        return MysqlSession(login)

    def initialize_source(self, programs: Path, data: Path, owner: Login) -> list[str]:
        server = [f"{programs}/mysqld", "--defaults-file=/dev/null", f"--user={getpass.getuser()}", f"--datadir={data}"]
        server += ["--innodb-buffer-pool-size=32M", "--innodb-redo-log-capacity=8M"]
        script = data.with_name("init.sql")
        script.write_text(f"ALTER USER root@localhost IDENTIFIED BY '{owner.password}';")
        log = data.with_name("initialize.log")
        subprocess.run([*server, "--initialize-insecure", f"--init-file={script}", f"--log-error={log}"], check=True)
        network = [f"--bind-address={owner.host}", f"--port={owner.port}", "--socket=socket", "--mysqlx=OFF"]
        return [*server, *network, "--gtid-mode=ON", "--enforce-gtid-consistency"]

    def create_accounts(self, owner: Login) -> None:
        login = replace(owner, user=self.administrator, database="mysql")
        identified = f"IDENTIFIED BY '{owner.password}'"
        with closing(eventually(Check.DONE, "the source", lambda: self.connect(login))) as session:
            session.run(f"CREATE USER {owner.user} {identified}, {MOVER} {identified}")
            session.run(f"CREATE DATABASE {owner.database}")
            session.run(f"GRANT ALL ON {owner.database}.* TO {owner.user}")
            session.run(f"GRANT {PRIVILEGES} ON *.* TO {MOVER}")

    def age(self, programs: Path, data: Path) -> str:
        with TemporaryDirectory() as folder:
            script = Path(folder, "age.sql")
            script.write_text(AGE)
            server = [f"{programs}/mysqld", "--no-defaults", f"--user={getpass.getuser()}", f"--datadir={data}"]
            server += ["--innodb-buffer-pool-size=32M", "--innodb-redo-log-capacity=8M", "--persisted-globals-load=OFF"]
            server += ["--skip-networking", f"--socket={folder}/socket", "--mysqlx=OFF", f"--pid-file={folder}/pid"]
            server += ["--gtid-mode=ON", "--enforce-gtid-consistency", f"--init-file={script}"]
            subprocess.run([*BOUND, *server], capture_output=True, check=True, timeout=PATIENCE)
        return "the group has had 5 billion transactions and a million binary logs"


FAMILY = Mysql()
