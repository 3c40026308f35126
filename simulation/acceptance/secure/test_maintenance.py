"""The maintenance benchmark: the errors that applications see during planned work, if they never retry."""

import dataclasses
import itertools
import os
import re
from collections import Counter

import pytest
from support.commands import note, refusal, run_line
from support.kubernetes import eventually

from secure.applications import command
from secure.client_errors import Report
from secure.cluster import Cluster
from secure.databases import DATABASES
from secure.installation import install
from secure.maintenance import GROUPS, Benchmark, with_role
from secure.patroni import patroni

pytestmark = [pytest.mark.databases(*GROUPS), pytest.mark.mode("maintenance")]

# Its value is the namespace, so that a drain evicts no pods of other tests or of Kubernetes itself.
LABEL = "maintenance-of"
HAVE_PRIMARY = ["postgresql", "mysql", "mongodb"]
# Data that stays available while a member is down, and statements that return every key.
SEARCH = {
    "create": """-c 'PUT /t {"settings": {"number_of_shards": 3, "max_result_window": 1000000}}' -- --fail""",
    "read": "-c 'GET /t/_search?size=1000000&filter_path=hits.hits._id' -- --fail",
}
STATEMENTS = {
    "etcd": {"read": "-- get --prefix go --keys-only"},
    "cassandra": {
        "create": DATABASES["cassandra"].create.replace("'replication_factor': 1", "'replication_factor': 3"),
        "read": "-c 'CONSISTENCY ALL; SELECT k FROM s.t' -- --connect-timeout=60 --request-timeout=60",
    },
    "opensearch": SEARCH,
    "elasticsearch": SEARCH,
}


@pytest.fixture(scope="module")
def benchmark(uninstalled: Cluster, pytestconfig: pytest.Config) -> Benchmark:
    cluster = uninstalled
    assert cluster.members == 3, "the maintenance benchmark needs three members: remove --members"
    groups = GROUPS[cluster.name]
    if only := pytestconfig.getoption("application"):
        known = list(itertools.chain(*groups))
        assert only in known, f"{cluster.name} has no application {only}: use one of {', '.join(known)}"
        groups = [[only]]
    for application in itertools.chain(*groups):
        command(application)

    labels = {LABEL: cluster.namespace}
    cluster.values.update(wait="10m", pod={"labels": labels}, helperLabels=labels)
    # An unoptimized pilot needs more than the default request, and gets no more on a busy node.
    cluster.values["pilot"]["resources"] = {
        "requests": {"cpu": "100m", "memory": "32Mi"},
        "limits": {"memory": "128Mi"},
    }
    if cluster.name == "postgresql":
        cluster.values["pooler"] = {"image": image("PILOT_E2E_POOLER_IMAGE")}
    cluster.database = dataclasses.replace(cluster.database, **STATEMENTS.get(cluster.name, {}))
    install(cluster)
    await_pooler(cluster)
    return Benchmark(cluster, groups, pytestconfig.getoption("maintenance"))


def image(variable: str) -> str:
    """Skips the test unless the environment names this image."""
    if not os.environ.get(variable):
        pytest.skip(f"a step of the maintenance benchmark: needs {variable}")
    return os.environ[variable]


def check_aims(report: Report, reader_moves: int = 1) -> None:
    missed = report.missed_aims(reader_moves)
    assert not missed, "\n".join(missed)


def await_pooler(cluster: Cluster) -> None:
    """A rollout is complete while the old pods still terminate, and their clients notice only their end."""
    if "pooler" not in cluster.values:
        return
    cluster.run("kubectl rollout status deployment orders-pooler --timeout=10m")
    pods = "kubectl get pods -l pilotmesh.io/pooler-of=orders"
    terminating = pods + " -o jsonpath={.items[*].metadata.deletionTimestamp}"
    eventually("the end of the pooler's old pods", lambda: not cluster.run(terminating))


def primary(cluster: Cluster) -> str:
    return str(eventually("a primary", lambda: with_role(cluster, "primary"))[0]["metadata"]["name"])


def switch_over(cluster: Cluster, successor: str = "") -> None:
    before = primary(cluster)
    cluster.run(f"pilot switchover -n shop orders {successor} --timeout 5m")
    eventually("the new primary's label", lambda: primary(cluster) != before)


def resize(cluster: Cluster, members: int) -> None:
    cluster.helm(members=members)
    cluster.members = members
    eventually(f"{members} pods", lambda: len(cluster.pods()) == members)


@pytest.mark.databases(*HAVE_PRIMARY)
def test_switchover(benchmark: Benchmark) -> None:
    check_aims(benchmark.measure("switchover", lambda: switch_over(benchmark.cluster)))


