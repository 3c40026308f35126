"""A successor that dies while MySQL's primary drains."""

import json
from urllib.request import urlopen

import pytest
from support.commands import refusal

from switchovers.cluster import Switchover, soon

pytestmark = pytest.mark.databases("mysql")


def test_dead_successor_loses_the_label_during_the_hold(switchover: Switchover) -> None:
    cluster, old, new = switchover.cluster, switchover.old, switchover.new

    def reports_hold() -> bool:
        with urlopen(f"http://{switchover.pilots[old]['address']}:7300/state", timeout=10) as state:
            return "nextPrimary" in json.load(state)["admin"][old]

    session = switchover.connect(old)
    session.prepare()
    command = switchover.begin()
    soon("the successor's label", lambda: new in cluster.labelled())
    # The drain waits for this transaction, so the primary does not notice the death yet.
    session.sql("BEGIN; INSERT INTO orders (label) VALUES (1)")
    cluster.sandbox("kill", "database", new)
    soon("the label's return", lambda: cluster.labelled() == [old])
    assert reports_hold(), "the dead successor kept the label until the primary gave up"

    assert refusal(command.result)
    cluster.await_healthy()
    [primary] = cluster.labelled()
    switchover.connect(primary).write(2)
