"""Restores of a backup with one bad file. The scenarios share a sandbox, and run in this order."""

import itertools
import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.commands import eventually, refusal, repeating
from support.sandbox import SoleSandbox

from damage.site import HIT, Site

pytestmark = pytest.mark.databases("postgresql", "mysql", "mongodb")


@pytest.fixture(scope="module")
def site(database: str, directory: Path, members: int) -> Iterator[Site]:
    with closing(SoleSandbox(database, directory / "sandbox", members)) as cluster:
        cluster.await_start()
        yield Site(cluster)


def test_lost_chunk_moves_the_replay_to_an_earlier_backup(site: Site) -> None:
    plan = "--to latest --replace --dry-run"
    assert f"backup:  {site.bad}" in site.restore(plan)
    site.chunk.unlink()
    assert f"backup:  {site.good}" in site.restore(plan)


def test_other_database_is_restored_and_the_backup_is_marked(site: Site) -> None:
    site.corrupt()
    assert site.bad not in site.damaged()
    assert site.finding in site.restore(f"{site.bad} --only kept --as copy")
    assert site.rows("copy") == [1, 2]
    assert site.damaged() == [site.bad]


def test_refusal_names_the_file_and_a_way_out_that_works(site: Site) -> None:
    site.corrupt()
    for selection in ["--replace", f"--only {HIT} --replace"]:
        message = refusal(site.restore, f"{site.bad} {selection}")
        assert site.finding in message and "use `--only`" in message
        assert site.rows(HIT) == [2, 3]
    way_out = re.search(r"restore backup (\S+) with `(--to \S+)`", message)
    assert way_out and way_out[1] == site.good
    site.restore(f"{way_out[1]} {way_out[2]} --only {HIT} --as rescued")
    assert site.rows("rescued") == [2]


def test_restore_to_a_time_skips_the_damaged_backup(site: Site) -> None:
    site.chunk.unlink()
    assert f"{site.bad} is damaged" in site.restore(f"--to {site.time} --only {HIT} --as replayed")
    assert site.rows("replayed") == [2, 3]


def test_dropped_database_returns_under_its_name(site: Site) -> None:
    site.chunk.unlink(missing_ok=True)
    site.drop("kept")
    assert site.finding in site.restore(f"{site.bad} --only kept")
    assert site.rows("kept") == [1, 2]


@pytest.mark.databases("mysql", "mongodb")
def test_replay_around_the_damage_is_refused(site: Site) -> None:
    site.corrupt()
    message = refusal(site.restore, f"{site.bad} --to {site.time} --only kept --as later")
    assert site.finding in message and "without `--to`" in message


@pytest.mark.databases("postgresql")
def test_replay_around_the_damage_never_serves_a_copy_of_it(site: Site) -> None:
    site.corrupt()
    site.restore(f"{site.bad} --to {site.time} --only kept --as later")
    assert site.rows("later") == [1, 2, 3]
    message = refusal(site.restore, f"{site.bad} --to {site.time} --only cloned --as hollow")
    assert site.finding in message and "The attempt without it failed" in message


@pytest.mark.databases("mongodb")
def test_view_that_the_server_drops_is_not_lost_silently(site: Site) -> None:
    site.corrupt()
    assert "lacks odd.dangling" in refusal(site.restore, f"{site.bad} --only odd --as even")


def test_mark_in_the_cluster_state_is_enough_to_skip_a_backup(site: Site) -> None:
    site.corrupt()
    assert refusal(site.backup, f"verify {site.bad}")
    site.chunk.write_bytes(site.content)
    site.chunk.with_suffix(".damaged").unlink()
    plan = f"--to {site.time} --replace --dry-run"
    assert f"backup:  {site.good}" in site.restore(plan)


def test_backup_under_writes_gives_the_same_rows_without_the_file(site: Site) -> None:
    rows = itertools.count(10)
    with repeating(lambda: site.insert(next(rows), HIT, "kept"), 0.002):
        eventually("the writes", lambda: 12 in site.rows("kept"))
        busy = site.take()
    site.restore(f"{busy} --only kept --as intact")
    site.chunk_in(busy).unlink()
    site.rewrite_live_file()
    if message := refusal(site.restore, f"{busy} --only kept --as salvaged"):
        # That depends on whether the clone's redo log changes the file.
        assert site.name == "mysql" and site.finding in message
    else:
        assert site.rows("salvaged") == site.rows("intact")