@pytest.mark.databases("mysql")
def test_mysqls_own_change_of_primary(benchmark: Benchmark) -> None:
    """For comparison, so it has no aims. The pilots still move the Services, and close the old primary's sessions."""
    cluster = benchmark.cluster

    def set_as_primary() -> None:
        before = primary(cluster)
        query = "SELECT member_id FROM performance_schema.replication_group_members WHERE member_role = 'SECONDARY'"
        successor = re.findall(r"[0-9a-f-]{36}", cluster.connect(f'-c "{query}"', ""))[0]
        # The call's own session is on the former primary too, so its reply may be lost.
        if error := refusal(cluster.connect, f"-c \"SELECT group_replication_set_as_primary('{successor}')\"", ""):
            note(error)
        eventually("the new primary's label", lambda: primary(cluster) != before, seconds=120)

    benchmark.measure("group_replication_set_as_primary", set_as_primary)


@pytest.mark.databases("postgresql")
def test_patronis_own_change_of_primary(benchmark: Benchmark) -> None:
    """For comparison, so it has no aims."""
    with patroni(benchmark, image("PILOT_E2E_PATRONI_IMAGE")) as peer:
        peer.measure("Patroni's switchover", peer.switch_over)


def test_rolling_restart(benchmark: Benchmark) -> None:
    cluster = benchmark.cluster

    def restart() -> None:
        with cluster.restarting():
            cluster.run("kubectl rollout restart statefulset orders")

    check_aims(benchmark.measure("rolling restart", restart), reader_moves=cluster.members)


def test_node_drain(benchmark: Benchmark) -> None:
    cluster = benchmark.cluster

    def nodes() -> dict[str, str]:
        return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in cluster.pods()}

    def alone() -> list[str]:
        """An evicted member waits for the node of its volume, so the PDB would never let a second one go."""
        placed = nodes()
        members_on = Counter(placed.values())
        names = [name for name, node in placed.items() if members_on[node] == 1]
        assert names, "no member is alone on its node: use a Kubernetes with three nodes"
        return names

    def isolate_primary() -> None:
        if cluster.name in HAVE_PRIMARY and primary(cluster) not in alone():
            switch_over(cluster, alone()[0])

    def drain() -> None:
        node = nodes()[primary(cluster) if cluster.name in HAVE_PRIMARY else alone()[0]]
        own = f"--pod-selector={LABEL}={cluster.namespace}"
        try:
            run_line(f"kubectl drain {node} {own} --ignore-daemonsets --delete-emptydir-data --timeout=10m")
        finally:
            run_line(f"kubectl uncordon {node}")
        cluster.run("pilot wait -n shop orders")
        await_pooler(cluster)

    check_aims(benchmark.measure("node drain", drain, isolate_primary, replaces_poolers=True))


def test_scale_in(benchmark: Benchmark) -> None:
    cluster = benchmark.cluster
    check_aims(benchmark.measure("scale-in", lambda: resize(cluster, 3), lambda: resize(cluster, 4)))


def test_pilot_upgrade(benchmark: Benchmark) -> None:
    """The rounds alternate between two images. The chart gives the new one to the pooler too."""
    cluster = benchmark.cluster
    images = itertools.cycle([image("PILOT_E2E_NEXT_PILOT_IMAGE"), cluster.values["pilot"]["image"]])

    def all_run(wanted: str) -> bool:
        for pod in cluster.pods():
            [spec] = [each for each in pod["spec"]["initContainers"] if each["name"] == "pilot"]
            [status] = [each for each in pod["status"]["initContainerStatuses"] if each["name"] == "pilot"]
            if not (spec["image"] == wanted and status["ready"] and status["image"].endswith(wanted)):
                return False
        return True

    def upgrade() -> None:
        wanted = next(images)
        cluster.helm(pilot={**cluster.values["pilot"], "image": wanted})
        eventually("the new pilots", lambda: all_run(wanted))
        await_pooler(cluster)

    check_aims(benchmark.measure("upgrade of the pilots", upgrade, replaces_poolers=True))


@pytest.mark.databases("postgresql")
def test_pooler_replacement(benchmark: Benchmark) -> None:
    cluster = benchmark.cluster

    def replace() -> None:
        cluster.run("kubectl rollout restart deployment orders-pooler")
        await_pooler(cluster)

    report = benchmark.measure("replacement of the pooler's pods", replace, replaces_poolers=True)
    check_aims(report, reader_moves=0)


@pytest.mark.databases("postgresql", "mysql")
def test_minor_upgrade(benchmark: Benchmark) -> None:
    """Each round first goes back to the earlier version. It is the last test, because that could strand the others."""
    cluster = benchmark.cluster
    earlier = image(f"PILOT_E2E_{cluster.name.upper()}_BEFORE_IMAGE")

    def roll_out(wanted: str) -> None:
        with cluster.restarting():
            cluster.helm(image=wanted)

    report = benchmark.measure("minor upgrade", lambda: roll_out(cluster.image), lambda: roll_out(earlier))
    check_aims(report, reader_moves=cluster.members)
