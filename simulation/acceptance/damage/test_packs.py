"""A backup of so many files that they are packed. The scenarios share a sandbox, and run in this order."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.commands import note, refusal, run
from support.sandbox import SoleSandbox

from damage.site import HIT, ZSTD, Site

pytestmark = pytest.mark.databases("postgresql", "mysql", "mongodb")

# Each gives more than 5,000 files.
TABLES = {"postgresql": 1000, "mysql": 100, "mongodb": 100}
BATCH = 100
# MySQL has a file for each partition, and MongoDB for each index.
PARTITIONS = "PARTITION BY HASH (id) PARTITIONS 50"
INDEXES = [{"key": {f"field{number}": 1}, "name": f"index{number}"} for number in range(49)]


@pytest.fixture(scope="module")
def site(database: str, directory: Path, members: int) -> Iterator[Site]:
    with closing(SoleSandbox(database, directory / "packs", members)) as cluster:
        cluster.await_start()
        site = Site(cluster)
        site.create("many")
        for first in range(0, TABLES[database], BATCH):
            create_tables(site, [f"t{number}" for number in range(first, first + BATCH)])
        yield site


def create_tables(site: Site, names: list[str]) -> None:
    if site.name == "mongodb":
        for name in names:
            site.mongo.many.command("createIndexes", name, indexes=INDEXES)
    elif site.name == "mysql":
        for name in names:
            site.sql("many", f"CREATE TABLE {name} (id int PRIMARY KEY) {PARTITIONS}")
    else:
        site.sql("many", ";".join(f"CREATE TABLE {name} (id int PRIMARY KEY, note text)" for name in names))


def count_tables(site: Site) -> int:
    if site.name == "mongodb":
        names = [name for name in site.mongo.many.list_collection_names() if name.startswith("t")]
        return sum(len(site.mongo.many[name].index_information()) == len(INDEXES) + 1 for name in names)
    query = "SELECT count(*) FROM information_schema.tables WHERE table_schema IN ('many', 'public')"
    return int(site.sql("many", f"{query} AND table_name LIKE 't%'")[0])


def pack_in(site: Site, backup: str) -> Path:
    """The pack with the file that is to be damaged."""
    (manifest,) = site.directory.glob(f"backups/*/*/manifests/{backup}/*")
    chunks = manifest.parents[2] / "chunks"
    for section in json.loads(run(ZSTD, "-dc", manifest))["sections"]:
        for pack in json.loads(run(ZSTD, "-dcf", chunks / section["chunk"]))["packs"]:
            if any(file["path"] == site.path for file in pack["files"]):
                return chunks / str(pack["chunk"])
    raise AssertionError(f"no pack has {site.path}")


def test_damaged_pack_is_named_and_changes_no_live_data(site: Site) -> None:
    before = set(site.directory.glob("backups/*/*/chunks/shared/*"))
    backup = site.take()
    added = set(site.directory.glob("backups/*/*/chunks/shared/*")) - before
    note(f"{len(added)} objects")
    assert len(added) < 500
    pack = pack_in(site, backup)
    pack.write_bytes(bytes(pack.stat().st_size))
    site.rewrite_live_file()
    assert pack.name in refusal(site.restore, f"{backup} --replace")
    assert site.rows(HIT) == [2, 3]
    if site.name == "postgresql":
        site.restore(f"{backup} --only kept --as copy")
        assert site.rows("copy") == [1, 2, 3, 4]
        site.drop("copy")


def test_backup_after_a_damaged_pack_restores_everything(site: Site) -> None:
    backup = site.take()
    others = {"postgresql": [f'"{HIT}"', "cloned"], "mysql": [f'"{HIT}"'], "mongodb": [HIT, "odd"]}
    for database in ["kept", "many", *others[site.name]]:
        site.drop(database)
    site.restore(backup)
    assert site.rows(HIT) == [2, 3]
    assert count_tables(site) == TABLES[site.name]
