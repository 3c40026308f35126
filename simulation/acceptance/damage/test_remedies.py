"""The remedies that are printed for a damaged control file work in the state that prints them."""

import json
import os
import signal
from contextlib import closing
from pathlib import Path

import pytest
from support.clients import Postgresql
from support.commands import eventually, note, run, shell
from support.sandbox import Sandbox

pytestmark = pytest.mark.databases("postgresql")


def start(directory: Path, members: int, variables: str = "") -> Sandbox:
    cluster = Sandbox("postgresql", directory, members)
    if variables:
        cluster.write("pilot.env", variables)
    cluster.start()
    cluster.select()
    return cluster


def await_serving(cluster: Sandbox) -> None:
    cluster.await_start()
    run("pilot", "wait", "--timeout=10m")


def primary() -> str:
    return str(json.loads(run("pilot", "dashboard", "-o", "json"))["pod"])


def sql(cluster: Sandbox, member: str, statement: str) -> list[bytes]:
    pilot = next(pilot for pilot in cluster.pilots() if pilot["name"] == member)
    with closing(Postgresql(cluster.login_at(pilot, "postgres"))) as session:
        return session.sql(statement)


def damage(cluster: Sandbox, member: str, content: bytes) -> None:
    """Gives a frozen server this control file, and kills it."""
    group = next(pilot["databasePid"] for pilot in cluster.pilots() if pilot["name"] == member)
    os.killpg(group, signal.SIGSTOP)
    try:
        (control,) = cluster.directory.glob(f"volumes/data-{member}/postgresql/data/global/pg_control")
        control.write_bytes(content)
    finally:
        os.killpg(group, signal.SIGKILL)


def await_remedy(remedy: str) -> None:
    def why() -> str:
        printed = shell("pilot why 2>&1 || true")
        return printed if "Its files are damaged" in printed and remedy in printed else ""

    note(eventually("the remedy", why, 600))


def test_control_file_of_a_replica_is_cured_by_pilot_replace(directory: Path) -> None:
    with closing(start(directory / "replica", 3)) as cluster:
        await_serving(cluster)
        sql(cluster, primary(), "CREATE TABLE kept AS SELECT 7 AS id")
        member = next(pilot["name"] for pilot in cluster.pilots() if pilot["name"] != primary())
        damage(cluster, member, b"")
        await_remedy("pilot replace")

        note(run("pilot", "replace", member, "--yes"))
        await_serving(cluster)
        assert eventually("the row", lambda: sql(cluster, member, "SELECT id FROM kept")) == [b"7"]


def test_control_file_of_the_only_member_is_cured_by_restore_from(directory: Path) -> None:
    bucket = directory / "control-bucket"
    bucket.mkdir()
    bucket.chmod(0o777)
    destination = f"PILOT_BACKUP_DESTINATION=file://{bucket}\n"
    with closing(start(directory / "only", 1, destination)) as cluster:
        await_serving(cluster)
        sql(cluster, "postgresql-0", "CREATE TABLE kept AS SELECT 7 AS id")
        eventually("a backup", lambda: run("pilot", "backup", "create", "postgresql"), 600)
        damage(cluster, "postgresql-0", b"\x55" * 8192)
        await_remedy("restoreFrom")

    with closing(start(directory / "restored", 1, f"{destination}PILOT_RESTORE_FROM=postgresql\n")) as cluster:
        await_serving(cluster)
        assert eventually("the row", lambda: sql(cluster, "postgresql-0", "SELECT id FROM kept")) == [b"7"]
