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
from secure.volumes import Volume, expandable_volumes

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("deployment")]


@pytest.fixture
def fresh(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Cluster]:
    nodes.command("PILOT_E2E_ON_NODE")
    name = f"platform-{os.urandom(4).hex()}"
    (directory / name).mkdir()
    cluster = Cluster(database, name, 1, directory / name)
    cluster.values.update(wait="4m", resources={"limits": {"memory": "512Mi"}})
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


@pytest.fixture
def volume(fresh: Cluster) -> Iterator[Volume]:
    with expandable_volumes(fresh) as [only]:
        yield only


def test_full_volume_recovers_when_it_grows(fresh: Cluster, volume: Volume) -> None:
    storage = {"class": fresh.namespace, "size": "1Gi"}
    fresh.helm(storage=storage)
    fresh.connect(fresh.database.create)
    fresh.write()
    pods = fresh.pod_ids()
    node, path = volume.node, volume.path
    nodes.on_node(node, f"fallocate -l $(($(df -B1 --output=avail {path} | tail -1) - 40000000)) {path}/ballast")
    fill = "CREATE TABLE large AS SELECT repeat('x', 1000) FROM generate_series(1, 60000)"
    assert refusal(fresh.connect, f'-c "{fill}"')
    fresh.helm(storage={**storage, "size": "2Gi"})
    eventually("the new capacity", lambda: "2Gi" in fresh.run("kubectl get pvc --no-headers"))
    eventually("the large write", lambda: fresh.connect(f'-c "{fill}"'))
    fresh.await_healthy()
    fresh.check_rows()
    assert fresh.pod_ids() == pods


def test_why_names_a_cpu_limit_and_a_filling_volume(fresh: Cluster, volume: Volume) -> None:
    limits = {"memory": "512Mi", "cpu": "200m"}
    fresh.helm(storage={"class": fresh.namespace, "size": "1Gi"}, resources={"limits": limits})
    node, path = volume.node, volume.path
    nodes.on_node(node, f"fallocate -l 400M {path}/ballast")
    count = "SET statement_timeout = '20s'; SELECT count(*) FROM (SELECT generate_series(1, 1e12)) numbers"
    with (
        repeating(lambda: refusal(fresh.connect, f'-c "{count}"'), 0),
        repeating(lambda: nodes.on_node(node, f"head -c 5M /dev/zero >>{path}/growing"), 4),
    ):
        for cause in ["the CPU limit of 200m", "at this rate fills up in"]:
            eventually(cause, lambda cause=cause: cause in fresh.run("pilot why -n shop orders"), seconds=200)
        eventually("the statement", lambda: "generate_series" in fresh.run("pilot top -n shop orders --once -owide"))
    metrics = fresh.run(f"kubectl get --raw /api/v1/namespaces/{fresh.namespace}/pods/orders-0:7300/proxy/metrics")
    assert "database_memory_limit_bytes 536870912" in metrics
