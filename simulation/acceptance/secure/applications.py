"""Applications with a connection pool on its defaults, which run on this machine and never retry a transaction.

Each program in `pools` takes `DATABASE HOST:PORT read|write KEY_PREFIX CLIENTS PAUSE_MILLISECONDS`, and the variable
PASSWORD of the user `app`. It prints each `Transaction` as a line of JSON, and exits when its standard input closes.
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

from support.commands import run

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


@functools.cache
def command(application: str) -> list[str]:
    """Installs the application if needed."""
    match application:
        case "hikari":
            java = run(POOLS / "install.sh", "java")
            # The JVM's second compiler and parallel collector would compete with the members for the CPU.
            return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{java}:{java}/*", "Client"]
        case "psycopg":
            return [f"{run(POOLS / 'install.sh', 'python')}/bin/python3", str(POOLS / "client.py")]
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
def running(
    application: str, database: str, address: str, password: str, work: Work, directory: Path
) -> Iterator[Application]:
    prefix = f"{application}-{os.urandom(4).hex()}"
    output, log = directory / f"{prefix}.jsonl", directory / f"{prefix}.log"
    arguments = [database, address, work, prefix, str(CLIENTS), str(round(PAUSES[work] * 1000))]
    # This machine's variables, such as PGCONNECT_TIMEOUT, would change the drivers' defaults.
    variables = {"PATH": os.environ["PATH"], "PASSWORD": password}
    with output.open("ab") as stdout, log.open("ab") as stderr:
        process = subprocess.Popen(
            [*command(application), *arguments], env=variables, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr
        )
    try:
        yield Application(process, output, log)
    finally:
        # By default, no driver gives up on a server that has vanished without closing the connection.
        with suppress(subprocess.TimeoutExpired):
            process.communicate(timeout=10)
        process.kill()
        process.wait()
