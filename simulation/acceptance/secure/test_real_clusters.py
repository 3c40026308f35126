"""What a real cluster adds: pulls that take time, a webhook that renames images, and storage that ignores `fsGroup`."""

import json
import os
import re
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from itertools import pairwise
from pathlib import Path

import pytest
from support.commands import note, refusal, repeating, run_line
from support.kubernetes import eventually

from secure import nodes
from secure.cluster import Cluster
from secure.registry import slow_registry
from secure.sessions import PostgresqlSession, Service

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("deployment")]

UPSTREAM = "registry.example"
PULL_SECONDS = 30


@pytest.fixture
def fresh(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Cluster]:
    name = f"real-{os.urandom(4).hex()}"
    (directory / name).mkdir()
    cluster = Cluster(database, name, 3, directory / name)
    cluster.values.update(wait="10m")
    cluster.create_namespace()
    yield cluster
    print(refusal(cluster.run, "pilot why -n shop orders"))
    if cleans_up:
        cluster.delete_namespace()


@contextmanager
def renaming_images(namespace: str, mirror: str) -> Iterator[None]:
    """Changes each pod's images, and leaves its template alone, as a webhook for a registry mirror does."""

    def rename(kind: str) -> object:
        image = f"c.image.replace('{UPSTREAM}/', '{mirror}/')"
        renamed = f"object.spec.{kind}.map(c, Object.spec.{kind}{{name: c.name, image: {image}}})"
        expression = f"has(object.spec.{kind}) ? Object{{spec: Object.spec{{{kind}: {renamed}}}}} : Object{{}}"
        return {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}

    pods = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": ["pods"]}
    specs = {
        "MutatingAdmissionPolicy": {
            "matchConstraints": {
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
                "resourceRules": [pods],
            },
            "reinvocationPolicy": "Never",
            "mutations": [rename("containers"), rename("initContainers")],
        },
        "MutatingAdmissionPolicyBinding": {"policyName": namespace},
    }
    for kind, spec in specs.items():
        manifest = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": namespace}}
        run_line("kubectl create -f -", json.dumps({**manifest, "spec": spec}))
    trial = f"kubectl -n {namespace} run trial --image={UPSTREAM}/pilot --dry-run=server -o json"
    eventually("the renaming", lambda: f"{mirror}/pilot" in run_line(trial))
    try:
        yield
    finally:
        run_line(f"kubectl delete {','.join(specs)} {namespace}")


def with_cpu(request: str) -> object:
    return {"requests": {"cpu": request}, "limits": {"memory": "512Mi"}}


@contextmanager
def longest_gap(cluster: Cluster, gaps: list[float]) -> Iterator[None]:
    """Adds the longest time in which no new connection could write through the Service."""
    service = Service(cluster, "orders")
    times = [time.monotonic()]

    def write() -> None:
        with closing(PostgresqlSession(service)) as session:
            session.add_order()
        times.append(time.monotonic())

    with repeating(lambda: refusal(write), 0.1):
        yield
        ended = time.monotonic()
        eventually("a write", lambda: times[-1] > ended)
    gaps.append(max(later - earlier for earlier, later in pairwise(times)))


