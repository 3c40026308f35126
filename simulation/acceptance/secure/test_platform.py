"""Default-deny, and a volume that grows. The tests play the network plugin and the storage driver."""

import json
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from support.commands import refusal, repeating, run_line
from support.kubernetes import eventually

from secure import nodes
from secure.cluster import Cluster
from secure.network_policies import default_deny
from secure.pods import application_output, start_application

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("deployment")]


@pytest.fixture
def fresh(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Cluster]:
    nodes.command("PILOT_E2E_ON_NODE")
    name = f"platform-{os.urandom(4).hex()}"
    (directory / name).mkdir()
    cluster = Cluster(database, name, 1, directory / name)
    cluster.values.update(followMembers=True, wait="4m", resources={"limits": {"memory": "512Mi"}})
    cluster.create_namespace()
    yield cluster
    if cleans_up:
        cluster.delete_namespace()


def test_default_deny_admits_what_the_chart_needs(fresh: Cluster) -> None:
    [endpoint] = json.loads(run_line("kubectl -n default get endpointslice kubernetes -o json"))["endpoints"]
    egress = {"apiServer": [f"{address}/32" for address in endpoint["addresses"]]}
    write = 'PGCONNECT_TIMEOUT=3 psql "$POOLER_URL" -c "INSERT INTO t VALUES (\'pooled\')"'
    application = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "application"},
        "spec": {"podSelector": {"matchLabels": {"run": "application"}}, "egress": [{}]},
    }
    del fresh.values["network"]
    with default_deny(fresh.namespace):
        fresh.helm(egress=egress, members=2, pooler={"image": os.environ["PILOT_E2E_POOLER_IMAGE"]})
        fresh.connect(fresh.database.create)
        fresh.run("kubectl rollout status deployment orders-pooler --timeout=300s")
        start_application(fresh, "orders-user-app", write)
        assert "psql: error" in application_output(fresh), "the policies are not enforced"
        fresh.run(f"kubectl create -f - <<<{shlex.quote(json.dumps(application))}")
        start_application(fresh, "orders-user-app", f"for try in 1 2 3 4 5; do {write} && break; done")
        assert "INSERT 0 1" in application_output(fresh)
        fresh.helm(members=1)
        assert len(fresh.pods()) == 1


def volume_of(cluster: Cluster) -> tuple[str, str]:
    """Its node, and its path there."""
    return run_line("kubectl get nodes -o jsonpath={.items[0].metadata.name}"), f"/var/tmp/{cluster.namespace}"


@pytest.fixture
def resized(fresh: Cluster) -> Iterator[Cluster]:
    """Its storage class has one XFS volume on a loop device, which follows the size that its PVC requests."""
    name = fresh.namespace
    node, path = volume_of(fresh)
    if refusal(nodes.on_node, node, "command -v mkfs.xfs"):
        pytest.skip("a volume that grows: needs xfsprogs")
    nodes.on_node(node, f"mkdir {path}; truncate -s 1G {path}.img; mkfs.xfs -q {path}.img; mount {path}.img {path}")
    selector = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    volume = {
        "storageClassName": name,
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "local": {"path": path},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [selector]}},
    }
    storage_class = {"provisioner": "example.com/none", "allowVolumeExpansion": True}
    for fields in [
        {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", **storage_class},
        {"apiVersion": "v1", "kind": "PersistentVolume", "spec": volume},
    ]:
        run_line("kubectl create -f -", json.dumps({"metadata": {"name": name}, **fields}))

    def resize() -> None:
        for claim in json.loads(fresh.run("kubectl get pvc -o json"))["items"]:
            size = claim["spec"]["resources"]["requests"]["storage"]
            if claim["status"].get("capacity", {}).get("storage", size) == size:
                continue
            grow = f"truncate -s {size.removesuffix('i')} {path}.img; losetup -c $(findmnt -no SOURCE {path})"
            nodes.on_node(node, f"{grow}; xfs_growfs {path}")
            capacity = {"capacity": {"storage": size}}
            run_line(f"kubectl patch pv {name} -p '{json.dumps({'spec': capacity})}'")
            patch = f"patch pvc {claim['metadata']['name']} --subresource=status"
            run_line(f"kubectl -n {name} {patch} -p '{json.dumps({'status': capacity})}'")

    with repeating(resize, 3):
        yield fresh
    run_line(f"kubectl delete storageclass,pv {name} --wait=false")
    nodes.on_node(node, f"umount --lazy {path}; rm {path}.img")


def test_full_volume_recovers_when_it_grows(resized: Cluster) -> None:
    storage = {"class": resized.namespace, "size": "1Gi"}
    resized.helm(storage=storage)
    resized.connect(resized.database.create)
    resized.write()
    pods = resized.pod_ids()
    node, path = volume_of(resized)
    nodes.on_node(node, f"fallocate -l $(($(df -B1 --output=avail {path} | tail -1) - 40000000)) {path}/ballast")
    fill = "CREATE TABLE large AS SELECT repeat('x', 1000) FROM generate_series(1, 60000)"
    assert refusal(resized.connect, f'-c "{fill}"')
    resized.helm(storage={**storage, "size": "2Gi"})
    eventually("the new capacity", lambda: "2Gi" in resized.run("kubectl get pvc --no-headers"))
    eventually("the large write", lambda: resized.connect(f'-c "{fill}"'))
    resized.await_healthy()
    resized.check_rows()
    assert resized.pod_ids() == pods


def test_why_names_a_cpu_limit_and_a_filling_volume(resized: Cluster) -> None:
    limits = {"memory": "512Mi", "cpu": "200m"}
    resized.helm(storage={"class": resized.namespace, "size": "1Gi"}, resources={"limits": limits})
    node, path = volume_of(resized)
    nodes.on_node(node, f"fallocate -l 400M {path}/ballast")
    count = "SET statement_timeout = '20s'; SELECT count(*) FROM (SELECT generate_series(1, 1e12)) numbers"
    with (
        repeating(lambda: refusal(resized.connect, f'-c "{count}"'), 0),
        repeating(lambda: nodes.on_node(node, f"head -c 5M /dev/zero >>{path}/growing"), 4),
    ):
        for cause in ["the CPU limit of 200m", "at this rate fills up in"]:
            eventually(cause, lambda cause=cause: cause in resized.run("pilot why -n shop orders"), seconds=200)
        eventually("the statement", lambda: "generate_series" in resized.run("pilot top -n shop orders --once -owide"))
    metrics = resized.run(f"kubectl get --raw /api/v1/namespaces/{resized.namespace}/pods/orders-0:7300/proxy/metrics")
    assert "database_memory_limit_bytes 536870912" in metrics
