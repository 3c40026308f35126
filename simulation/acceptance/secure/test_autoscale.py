"""The autoscaling benchmark: a day's reads with backups at night, and a volume that fills while a member is down."""

import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.commands import Failed, note, refusal, repeating
from support.kubernetes import eventually

from secure.bucket import bucket
from secure.cluster import Cluster
from secure.load import LIFETIME, clients, read, write
from secure.sessions import SESSIONS, PostgresqlSession, Service, Session
from secure.timeline import Timeline, recording
from secure.volumes import expandable_volumes

pytestmark = [pytest.mark.databases(*SESSIONS), pytest.mark.mode("autoscale")]

# A shop's reads at each full hour from midnight on, as a percentage of the evening's peak.
DAY = [25, 18, 14, 12, 12, 15, 25, 42, 60, 72, 78, 80, 80, 78, 76, 75, 76, 80, 88, 96, 100, 90, 65, 40]
# Without warning, the load doubles between these hours.
SPIKE = (12, 14)
# The first scale-in after this hour gets the backups.
NIGHT = 21
REQUEST = 0.15
TARGET = 60
ADD_AFTER = 20
COOLDOWN = 60
GOAL = {
    "target": {"cpuPercent": TARGET, "addAfter": f"{ADD_AFTER}s", "removeAfter": "60s"},
    "cooldowns": {"out": f"{COOLDOWN}s", "in": f"{COOLDOWN}s"},
}
# They would follow the real clock, and not the test's.
NO_SCHEDULES = {"schedule": "never", "drillSchedule": "never"}
READERS = 18
WRITES_PER_SECOND = 5
# The reads a second at which their cost is measured.
LOW_RATE = 10
HIGH_RATE = 50


@pytest.fixture
def fresh(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Cluster]:
    name = f"autoscale-{os.urandom(4).hex()}"
    (directory / name).mkdir()
    cluster = Cluster(database, name, 3, directory / name)
    cluster.values.update(wait="10m")
    cluster.create_namespace()
    yield cluster
    print(cluster.run("pilot why -n shop orders || true"))
    if cleans_up:
        cluster.delete_namespace()


@pytest.fixture
def backed_up(fresh: Cluster) -> Iterator[Cluster]:
    with bucket(fresh) as endpoint:
        fresh.values["backup"] = {
            "destination": "s3://backups/shop",
            "endpoint": endpoint,
            "region": "us-east-1",
            "credentialsSecret": "orders-s3",
            "encryptionSecret": "orders-backup-keys",
        }
        fresh.values["policy"]["backup"] = NO_SCHEDULES
        yield fresh


def share_of_spike(hour: float) -> float:
    whole = int(hour)
    load = DAY[whole] + (DAY[(whole + 1) % 24] - DAY[whole]) * (hour - whole)
    factor = 2 if SPIKE[0] <= hour < SPIKE[1] else 1
    return load * factor / (2 * DAY[SPIKE[0]])


def cpu_seconds(cluster: Cluster, pods: list[str]) -> float:
    """What the databases' containers have used, by the kernel's count in cgroup v1 or v2."""
    script = "cd /sys/fs/cgroup; cat cpuacct/cpuacct.usage || echo $(sed -n s/usage_usec.//p cpu.stat)000"
    return sum(int(cluster.run(f"kubectl exec {pod} -c database -- sh -c '{script}'")) for pod in pods) / 1e9


def cores(cluster: Cluster, pods: list[str]) -> float:
    began = time.monotonic()
    before = cpu_seconds(cluster, pods)
    time.sleep(max(0, began + 15 - time.monotonic()))
    elapsed = time.monotonic() - began
    return (cpu_seconds(cluster, pods) - before) / elapsed


def rate_of_spike(cluster: Cluster, connect: Callable[[], Session], peak: int) -> float:
    """The reads a second that take the peak's replicas to the target, so that a day needs the same members anywhere.

    The target leaves out what a replica uses without readers. It counts their logins, which do not depend on the rate.
    """
    replicas = cluster.run("kubectl get pods -l pilotmesh.io/role=replica -o name").split()
    idle = cores(cluster, replicas)
    rate = LOW_RATE
    with clients(READERS, connect, read, lambda: rate) as reads:
        # The first connections are replaced only after this time.
        time.sleep(LIFETIME[0])
        low = cores(cluster, replicas)
        rate = HIGH_RATE
        time.sleep(READERS / LOW_RATE)
        high = cores(cluster, replicas)
    assert not reads.failures
    cost = (high - low) / (HIGH_RATE - LOW_RATE)
    logins = low - idle - cost * LOW_RATE
    note(f"the replicas use {idle:.3f} cores without readers, {logins:.3f} for logins, and {cost * 1000:.1f} ms a read")
    return ((peak - 1) * REQUEST * TARGET / 100 - logins) / cost


