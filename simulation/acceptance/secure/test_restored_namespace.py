"""A namespace that is restored over copies of its volumes: docs/tasks/restore-namespace.md."""

import json
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from support.commands import refusal, shell
from support.kubernetes import eventually

from secure.cluster import Cluster
from secure.installation import install
from secure.pods import application_output, mount_backups, start_application
from secure.snapshot import Snapshot, mounted_volumes

pytestmark = pytest.mark.databases("postgresql")

APPROVE = "pilot approve -n shop 0-accept-copies-orders"

type Namespaces = Callable[[str, int], Cluster]


@pytest.fixture
def namespaces(kubernetes: None, database: str, directory: Path, cleans_up: bool) -> Iterator[Namespaces]:
    """Creates namespaces that share a backup destination."""
    nodes = json.loads(shell("kubectl get nodes -o json"))["items"]
    node = next(node["metadata"]["name"] for node in nodes if not node["spec"].get("taints"))
    prefix = f"restored-{os.getpid()}"

    def create(name: str, members: int) -> Cluster:
        (directory / name).mkdir()
        cluster = Cluster(database, f"{prefix}-{name}", members, directory / name)
        cluster.create_namespace()
        if cleans_up:
            cleanup.callback(shell, f"kubectl delete pv {cluster.namespace} --ignore-not-found")
            cleanup.callback(cluster.delete_namespace)
        mount_backups(cluster, node, f"/var/tmp/{prefix}")
        return cluster

    with ExitStack() as cleanup:
        yield create


def state(cluster: Cluster) -> Any:
    return json.loads(cluster.run("kubectl get configmap orders-pilots -o jsonpath={.data.record}"))


def await_backup(cluster: Cluster) -> None:
    eventually("a backup", lambda: state(cluster)["jobs"]["backups"]["complete"])


def stored_files(cluster: Cluster, cluster_id: str) -> set[str]:
    with mounted_volumes(cluster):
        find = f"find /volumes/backups/orders/{cluster_id} -type f -exec cksum {{}} +"
        return set(cluster.run(f"kubectl exec application -- {find}").splitlines())


def await_offer(cluster: Cluster) -> None:
    command = APPROVE.replace("shop", cluster.namespace)
    eventually("the offer", lambda: command in cluster.run("pilot approve"))
    for screen in ["why", "status"]:
        text = cluster.run(f"pilot {screen} orders -n shop; true")
        assert command in text and "reach each other" not in text, text


def approve(cluster: Cluster) -> None:
    cluster.run(APPROVE)
    cluster_id = state(cluster)["cluster"]
    cluster.run(APPROVE)
    cluster.await_healthy()
    assert state(cluster)["cluster"] == cluster_id
    cluster.write()
    cluster.check_rows()
    await_backup(cluster)


def test_restored_namespace_starts_after_one_approval(namespaces: Namespaces, members: int) -> None:
    cluster = namespaces("same", members)
    install(cluster)
    await_backup(cluster)
    assert "on its original PVC" in refusal(cluster.run, APPROVE)
    original_id = state(cluster)["cluster"]
    snapshot = Snapshot(cluster)
    files = stored_files(cluster, original_id)
    snapshot.send("delete", cluster, members=False)

    snapshot.add_deletion()
    snapshot.restore(cluster)
    await_offer(cluster)
    eventually("a coordinator", lambda: "no quorum" in cluster.run("pilot status -n shop -o json; true"))
    approve(cluster)
    assert files and stored_files(cluster, original_id) == files
    assert any("/log/segments/" in file for file in stored_files(cluster, state(cluster)["cluster"]))
    assert original_id not in cluster.run("kubectl get lease,pvc -o json")


def test_restored_copy_leaves_the_original_alone(namespaces: Namespaces) -> None:
    original = namespaces("original", 1)
    install(original)
    snapshot = Snapshot(original)
    snapshot.send("create", original, members=True)
    original.await_healthy()
    pods = original.pod_ids()

    copy = namespaces("copy", 1)
    copy.written = list(original.written)
    snapshot.restore(copy)
    await_offer(copy)
    eventually("the copy's own host", lambda: copy.secret("orders-user-app", "host") == copy.host)
    approve(copy)
    assert state(copy)["cluster"] != state(original)["cluster"]
    copy.await_certificate(copy.secret("orders-user-app", "ca.crt"))
    start_application(copy, "orders-user-app", """psql "$DATABASE_URL" -c "INSERT INTO t VALUES ('copy')" """)
    assert "INSERT 0 1" in application_output(copy)
    assert "copy" in copy.connect(copy.database.read)

    assert "replace the release" in copy.run(f"{APPROVE} 2>&1")
    values = copy.directory / "values.yaml"
    force = "" if copy.run("helm version --short").startswith("v3") else "--force-conflicts"
    steps = [
        f"helm get values -n shop-copy orders -o yaml >{values}",
        "kubectl -n shop-copy delete secret -l owner=helm,name=orders",
        f"helm install -n shop-copy orders bootstrap/chart -f {values} --take-ownership {force}",
    ]
    copy.run(" && ".join(steps).replace("shop-copy", copy.namespace))
    assert original.namespace not in copy.run("helm get manifest orders")
    with copy.restarting():
        copy.run("kubectl rollout restart statefulset orders")
    copy.check_rows()

    original.write()
    assert "copy" not in original.connect(original.database.read)
    assert original.pod_ids() == pods
