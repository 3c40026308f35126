"""The time of the copy and of the cut-over, and the pilot's memory."""

import time

import pytest
from support.servers import peak_memory

from imports.sandbox import Target
from imports.servers import Server
from imports.steps import Writer, at_each_step, promote

pytestmark = [pytest.mark.databases("postgresql", "mysql", "mongodb"), pytest.mark.mode("benchmark")]


def test_benchmark(source: Server, target: Target, pytestconfig: pytest.Config) -> None:
    megabytes = pytestconfig.getoption("benchmark")
    # The watch needs the import's ConfigMap.
    target.new_database()
    target.follow(offline=True)
    source.fill(target.new_database(), megabytes)
    began = time.monotonic()
    source.dump_and_load(target.database, target.admin())
    baseline = time.monotonic() - began

    entered: dict[str, float] = {}
    with at_each_step(target, lambda step: entered.setdefault(step, time.monotonic())):
        target.follow()
        target.await_step("ready", 3600)
        with Writer(source, target.database).running():
            time.sleep(5)
            promote()
        target.await_step("done")
    copy = entered.get("compare", entered["finish"]) - entered["copy"]
    print(f"{megabytes} MB: copy {copy:.1f} s, dump and load {baseline:.1f} s, ratio {copy / baseline:.2f}")
    print(f"from the fence to the open cluster: {entered['release'] - entered['fence']:.1f} s")
    print("the pilot's peak:", peak_memory(target.primary()["pid"]))
