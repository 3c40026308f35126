"""What sampling and statement statistics cost a busy and an idle PostgreSQL pod."""

import json
import math
import os
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from signal import SIGCONT, SIGSTOP

import pytest
from support.clients import SqlSession
from support.commands import eventually, installed_at, note, run

from top.cgroup import family, launcher_of
from top.cluster import Cluster
from top.test_sql import connect

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("benchmark")]

WITHOUT_STATISTICS = "-c pg_stat_statements.track=none -c compute_query_id=off"
SUPERVISOR = "pilotmesh_supervisor"
# The pilots' session that samples. It must be idle, or it might be stopped with a lock.
SAMPLER = (
    "SELECT pid FROM pg_stat_activity "
    f"WHERE query LIKE 'EXECUTE pilotmesh%' AND usename <> '{SUPERVISOR}' AND state = 'idle'"
)


def cpu_seconds(pid: int) -> float:
    """With that of its children that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def postmaster_of(session: SqlSession) -> int:
    [backend] = session.sql("SELECT pg_backend_pid()")
    return int(Path(f"/proc/{int(backend)}/status").read_text().split("PPid:")[1].split()[0])


def server_seconds(postmaster: int) -> float:
    """The CPU time of the whole server. The postmaster is read last, because it gets that of a backend that exits."""
    seconds = 0.0
    for pid in reversed(family(postmaster)):
        with suppress(FileNotFoundError, ProcessLookupError):
            seconds += cpu_seconds(pid)
    return seconds


def test_benchmark_of_sampling_under_pgbench(cluster: Cluster, stack: ExitStack, pytestconfig: pytest.Config) -> None:
    login = cluster.login("postgres")
    pgbench = [f"{installed_at('postgresql', '18')}/pgbench", f"-h{login.host}", "-Upostgres"]
    run(*pgbench, "-i", "-s5", "shop", PGPASSWORD=login.password)
    administrator = connect(cluster, stack, login)
    postmaster = postmaster_of(administrator)

    def rate(is_sampled: bool, script: str) -> tuple[float, float]:
        """The transactions in a second, and in a second of the server's CPU time."""
        before = server_seconds(postmaster)
        with ExitStack() as stopped:
            if not is_sampled:
                pid = int(eventually("the sampler", lambda: administrator.sql(SAMPLER), 30)[0])
                os.kill(pid, SIGSTOP)
                stopped.callback(os.kill, pid, SIGCONT)
            # The pilot gives up on a session that is silent for 5 seconds.
            arguments = ["-n", f"-b{script}", "-c8", "-j2", "-T3", "shop"]
            options = "" if is_sampled else WITHOUT_STATISTICS
            report = run(*pgbench, *arguments, PGPASSWORD=login.password, PGOPTIONS=options)
        # The backends of pgbench exit.
        time.sleep(0.2)
        transactions = int(report.split("actually processed: ")[1].split()[0])
        return float(report.split("tps = ")[1].split()[0]), transactions / (server_seconds(postmaster) - before)

    pairs = max(2, pytestconfig.getoption("benchmark") // 25)
    for script in ["tpcb-like", "select-only"]:
        ratios = []
        for pair in range(pairs):
            order = [True, False] if pair % 2 else [False, True]
            rates = {is_sampled: rate(is_sampled, script) for is_sampled in order}
            ratios.append([sampled / plain for sampled, plain in zip(rates[True], rates[False], strict=True)])
        for what, values in zip(["throughput", "transactions per CPU second"], zip(*ratios, strict=True), strict=True):
            margin = 2 * statistics.stdev(values) / math.sqrt(pairs)
            note(f"{script}: {statistics.geometric_mean(values):.3f} ± {margin:.3f} of the {what}, in {pairs} pairs")


def exact_cpu_seconds(pid: int) -> float:
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9


def test_benchmark_of_sampling_side_by_side(cluster: Cluster, stack: ExitStack, pytestconfig: pytest.Config) -> None:
    """Sessions with and without statistics run at the same time, so a machine whose speed varies slows both alike."""
    login = cluster.login("postgres")
    pgbench = [f"{installed_at('postgresql', '18')}/pgbench", f"-h{login.host}", "-Upostgres"]
    run(*pgbench, "-i", "-s5", "shop", PGPASSWORD=login.password)
    administrator = connect(cluster, stack, login)
    pilots = f"SELECT pid FROM pg_stat_activity WHERE application_name = 'pilotmesh' AND usename <> '{SUPERVISOR}'"

    def transactions(script: str, name: str, options: str) -> int:
        arguments = ["-n", f"-b{script}", "-c4", "-T10", "shop"]
        report = run(*pgbench, *arguments, PGPASSWORD=login.password, PGOPTIONS=options, PGAPPNAME=name)
        return int(report.split("actually processed: ")[1].split()[0])

    def backends(name: str) -> list[int]:
        query = f"SELECT pid FROM pg_stat_activity WHERE application_name = '{name}'"
        return [int(pid) for pid in administrator.sql(query)]

    def ratio(script: str, order: list[str]) -> float:
        """The transactions in a second of CPU time. The pilot's sessions count against the sampled ones."""
        options = {"sampled": "", "plain": WITHOUT_STATISTICS}
        before = {int(pid): exact_cpu_seconds(int(pid)) for pid in administrator.sql(pilots)}
        used = {}
        with ThreadPoolExecutor() as pool:
            runs = {name: pool.submit(transactions, script, name, options[name]) for name in order}
            pids = {name: [] for name in order}
            # A backend's time is gone once it has exited.
            while not all(each.done() for each in runs.values()):
                for name in order:
                    if len(pids[name]) < 4:
                        pids[name] = backends(name)
                for pid in [*before, *pids["sampled"], *pids["plain"]]:
                    with suppress(FileNotFoundError, ProcessLookupError):
                        used[pid] = exact_cpu_seconds(pid) - before.get(pid, 0)
                time.sleep(0.02)
        assert [len(each) for each in pids.values()] == [4, 4]
        pids["sampled"] += before
        rates = {name: runs[name].result() / sum(used.get(pid, 0) for pid in pids[name]) for name in order}
        return rates["sampled"] / rates["plain"]

    rounds = max(2, pytestconfig.getoption("benchmark") // 50)
    for script in ["tpcb-like", "select-only"]:
        orders = [["sampled", "plain"], ["plain", "sampled"]]
        ratios = [ratio(script, orders[each % 2]) for each in range(rounds)]
        margin = 2 * statistics.stdev(ratios) / math.sqrt(rounds)
        note(f"{script}: {statistics.geometric_mean(ratios):.3f} ± {margin:.3f} side by side, in {rounds} rounds")


def mebibytes(pid: int) -> float:
    """Its share of anonymous and shared memory."""
    lines = [line.split() for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()]
    return sum(int(line[1]) for line in lines if line[0] in ["Pss_Anon:", "Pss_Shmem:"]) / 1024


def test_benchmark_of_sampling_in_an_idle_pod(cluster: Cluster, pytestconfig: pytest.Config) -> None:
    """Run it with the programs of two builds, and compare."""
    patch = [{"op": "add", "path": "/spec/template/metadata/annotations", "value": {"benchmark": "idle"}}]
    run("kubectl", "patch", "statefulset", cluster.name, "--type=json", "-p", json.dumps(patch))
    run("pilot", "wait", "--timeout=5m")
    time.sleep(45)
    pilot = cluster.pilot()

    def total(measure: Callable[[int], float]) -> float:
        values = []
        for pid in {*family(pilot["pid"]), *family(launcher_of(pilot["databasePid"]))}:
            with suppress(FileNotFoundError, ProcessLookupError):
                values.append(measure(pid))
        return sum(values)

    seconds = max(10, pytestconfig.getoption("benchmark") * 3 // 10)
    before = total(cpu_seconds)
    time.sleep(seconds)
    percent = 100 * (total(cpu_seconds) - before) / seconds
    note(f"idle pod: {total(mebibytes):.1f} MiB, and {percent:.2f}% of a core over {seconds} s")
