"""A site whose primary serves without its agent."""

import os
import signal
from contextlib import suppress
from pathlib import Path

import pytest
from support.commands import refusal, repeating

from standby.pair import Pair


def parent_of(pid: int) -> int:
    _state, parent, *_ = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return int(parent)


def kill_agent(watchdog: int) -> None:
    for children in Path(f"/proc/{watchdog}/task").glob("*/children"):
        with suppress(OSError):
            for agent in children.read_text().split():
                os.kill(int(agent), signal.SIGKILL)


def test_demotion_fails_until_the_primary_is_fenced(pair: Pair) -> None:
    source = pair.source
    if source.members < 3:
        pytest.skip("a demotion without the primary's agent: needs three members")
    primary = source.primary()
    watchdog = parent_of(primary["pid"])
    with repeating(lambda: kill_agent(watchdog), 0.02):
        error = refusal(source.pilot, "demote", "-y")
        assert f"the pilot of {primary['name']} is down" in error, error
    source.pilot("demote", "-y")
    pair.check_fenced(source)
    source.pilot("demote", "--undo", "-y")
    pair.await_write(source)
