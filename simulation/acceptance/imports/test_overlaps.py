"""An import meets restores, reinstalls, a pause and a demotion. Each scenario has clusters of its own."""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest
from support.commands import eventually, note, refusal, run

from imports.installs import Installs
from imports.postgresql import Postgresql
from imports.servers import Server
from imports.steps import Writer, check_moved, promote

UNOPENED = "was still being imported"


@pytest.fixture
def installs(database: str, directory: Path, members: int, source: Server) -> Iterator[Installs]:
    installs = Installs(database, directory / str(int(time.time())), members, source)
    # The shared sandbox needs its KUBECONFIG back.
    with patch.dict(os.environ):
        try:
            installs.install()
            yield installs
        finally:
            installs.stop()


def test_old_values_never_bring_the_outdated_source_back(source: Server, installs: Installs) -> None:
    installs.follow("lost", offline=True)
    promote()
    key = installs.write("lost")
    backup = installs.back_up()
    first = installs.state()["cluster"]
    before = source.footprint("lost")

    note("reinstalling with restoreFrom")
    target = installs.install(f"{installs.name}/{backup}")
    installs.write("lost")
    assert installs.has("lost", key)
    target.await_step("cancelled")
    second = installs.state()["cluster"]

    note("reinstalling without it")
    target = installs.install()
    target.await_step("cancelled")
    why = target.status()["setback"]
    assert "restoreFrom" in why and (first in why or second in why), why
    eventually("the withheld users", lambda: "UsersNotApplied" in str(installs.state()))
    assert source.footprint("lost") == before
    run("pilot", "follow", "retry")
    eventually("the check", lambda: target.status()["totalBytes"])
    run("pilot", "follow", "cancel")


def test_restore_never_returns_an_unopened_copy(source: Server, installs: Installs) -> None:
    target = installs.target
    installs.follow("kept", offline=True)
    promote()
    kept = installs.write("kept")
    installs.follow("early", offline=True)
    source.write(source.clerk, "early", "from-the-source")
    with installs.unopened_copy():
        backup = installs.back_up()
    target.await_step("done")
    key = installs.write("early")

    note("restoring in place")
    assert UNOPENED in refusal(installs.backup, "restore", backup, "--replace")
    assert UNOPENED in refusal(installs.backup, "restore", backup, "--replace", "--only", "early")
    assert installs.has("early", key)
    installs.backup("restore", backup, "--only", "early", "--as", "salvaged")
    assert installs.has("salvaged", "from-the-source")

    note("restoring into a new cluster")
    target = installs.install(f"{installs.name}/{backup}")
    eventually("the other database", lambda: installs.has("kept", kept))
    target.await_step("cancelled")
    run("pilot", "follow", "retry")
    eventually("a new check", lambda: target.status()["totalBytes"])
    assert "already" not in str(target.status()["blockers"])


def test_cut_over_is_refused_during_a_pause_or_restore(source: Server, installs: Installs) -> None:
    backup = installs.back_up()
    installs.follow("busy", offline=True)
    writer = Writer(source, "busy")
    run("pilot", "pause", installs.name)
    assert "paused" in refusal(promote)
    run("pilot", "resume", installs.name)
    installs.backup("restore", backup, "--replace")
    assert "restore" in refusal(promote)

    note("approving as an older command does, without asking")
    installs.change_import(step="prepare", approval={})
    installs.target.await_words("setback", "restore")
    writer.write()
    installs.approve_restore()
    eventually("the cut-over", promote)
    check_moved(source, installs.target, writer)


def test_offline_copy_refuses_a_switchover_and_a_demotion(installs: Installs) -> None:
    installs.follow("held", offline=True)
    with installs.unopened_copy():
        assert "cutting over" in refusal(run, "pilot", "demote", "--yes")
        if installs.members > 1:
            assert "cutting over" in refusal(run, "pilot", "switchover")
    installs.write("held")
    run("pilot", "demote", "--yes")


@pytest.mark.databases("postgresql", "mysql")
def test_online_import_refuses_a_demotion_and_a_restore(installs: Installs) -> None:
    installs.follow("online")
    backup = installs.back_up()
    assert "pilot follow cancel" in refusal(run, "pilot", "demote", "--yes")
    assert "pilot follow cancel" in refusal(installs.backup, "restore", backup, "--replace")
    promote()
    eventually("the end of the claim", lambda: not installs.claim())
    assert UNOPENED in refusal(installs.backup, "restore", backup, "--replace")


def test_demoted_site_unfences_and_releases_the_source(source: Server, installs: Installs) -> None:
    target = installs.target
    installs.follow("demoted")
    writer = Writer(source, "demoted")
    spec = target.directory / "access.json"
    values = spec.read_text()
    with installs.unopened_copy():
        assert refusal(writer.write)
        note("demoting without the claim")
        spec.write_text(json.dumps({"database": installs.name, "cluster": installs.name}))
        eventually("the end of the claim", lambda: not installs.claim())
        request = json.dumps({"cluster": installs.state()["cluster"], "serial": 0, "change": {"demote": None}})
        run("kubectl", "annotate", "statefulset", installs.name, f"request.pilotmesh.io/standby={request}")
        eventually("the fence", lambda: run("pilot", "demote", "--yes"))
    spec.write_text(values)
    eventually("the source's writes", lambda: not refusal(writer.write))
    assert "the import is cancelled" in run("pilot", "follow", "cancel", "--yes")
    assert "pilotmesh" not in source.footprint("demoted")
    writer.write()
    run("pilot", "demote", "--yes")
    assert "FenceFailed" not in str(installs.state())

    run("pilot", "demote", "--undo", "--yes")
    eventually("the retry", lambda: run("pilot", "follow", "retry"))
    target.await_step("ready")
    promote()
    check_moved(source, target, writer)


@pytest.mark.databases("postgresql")
def test_disabled_subscription_starts_the_copy_over(source: Postgresql, installs: Installs) -> None:
    target = installs.target
    installs.follow("disabled")
    name = source.sql(target.admin(), "disabled", "SELECT subname FROM pg_subscription")
    source.sql(target.admin(), "disabled", f"ALTER SUBSCRIPTION {name} DISABLE")
    writer = Writer(source, "disabled")
    writer.write()
    target.await_words("setback", "was disabled")
    target.await_step("ready")
    promote()
    check_moved(source, target, writer)
    assert not source.sql(target.admin(), "postgres", "SELECT 1 FROM pg_roles WHERE rolname ^@ 'pilotmesh_import'")
