"""What only MongoDB does."""

import os
import signal
import subprocess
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


def copying_process(site: Site) -> int | None:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            is_copy = b"\0copy-data\0" in (process / "cmdline").read_bytes()
            if is_copy and os.fsencode(site.directory) in (process / "environ").read_bytes():
                return int(process.name)
    return None


def is_locked(member: MongoClient[Any]) -> bool:
    return bool(member.admin.command({"currentOp": 1, "opid": -1}).get("fsyncLock"))


def suspend_under_lock(site: Site, backup: subprocess.Popen[str]) -> int:
    """Lets the backup's copy run in short steps until it has locked a server, and returns its suspended process."""
    login = site.login("admin")
    options = {"username": login.user, "password": login.password} if site.has_passwords else {}
    with ExitStack() as stack:
        clients = (MongoClient(pod["address"], login.port, directConnection=True, **options) for pod in site.pods())
        members = [stack.enter_context(client) for client in clients]
        while not (copy := copying_process(site)):
            assert backup.poll() is None, "the backup has ended unseen"
        while True:
            os.kill(copy, signal.SIGSTOP)
            if any(map(is_locked, members)):
                return copy
            os.kill(copy, signal.SIGCONT)
            time.sleep(0.002)


def test_backup_gives_way_to_the_fence(pair: Pair) -> None:
    source = pair.source
    if source.members < 3:
        pytest.skip("a locked secondary: needs three members")
    backup = source.spawn_pilot("backup", "create", source.database)
    copy = suspend_under_lock(source, backup)
    demotion = source.spawn_pilot("demote", "-y")
    source.await_role("demoted")
    time.sleep(3)
    os.kill(copy, signal.SIGCONT)
    logs = list(source.directory.glob("logs/*-pilot.log"))
    eventually("the backup to give way", lambda: any("site is being fenced" in log.read_text() for log in logs), 60)
    for command in (demotion, backup):
        output, _ = command.communicate()
        assert command.returncode == 0, output
    source.pilot("demote", "--undo", "-y")
    pair.await_write(source)
