"""A full restore takes from the live volume what is still there."""

import hashlib
import random
from typing import Any

import pytest
from support.clients import mongodb
from support.commands import eventually, note, run

from restores.cluster import Cluster

pytestmark = pytest.mark.databases("postgresql", "mysql", "mongodb")

MEGABYTES = 24
MARKER = "0123456789abcdef" * 4


def fill(cluster: Cluster) -> None:
    """`large` stays as it is. Its first row has the marker."""
    numbers = random.Random(1)
    bodies = [MARKER, *(numbers.randbytes(450).hex() for _ in range(MEGABYTES * 1100))]
    if cluster.name == "mongodb":
        with mongodb(cluster.administrator(), w=cluster.members) as client:
            shop = client.shop
            shop.create_collection("large", storageEngine={"wiredTiger": {"configString": "block_compressor=none"}})
            shop.large.insert_many({"_id": key, "body": body} for key, body in enumerate(bodies))
            shop.small.insert_one({"_id": 1, "body": "before"})
        return
    cluster.sql(
        "CREATE TABLE large (id int PRIMARY KEY, body text); CREATE TABLE small (id int PRIMARY KEY, body text)"
    )
    for first in range(0, len(bodies), 5000):
        rows = ",".join(f"({key}, '{body}')" for key, body in enumerate(bodies[first : first + 5000], first))
        cluster.sql(f"INSERT INTO large VALUES {rows}")
    cluster.sql("INSERT INTO small VALUES (1, 'before')")
    if cluster.name == "postgresql":
        cluster.sql("VACUUM (FREEZE, ANALYZE) large; CHECKPOINT")


def change(cluster: Cluster) -> None:
    if cluster.name == "mongodb":
        with mongodb(cluster.administrator()) as client:
            client.shop.small.update_one({}, {"$set": {"body": "after"}})
    else:
        cluster.sql("UPDATE small SET body = 'after'")


def digest(cluster: Cluster) -> str:
    rows: list[Any] = []
    for table in ["large", "small"]:
        if cluster.name == "mongodb":
            with mongodb(cluster.administrator()) as client:
                rows += client.shop[table].find().sort("_id")
        else:
            rows += cluster.sql(f"SELECT id, md5(body) FROM {table} ORDER BY id")
    return hashlib.sha256(repr(rows).encode()).hexdigest()


def damage_live_files(cluster: Cluster) -> int:
    """Changes the marker on every volume, as a failing disk would. Returns the number of files."""
    found = run("grep", "-rlF", "--exclude-dir=backups", MARKER, cluster.directory).splitlines()
    paths = [path for path in found if "/base/" in path or path.endswith(".ibd") or "/collection-" in path]
    for path in paths:
        with open(path, "r+b") as file:
            file.seek(file.read().index(MARKER.encode()))
            file.write(b"X")
    return len(paths)


def test_restore_downloads_what_has_changed_or_is_damaged(cluster: Cluster) -> None:
    fill(cluster)
    backup = cluster.take()
    before = digest(cluster)
    change(cluster)
    assert damage_live_files(cluster) > 0
    cluster.replace(backup)
    assert eventually("the restored cluster", lambda: digest(cluster)) == before
    reused = cluster.bytes_from_live_data() >> 20
    note(f"{reused} MiB came from the live data")
    assert reused >= MEGABYTES - 8
