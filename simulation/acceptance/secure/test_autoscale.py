"""The autoscaling benchmark: a day's reads under a CPU target, and a volume that fills while a member is down."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.commands import note, repeating
from support.kubernetes import eventually

from secure.cluster import Cluster
from secure.load import clients, read, write
from secure.sessions import SESSIONS, PostgresqlSession, Service, Session
from secure.timeline import recording
from secure.volumes import expandable_volumes

pytestmark = [pytest.mark.databases(*SESSIONS), pytest.mark.mode("autoscale")]

# A shop's reads at each full hour from midnight on, as a percentage of the evening's peak.
DAY = [25, 18, 14, 12, 12, 15, 25, 42, 60, 72, 78, 80, 80, 78, 76, 75, 76, 80, 88, 96, 100, 90, 65, 40]
# Without warning, the load doubles between these hours.
SPIKE = (12, 14)
REQUEST = 0.15
TARGET = 60
ADD_AFTER = 20
COOLDOWN = 60
GOAL = {
    "bounds": {"min": 3, "max": 7},
    "target": {"cpuPercent": TARGET, "addAfter": f"{ADD_AFTER}s", "removeAfter": "60s"},
    "cooldowns": {"out": f"{COOLDOWN}s", "in": f"{COOLDOWN}s"},
}
READERS = 18
WRITES_PER_SECOND = 5


@pytest.fixture
def fresh(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Cluster]:
    name = f"autoscale-{os.urandom(4).hex()}"
    (directory / name).mkdir()
    cluster = Cluster(database, name, 3, directory / name)
    cluster.values.update(wait="4m")
    cluster.create_namespace()
    yield cluster
    print(cluster.run("pilot why -n shop orders || true"))
    if cleans_up:
        cluster.delete_namespace()


def share_of_spike(hour: float) -> float:
    whole = int(hour)
    load = DAY[whole] + (DAY[(whole + 1) % 24] - DAY[whole]) * (hour - whole)
    factor = 2 if SPIKE[0] <= hour < SPIKE[1] else 1
    return load * factor / (2 * DAY[SPIKE[0]])


def cpu_seconds(cluster: Cluster, pods: list[str]) -> float:
    """What the databases' containers have used, by the kernel's count in cgroup v1 or v2."""
    script = "cd /sys/fs/cgroup; cat cpuacct/cpuacct.usage || echo $(sed -n s/usage_usec.//p cpu.stat)000"
    return sum(int(cluster.run(f"kubectl exec {pod} -c database -- sh -c '{script}'")) for pod in pods) / 1e9


def rate_of_spike(cluster: Cluster, connect: Callable[[], Session]) -> float:
    """The reads a second that take six replicas to the target, so that a day needs the same members anywhere.

    The writer must be running, because each replica spends CPU on its writes.
    """
    replicas = cluster.run("kubectl get pods -l pilotmesh.io/role=replica -o name").split()
    first = cpu_seconds(cluster, replicas)
    time.sleep(20)
    second = cpu_seconds(cluster, replicas)
    with clients(2, connect, read, lambda: 10) as reads:
        time.sleep(20)
    third = cpu_seconds(cluster, replicas)
    assert not reads.failures
    idle = (second - first) / 20 / len(replicas)
    cost = ((third - second) - (second - first)) / len(reads.latencies)
    note(f"a replica without readers uses {idle:.3f} cores, and a read takes {cost * 1000:.1f} ms of CPU")
    return 6 * (REQUEST * TARGET / 100 - idle) / cost


def test_day_of_reads(fresh: Cluster, pytestconfig: pytest.Config) -> None:
    seconds = 60 * pytestconfig.getoption("autoscale")
    fresh.helm(resources={"requests": {"cpu": REQUEST}, "limits": {"cpu": "500m", "memory": "1Gi"}})
    session = SESSIONS[fresh.name]
    primary, replicas = Service(fresh, "orders"), Service(fresh, "orders-read")
    with closing(session(primary)) as setup:
        setup.create_items()
    fresh.await_healthy()
    with clients(1, lambda: session(primary), write, lambda: WRITES_PER_SECOND) as first_writes:
        spike_rate = rate_of_spike(fresh, lambda: session(replicas))
    note(f"the spike has {spike_rate:.0f} reads a second")
    fresh.helm(policy={"scale": {"settle": "1s", **GOAL}})
    eventually("the rules", lambda: "target-out" in fresh.run("pilot why -n shop orders"))

    start = time.time()

    def hour() -> float:
        return 24 * (time.time() - start) / seconds % 24

    with (
        recording(fresh) as timeline,
        clients(READERS, lambda: session(replicas), read, lambda: spike_rate * share_of_spike(hour())) as reads,
        clients(1, lambda: session(primary), write, lambda: WRITES_PER_SECOND) as writes,
        repeating(lambda: note(f"hour {hour():.0f}, load average {os.getloadavg()[0]:.1f}"), seconds / 24),
    ):
        time.sleep(seconds)
        end = time.time()
        # The load goes on into the next night, because the last scale-in must cost the clients nothing either.
        eventually("the night's size", lambda: timeline.size(timeline.pods) == fresh.members)

    note(f"reads: {reads}")
    note(f"writes: {writes}")
    reactions = [timeline.reaction(decision, ADD_AFTER) for decision in timeline.decisions if decision.is_out]
    for reaction in reactions:
        note(f"a first pod came {reaction.after_for:.1f} s after `for`, and {reaction.after_due:.1f} s after `dueAt`")
    assert timeline.peak() == 7, "the spike needs seven members"
    reversal = min(timeline.reversals())
    note(f"the size reversed after {reversal:.0f} s at the earliest, with a cooldown of {COOLDOWN} s")
    used, fixed = timeline.member_minutes(start, end), timeline.peak() * (end - start) / 60
    note(f"{used:.0f} member-minutes are {used / fixed:.2f} of the {fixed:.0f} of a fixed cluster")

    assert not reads.failures and not writes.failures
    with closing(session(primary)) as check:
        assert check.count_orders() == len(first_writes.latencies) + len(writes.latencies)
    assert reversal >= COOLDOWN
    assert max(reaction.after_due for reaction in reactions) <= 15
    assert used / fixed <= 0.75


def add_megabyte(session: Session) -> None:
    assert isinstance(session, PostgresqlSession)
    session.number("INSERT INTO large SELECT repeat('x', 1000) FROM generate_series(1, 1000); SELECT 1")


def capacities(cluster: Cluster) -> list[str]:
    return cluster.run("kubectl get pvc -o jsonpath={.items[*].status.capacity.storage}").split()


@pytest.mark.databases("postgresql")
def test_filling_volume_grows_while_a_member_is_down(fresh: Cluster) -> None:
    with expandable_volumes(fresh) as volumes:
        fresh.helm(
            storage={"class": fresh.namespace, "size": "1Gi"},
            resources={"limits": {"memory": "512Mi"}},
            policy={"scale": {"volumes": {"max": "4Gi"}}},
        )
        fresh.connect("-c 'CREATE TABLE large (filler text)'")
        fresh.await_healthy()
        down = fresh.run("kubectl get pods -l pilotmesh.io/role=replica -o jsonpath={.items[-1].metadata.name}")
        lost = volumes[int(down.removeprefix("orders-"))]
        lost.detach()
        fresh.run(f"kubectl delete pod {down}")

        primary = Service(fresh, "orders")
        fullest = 0
        with clients(1, lambda: PostgresqlSession(primary), add_megabyte, lambda: 2) as writes:
            # More than the volumes held at first.
            while len(writes.latencies) < 1100 and not writes.failures:
                fullest = max(fullest, *(volume.used_percent() for volume in volumes))
                time.sleep(2)
        note(f"writes: {writes}")
        note(f"the fullest volume was {fullest}% full, and the capacities are {', '.join(capacities(fresh))}")
        assert not writes.failures
        assert fullest < 100
        assert fresh.run(f"kubectl get pod {down} -o jsonpath={{.status.phase}}") == "Pending"

        lost.attach()
        eventually("equal volumes", lambda: len(set(capacities(fresh))) == 1)
        fresh.await_healthy()
        assert int(fresh.connect("-c 'SELECT count(*) FROM large' -- -At")) == 1000 * len(writes.latencies)
