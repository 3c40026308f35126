"""A site whose primary serves without its agent."""

import os
import signal
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest
from support.commands import refusal, repeating

from standby.pair import Pair


def parent_of(pid: int) -> int:
    _state, parent, *_ = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return int(parent)


def children_of(pid: int) -> list[int]:
    return [int(child) for task in Path(f"/proc/{pid}/task").glob("*/children") for child in task.read_text().split()]


def log_of(pid: int) -> Path:
    return Path(f"/proc/{pid}/fd/2").readlink()


def killer_of(agent: int) -> Callable[[], None]:
    """Kills this agent and its successors, also after their container has restarted."""
    watchdog = parent_of(agent)
    sandbox = parent_of(watchdog)
    log = log_of(watchdog)

    def kill_agent_of(container: int) -> None:
        with suppress(OSError):
            if log_of(container) == log:
                for child in children_of(container):
                    os.kill(child, signal.SIGKILL)

    def kill() -> None:
        with suppress(OSError):
            for container in children_of(sandbox):
                kill_agent_of(container)

    return kill


def test_demotion_fails_until_the_primary_is_fenced(pair: Pair) -> None:
    source = pair.source
    if source.members < 3:
        pytest.skip("a demotion without the primary's agent: needs three members")
    primary = source.primary()
    with repeating(killer_of(primary["pid"]), 0.02):
        error = refusal(source.pilot, "demote", "-y")
        assert f"the pilot of {primary['name']} is down" in error, error
    source.pilot("demote", "-y")
    pair.check_fenced(source)
    source.pilot("demote", "--undo", "-y")
    pair.await_write(source)
