"""Locks and full servers in PostgreSQL and MySQL."""

import os
import pty
import subprocess
import time
from contextlib import ExitStack, closing
from signal import SIGCONT, SIGSTOP

import pytest
from support.clients import Mysql, Postgresql, SqlSession
from support.commands import eventually, installed_at, note, refusal, run
from support.servers import Login

from top.cluster import PRIVATE, Cluster

pytestmark = pytest.mark.databases("postgresql", "mysql")

MYSQL_CROWD = """
import os, sys, threading, pymysql
host, count, statement = sys.argv[1:]
for _ in range(int(count)):
    session = pymysql.connect(host=host, user="app", password=os.environ["PASSWORD"], database="shop")
    threading.Thread(target=session.query, args=[statement]).start()
"""


def connect(cluster: Cluster, stack: ExitStack, login: Login | None = None) -> SqlSession:
    client = Postgresql if cluster.name == "postgresql" else Mysql
    session = stack.enter_context(closing(client(login or cluster.login("app"))))
    session.ping()
    return session


def send(session: SqlSession, statement: str) -> None:
    assert session.process.stdin
    os.write(session.process.stdin.fileno(), f"{statement};\n".encode())


def fill(cluster: Cluster, stack: ExitStack, user: str) -> None:
    login = cluster.login(user)
    error = eventually("a full server", lambda: refusal(connect, cluster, stack, login), pause=0)
    assert "too many" in error.lower() or "reserved" in error


def hold_row(cluster: Cluster, stack: ExitStack, table: str) -> None:
    holder = connect(cluster, stack)
    holder.sql(f"CREATE TABLE {table} (id int PRIMARY KEY)")
    holder.sql(f"BEGIN; INSERT INTO {table} VALUES (1)")


def test_idle_transaction_is_found_and_ended_on_a_full_server(cluster: Cluster, stack: ExitStack) -> None:
    hold_row(cluster, stack, "items")
    migration = connect(cluster, stack)
    send(migration, "ALTER TABLE items ADD note text")
    cluster.await_root(1)
    for _ in range(3):
        send(connect(cluster, stack), f"SELECT '{PRIVATE}\x1b[2J' FROM items")
    fill(cluster, stack, "app")
    root, alter, reader, *_ = cluster.await_root(4)
    assert root["state"] == "idle in transaction"
    assert alter["statement"].startswith("ALTER") and alter["blockedBy"] == [root["id"]]
    assert reader["blockedBy"] == [alter["id"]]
    assert PRIVATE + r"\u{1b}[2J" in run("pilot", "top", "-owide")
    cluster.assert_private()

    assert "not confirmed" in refusal(run, "pilot", "top", "--kill", root["session"])
    assert "whole name" in refusal(cluster.kill, root["id"])
    assert "has ended" in refusal(cluster.kill, root["id"] + "@00000000")
    assert cluster.top()["sessions"][0]["blocks"] == 4
    run("pilot", "top", "--kill", root["session"], stdin="y\n")
    assert migration.sql("SELECT count(note) FROM items") == [b"0"]


def test_holder_of_an_inserted_row_is_the_root(cluster: Cluster, stack: ExitStack) -> None:
    hold_row(cluster, stack, "stock")
    for _ in range(3):
        send(connect(cluster, stack), "INSERT INTO stock VALUES (1)")
    assert cluster.await_root(3)[0]["state"] == "idle in transaction"


def test_wait_names_its_table_or_row(cluster: Cluster, stack: ExitStack) -> None:
    table = "table public.named in shop" if cluster.name == "postgresql" else "table shop.named"
    holder = connect(cluster, stack)
    holder.sql("CREATE TABLE named (id int PRIMARY KEY); INSERT INTO named VALUES (1)")
    holder.sql("BEGIN; SELECT * FROM named FOR UPDATE")
    send(connect(cluster, stack), "DELETE FROM named")
    assert cluster.await_root(1)[1]["waitObject"] == f"a row of {table}"
    send(connect(cluster, stack), "ALTER TABLE named ADD note text")
    assert table in [session["waitObject"] for session in cluster.await_root(2)]

    def why() -> str:
        command = ["pilot", "why", "-n", "default", cluster.name]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    eventually("the table in `pilot why`", lambda: table in why(), 90)
    assert "To end it" in run("pilot", "top", "--once")


@pytest.mark.databases("postgresql")
def test_long_pending_list_is_listed(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack)
    session.sql("CREATE TABLE loaded (tags int[]) WITH (autovacuum_enabled = off)")
    session.sql("CREATE INDEX pending ON loaded USING gin (tags) WITH (gin_pending_list_limit = 100000)")
    session.sql("INSERT INTO loaded SELECT array(SELECT generate_series(n, n + 49)) FROM generate_series(1, 4000) n")
    [row] = [row for row in cluster.table("pendingLists") if row["index"] == "public.pending"]
    assert 3 < row["estimatedMib"] < 5


