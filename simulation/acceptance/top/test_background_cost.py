"""What the background readings cost a PostgreSQL server with many tables and long statements.

It counts the server's CPU time, which other work on the machine changes little.
"""

import json
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from support.clients import SqlSession
from support.commands import note, run

from top.cgroup import family
from top.cluster import Cluster
from top.test_sampling_cost import SUPERVISOR, cpu_seconds, postmaster_of
from top.test_sql import connect

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("benchmark")]

TABLES = 30_000
BATCH = 250
TEXT_MIB = 100
MOST_PERCENT = 1.0
MOST_MEGABYTES = 16
# A scan becomes rare once three in a row were slow.
SETTLING_SECONDS = 150
SESSIONS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'pilotmesh' AND usename "


def stop_autovacuum(cluster: Cluster, stack: ExitStack) -> None:
    """The time of its workers could not be told from that of the pilot's short sessions."""

    def apply(settings: str) -> None:
        patch = [{"op": "replace", "path": f"/spec/template/spec/containers/0/env/{index}/value", "value": settings}]
        run("kubectl", "patch", "statefulset", cluster.name, "--type=json", "-p", json.dumps(patch))
        run("pilot", "wait", "--timeout=5m")

    pod = json.loads(run("kubectl", "get", "statefulset", cluster.name, "-ojson"))["spec"]["template"]["spec"]
    variables = pod["containers"][0]["env"]
    index = max(index for index, variable in enumerate(variables) if variable["name"] == "DATABASE_SETTINGS")
    apply(variables[index]["value"] + "\nautovacuum=off")
    stack.callback(apply, variables[index]["value"])


def fill(session: SqlSession) -> None:
    for first in range(0, TABLES, BATCH):
        create = "EXECUTE format('CREATE TABLE t%s (id int PRIMARY KEY, n int)', n)"
        session.sql(f"DO $$ BEGIN FOR n IN {first}..{first + BATCH - 1} LOOP {create}; END LOOP; END $$")
    select = "EXECUTE format('SELECT /* %s */ %s FROM t0', repeat('x', 1 << 20), repeat('id, ', n) || 'id')"
    session.sql("SET pg_stat_statements.track = 'all'")
    session.sql(f"DO $$ BEGIN FOR n IN 1..{TEXT_MIB} LOOP {select}; END LOOP; END $$")
    [texts] = session.sql("SELECT size >> 20 FROM pg_stat_file('pg_stat_tmp/pgss_query_texts.stat')")
    assert int(texts) >= TEXT_MIB


def private_megabytes(pid: int) -> float:
    with suppress(FileNotFoundError, ProcessLookupError):
        for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines():
            if line.startswith("Pss_Anon:"):
                return int(line.split()[1]) * 1024 / 1e6
    return 0


def test_benchmark_of_background_readings(cluster: Cluster, stack: ExitStack, pytestconfig: pytest.Config) -> None:
    stop_autovacuum(cluster, stack)
    session = connect(cluster, stack, cluster.login("postgres"))
    session.sql("CREATE DATABASE crowded")
    # Deleting 90,000 files takes minutes on a slow disk.
    stack.callback(session.sql, "\\c shop\nDROP DATABASE crowded WITH (FORCE)", within=600)
    session.sql("\\c crowded\nSELECT 1")
    fill(session)
    postmaster = postmaster_of(session)

    def work(seconds: float, others: set[int]) -> float:
        """Keeps the pilot reading at its highest rate. Returns the peak memory of all processes but `others`."""
        peak = 0.0
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            session.sql("SELECT count(*) FROM t0")
            for _ in range(10):
                peak = max(peak, sum(private_megabytes(pid) for pid in set(family(postmaster)) - others))
                time.sleep(0.02)
        return peak

    def lasting(condition: str) -> set[int]:
        return {int(pid) for pid in session.sql(f"{SESSIONS} {condition} AND backend_start < now() - interval '30 s'")}

    work(SETTLING_SECONDS, set(family(postmaster)))
    of_pilot = lasting(f"<> '{SUPERVISOR}'")
    of_supervisor = lasting(f"= '{SUPERVISOR}'")
    assert of_pilot and of_supervisor
    # The postmaster has the time of every session that has ended.
    groups = [{postmaster, *of_pilot}, of_supervisor]
    seconds = max(60, pytestconfig.getoption("benchmark") * 3 // 10)
    before = [sum(map(cpu_seconds, group)) for group in groups]
    peak = work(seconds, set(family(postmaster)) - of_pilot)
    after = [sum(map(cpu_seconds, group)) for group in groups]
    readings, polls = (100 * (end - start) / seconds for start, end in zip(before, after, strict=True))
    note(f"readings and trial logins: {readings:.2f}% of a core over {seconds} s, and at most {peak:.1f} MB")
    note(f"the supervisor's polls and heartbeat: {polls:.2f}% of a core")
    assert readings <= MOST_PERCENT
    assert peak <= MOST_MEGABYTES
