"""The rules can read every fact that the manual claims for a database, and the facts follow a known load."""

import json
import re
import socket
import statistics
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import datetime
from itertools import batched
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from support.commands import Failed, eventually, note, repeating, run

from top.cgroup import BALLAST_GIB, contained
from top.cluster import Cluster
from top.loads import REQUESTS, Requests, steady
from top.test_others import CQL_STARTUP, cql, post
from top.test_sql import connect

pytestmark = pytest.mark.databases(*REQUESTS)

type Facts = dict[str, float]

ZONE = "Asia/Kathmandu"
OF_CONTAINER = ("cpu.", "memory.")
WITH_PRIMARY = ["postgresql", "mysql", "mongodb"]
# The requests a second that a member without clients stays below.
PROBES = 3


def table(page: str, heading: str) -> list[list[str]]:
    """The first table under a heading of the reference, with its header."""
    section = Path("docs/reference", page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    rows = [line for line in section.splitlines() if line.startswith("|") and "---" not in line]
    return [[cell.strip(" `") for cell in row.split("|")[1:-1]] for row in rows]


def claimed(database: str) -> list[str]:
    """The database's facts, each measure as its sum over the members."""
    header, *exceptions = table("autoscaling.md", "Facts by database")
    column = [name.lower() for name in header].index("search" if database.endswith("search") else database)
    lacking = {f"{row[0]}.*" for row in exceptions if row[column] != "Yes"}
    _, *rows = table("policy.md", "Facts")
    names = [name for name, _meaning in rows]
    assert lacking and lacking < set(names)
    return [re.sub(r"\*$", "sum", name) for name in names if name not in lacking]


def values(rules: Any) -> Facts:
    return {name: value for rule in rules for name, value in rule["facts"].items() if value is not None}


def are_known(names: list[str], facts: Facts) -> bool:
    return all(facts[name] >= 0 for name in names)


class Rules:
    """A policy whose rules read all of those facts, and are never true."""

    def __init__(self, cluster: Cluster) -> None:
        self.names = claimed(cluster.name)
        self.file = cluster.directory / "policy.yaml"
        self.state_url = cluster.pilot()["stateUrl"]

    def deploy(self) -> None:
        rules = [
            {"name": f"facts-{number}", "when": " + ".join(names) + " < 0", "condition": "A fact is negative"}
            for number, names in enumerate(batched(self.names, 4, strict=False))
        ]
        head = {"apiVersion": "pilotmesh.io/v1alpha1", "kind": "ClusterPolicy", "metadata": {"name": "facts"}}
        self.file.write_text(json.dumps({**head, "spec": {"scale": {"timeZone": ZONE, "rules": rules}}}))

    def of_coordinator(self) -> Facts:
        return values(json.load(urllib.request.urlopen(self.state_url, timeout=30)).get("rules", []))

    def of_last_hour(self) -> Facts:
        return values(json.loads(run("pilot", "policy", "test", self.file, "-o", "json"))["rules"])

    def until(self, what: str, holds: Callable[[Facts], bool]) -> Facts:
        """Waits until it holds both for the coordinator and in `pilot policy test`."""

        def check() -> Facts:
            for source in [self.of_coordinator, self.of_last_hour]:
                facts = source()
                try:
                    if not holds(facts):
                        raise Failed(f"{source.__name__}: {facts}")
                except KeyError as error:
                    raise Failed(f"{source.__name__}: {error} is unknown") from error
            return facts

        facts = eventually(what, check, 60, 3)
        note(f"{what}: { ({name: round(value, 3) for name, value in facts.items() if value}) }")
        return facts


@pytest.fixture(scope="module")
def rules(cluster: Cluster) -> Iterator[Rules]:
    rules = Rules(cluster)
    before = rules.file.read_text()
    rules.deploy()
    yield rules
    rules.file.write_text(before)


@pytest.fixture(scope="module")
def requests(cluster: Cluster) -> Iterator[Requests]:
    with ExitStack() as stack:
        yield REQUESTS[cluster.name](cluster, stack)


@pytest.fixture(scope="module")
def idle(rules: Rules, requests: Requests) -> Facts:
    """The facts without clients. The pilots' probes count as next to no requests."""
    names = [name for name in rules.names if not name.startswith(OF_CONTAINER)]
    return rules.until(
        "the idle facts",
        lambda facts: are_known(names, facts) and facts["requests.perSecond.sum"] < PROBES * facts["cluster.members"],
    )


def test_facts_describe_the_cluster(idle: Facts, members: int) -> None:
    assert idle["cluster.members"] == idle["cluster.serving"] == members
    assert members - 1 <= idle["replicas.count"] <= members
    now = datetime.now(ZoneInfo(ZONE))
    hours_ago = (now.isoweekday() - idle["time.weekday"]) * 24 + now.hour + now.minute / 60 - idle["time.hour"]
    assert (hours_ago + 0.1) % (7 * 24) < 0.3
    assert 0 < idle["disk.usedPercent.sum"] < 100 * members
    assert idle["disk.freeGiB.sum"] > 0
    assert 0 < idle.get("heap.usedPercent.sum", 1) < 100 * members


@pytest.mark.parametrize(("kind", "other"), [("read", "write"), ("write", "read")])
def test_facts_follow_the_load(rules: Rules, requests: Requests, idle: Facts, kind: str, other: str) -> None:
    def follows(facts: Facts) -> bool:
        def added(name: str) -> float:
            return (facts[f"{name}.perSecond.sum"] - idle[f"{name}.perSecond.sum"]) / rate()

        # Each member may count a write as a request.
        copies = facts["cluster.members"] if kind == "write" else 1
        is_counted = 0.7 < added(f"{kind}s") < 1.3 and 0.7 < added("requests") < 1.3 * copies
        latencies = [name for name in [f"{kind}s.latencyMillis.sum", "requests.latencyMillis.sum"] if name in idle]
        # One client sends one request at a time, but a percentile may be far above the mean.
        is_timed = all(0 < facts[name] < 10 * 1000 / rate() for name in latencies)
        return is_counted and is_timed and added(f"{other}s") < 0.2

    with steady(getattr(requests, kind)) as rate:
        note(f"{rate()} {kind}s a second")
        rules.until(f"the {kind}s", follows)


@pytest.mark.databases(*(name for name in REQUESTS if name != "etcd"))
def test_facts_count_connections(cluster: Cluster, rules: Rules, idle: Facts, stack: ExitStack) -> None:
    added = 20
    for _ in range(added):
        open_connection(cluster, stack)

    def follows(facts: Facts) -> bool:
        if "connections.usedPercent.sum" in idle:
            # Each server allows 50 connections, and may reserve some of them.
            if not 35 < 100 * facts["connections.open.sum"] / facts["connections.usedPercent.sum"] < 55:
                return False
        # The drivers of these two connect to every member.
        shared = 0 if cluster.name in ["mongodb", "cassandra"] else added
        return (
            abs(facts["connections.open.sum"] - idle["connections.open.sum"] - added) <= 5
            and abs(facts["connections.shared.sum"] - shared) <= 5 * facts["cluster.members"]
        )

    rules.until("the connections", follows)


def open_connection(cluster: Cluster, stack: ExitStack) -> None:
    if cluster.name in ["postgresql", "mysql"]:
        connect(cluster, stack)
        return
    login = cluster.login("admin")
    connection = stack.enter_context(socket.create_connection((login.host, login.port)))
    if cluster.name == "cassandra":
        cql(connection, CQL_STARTUP, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0")


def test_facts_measure_the_container(cluster: Cluster, rules: Rules, requests: Requests, stack: ExitStack) -> None:
    cores, memory_gib = 0.5, 2
    pilots = json.loads(run("sandbox", "--dir", cluster.directory, "status", "--json"))["pilots"]
    for pilot in pilots:
        stack.enter_context(contained(pilot["databasePid"], cores, memory_gib << 30))

    def follows(facts: Facts) -> bool:
        used_cores, used_gib = facts["cpu.cores.sum"], facts["memory.usedGiB.sum"]
        # Without a request, the limit counts as one. Each member rounds its percentages.
        return (
            0 < used_cores < 1.1 * cores * len(pilots)
            and abs(facts["cpu.usedPercent.sum"] - 100 * used_cores / cores) <= len(pilots)
            and facts["cpu.throttledPercent.sum"] <= 100 * len(pilots)
            and BALLAST_GIB * len(pilots) < used_gib < memory_gib * len(pilots)
            and abs(facts["memory.usedPercent.sum"] - 100 * used_gib / memory_gib) <= len(pilots)
        )

    with repeating(requests.write, 0.01):
        rules.until("the CPU and the memory", follows)
        rules.until("all facts", lambda facts: are_known(rules.names, facts))


def recent_facts(pilot: Any) -> Facts:
    """The means of a member's last three samples."""
    url = pilot["stateUrl"].removesuffix("state") + "facts"
    history = json.load(urllib.request.urlopen(url, timeout=30))["facts"]
    return {name: statistics.mean(series[-3:]) for name, series in history.items() if None not in series[-3:]}


def await_facts(what: str, pilot: Any, holds: Callable[[Facts], bool]) -> Facts:
    def check() -> Facts:
        facts = recent_facts(pilot)
        if "cpu.sharedPercent" not in facts or "requests.perSecond" not in facts or not holds(facts):
            raise Failed(f"{pilot['name']}: {facts}")
        return facts

    facts = eventually(what, check, 120, 3)
    shown = ["cpu.usedPercent", "cpu.sharedPercent", "requests.perSecond", "reads.perSecond", "writes.perSecond"]
    note(f"{what}, {pilot['name']}: { ({name: round(facts[name], 1) for name in shown}) }")
    return facts


@pytest.mark.databases(*(name for name in REQUESTS if name != "etcd"))
def test_shared_load_is_that_of_the_clients(cluster: Cluster, requests: Requests, stack: ExitStack) -> None:
    """With `--members 3`, it also checks the replicas under the primary's writes."""
    for pilot in cluster.pilots():
        stack.enter_context(contained(pilot["databasePid"], 0.5, 2 << 30))

    def is_about_none(facts: Facts) -> bool:
        return (
            facts["cpu.sharedPercent"] <= max(1, facts["cpu.usedPercent"] / 4) and facts["requests.perSecond"] < PROBES
        )

    for pilot in cluster.pilots():
        await_facts("no clients", pilot, is_about_none)
    own = recent_facts(cluster.pilot())["cpu.usedPercent"]

    if cluster.name in WITH_PRIMARY:
        with steady(requests.write):
            # Only then do three samples cover nothing but writes.
            time.sleep(10)
            await_facts("only writes", cluster.pilot(), lambda facts: facts["reads.perSecond"] < PROBES)
            for replica in cluster.replicas():
                await_facts("only writes", replica, is_about_none)

    def counts_reads(facts: Facts) -> bool:
        added = facts["cpu.usedPercent"] - own
        return (
            facts["reads.perSecond"] > 50
            and facts["cpu.sharedPercent"] > 0.7 * added > 2
            and facts["writes.perSecond"] < PROBES
        )

    with repeating(requests.read, 0.001):
        await_facts("only reads", cluster.pilot(), counts_reads)


@pytest.mark.databases("opensearch", "elasticsearch")
def test_gets_count_and_show_a_hot_shard(cluster: Cluster, rules: Rules, stack: ExitStack) -> None:
    post(cluster, "/hot.shard", {"settings": {"number_of_shards": 1, "number_of_replicas": 0}}, "PUT")
    stack.callback(post, cluster, "/hot.shard", None, "DELETE")
    post(cluster, "/hot.shard/_doc/1", {"note": "x"}, "PUT")

    def are_counted(facts: Facts) -> bool:
        return all(0.7 < facts[f"{name}.perSecond.sum"] / rate() < 1.3 for name in ["requests", "reads"])

    with steady(lambda: post(cluster, "/hot.shard/_doc/1", None, "GET")) as rate:
        rules.until("one shard", lambda facts: are_counted(facts) and facts["requests.hotspotPercent.sum"] >= 90)
        post(cluster, "/hot.shard/_settings", {"auto_expand_replicas": "0-all"}, "PUT")
        rules.until(
            "a copy for each member", lambda facts: are_counted(facts) and not facts["requests.hotspotPercent.sum"]
        )
