"""The lag and the requests under a steady load, the outage of a move, and a plain restore of the same data."""

import statistics
import time

import pytest
from support.servers import peak_memory

from standby.pair import Pair

pytestmark = [pytest.mark.databases("postgresql", "mysql", "mongodb"), pytest.mark.mode("benchmark")]

MINUTES = 3


def measure_minute(pair: Pair) -> str:
    began = time.monotonic()
    requests = len(pair.standby.gateway.reads)
    writes = len(pair.writes)
    lags = []
    while time.monotonic() < began + 60:
        lags += [time.time() - copy["applied"] / 1000 for copy in pair.standby.copies()]
        time.sleep(1)
    requests = len(pair.standby.gateway.reads) - requests
    rate = 2 * (len(pair.writes) - writes) / 60
    lag = f"median lag {statistics.median(lags):.1f} s, worst {max(lags):.1f} s"
    return f"{rate:.0f} commits/s, {lag}, {requests / pair.standby.members:.0f} requests per member"


def test_benchmark(pair: Pair, pytestconfig: pytest.Config) -> None:
    megabytes = pytestconfig.getoption("benchmark")
    with pair.writing(pair.source, pause=0.02, kilobytes=4):
        for minute in range(1, MINUTES + 1):
            print(f"{megabytes} MB, minute {minute}: {measure_minute(pair)}")
        print("the peak of a standby's pilot:", peak_memory(pair.standby.primary()["pid"]))
        pair.move()

    pair.standby.cut_power()
    pair.source.await_ready()
    pair.source.back_up()
    began = time.monotonic()
    pair.source.restore("latest")
    pair.await_write(pair.source)
    print(f"a restore of a new backup from the bucket, up to the first write: {time.monotonic() - began:.1f} s")
