"""Puts a launcher and its database into a cgroup of their own, as a container runtime does."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

ROOT = Path("/sys/fs/cgroup")
PERIOD_MICROS = 100_000
# Memory that a process has already stays with its former cgroup, so a helper allocates a known amount in the new one.
BALLAST_GIB = 1 / 8
BALLAST = f"input(); ballast = b'x' * {int(BALLAST_GIB * 2**30)}; input()"


def family(pid: int) -> list[int]:
    """The process and its descendants, parents first."""
    members = [pid]
    for member in members:
        for children in Path(f"/proc/{member}/task").glob("*/children"):
            with suppress(FileNotFoundError, ProcessLookupError):
                members.extend(int(child) for child in children.read_text().split())
    return members


def launcher_of(pid: int) -> int:
    while b"\0launch\0" not in Path(f"/proc/{pid}/cmdline").read_bytes():
        pid = int(Path(f"/proc/{pid}/status").read_text().split("PPid:")[1].split()[0])
    return pid


def present_groups(pid: int) -> set[Path]:
    """The process's cgroups that account for CPU and memory."""
    groups = {}
    for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        groups[controllers] = ROOT / controllers / path.lstrip("/")
    if (ROOT / "cgroup.controllers").exists():
        return {groups[""]}
    return {group for names, group in groups.items() if {"cpu", "cpuacct", "memory"} & set(names.split(","))}


def move(pids: list[int], group: Path) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            (group / "cgroup.procs").write_text(str(pid))


def dissolve(group: Path, former: Path) -> None:
    while pids := (group / "cgroup.procs").read_text().split():
        move([int(pid) for pid in pids], former)
    group.rmdir()


@contextmanager
def contained(database_pid: int, cores: float, memory_bytes: int) -> Iterator[None]:
    """Skips the test if this user may not create cgroups."""
    launcher = launcher_of(database_pid)
    quota = int(cores * PERIOD_MICROS)
    limits = {
        "cpu.max": f"{quota} {PERIOD_MICROS}",
        "memory.max": memory_bytes,
        "cpu.cfs_period_us": PERIOD_MICROS,
        "cpu.cfs_quota_us": quota,
        "memory.limit_in_bytes": memory_bytes,
    }
    with ExitStack() as stack:
        ballast = stack.enter_context(subprocess.Popen([sys.executable, "-c", BALLAST], stdin=subprocess.PIPE))
        stack.callback(ballast.kill)
        for former in present_groups(launcher):
            # In version 2, a cgroup with processes cannot give controllers to its children.
            is_leaf = (former / "cgroup.type").exists()
            group = (former.parent if is_leaf else former) / f"pilotmesh-test-{launcher}"
            if not os.access(group.parent, os.W_OK):
                pytest.skip("CPU and memory need the right to create a cgroup")
            group.mkdir()
            stack.callback(dissolve, group, former)
            for name, limit in limits.items():
                if (group / name).exists():
                    (group / name).write_text(str(limit))
            move([*family(launcher), ballast.pid], group)
        assert ballast.stdin
        os.write(ballast.stdin.fileno(), b"\n")
        yield