class Diary:
    """Logs what explains a cluster's size: the load, the kernel's count of each member's CPU, and the rules' view."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # The time and the CPU seconds of each pod's last reading, by its UID.
        self.readings: dict[str, tuple[float, float]] = {}

    def cpu(self, name: str, uid: str) -> str:
        try:
            used = cpu_seconds(self.cluster, [name])
        except Failed, ValueError:
            return "not running"
        now = time.monotonic()
        earlier = self.readings.get(uid)
        self.readings[uid] = (now, used)
        return f"{100 * (used - earlier[1]) / (now - earlier[0]) / REQUEST:.0f}%" if earlier else "new"

    def write(self, hour: float, rate: float) -> None:
        pods = [pod["metadata"] for pod in self.cluster.pods()]
        members = [
            f"{pod['name']} ({pod['labels'].get('pilotmesh.io/role', 'no role')}) {self.cpu(pod['name'], pod['uid'])}"
            for pod in pods
        ]
        note(f"hour {hour:.1f}, {rate:.0f} reads a second, load average {os.getloadavg()[0]:.1f}")
        note(f"CPU of the request: {', '.join(members)}")
        print(self.cluster.run("pilot why -n shop orders 2>&1 || true"))


def back_up(cluster: Cluster) -> str:
    """The error, if the backup fails."""
    note("a backup is requested")
    error = refusal(cluster.run, "pilot backup create -n shop orders")
    note(f"the backup failed: {error}" if error else "the backup is complete")
    return error


def back_up_around_scale_in(cluster: Cluster, timeline: Timeline) -> list[str]:
    """Either can come first, so one backup starts as the rule becomes due, and one after it has acted."""
    decided = len(timeline.decisions)

    def has_acted() -> bool:
        return any(not decision.is_out for decision in timeline.decisions[decided:])

    eventually("the night's scale-in", lambda: timeline.is_due_within("target-in", 3) or has_acted(), pause=1)
    first = back_up(cluster)
    eventually("the night's scale-in", has_acted, pause=1)
    second = back_up(cluster)
    return [error for error in (first, second) if error]


def test_day_of_reads(backed_up: Cluster, pytestconfig: pytest.Config) -> None:
    cluster = backed_up
    seconds = 60 * pytestconfig.getoption("autoscale")
    peak = pytestconfig.getoption("peak")
    # An unoptimized pilot needs more than the default request, and gets no more on a busy node.
    cluster.values["pilot"]["resources"] = {
        "requests": {"cpu": "100m", "memory": "32Mi"},
        "limits": {"memory": "128Mi"},
    }
    cluster.helm(resources={"requests": {"cpu": REQUEST}, "limits": {"cpu": "500m", "memory": "1Gi"}})
    session = SESSIONS[cluster.name]
    primary, replicas = Service(cluster, "orders"), Service(cluster, "orders-read")
    with closing(session(primary)) as setup:
        setup.create_items()
    # Its CPU would distort the cost of a read.
    eventually("the first backup", lambda: "-first" in cluster.run("pilot backup list -n shop orders"))
    cluster.await_healthy()
    with clients(1, lambda: session(primary), write, lambda: WRITES_PER_SECOND) as first_writes:
        spike_rate = rate_of_spike(cluster, lambda: session(replicas), peak)
    note(f"the spike has {spike_rate:.0f} reads a second")
    cluster.helm(policy={"scale": {"settle": "1s", "bounds": {"min": 3, "max": peak}, **GOAL}, "backup": NO_SCHEDULES})
    eventually("the rules", lambda: "target-out" in cluster.run("pilot why -n shop orders"))

    start = time.time()
    end = start + seconds
    diary = Diary(cluster)

    def hour() -> float:
        return 24 * (time.time() - start) / seconds % 24

    def rate() -> float:
        return spike_rate * share_of_spike(hour())

    with (
        recording(cluster) as timeline,
        clients(READERS, lambda: session(replicas), read, rate) as reads,
        clients(1, lambda: session(primary), write, lambda: WRITES_PER_SECOND) as writes,
        repeating(lambda: diary.write(hour(), rate()), seconds / 24),
    ):
        try:
            time.sleep(seconds * NIGHT / 24)
            failed_backups = back_up_around_scale_in(cluster, timeline)
            time.sleep(max(0, end - time.time()))
            # The load goes on into the next night, because the last scale-in must cost the clients nothing either.
            eventually("the night's size", lambda: timeline.size(timeline.pods) == cluster.members)
        finally:
            note(f"reads: {reads}")
            note(f"writes: {writes}")
            used, fixed = timeline.member_minutes(start, end), timeline.peak() * seconds / 60
            note(f"{used:.1f} member-minutes are {used / fixed:.3f} of the {fixed:.0f} of a fixed cluster")

    with closing(session(primary)) as check:
        orders = check.count_orders()
    acknowledged = len(first_writes.latencies) + len(writes.latencies)
    note(f"{orders} orders are stored, and {acknowledged} were acknowledged")
    tasks = json.loads(cluster.run("pilot backup list -n shop orders -o json"))["finished"]
    note(f"backup tasks: {tasks}")
    reactions = [timeline.reaction(decision, ADD_AFTER) for decision in timeline.decisions if decision.is_out]
    for reaction in reactions:
        note(f"a first pod came {reaction.after_for:.1f} s after `for`, and {reaction.after_due:.1f} s after `dueAt`")
    assert timeline.peak() == peak, f"the spike needs {peak} members"
    reversal = min(timeline.reversals())
    note(f"the size reversed after {reversal:.0f} s at the earliest, with a cooldown of {COOLDOWN} s")

    assert not reads.failures and not writes.failures
    assert orders == acknowledged
    assert not failed_backups and not any(task.get("error") for task in tasks)
    cluster.run("pilot backup verify -n shop orders")
    assert reversal >= COOLDOWN
    assert max(reaction.after_due for reaction in reactions) <= 15
    assert used / fixed <= 0.65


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
