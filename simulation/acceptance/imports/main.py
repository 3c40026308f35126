"""Imports from a plain server into a sandbox. `.ci/imports` sets it up."""

import argparse
import os
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

import benchmark
import mongodb_scenarios
import mysql_scenarios
import postgresql_scenarios
import scenarios
from mongodb import Mongodb
from mysql import Mysql
from postgresql import Postgresql
from sandbox import Target
from servers import Server, run

SOURCES: dict[str, Callable[[Path], Server]] = {"postgresql": Postgresql, "mysql": Mysql, "mongodb": Mongodb}
SCENARIOS: dict[str, Sequence[Callable[..., None]]] = {
    "postgresql": [*postgresql_scenarios.ALL, *scenarios.ALL],
    "mysql": [*mysql_scenarios.ALL, *scenarios.ALL],
    "mongodb": [*mongodb_scenarios.ALL, *scenarios.ALL],
}


def run_scenarios(source: Server, target: Target, words: list[str]) -> None:
    for scenario in SCENARIOS[target.name]:
        name = scenario.__name__
        if any(word in name for word in words) and (source.has_replication or "online" not in name):
            began = time.monotonic()
            scenario(source, target)
            print(f"test {target.name}::{name} ... ok ({time.monotonic() - began:.0f} s)")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=SOURCES)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose names contain one of these")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--benchmark", type=int, metavar="MEGABYTES")
    options = parser.parse_args()
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(delete="PILOT_E2E_KEEP" not in os.environ)))
        directory.chmod(0o755)
        source = SOURCES[options.database](directory / "source")
        stack.callback(source.stop)
        target = Target(options.database, directory / "target", options.members, source)
        stack.callback(target.stop)
        source.initialize()
        target.await_ready()
        try:
            if options.benchmark:
                benchmark.measure(source, target, options.benchmark)
            else:
                run_scenarios(source, target, options.words or [""])
        except Exception:
            print(directory, run("sh", "-c", "pilot follow status 2>&1; true"), sep="\n")
            raise


if __name__ == "__main__":
    main()