def test_slow_pull_of_a_renamed_image_costs_one_switchover(fresh: Cluster) -> None:
    with slow_registry(fresh.directory) as registry, renaming_images(fresh.namespace, registry.host):
        registry.push_pilot("1")
        fresh.helm(pilot={"image": f"{UPSTREAM}/pilot:1"}, spread={"nodes": "required"})
        with closing(PostgresqlSession(Service(fresh, "orders"))) as session:
            session.create_items()
        gaps: list[float] = []
        with longest_gap(fresh, gaps):
            fresh.run("pilot switchover -n shop orders")
        fresh.await_healthy()

        pods = fresh.pod_ids()
        registry.push_pilot("2", PULL_SECONDS)
        with longest_gap(fresh, gaps):
            fresh.run(f"kubectl set image statefulset/orders pilot={UPSTREAM}/pilot:2 pilot-install={UPSTREAM}/pilot:2")
            fresh.run("pilot wait -n shop orders --for rollout --timeout 10m")
        note(f"new connections stopped for {gaps[0]:.1f} s in a switchover, and for {gaps[1]:.1f} s in the upgrade")
        pulls = fresh.run("kubectl get events --field-selector reason=Pulled -o jsonpath={.items[*].message}")
        note(f"the pulls took {', '.join(re.findall(r'pilot:2. in (\S+)', pulls))}")
        assert fresh.pod_ids() == pods
        assert gaps[1] < PULL_SECONDS / 2, "the write Service was empty during a pull"
        for pod in fresh.pods():
            assert pod["status"]["initContainerStatuses"][-1]["image"] == f"{registry.host}/pilot:2"
            assert pod["status"]["containerStatuses"][0]["restartCount"] == 0

        with longest_gap(fresh, gaps):
            fresh.run(f"kubectl set image statefulset/orders pilot={UPSTREAM}/pilot:absent")
            eventually("the error", lambda: re.search("reports: .*pull.*absent", fresh.run("pilot why -n shop orders")))
            assert sum(pod["spec"]["initContainers"][-1]["image"].endswith("absent") for pod in fresh.pods()) == 1
            fresh.run(f"kubectl set image statefulset/orders pilot={UPSTREAM}/pilot:2")
            fresh.run("pilot wait -n shop orders --for rollout --timeout 10m")
        note(f"an image that cannot be pulled stopped new connections for {gaps[2]:.1f} s")
        assert gaps[2] < PULL_SECONDS / 2


def test_resize_under_a_renaming_webhook_leaves_the_pilots_alone(fresh: Cluster) -> None:
    mirror, _, image = fresh.values["pilot"]["image"].partition("/")
    fresh.allow_resizing()
    with renaming_images(fresh.namespace, mirror):
        fresh.helm(resizeInPlace=True, pilot={"image": f"{UPSTREAM}/{image}"}, resources=with_cpu("100m"))
        pods = fresh.pod_ids()
        fresh.helm(wait="1m", resources=with_cpu("200m"))
        assert fresh.pod_ids() == pods
        assert not any("pilotmesh.io/pilot-image" in pod["metadata"]["annotations"] for pod in fresh.pods())


def test_volume_that_root_owns_is_named_with_its_remedy(fresh: Cluster, request: pytest.FixtureRequest) -> None:
    node = run_line("kubectl get nodes -o jsonpath={.items[0].metadata.name}")
    path = f"/var/tmp/{fresh.namespace}"
    spec = {
        "storageClassName": fresh.namespace,
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "hostPath": {"path": path, "type": "DirectoryOrCreate"},
    }
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": fresh.namespace}, "spec": spec}
    request.addfinalizer(lambda: nodes.on_node(node, f"rm -rf {path}"))
    run_line("kubectl create -f -", json.dumps(volume))
    request.addfinalizer(lambda: run_line(f"kubectl delete pv {fresh.namespace} --wait=false"))
    fresh.members = 1
    on_node = {"spec": {"nodeSelector": {"kubernetes.io/hostname": node}}}
    fresh.values.update(members=1, storage={"class": fresh.namespace, "size": "1Gi"}, podTemplate=on_node)

    cause = "the volume belongs to 0:0 with mode 755, but the pod runs as 999:999"
    assert cause in refusal(lambda: fresh.helm(wait="1m"))
    assert cause in refusal(fresh.run, "pilot why -n shop orders")

    owner = {
        "name": "own-volume",
        "image": fresh.image,
        "command": ["chown", "999:999", "/volume"],
        "securityContext": {"runAsUser": 0, "runAsNonRoot": False},
        "volumeMounts": [{"name": "data", "mountPath": "/volume"}],
    }
    fresh.helm(pod={"initContainers": [owner]})
    fresh.await_healthy()
