"""Moves a database between two sandboxes. `.ci/standby` sets it up."""

import argparse
import os
import signal
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import benchmark
import mysql_scenarios
import postgresql_scenarios
import scenarios
from clients import SESSIONS
from commands import note, run
from pair import Pair
from sites import Site
from storage import Minio

OWN_SCENARIOS = {
    "mongodb": scenarios.BREACHES,
    "mysql": scenarios.BREACHES + mysql_scenarios.ALL,
    "postgresql": postgresql_scenarios.ALL,
}


def start(pair: Pair, megabytes: int) -> None:
    pair.source.start()
    pair.source.await_ready()
    pair.source.create_application_user()
    pair.await_write(pair.source)
    benchmark.fill(pair.source, megabytes)
    pair.source.back_up()
    pair.standby.point_at(pair.source)
    pair.standby.start()
    pair.standby.await_ready()


def run_scenarios(pair: Pair, words: list[str]) -> None:
    known = scenarios.ALL + OWN_SCENARIOS[pair.source.database]
    chosen = [scenario for scenario in known if any(word in scenario.__name__ for word in words)]
    assert chosen, f"no scenario has one of {words} in its name"
    pair.standby.await_role("standby")
    for scenario in chosen:
        began = time.monotonic()
        pair.settle()
        scenario(pair)
        for site in (pair.source, pair.standby):
            refused = site.gateway.refused_writes
            assert not refused, f"{site.name} tried to change the other site's bucket: {refused}"
        print(f"test {pair.source.database}::{scenario.__name__} ... ok ({time.monotonic() - began:.0f} s)")


def hold(pair: Pair) -> None:
    for site in (pair.source, pair.standby):
        print(f"{site.name}: export KUBECONFIG={site.kubeconfig}")
        print(f"  addresses: sandbox status --dir {site.directory}")
        print(f"  user app, database shop, password in {site.directory}/secrets/app/password")
        print(f"  a pilot reads {site.directory}/pilot.env when it starts")
    print(f"To stop both, press Ctrl-C or run: kill {os.getpid()}")
    signal.pause()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=SESSIONS)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose names contain one of these")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--benchmark", type=int, metavar="MEGABYTES")
    parser.add_argument("--passwords", action="store_true", help="for MongoDB; the others always have them")
    parser.add_argument("--hold", action="store_true", help="only start both sites, and wait")
    parser.add_argument("--hold-on-failure", action="store_true", help="leave both sites running after a failure")
    options = parser.parse_intermixed_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(delete="PILOT_E2E_KEEP" not in os.environ)))
        directory.chmod(0o755)
        note(f"starting in {directory}")
        minio = Minio(directory / "minio", ["east", "west"])
        stack.callback(minio.stop)
        sites = [Site(directory / name, options.database, options.members, minio) for name in ("east", "west")]
        for site in sites:
            stack.callback(site.cut_power)
            if options.passwords:
                site.require_passwords()
        pair = Pair(*sites)
        try:
            start(pair, options.benchmark or 1)
            if options.hold:
                pair.source.point_at(pair.standby)
                hold(pair)
            elif options.benchmark:
                pair.settle()
                benchmark.measure(pair, options.benchmark)
            else:
                run_scenarios(pair, options.words or [""])
        except Exception as error:
            print(f"FAILED: {error!r}")
            for site in sites:
                report = "exec 2>&1; pilot status -n default; pilot follow status; true"
                print(site.directory, run("sh", "-c", report, environment=site.environment), sep="\n")
            if options.hold_on_failure:
                sys.excepthook(type(error), error, error.__traceback__)
                hold(pair)
            raise


if __name__ == "__main__":
    main()
