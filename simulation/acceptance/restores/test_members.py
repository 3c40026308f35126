"""After a full restore, the other members get exactly the restored data, and need no clone for that."""

from contextlib import closing

import pytest
from standby.sites import fetch
from support.clients import Mysql, Postgresql, mongodb, mongodb_errors
from support.commands import eventually

from restores.cluster import Cluster

pytestmark = [pytest.mark.databases("postgresql", "mysql", "mongodb"), pytest.mark.replicas]

PRELOADED = "starting from the preloaded data"


def add(cluster: Cluster, key: int) -> None:
    if cluster.name == "mongodb":
        with mongodb_errors(), mongodb(cluster.administrator()) as client:
            client.shop.marks.replace_one({"_id": key}, {}, upsert=True)
    else:
        cluster.sql(
            "CREATE TABLE IF NOT EXISTS marks (id int PRIMARY KEY); "
            f"DELETE FROM marks WHERE id = {key}; INSERT INTO marks VALUES ({key})"
        )


def keys_of_each_member(cluster: Cluster) -> list[list[int]]:
    found = []
    for pilot in cluster.pilots():
        login = cluster.login_at(pilot, cluster.administrator().user)
        if cluster.name == "mongodb":
            with mongodb_errors(), mongodb(login, readPreference="nearest") as client:
                found.append([row["_id"] for row in client.shop.marks.find().sort("_id")])
        else:
            is_postgresql = cluster.name == "postgresql"
            with closing(Postgresql(login) if is_postgresql else Mysql(login)) as session:
                choice = "\\c shop\n" if is_postgresql else ""
                found.append([int(key) for key in session.sql(f"{choice}SELECT id FROM marks ORDER BY id")])
    return found


def ready(cluster: Cluster) -> int:
    return sum(fetch(pilot, "readyz") is not None for pilot in cluster.pilots())


def await_keys(cluster: Cluster, keys: list[int], members: int = 3) -> None:
    eventually("all members", lambda: ready(cluster) == members, seconds=300)
    eventually(f"{keys} on every member", lambda: keys_of_each_member(cluster) == [keys] * members)
    assert not list(cluster.directory.glob("volumes/*/**/staged/preload"))


def logged(cluster: Cluster, text: str) -> int:
    logs = cluster.directory.glob("logs/*.log")
    return sum(log.read_text(errors="replace").count(text) for log in logs)


@pytest.fixture(scope="module")
def backup(cluster: Cluster) -> str:
    add(cluster, 1)
    await_keys(cluster, [1])
    return cluster.take()


def test_members_start_from_their_preloads(cluster: Cluster, backup: str) -> None:
    # The second restore has the first one's positions, and must not be taken for it.
    for key in [2, 3]:
        before = logged(cluster, PRELOADED)
        cluster.replace(backup)
        eventually("a write", lambda key=key: add(cluster, key) is None)
        await_keys(cluster, [1, key])
        assert logged(cluster, PRELOADED) == before + 2
    if cluster.name == "postgresql":
        slots = "SELECT slot_name FROM pg_replication_slots WHERE slot_name LIKE '%preload%'"
        eventually("the end of the slot", lambda: not cluster.sql(slots))


def test_members_clone_if_the_patch_is_lost(cluster: Cluster, backup: str) -> None:
    before = logged(cluster, PRELOADED)
    cluster.replace(backup, lambda: max(cluster.directory.glob("backups/*/*/manifests/*-preload/*")).unlink())
    await_keys(cluster, [1])
    assert logged(cluster, PRELOADED) == before


@pytest.mark.databases("postgresql")
def test_new_member_clones_a_replica(cluster: Cluster, backup: str) -> None:
    add(cluster, 4)
    keys = [int(key) for key in cluster.sql("SELECT id FROM marks ORDER BY id")]
    cluster.sql("CHECKPOINT")
    await_keys(cluster, keys)
    cluster.sandbox("scale", 4)
    await_keys(cluster, keys, members=4)
    (label,) = cluster.directory.glob("volumes/*-3/**/backup_label.old")
    assert "BACKUP FROM: standby" in label.read_text()
