"""What PostgreSQL's clients see while the successor holds logins, and while the primary drains."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from support.commands import eventually, refusal

from switchovers.cluster import Switchover, soon

pytestmark = pytest.mark.databases("postgresql")

# The default of the policy's `restart.transactionTimeout`, in seconds.
TRANSACTION_TIMEOUT = 5
IN_RECOVERY = "SELECT pg_is_in_recovery()"


@contextmanager
def before_the_label_moves(switchover: Switchover) -> Iterator[None]:
    """Runs a switchover. During the body, the successor holds logins and the API is down. The primary allows 10 s."""
    primary = switchover.connect(switchover.old, "postgres")
    [pid] = map(int, primary.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    assert "checkpointer" in Path(f"/proc/{pid}/cmdline").read_text()
    # The primary announces its successor after a checkpoint, so the coordinator cannot be quicker than this test.
    os.kill(pid, signal.SIGSTOP)
    try:
        # The command exits without the API, but its request stays in effect.
        switchover.begin()
        soon("the checkpoint", lambda: primary.sql("SELECT 1 FROM pg_stat_activity WHERE query = 'CHECKPOINT'"))
        switchover.cluster.sandbox("api", "stop")
    finally:
        os.kill(pid, signal.SIGCONT)
    try:
        switchover.await_log("holding new logins")
        yield
    finally:
        switchover.cluster.sandbox("api", "start")
    soon("the successor's label", lambda: switchover.cluster.labelled() == [switchover.new])
    eventually("the promotion", lambda: switchover.connect(switchover.new).sql(IN_RECOVERY) == [b"f"], 60)


def test_primary_serves_until_the_label_has_moved(switchover: Switchover) -> None:
    session = switchover.connect(switchover.old)
    session.prepare()
    with before_the_label_moves(switchover):
        # If it did not wait for the label, the primary would go on after 1.5 s.
        time.sleep(4)
        session.write(1)
        switchover.connect(switchover.old).write(2)
    assert switchover.connect(switchover.new).keys() == {1, 2}


def test_dropped_database_does_not_open_the_successor(switchover: Switchover) -> None:
    primary = switchover.connect(switchover.old, "postgres")
    primary.sql("CREATE DATABASE scratch")
    created = primary.sql("SELECT pg_current_wal_lsn()")[0].decode()
    behind = f"SELECT 1 FROM pg_stat_replication WHERE replay_lsn < '{created}'"
    soon("the standbys' replay", lambda: not primary.sql(behind))

    def first_answer() -> list[bytes]:
        """Held logins block the replay of the drop, so the election fails them. The next ones must be held again."""
        return eventually("a login", lambda: switchover.connect(switchover.new).sql(IN_RECOVERY), 60, pause=0.05)

    with before_the_label_moves(switchover):
        logins = [switchover.background.submit(first_answer) for _ in range(3)]
        time.sleep(1)
        primary.sql("DROP DATABASE scratch")
    assert [login.result() for login in logins] == [[b"f"]] * 3, "a client has reached a read-only server"


def test_overdue_transaction_ends_without_its_waiters(switchover: Switchover) -> None:
    locker, *waiters = (switchover.connect(switchover.old) for _ in range(4))
    locker.sql("CREATE TABLE counter AS SELECT 0 AS value")
    locker.sql("BEGIN; UPDATE counter SET value = 100")
    time.sleep(TRANSACTION_TIMEOUT)
    command = switchover.begin()
    # The drain begins a second later, so these transactions are far from the limit.
    switchover.await_log("it is handing over: removing its pod's role label")
    for waiter in waiters:
        # The session may close right after the commit, so only the table shows the outcome.
        switchover.background.submit(refusal, waiter.sql, "UPDATE counter SET value = value + 1")
    command.result()
    assert switchover.connect(switchover.new).sql("SELECT value FROM counter") == [b"3"]
    assert switchover.logged().count("ending a transaction that has not finished") == 1
