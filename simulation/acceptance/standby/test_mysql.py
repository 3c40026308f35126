"""The scenarios that only MySQL has. Each starts with a standby that has caught up."""

import os
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.commands import eventually, refusal

from standby.mysql import await_variable, copy_servers, query
from standby.pair import Pair
from standby.sites import Site
from standby.steps import check_write_before_a_crash

pytestmark = pytest.mark.databases("mysql")


def configure(site: Site, setting: str, variable: str, value: bytes) -> None:
    site.set_settings(setting)
    await_variable(site, variable, value)


def stage_a_new_backup(pair: Pair) -> None:
    pair.source.back_up()
    pair.standby.pilot("follow", "cancel", "-y")
    eventually("the removal", lambda: not list(pair.standby.directory.glob("volumes/**/staged/standby/*")))
    pair.settle()


def test_prepared_ddl_is_a_breach(pair: Pair) -> None:
    source = pair.source
    source.pilot("demote", "-y")
    ddl = "PREPARE step FROM 'CREATE TABLE IF NOT EXISTS late (id int PRIMARY KEY)'; EXECUTE step"
    eventually("the DDL", lambda: query(source, ddl, "root") == [])
    source.await_problem("passed the fence")
    source.pilot("demote", "-y", "--undo")


def test_changed_password_stays_a_breach_after_a_failover(pair: Pair) -> None:
    source = pair.source
    query(source, "CREATE USER clerk IDENTIFIED BY 'first'", "root")
    source.pilot("demote", "-y")
    eventually("the change", lambda: query(source, "SET PASSWORD FOR clerk = 'second'", "root") == [])
    source.await_problem("passed the fence")
    if source.members > 1:
        source.pilot("switchover", "--timeout=5m")
        eventually("the next primary", lambda: "passed the fence" in str(source.reports()[source.primary()["name"]]))
    source.pilot("demote", "-y", "--undo")


def test_compressed_heartbeat_is_no_breach(pair: Pair) -> None:
    source = pair.source
    query(source, "SET GLOBAL binlog_transaction_compression = ON", "root")
    # Only a new session has the setting.
    source.kill_pilots()
    source.await_ready()
    source.pilot("demote", "-y")
    pair.await_copies(time.time())
    time.sleep(3)
    assert not source.status()["problem"]
    source.pilot("demote", "-y", "--undo")
    check_write_before_a_crash(pair)


def test_restart_runs_no_event_behind_the_fence(pair: Pair) -> None:
    source = pair.source

    def ticks() -> list[bytes]:
        return eventually("the count", lambda: query(source, "SELECT count(*) FROM ticks", "root"))

    configure(source, "disabled_storage_engines = MyISAM", "disabled_storage_engines", b"MyISAM")
    source.await_ready()
    query(source, "CREATE TABLE ticks (id serial PRIMARY KEY)")
    query(source, "CREATE TABLE cache (id int PRIMARY KEY) ENGINE = MEMORY")
    query(source, "CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ticks VALUES ()")
    source.pilot("demote", "-y")
    before = ticks()
    for pod in source.pods():
        source.sandbox("kill", "database", pod["name"])
    pair.await_copies(time.time())
    source.await_ready()
    assert ticks() == before
    eventually("the emptied table", lambda: query(source, "SELECT count(*) FROM cache", "root"))
    time.sleep(3)
    assert not source.status()["problem"]
    source.pilot("demote", "-y", "--undo")
    eventually("the event", lambda: ticks() != before)
    query(source, "DROP EVENT tick; DROP TABLE cache")


def test_administrators_read_is_no_breach(pair: Pair) -> None:
    source = pair.source
    source.pilot("demote", "-y")
    eventually("the read", lambda: query(source, "SELECT 1 INTO @one; SELECT @one", "root") == [b"1"])
    eventually("the statistics", lambda: query(source, "/* a client's name */ ANALYZE TABLE orders", "root"))
    time.sleep(5)
    assert not source.status()["problem"]
    source.pilot("demote", "-y", "--undo")


def test_copy_computes_indexes_in_the_servers_time_zone(pair: Pair) -> None:
    for site in (pair.source, pair.standby):
        configure(site, "default_time_zone = +09:00", "time_zone", b"+09:00")
    columns = "id int PRIMARY KEY, seen timestamp NOT NULL, day date AS (date(seen)) VIRTUAL, KEY (day)"
    query(pair.source, f"CREATE TABLE visits ({columns})")
    stage_a_new_backup(pair)
    # The log has the zone only if the transaction's first statement has used it.
    first = "INSERT INTO filler (body) VALUES ('first')"
    keys = range(60)
    # Some of them follow a heartbeat, whose zone the applier keeps.
    for key in keys:
        visit = f"INSERT INTO visits (id, seen) VALUES ({key}, '2030-01-02 03:00:00')"
        query(pair.source, f"BEGIN; {first}; {visit}; COMMIT")
        time.sleep(0.25)
    pair.move()
    found = query(pair.source, "SELECT id FROM visits FORCE INDEX (day) WHERE day = '2030-01-02'")
    assert sorted(map(int, found)) == list(keys)


