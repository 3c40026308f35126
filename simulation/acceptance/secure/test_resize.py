"""CPU and memory that change in running pods: by the values, by a rule, and by someone else."""

import json
import os
import shlex
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import Any

import pytest
from support.commands import note, refusal, run_line
from support.kubernetes import eventually

from secure.cluster import Cluster
from secure.load import clients, read, write
from secure.sessions import PostgresqlSession, Service

pytestmark = [pytest.mark.databases("postgresql", "mysql", "mongodb"), pytest.mark.mode("resize")]

MIB = 1 << 20
CPU_IN_EFFECT = "jsonpath={.status.containerStatuses[0].resources.requests.cpu}"
# The query for the size of the cache, and that size in MiB under each memory limit.
CACHES = {
    "mysql": ("SELECT @@innodb_buffer_pool_size", {"1280Mi": 128, "2Gi": 768, "3Gi": 1536}),
    "mongodb": (
        'String(db.serverStatus().wiredTiger.cache["maximum bytes configured"])',
        {"1280Mi": 256, "2Gi": 512, "3Gi": 1024},
    ),
}
OWN_CACHE = {
    "mysql": f"SET GLOBAL innodb_buffer_pool_size = {384 * MIB}",
    "mongodb": 'db.adminCommand({setParameter: 1, wiredTigerEngineRuntimeConfig: "cache_size=384M"})',
}


def resources(request: int, limit: int | None, memory: str = "512Mi") -> dict[str, Any]:
    limits = {"memory": memory} | ({"cpu": f"{limit}m"} if limit else {})
    return {"requests": {"cpu": f"{request}m", "memory": "256Mi"}, "limits": limits}


@pytest.fixture(scope="module")
def sized(uninstalled: Cluster, database: str) -> Cluster:
    uninstalled.allow_resizing()
    first = resources(50, 300) if database == "postgresql" else resources(50, None, "2Gi")
    uninstalled.helm(wait="4m", resizeInPlace=True, resources=first)
    uninstalled.await_healthy()
    return uninstalled


def in_effect(cluster: Cluster, kind: str, resource: str) -> set[str]:
    statuses = [pod["status"]["containerStatuses"][0] for pod in cluster.pods()]
    return {status.get("resources", {}).get(kind, {}).get(resource) for status in statuses}


def why(cluster: Cluster) -> str:
    return cluster.run("pilot why -n shop orders || true")


def events(cluster: Cluster) -> str:
    return cluster.run("kubectl get events -o custom-columns=:message")


def resize(cluster: Cluster, kind: str, resource: str, amount: str) -> None:
    """As the Vertical Pod Autoscaler does it."""
    patch = json.dumps({"spec": {"containers": [{"name": "database", "resources": {kind: {resource: amount}}}]}})
    for pod in cluster.pods():
        cluster.run(f"kubectl patch pod {pod['metadata']['name']} --subresource=resize -p {shlex.quote(patch)}")


@contextmanager
def without_restart(cluster: Cluster) -> Iterator[None]:
    def containers() -> set[str]:
        return {pod["status"]["containerStatuses"][0]["containerID"] for pod in cluster.pods()}

    before = containers()
    yield
    assert containers() == before