@pytest.mark.databases("mysql")
def test_connection_is_idle_after_xa_commit(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack)
    session.sql("CREATE TABLE paid (id int PRIMARY KEY)")
    [connection] = session.sql("SELECT CONNECTION_ID()")
    session.sql("XA START 'pay'; INSERT INTO paid VALUES (1); XA END 'pay'; XA PREPARE 'pay'")
    assert any(found["id"].startswith("trx-") for found in cluster.top()["sessions"])
    session.sql("XA COMMIT 'pay'")
    [own] = [found for found in cluster.top()["sessions"] if found["id"] == connection.decode()]
    assert own["idle"] and own["transactionSeconds"] is None


@pytest.mark.databases("mysql")
def test_statement_that_holds_up_a_flush_is_the_root(cluster: Cluster, stack: ExitStack) -> None:
    administrator = connect(cluster, stack, cluster.login("root"))
    for table in ["flushed", "unrelated"]:
        connect(cluster, stack).sql(f"CREATE TABLE {table} (id int PRIMARY KEY); INSERT INTO {table} VALUES (1)")
    send(connect(cluster, stack), "SELECT sleep(20) FROM flushed")
    eventually("the report", lambda: any("sleep" in session["statement"] for session in cluster.top()["sessions"]))
    time.sleep(1)
    send(administrator, "FLUSH LOCAL TABLES")
    cluster.await_root(1)
    send(connect(cluster, stack), "SELECT sleep(20) FROM unrelated")
    send(connect(cluster, stack), "SELECT * FROM flushed")
    root, *others = cluster.await_root(2)
    assert root["statement"].endswith("FROM flushed") and "sleep" in root["statement"]
    assert not any(session["blocks"] for session in others if "unrelated" in session["statement"])
    cluster.kill(root["session"])


@pytest.mark.databases("postgresql")
def test_time_in_a_commit_is_ranked(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack)
    session.sql(
        "CREATE TABLE audited (); "
        "CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(10); RETURN NULL; END'; "
        "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON audited INITIALLY DEFERRED "
        "FOR EACH ROW EXECUTE FUNCTION audit()"
    )
    session.sql("BEGIN; INSERT INTO audited DEFAULT VALUES")
    send(session, "COMMIT")
    [row] = cluster.table("sampledStatements")
    assert row["statement"].startswith("COMMIT") and row["sessions"] == 1


@pytest.mark.databases("postgresql")
def test_index_that_slows_writes_is_ranked(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack)
    session.sql("CREATE TABLE tagged (id int PRIMARY KEY, tags int[])")
    session.sql("CREATE INDEX by_tag ON tagged USING gin (tags) WITH (fastupdate = off)")
    tags = "array(SELECT generate_series(id, id + 99))"
    session.sql(f"INSERT INTO tagged SELECT id, {tags} FROM generate_series(1, 999) id")
    session.sql("SELECT pg_stat_force_next_flush()")
    index = eventually("the index", lambda: cluster.table("recentIndexes"))[0]
    assert (index["index"], index["method"], index["scans"]) == ("public.by_tag", "gin", 0)


@pytest.mark.databases("mysql")
def test_prepared_statement_is_ranked(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack)
    session.sql("PREPARE report FROM 'SELECT sleep(?) AS waited'; SET @seconds = 10")
    send(session, "EXECUTE report USING @seconds")
    row = eventually("the sample", lambda: cluster.table("sampledStatements"))[0]
    assert "AS waited" in row["statement"] and row["wait"] == "User sleep"


def test_only_clients_can_be_ended(cluster: Cluster) -> None:
    own = [session for session in cluster.top()["sessions"] if session["user"] != "app"]
    assert own and all(session["protected"] for session in own)
    assert any("cannot be ended" in refusal(cluster.kill, session["id"]) for session in own)


def test_expensive_statement_is_listed(cluster: Cluster, stack: ExitStack) -> None:
    if cluster.name == "postgresql":
        assert not cluster.top()["notes"]
        administrator = connect(cluster, stack, cluster.login("postgres"))
        assert administrator.sql("SHOW log_lock_waits") == [b"on"]
        administrator.sql("\\c postgres\nCREATE EXTENSION pg_stat_statements")
    connect(cluster, stack).sql("SELECT pg_sleep(1)" if cluster.name == "postgresql" else "SELECT sleep(1)")
    cluster.show()
    assert any("sleep" in row["statement"].lower() and row["calls"] == 1 for row in cluster.table("recentStatements"))
    assert cluster.table("statements")[0]["totalSeconds"] >= 1