def test_killed_replay_keeps_the_order_of_conflicting_writes(pair: Pair) -> None:
    source = pair.source
    query(source, "CREATE TABLE sums (id int PRIMARY KEY, total bigint)")
    query(source, "CREATE TABLE seats (id serial PRIMARY KEY, seat int UNIQUE)")
    query(source, "INSERT INTO sums VALUES " + ",".join(f"({key}, 1)" for key in range(50)))
    deadline = time.time() + 30

    def statements(writer: int) -> str:
        """The sum depends on the order of all writers. A seat is free only after its writer's update."""
        seat = writer * 3 + random.randrange(3)
        return (
            f"UPDATE sums SET total = (total * 31 + {writer}) % 1000003 WHERE id = {random.randrange(50)};"
            f"UPDATE seats SET seat = NULL WHERE seat = {seat}; INSERT INTO seats (seat) VALUES ({seat})"
        )

    def write(writer: int) -> None:
        while time.time() < deadline:
            error = refusal(query, source, ";".join(statements(writer) for _ in range(100)))
            assert not error or "Deadlock" in error, error

    with ThreadPoolExecutor(8) as pool:
        writers = [pool.submit(write, writer) for writer in range(8)]
        for second in range(1, 25):
            time.sleep(1)
            query(source, "FLUSH BINARY LOGS", "root")
            if second % 12 == 0:
                for pid in copy_servers(pair.standby):
                    os.kill(pid, signal.SIGKILL)
    for writer in writers:
        writer.result()
    checksums = query(source, "CHECKSUM TABLE sums, seats")
    pair.catch_up()
    pair.move()
    assert query(pair.source, "CHECKSUM TABLE sums, seats") == checksums


def test_replay_outlasts_deadlocks_on_a_unique_index(pair: Pair) -> None:
    """Several workers would apply about one of these transactions a second, which no wait here allows for."""
    users = range(5000)
    query(pair.source, "CREATE TABLE sessions (id serial PRIMARY KEY, user int NOT NULL UNIQUE, visits int)")
    query(pair.source, "INSERT INTO sessions (user, visits) VALUES " + ",".join(f"({user}, 0)" for user in users))
    query(pair.source, ";".join(f"REPLACE INTO sessions (user, visits) VALUES ({user}, 1)" for user in users))
    checksum = query(pair.source, "CHECKSUM TABLE sessions")
    pair.catch_up()
    pair.move()
    assert query(pair.source, "CHECKSUM TABLE sessions") == checksum
    assert query(pair.source, "SELECT sum(visits) FROM sessions") == [b"5000"]


def test_one_time_event_runs_once(pair: Pair) -> None:
    source = pair.source
    query(source, "CREATE TABLE bonuses (id serial PRIMARY KEY)")
    for name, delay in (("past", "60 SECOND"), ("future", "1 DAY")):
        schedule = f"ON SCHEDULE AT now() + INTERVAL {delay} ON COMPLETION PRESERVE"
        query(source, f"CREATE EVENT {name} {schedule} DO INSERT INTO bonuses VALUES ()")
    stage_a_new_backup(pair)
    eventually("the event", lambda: query(source, "SELECT count(*) FROM bonuses") == [b"1"])
    with pair.moving():
        notes = pair.standby.pilot(*pair.move_command())
    # A second run can also fail, while the new server is still read-only.
    assert "note: these events run as soon as they are restored: shop.future" in notes.splitlines(), notes
    eventually("the scheduler", lambda: query(pair.source, "SELECT @@event_scheduler") == [b"ON"])
    time.sleep(3)
    assert query(pair.source, "SELECT count(*) FROM bonuses") == [b"1"]
    enabled = "SELECT EVENT_NAME FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'"
    assert query(pair.source, enabled) == [b"future"]


def test_promotion_leaves_the_scheduler_off(pair: Pair) -> None:
    configure(pair.standby, "event_scheduler = OFF\nmax_connections = 77", "max_connections", b"77")
    pair.settle()
    pair.move()
    eventually("the lifted fence", lambda: not list(pair.source.directory.glob("volumes/**/staged/fence/events")))
    assert query(pair.source, "SELECT @@event_scheduler") == [b"OFF"]
