"""Starts processes that cannot outlive the run, and kills them with their descendants."""

import os
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

# The user's own destinations must reach neither the CLI nor the pods.
FOREIGN = ("PILOT_BACKUP_", "PILOT_FOLLOW_", "PILOT_RESTORE_", "PILOT_URL", "KUBE")
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(FOREIGN)}
BOUND = ["setpriv", "--pdeathsig=KILL"]
NOBODY = 65534


def make_private_directory(path: Path) -> None:
    """A server that refuses to run as root can use it too."""
    path.mkdir(0o700)
    if os.getuid() == 0:
        os.chown(path, NOBODY, NOBODY)


def start(command: list[str], log: Path) -> subprocess.Popen[bytes]:
    """Call it on the main thread: the process is killed when its parent thread ends."""
    with open(log, "ab") as file:
        return subprocess.Popen(
            [*BOUND, *command], env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=file, stderr=file, process_group=0
        )


def children(pid: int) -> list[int]:
    found: list[int] = []
    for listing in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            found += map(int, listing.read_text().split())
    return found


def has_argument(pid: int, part: str) -> bool:
    with suppress(OSError):
        return part in Path(f"/proc/{pid}/cmdline").read_text()
    return False


def kill(roots: list[int]) -> None:
    """Stops all of them first, so that none sees another exit."""
    tree = list(roots)
    for pid in tree:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGSTOP)
        tree += children(pid)
    for pid in reversed(tree):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
