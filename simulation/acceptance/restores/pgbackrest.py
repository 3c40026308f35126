"""One PostgreSQL server that pgBackRest backs up, with the settings of the Rust benchmark's `pgbackrest.rs`."""

import json
import os
import shutil
import signal
import subprocess
from datetime import datetime
from pathlib import Path

from imports.postgresql import AS_USER
from support.commands import eventually, installed_at, run
from support.servers import Login, free_port

from restores.bucket import HOST, NAME, Bucket
from restores.shops import PostgresqlShop

VERSION = "2.55.1"
PREFIX = "pgbackrest"
# The sandbox's.
SIZES = ["shared_buffers=16MB", "min_wal_size=32MB", "max_wal_size=128MB"]


def locate() -> Path:
    """Downloads it on first use."""
    if given := os.environ.get("PILOT_E2E_PGBACKREST"):
        return Path(given).absolute() / "pgbackrest"
    # No other user can enter root's home directory.
    cache = Path("/var/cache" if AS_USER else os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    directory = cache / "pilotmesh" / f"pgbackrest-{VERSION}"
    run("simulation/assets/debian/fetch.sh", "trixie", VERSION, directory, "pgbackrest")
    return directory / "usr/bin/pgbackrest"


class PgBackRest:
    def __init__(self, program: Path, directory: Path, bucket: Bucket, superuser: Login) -> None:
        self.directory = directory
        self.data = directory / "data"
        self.bucket = bucket
        self.login = Login(HOST, free_port(HOST), superuser.user, superuser.password)
        self.shop = PostgresqlShop(self.login)
        self.command = [str(program), f"--config={directory}/pgbackrest.conf", "--stanza=bench"]
        self.server: subprocess.Popen[bytes] | None = None
        directory.mkdir()
        (directory / "pgbackrest.conf").write_text(self.settings())
        if AS_USER:
            run("chown", "65534", directory)

    def settings(self) -> str:
        credentials = self.bucket.credentials
        return f"""[global]
repo1-type=s3
repo1-path=/{PREFIX}
repo1-bundle=y
repo1-s3-bucket={NAME}
repo1-s3-region=us-east-1
repo1-s3-uri-style=path
repo1-s3-endpoint={HOST}:{self.bucket.relay.port}
repo1-s3-key={(credentials / "AWS_ACCESS_KEY_ID").read_text()}
repo1-s3-key-secret={(credentials / "AWS_SECRET_ACCESS_KEY").read_text()}
repo1-storage-verify-tls=n
repo1-retention-full=1
lock-path={self.directory}/locks
spool-path={self.directory}/spool
log-level-file=off
log-level-stderr=error
process-max=2
start-fast=y
compress-type=zst
[bench]
pg1-path={self.data}
pg1-port={self.login.port}
pg1-user={self.login.user}
"""

    def run(self, *arguments: str) -> str:
        variables = {"PGHOST": HOST, "PGPASSWORD": self.login.password, "HOME": str(self.directory)}
        return run(*AS_USER, "env", "--chdir=/", *self.command, *arguments, **variables)

    def take_over(self, data: Path) -> None:
        """Runs on the data directory of a stopped member. A copy would cost time and space."""
        data.rename(self.data)
        (self.data / "standby.signal").unlink(missing_ok=True)
        for slot in self.data.glob("pg_replslot/*"):
            shutil.rmtree(slot)
        archiving = ["archive_mode=on", f"archive_command='{' '.join(self.command)} archive-push %p'"]
        (self.data / "postgresql.conf").write_text("\n".join([*SIZES, *archiving, ""]))
        (self.data / "postgresql.auto.conf").write_text("")
        (self.data / "pg_hba.conf").write_text(f"host all all {HOST}/32 scram-sha-256\n")
        self.start()
        eventually("pgBackRest's server", lambda: self.shop.sql("SELECT 1"), pause=0.2)
        self.run("stanza-create")

    def start(self) -> None:
        """Does not wait."""
        programs = installed_at("postgresql", (self.data / "PG_VERSION").read_text().strip())
        address = ["-h", HOST, "-p", str(self.login.port), "-k", ""]
        with open(self.directory / "log", "ab") as log:
            command = [*AS_USER, f"{programs}/postgres", "-D", str(self.data), *address]
            self.server = subprocess.Popen(command, cwd="/", env={"HOME": str(self.directory)}, stderr=log)

    def close(self) -> None:
        """Shuts the server down in fast mode."""
        if self.server:
            self.server.send_signal(signal.SIGINT)
            self.server.wait()

    def go_back(self, target: datetime, *options: str) -> None:
        """The restored server archives nothing, so a second restore finds the repository unchanged."""
        self.close()
        recovery = ["--type=time", f"--target={target:%F %T}+00", "--target-action=promote", "--archive-mode=off"]
        self.run("restore", *recovery, *options)
        self.start()

    def stored_bytes(self) -> int:
        """The size of the one backup in the repository."""
        (stanza,) = json.loads(self.run("info", "--output=json"))
        (backup,) = stanza["backup"]
        return int(backup["info"]["repository"]["delta"])
