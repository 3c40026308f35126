"""One plain server of each database, which requires TLS and a password as a secure cluster does."""

import signal
from abc import ABC, abstractmethod
from contextlib import ExitStack
from pathlib import Path

from pymongo import MongoClient
from support.commands import eventually, run

from drivers.cluster import Secret
from drivers.machine import AS_NOBODY, MEMBER, background, write_volume

TLS = Path("/etc/pilot/tls/client")


class Server(ABC):
    stop_signal = signal.SIGTERM

    def __init__(self, programs: Path, directory: Path) -> None:
        self.programs = programs
        self.data = directory / "data"
        self.log = directory / "server.log"
        self.running = ExitStack()
        self.certificate: Secret = {}

    def serve(self, certificate: Secret) -> None:
        """Restarts it with this certificate, unless it has that already."""
        if certificate == self.certificate:
            return
        self.stop()
        write_volume(TLS, certificate | {"tls.pem": certificate["tls.crt"] + certificate["tls.key"]})
        with ExitStack() as starting:
            starting.enter_context(background(self.log, *self.command(), stop=self.stop_signal))
            self.await_ready()
            self.running = starting.pop_all()
        self.certificate = certificate

    def stop(self) -> None:
        self.running.close()

    @abstractmethod
    def initialize(self) -> None: ...

    @abstractmethod
    def command(self) -> list[object]: ...

    @abstractmethod
    def await_ready(self) -> None: ...

    @abstractmethod
    def create(self, passwords: dict[str, str]) -> None:
        """Creates these users, who may write to `numbers` in the database `shop`."""

    @abstractmethod
    def take_numbers(self) -> list[int]:
        """Returns what has been committed, and deletes it."""


class SqlServer(Server):
    @abstractmethod
    def sql(self, text: str, database: str = "") -> str: ...

    def await_ready(self) -> None:
        eventually("the server", lambda: self.sql("SELECT 1"))

    def take_numbers(self) -> list[int]:
        return sorted(map(int, self.sql("SELECT n FROM numbers; DELETE FROM numbers", "shop").split()))


class Postgresql(SqlServer):
    stop_signal = signal.SIGINT

    def initialize(self) -> None:
        write_volume(self.data, {})
        run(*AS_NOBODY, self.programs / "initdb", "-Upostgres", "--locale=C.UTF-8", "-N", self.data)
        (self.data / "pg_hba.conf").write_text("local all postgres trust\nhostssl all all all scram-sha-256\n")

    def command(self) -> list[object]:
        tls = ["--ssl=on", f"--ssl_cert_file={TLS}/tls.crt", f"--ssl_key_file={TLS}/tls.key"]
        return [*AS_NOBODY, self.programs / "postgres", "-D", self.data, "-k", self.data, "-h*", *tls]

    def sql(self, text: str, database: str = "") -> str:
        address = f"host={self.data} user=postgres dbname={database or 'postgres'}"
        return run(self.programs / "psql", "-XAtq", "-vON_ERROR_STOP=1", address, stdin=text)

    def create(self, passwords: dict[str, str]) -> None:
        self.sql("CREATE DATABASE shop")
        self.sql("CREATE TABLE numbers (n int)", "shop")
        for user, password in passwords.items():
            self.sql(f"CREATE USER {user} PASSWORD $${password}$$; GRANT ALL ON numbers TO {user}", "shop")


class Mysql(SqlServer):
    def mysqld(self) -> list[object]:
        return [self.programs / "mysqld", "--no-defaults", "--user=root", f"--datadir={self.data}"]

    def initialize(self) -> None:
        run(*self.mysqld(), "--initialize-insecure")

    def command(self) -> list[object]:
        tls = [f"--ssl-ca={TLS}/ca.crt", f"--ssl-cert={TLS}/tls.crt", f"--ssl-key={TLS}/tls.key"]
        return [*self.mysqld(), "--socket=/run/mysql.sock", "--mysqlx=OFF", "--require-secure-transport", *tls]

    def sql(self, text: str, database: str = "") -> str:
        return run(self.programs / "mysql", "--no-defaults", "-S/run/mysql.sock", "-N", database or "mysql", stdin=text)

    def create(self, passwords: dict[str, str]) -> None:
        self.sql("CREATE DATABASE shop; CREATE TABLE shop.numbers (n int)")
        for user, password in passwords.items():
            self.sql(f'CREATE USER `{user}` IDENTIFIED BY "{password}"; GRANT ALL ON shop.* TO `{user}`')


class Mongodb(Server):
    def initialize(self) -> None:
        write_volume(self.data, {"key": "membersKey"})

    def command(self) -> list[object]:
        files = [f"--dbpath={self.data}", f"--keyFile={self.data}/key", "--nounixsocket"]
        tls = [f"--tlsCertificateKeyFile={TLS}/tls.pem", f"--tlsCAFile={TLS}/ca.crt"]
        clients = ["--bind_ip_all", "--tlsMode=requireTLS", "--tlsAllowConnectionsWithoutCertificates"]
        return [self.programs / "mongod", "--replSet=orders", *files, *tls, *clients]

    def connect(self, **login: str) -> MongoClient:
        return MongoClient("localhost", directConnection=True, tlsCAFile=f"{TLS}/ca.crt", timeoutMS=300_000, **login)

    def await_ready(self) -> None:
        with self.connect() as client:
            if not self.certificate:
                client.admin.command("replSetInitiate", {"_id": "orders", "members": [{"_id": 0, "host": MEMBER}]})
            eventually("a primary", lambda: client.admin.command("hello")["isWritablePrimary"])

    def create(self, passwords: dict[str, str]) -> None:
        with self.connect() as client:
            client.admin.command("createUser", "admin", pwd="admin", roles=["root"])
        with self.connect(username="admin", password="admin") as client:
            for user, password in passwords.items():
                client.admin.command("createUser", user, pwd=password, roles=[{"role": "readWrite", "db": "shop"}])

    def take_numbers(self) -> list[int]:
        with self.connect(username="admin", password="admin") as client:
            numbers = sorted(document["n"] for document in client.shop.numbers.find())
            client.shop.numbers.delete_many({})
        return numbers


SERVERS = {"postgresql": Postgresql, "mysql": Mysql, "mongodb": Mongodb}
