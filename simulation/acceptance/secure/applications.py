"""Applications with a pool or a driver on its defaults, which run on this machine and never retry a transaction.

Each program in `pools` takes `DATABASE HOST:PORT read|write KEY_PREFIX CLIENTS PAUSE_MILLISECONDS`, and the variables
USERNAME, PASSWORD and CA. It prints each `Transaction` as a line of JSON, and exits when its standard input closes.
"""

import functools
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from support.commands import installed_at, run

POOLS = Path(__file__).with_name("pools")
CLIENTS = 16
type Work = Literal["read", "write"]
# How long a transaction stays open, in seconds.
PAUSES: dict[Work, float] = {"write": 0.3, "read": 0.1}


@dataclass(frozen=True)
class Transaction:
    client: int
    key: str
    start: float
    end: float
    # Empty without an error. `first` is BEGIN or the statement after it, and `release` comes after the commit.
    phase: Literal["", "connect", "first", "later", "commit", "release"] = ""
    # The SQLSTATE, and for MySQL a slash and the error's number.
    code: str = ""
    message: str = ""

    @property
    def is_committed(self) -> bool:
        return self.phase in ("", "release")


@dataclass(frozen=True)
class Target:
    """What an application connects to."""

    database: str
    # HOST:PORT, or several with commas between them.
    address: str
    username: str
    password: str
    ca: Path
    # A resolv.conf that names the cluster's DNS.
    resolver: Path


@functools.cache
def command(application: str) -> list[str]:
    """Installs the application if needed."""
    match application:
        case "hikari":
            java = run(POOLS / "install.sh", "java")
            # The JVM's second compiler and parallel collector would compete with the members for the CPU.
            return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{java}:{java}/*", "Client"]
        case "psycopg":
            return [f"{run(POOLS / 'install.sh', 'python')}/bin/python3", "-B", str(POOLS / "client.py")]
        case "python":
            return [f"{installed_at('pytest-clients')}/python3", "-B", str(POOLS / "official.py")]
        case "go":
            return [f"{run(POOLS / 'install.sh', 'go')}/client"]
    raise ValueError(f"unknown application {application}")


class Application:
    def __init__(self, process: subprocess.Popen[bytes], output: Path, log: Path) -> None:
        self.process = process
        self.output = output
        self.log = log
        self.parsed_bytes = 0
        self.parsed: list[Transaction] = []

    def transactions(self) -> list[Transaction]:
        """Those that have ended so far."""
        assert self.process.poll() in (None, 0) or self.process.stdin.closed, self.log.read_text()
        with self.output.open("rb") as file:
            file.seek(self.parsed_bytes)
            complete, newline, _unfinished = file.read().rpartition(b"\n")
        self.parsed_bytes += len(complete + newline)
        self.parsed += [Transaction(**json.loads(line)) for line in complete.splitlines()]
        return self.parsed

    def stalled_clients(self, since: float) -> int:
        """How many have committed no transaction that began after this time."""
        return CLIENTS - len({done.client for done in self.transactions() if done.is_committed and done.start > since})


@contextmanager
def running(application: str, target: Target, work: Work, directory: Path) -> Iterator[Application]:
    prefix = f"{application}-{os.urandom(4).hex()}"
    output, log = directory / f"{prefix}.jsonl", directory / f"{prefix}.log"
    arguments = [target.database, target.address, work, prefix, str(CLIENTS), str(round(PAUSES[work] * 1000))]
    # This machine's variables, such as PGCONNECT_TIMEOUT, would change the drivers' defaults.
    variables = {"PATH": os.environ["PATH"], "USERNAME": target.username, "PASSWORD": target.password, "CA": target.ca}
    # A driver that follows the members must resolve their names, as it would in a pod.
    in_cluster = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', target.resolver]
    program = [*in_cluster, *command(application), *arguments]
    with output.open("ab") as stdout, log.open("ab") as stderr:
        process = subprocess.Popen(program, env=variables, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr)
    try:
        yield Application(process, output, log)
    finally:
        # By default, no driver gives up on a server that has vanished without closing the connection.
        with suppress(subprocess.TimeoutExpired):
            process.communicate(timeout=10)
        process.kill()
        process.wait()
