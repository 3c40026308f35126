"""What only MongoDB does."""

import os
import signal
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
from pymongo import MongoClient
from support.commands import eventually

from standby.pair import Pair
from standby.sites import Site

pytestmark = pytest.mark.databases("mongodb")


def await_lock(site: Site) -> Any:
    """The pod whose server a backup has locked."""
    with ExitStack() as stack:
        login = site.login("admin")
        credentials = {"username": login.user, "password": login.password} if site.has_passwords else {}
        members = [
            (pod, stack.enter_context(MongoClient(pod["address"], login.port, directConnection=True, **credentials)))
            for pod in site.pods()
        ]
        deadline = time.monotonic() + 120
        while time.monotonic() < deadline:
            for pod, client in members:
                if client.admin.command({"currentOp": 1, "opid": -1}).get("fsyncLock"):
                    return pod
    pytest.fail("no member was seen locked")


def signal_copy(site: Site, kind: signal.Signals) -> None:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if b"copy-data" in (process / "cmdline").read_bytes():
                if os.fsencode(site.directory) in (process / "environ").read_bytes():
                    os.kill(int(process.name), kind)


def test_backup_gives_way_to_the_fence(pair: Pair) -> None:
    source = pair.source
    if source.members < 3:
        pytest.skip("a locked secondary: needs three members")
    backup = source.spawn_pilot("backup", "create", source.database)
    locked = await_lock(source)
    signal_copy(source, signal.SIGSTOP)
    demotion = source.spawn_pilot("demote", "-y")
    source.await_role("demoted")
    time.sleep(3)
    signal_copy(source, signal.SIGCONT)
    log = source.directory / "logs" / f"{locked['name']}-pilot.log"
    eventually("the backup to give way", lambda: "the site is being fenced" in log.read_text(), 60)
    for command in (demotion, backup):
        output, _ = command.communicate()
        assert command.returncode == 0, output
    source.pilot("demote", "--undo", "-y")
    pair.await_write(source)