def quotas(cluster: Cluster) -> set[int]:
    """The CPU limits in millicores, as the kernel has them in cgroup v1 or v2."""
    script = "cd /sys/fs/cgroup; cat cpu.max 2>/dev/null || cat cpu/cpu.cfs_quota_us"
    names = [pod["metadata"]["name"] for pod in cluster.pods()]
    answers = [cluster.run(f"kubectl exec {name} -c database -- sh -c '{script}'") for name in names]
    return {int(answer.split()[0]) // 100 for answer in answers}


@pytest.mark.databases("postgresql")
def test_doubled_cpu_drops_no_connection(sized: Cluster) -> None:
    primary, replicas = Service(sized, "orders"), Service(sized, "orders-read")
    with ExitStack() as stack:
        held = [stack.enter_context(closing(PostgresqlSession(service))) for service in [primary] + [replicas] * 6]
        held[0].create_items()
        backends = [session.number("SELECT pg_backend_pid()") for session in held]
        sized.await_healthy()
        stack.enter_context(without_restart(sized))
        reads = stack.enter_context(clients(4, lambda: PostgresqlSession(replicas), read, lambda: 30))
        writes = stack.enter_context(clients(2, lambda: PostgresqlSession(primary), write, lambda: 50))
        time.sleep(10)
        with ThreadPoolExecutor(1) as pool:
            upgrade = pool.submit(sized.helm, resources=resources(100, 600))
            limit = "kubectl get statefulset orders -o jsonpath={..containers[0].resources.limits.cpu}"
            # The time counts from the last read that lacks the change.
            changed = time.monotonic()
            while not upgrade.done():
                asked = time.monotonic()
                if sized.run(limit) == "600m":
                    break
                changed = asked
                time.sleep(0.5)
            eventually("the new limits", lambda: in_effect(sized, "limits", "cpu") == {"600m"}, pause=1)
            seconds = time.monotonic() - changed
            upgrade.result()
        assert quotas(sized) == {600}
        assert [session.number("SELECT pg_backend_pid()") for session in held] == backends
    note(f"all members had twice the CPU after {seconds:.1f} s, at a load average of {os.getloadavg()[0]:.1f}")
    note(f"reads: {reads}")
    note(f"writes: {writes}")
    assert not reads.failures and not writes.failures
    assert seconds <= 15


@pytest.mark.databases("postgresql")
def test_quota_and_small_node_give_a_reason_and_restart_nothing(sized: Cluster) -> None:
    before = sized.values["resources"]
    with without_restart(sized):
        sized.helm(wait=None, resources=resources(1_000_000, 1_000_000))
        eventually("the node's size as the reason", lambda: "didn't have enough" in why(sized))
        assert "resize" in refusal(lambda: sized.run("pilot wait -n shop orders --timeout 5s"))
        sized.helm(resources=before)
        sized.await_healthy()

        quota = f"kubectl -n {sized.namespace} %s quota cpu"
        run_line(quota % "create" + " --hard=requests.cpu=500m")
        sized.helm(resources=resources(400, 800))
        eventually("the quota as the reason", lambda: "exceeded quota" in why(sized))
        run_line(quota % "delete")
        eventually("the resize", lambda: in_effect(sized, "limits", "cpu") == {"800m"})
        sized.await_healthy()
        sized.helm(wait="4m", resources=resources(120, 800))


@pytest.mark.databases("postgresql")
def test_mistyped_cpu_limit_reaches_one_replica(sized: Cluster) -> None:
    before = sized.values["resources"]
    sized.helm(wait=None, resources=resources(2, 2))
    eventually("the starved member as the reason", lambda: "has the CPU limit of 2m already" in why(sized))
    # Longer than the first member's trial.
    time.sleep(75)
    limits = [pod["spec"]["containers"][0]["resources"]["limits"]["cpu"] for pod in sized.pods()]
    assert limits.count("2m") == 1, limits
    with closing(PostgresqlSession(Service(sized, "orders"))) as session:
        assert session.number("SELECT txid_current()") > 0
    sized.helm(wait="4m", resources=before)
    sized.await_healthy()


@pytest.mark.databases("postgresql")
def test_full_node_gives_a_reason_until_it_has_room(sized: Cluster) -> None:
    before = sized.values["resources"]
    node = sized.pods()[0]["spec"]["nodeName"]
    allocatable = run_line(f"kubectl get node {node} -o jsonpath={{.status.allocatable.cpu}}")
    millicores = int(allocatable[:-1]) if allocatable.endswith("m") else int(allocatable) * 1000
    most = millicores * 6 // 10
    filler = {"name": "filler", "image": sized.image, "command": ["sleep", "3600"], "resources": resources(most, most)}
    overrides = json.dumps({"spec": {"nodeName": node, "containers": [filler]}})
    sized.run(f"kubectl run filler --image={sized.image} --overrides={shlex.quote(overrides)}")
    sized.run("kubectl wait pod filler --for=condition=Ready")
    with without_restart(sized):
        sized.helm(wait=None, resources=resources(most, most))
        eventually("the full node as the reason", lambda: "its kubelet reports Deferred" in why(sized))
        sized.run("kubectl delete pod filler --grace-period=1")
        eventually("a resize", lambda: sized.run(f"kubectl get pod orders-0 -o {CPU_IN_EFFECT}") == f"{most}m")
        sized.helm(wait="4m", resources=before)
        sized.await_healthy()


@pytest.mark.databases("postgresql")
def test_rule_gives_a_busy_primary_more_cpu(sized: Cluster) -> None:
    policy = sized.values["policy"]
    declared = sized.values["resources"]["requests"]["cpu"]
    goal = {"cpu": {"max": "150m", "addAfter": "5s", "removeAfter": "1h"}, "cooldowns": {"cpu": "10s"}}
    primary = Service(sized, "orders")

    def compute(session: Any) -> None:
        session.number("SELECT count(*) FROM generate_series(1, 300000)")

    with without_restart(sized), clients(1, lambda: PostgresqlSession(primary), compute, lambda: 10) as load:
        sized.helm(policy={**policy, "scale": {**policy["scale"], **goal}})
        eventually("the bound", lambda: in_effect(sized, "requests", "cpu") == {"150m"})
    assert not load.failures
    assert sized.run("kubectl get statefulset orders -o jsonpath={..containers[0].resources.requests.cpu}") == declared

    before = sized.pod_ids()
    replica = sized.run("kubectl get pods -l pilotmesh.io/role=replica -o name").split()[0]
    sized.run(f"kubectl delete {replica}")
    eventually("a new pod", lambda: len(sized.pod_ids() - before) == 1)
    eventually("its resize", lambda: in_effect(sized, "requests", "cpu") == {"150m"})
    sized.await_healthy()

    with without_restart(sized):
        idle = {"name": "idle", "when": "cpu.cores.max < 10", "for": "1s", "removeCpu": {"percent": 50}}
        sized.helm(policy={**policy, "scale": {**policy["scale"], "rules": [idle], "cooldowns": goal["cooldowns"]}})
        eventually("the template's request", lambda: in_effect(sized, "requests", "cpu") == {declared})


@pytest.mark.databases("postgresql")
def test_more_memory_and_another_qos_class_restart_the_members_with_a_reason(sized: Cluster) -> None:
    def guaranteed(cpu: str, memory: str) -> dict[str, Any]:
        return dict.fromkeys(["requests", "limits"], {"cpu": cpu, "memory": memory})

    pilot = {**sized.values["pilot"], "resources": guaranteed("250m", "256Mi")}
    with sized.restarting():
        sized.helm(wait=None, pilot=pilot, resources=resources(120, 800, "640Mi"))
    assert "the server takes its memory size at its start" in events(sized)
    with sized.restarting():
        sized.helm(resources=guaranteed("300m", "640Mi"))
    assert "QOS Class" in events(sized)
    assert {pod["status"]["qosClass"] for pod in sized.pods()} == {"Guaranteed"}


@pytest.mark.databases("postgresql")
def test_without_permission_the_members_restart_and_a_rule_says_what_it_needs(sized: Cluster) -> None:
    policy = {**sized.values["policy"], "scale": {"settle": "1s"}}
    pilot = {"image": sized.values["pilot"]["image"]}
    with sized.restarting():
        sized.helm(resizeInPlace=False, pilot=pilot, policy=policy, resources=resources(60, 900, "640Mi"))
    assert "may not patch pods/resize" in events(sized)
    assert in_effect(sized, "limits", "cpu") == {"900m"}

    always = {"name": "always", "when": "true", "for": "1s", "addCpu": {"percent": 50, "max": "90m"}}
    with without_restart(sized):
        sized.helm(policy={**policy, "scale": {"rules": [always]}})
        eventually("the permission as the reason", lambda: "`resizeInPlace`" in why(sized))
        sized.helm(policy=policy)
        sized.run("kubectl annotate statefulset orders pilotmesh.io/cpu-by-rule-")
        sized.await_healthy()


@pytest.mark.databases("postgresql")
def test_server_that_cannot_shrink_restarts_under_a_lowered_limit(sized: Cluster) -> None:
    declared = sized.values["resources"]["limits"]["memory"]
    with without_restart(sized):
        resize(sized, "limits", "memory", "1Gi")
        eventually("the unused memory", lambda: f"is now 1024Mi, but its server is sized for {declared}" in why(sized))
    with sized.restarting():
        resize(sized, "limits", "memory", "400Mi")
    assert "its memory limit was lowered while it ran" in events(sized)
    assert in_effect(sized, "limits", "memory") == {declared}


@pytest.mark.databases("postgresql")
def test_kill_for_lack_of_memory_is_named(sized: Cluster) -> None:
    with closing(PostgresqlSession(Service(sized, "orders"))) as session:
        assert refusal(lambda: session.number("SELECT length(repeat('x', 900 * 1000 * 1000))"))
    eventually("the kill as the reason", lambda: "was OOMKilled" in why(sized))
    sized.await_healthy()


def caches(cluster: Cluster) -> set[int]:
    query, _ = CACHES[cluster.name]
    members = ["", "--replica"] if cluster.members > 1 else [""]
    answers = [cluster.connect(f"{member} -c {shlex.quote(query)}", "") for member in members]
    return {int(answer.split()[-1]) // MIB for answer in answers}


@pytest.mark.databases(*CACHES)
def test_cache_follows_the_limit_up_and_down(sized: Cluster) -> None:
    _, sizes = CACHES[sized.name]
    assert caches(sized) == {sizes["2Gi"]}
    with without_restart(sized):
        sized.helm(resources=resources(50, None, "3Gi"))
        assert in_effect(sized, "limits", "memory") == {"3Gi"}
        eventually("a larger cache", lambda: caches(sized) == {sizes["3Gi"]})
        resize(sized, "limits", "memory", "1280Mi")
        eventually("a smaller cache", lambda: caches(sized) == {sizes["1280Mi"]})
        sized.await_healthy()


@pytest.mark.databases(*CACHES)
def test_cache_that_the_user_has_set_stays(sized: Cluster) -> None:
    sized.connect(f"-c {shlex.quote(OWN_CACHE[sized.name])}", "")
    with without_restart(sized):
        resize(sized, "limits", "memory", "4Gi")
        eventually("the unused memory", lambda: "is now 4096Mi, but its server is sized for 1280Mi" in why(sized))
        assert 384 in caches(sized)


@pytest.mark.databases(*CACHES)
def test_launcher_under_a_wrapper_reports_its_container(sized: Cluster) -> None:
    command = json.loads(sized.run("kubectl get statefulset orders -o jsonpath={..containers[0].command}"))
    shell = ["sh", "-c", '"$0" "$@" & trap "kill $!" TERM; wait; wait']
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "database", "command": shell + command}]}}}}
    with sized.restarting():
        sized.run(f"kubectl patch statefulset orders -p {shlex.quote(json.dumps(patch))}")
    metrics = f"kubectl get --raw /api/v1/namespaces/{sized.namespace}/pods/orders-0:7300/proxy/metrics"
    eventually("the CPU request", lambda: "database_cpu_request_cores" in sized.run(metrics))
    assert "database_memory_limit_bytes" in sized.run(metrics)
