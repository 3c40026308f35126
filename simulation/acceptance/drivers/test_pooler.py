"""PostgreSQL's drivers through `pilot postgresql pooler`, which gets its rendered arguments."""

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.commands import eventually, refusal

from drivers.applications import CLIENTS, DRIVERS, NUMBERS, Applications, Driver, run_with
from drivers.cluster import USERS, Secret, rendered_arguments
from drivers.machine import AS_NOBODY, IN_POOLER_NETWORK, background, write_volume
from drivers.servers import Server

pytestmark = pytest.mark.databases("postgresql")

POOLED = [replace(driver, entry=driver.entry.replace("DATABASE", "POOLER")) for driver in DRIVERS["postgresql"]]
PGX = Driver("go", "pgx", "POOLER_URL")
WARNING = "cannot pool prepared statements"


@dataclass(frozen=True)
class Pooler:
    server: Server
    secrets: dict[str, Secret]
    bouncers: dict[str, str]
    pilot: str
    log: Path

    @contextmanager
    def running(self, version: str, certificate: str = "orders-certificate", **spec: object) -> Iterator[None]:
        # The pooler reads the same files as the server.
        self.server.serve(self.secrets[certificate])
        path = f"PATH={self.bouncers[version]}:{os.environ['PATH']}"
        arguments = rendered_arguments("postgresql", "pooler", **spec)
        with background(self.log, *IN_POOLER_NETWORK, *AS_NOBODY, "env", path, self.pilot, *arguments):
            eventually("the pooler", lambda: f"process up: PgBouncer {version}" in self.log.read_text(), 60)
            yield


@pytest.fixture(scope="module")
def pooler(server: Server, secrets: dict[str, Secret], bouncers: dict[str, str], directory: Path) -> Pooler:
    # In a cluster, the primary's pilot writes these once it has created the users.
    logins = {user: {"password": secrets[f"orders-user-{user}"]["password"], "database": "shop"} for user in USERS}
    write_volume(Path("/etc/pilot/logins"), {"logins.json": json.dumps(logins)})
    write_volume(Path("/run/pilot"), {})
    # PgBouncer refuses to run as root, and the build directory may be closed to other users.
    pilot = shutil.copy(shutil.which("pilot"), directory)
    return Pooler(server, secrets, bouncers, pilot, directory / "pooler.log")


@pytest.fixture(scope="class")
def one_connection(pooler: Pooler) -> Iterator[None]:
    with pooler.running("1.24", poolSize=1):
        yield


@pytest.fixture(scope="class")
def another_name(pooler: Pooler) -> Iterator[None]:
    with pooler.running("1.24", "other-certificate"):
        yield


@pytest.mark.usefixtures("one_connection")
class TestTransactionMode:
    @pytest.mark.parametrize("driver", POOLED, ids=str)
    def test_pooler_entry_commits(
        self, server: Server, applications: Applications, secrets: dict[str, Secret], driver: Driver
    ) -> None:
        # The second client gets the connection on which the first has prepared its statements.
        for _ in range(2):
            applications.commit(driver, secrets["orders-user-punctuated"])
            assert server.take_numbers() == NUMBERS

    def test_current_pooler_does_not_warn(self, pooler: Pooler) -> None:
        assert WARNING not in pooler.log.read_text()


@pytest.mark.usefixtures("another_name")
class TestAnotherName:
    @pytest.mark.parametrize("driver", POOLED, ids=str)
    def test_pooler_with_another_name_is_refused(
        self, applications: Applications, secret: Secret, driver: Driver
    ) -> None:
        applications.assert_refuses_name(driver, secret)


@pytest.mark.parametrize("version", ["1.24", "1.18"])
def test_session_pooler_keeps_set_and_listen(
    pooler: Pooler, applications: Applications, secret: Secret, version: str
) -> None:
    with pooler.running(version, mode="session"):
        assert run_with(secret, applications.python, CLIENTS / "session.py") == "7s 0 hello"
        assert WARNING not in pooler.log.read_text()


def test_old_pooler_serves_and_warns(
    pooler: Pooler, server: Server, applications: Applications, secret: Secret
) -> None:
    with pooler.running("1.18", poolSize=1):
        assert WARNING in pooler.log.read_text()
        applications.commit(PGX, secret)
        assert server.take_numbers() == NUMBERS
        assert "already exists" in refusal(applications.commit, PGX, secret)