@pytest.mark.databases("postgresql")
def test_prepared_transaction_and_unused_slot_are_listed(cluster: Cluster, stack: ExitStack) -> None:
    session = connect(cluster, stack, cluster.login("postgres"))
    session.sql("SELECT pg_create_physical_replication_slot('unused', true); CREATE TABLE held ()")
    session.sql("BEGIN; LOCK held; PREPARE TRANSACTION 'forgotten'")
    send(connect(cluster, stack), "SELECT FROM held")
    assert "forgotten" in cluster.await_root(1)[0]["statement"]
    assert [(row["slot"], row["active"]) for row in cluster.table("slots")] == [("unused", False)]
    session.sql("ROLLBACK PREPARED 'forgotten'; SELECT pg_drop_replication_slot('unused')")


def test_superusers_hold_the_reserved_connections_too(cluster: Cluster, stack: ExitStack) -> None:
    user = "postgres" if cluster.name == "postgresql" else "root"
    fill(cluster, stack, user)
    assert sum(session["user"] == user for session in cluster.top()["sessions"]) > 30


@pytest.mark.databases("postgresql")
@pytest.mark.mode("benchmark")
def test_benchmark_of_pgbench_beside_the_live_view(cluster: Cluster) -> None:
    login = cluster.login("app")
    pgbench = [f"{installed_at('postgresql', '18')}/pgbench", f"-h{login.host}", "-Uapp"]
    run(*pgbench, "-i", "-s5", "shop", PGPASSWORD=login.password)
    ours, theirs = pty.openpty()
    view = subprocess.Popen(["pilot", "top"], stdin=theirs, stdout=theirs)
    reader = subprocess.Popen(["cat"], stdin=ours, stdout=subprocess.DEVNULL)
    rates: dict[int, list[float]] = {SIGSTOP: [], SIGCONT: []}
    try:
        for state in [SIGCONT, SIGSTOP, SIGSTOP, SIGCONT] * 5:
            view.send_signal(state)
            report = run(*pgbench, "-n", "-S", "-c8", "-j2", "-T4", "shop", PGPASSWORD=login.password)
            rates[state].append(float(report.split("tps = ")[1].split()[0]))
        assert view.poll() is None
    finally:
        view.kill()
        reader.kill()
    note(f"with top: {sum(rates[SIGCONT]) / sum(rates[SIGSTOP]):.3f} of the throughput. {rates}")


@pytest.mark.mode("benchmark")
def test_benchmark_of_one_refresh(cluster: Cluster, stack: ExitStack) -> None:
    for _ in range(16):
        connect(cluster, stack).sql("SELECT 1 + 1")
    assert cluster.table("statements")
    socket = max(cluster.directory.glob("pods/*/shared/launcher.top"), key=os.path.getmtime)
    began = time.monotonic()
    assert run("pilot", "top-relay", socket, stdin='"snapshot"\n' * 100).count('{"Ok"') == 100
    note(f"one refresh with 16 sessions: {(time.monotonic() - began) * 10:.0f} ms")


@pytest.mark.mode("benchmark")
def test_benchmark_of_one_long_queue(cluster: Cluster, stack: ExitStack, pytestconfig: pytest.Config) -> None:
    count = pytestconfig.getoption("benchmark")
    holder = connect(cluster, stack)
    holder.sql("CREATE TABLE hot (id int PRIMARY KEY, n int); INSERT INTO hot VALUES (1, 0)")
    update = "UPDATE hot SET n = n + 1 WHERE id = 1"
    holder.sql(f"BEGIN; {update}")
    login = cluster.login("app")
    if cluster.name == "postgresql":
        script = cluster.directory.with_suffix(".sql")
        script.write_text(update)
        pgbench = f"{installed_at('postgresql', '18')}/pgbench"
        command = [pgbench, "-n", f"-h{login.host}", "-Uapp", f"-c{count}", f"-f{script}", "shop"]
    else:
        command = [f"{installed_at('pymysql')}/python3", "-c", MYSQL_CROWD, login.host, str(count), update]
    stack.callback(subprocess.Popen(command, env={"PGPASSWORD": login.password, "PASSWORD": login.password}).kill)
    cluster.await_root(count)
    for _ in range(6):
        # The readings must span `deadlock_timeout`, at which each of PostgreSQL's waiters locks all lock tables.
        time.sleep(1)
        began = time.monotonic()
        error = refusal(run, "pilot", "top", "--once")
        note(f"top --once with {count} waiters: {time.monotonic() - began:.2f} s {error}")
    assert not error
