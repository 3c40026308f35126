"""A file of docs/examples/production, installed as docs/start/production.md says."""

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from support.commands import note, run_line
from support.kubernetes import eventually

from secure.bucket import bucket
from secure.cluster import Cluster
from secure.databases import DATABASES

pytestmark = [pytest.mark.databases(*DATABASES), pytest.mark.mode("production")]

SEARCH = ["opensearch", "elasticsearch"]
# They take half of their memory limit at the start.
JAVA = ["cassandra", *SEARCH]


@pytest.fixture
def destination(uninstalled: Cluster) -> Iterator[dict[str, Any]]:
    """The values that lead the backups to this machine."""
    if uninstalled.name in SEARCH:
        yield from shared_volume(uninstalled)
    else:
        with bucket(uninstalled) as endpoint:
            yield {"backup": {"endpoint": endpoint}}


def shared_volume(cluster: Cluster) -> Iterator[dict[str, Any]]:
    """The search servers' test images cannot write to a bucket. The box's nodes share this machine's directory."""
    path = cluster.directory / "backups"
    path.mkdir()
    path.chmod(0o777)
    both = {"storageClassName": cluster.namespace, "accessModes": ["ReadWriteMany"]}
    size = {"storage": "1Gi"}
    volume = {**both, "capacity": size, "hostPath": {"path": str(path), "type": "Directory"}}
    claim = {**both, "resources": {"requests": size}}
    for kind, spec in [("PersistentVolume", volume), ("PersistentVolumeClaim", claim)]:
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": cluster.namespace}, "spec": spec}
        run_line(f"kubectl -n {cluster.namespace} create -f -", json.dumps(manifest))
    try:
        backup = {"destination": "file:///backups", "claim": cluster.namespace}
        yield {"backup": backup, "plugins": [], "keystore": []}
    finally:
        run_line(f"kubectl delete pv {cluster.namespace} --wait=false")


def for_small_nodes(cluster: Cluster) -> dict[str, Any]:
    """The test's images, and requests that fit."""
    resources = {"requests": {"cpu": "100m", "memory": "512Mi"}}
    if cluster.name in JAVA:
        resources["limits"] = {"memory": "2Gi"}
    return {
        "image": cluster.image,
        "version": cluster.image.rpartition(":")[2].removeprefix("v"),
        "pilot": cluster.values["pilot"],
        "storage": {"size": "2Gi"},
        "resources": resources,
    }


def usable_lines(database: str) -> str:
    """The box's volumes are as full as this machine's disk, and cannot grow. A directory has no region."""
    unusable = ("volumes:", "region:") if database in SEARCH else ("volumes:",)
    lines = Path(f"docs/examples/production/{database}.yaml").read_text().splitlines()
    return "\n".join(line for line in lines if not line.strip().startswith(unusable))


def test_file_installs_backs_up_and_passes_a_drill(uninstalled: Cluster, destination: dict[str, Any]) -> None:
    cluster = uninstalled
    example = cluster.directory / "orders.yaml"
    example.write_text(usable_lines(cluster.name))
    changes = cluster.directory / "changes.json"
    changes.write_text(json.dumps(for_small_nodes(cluster) | destination))
    began = time.monotonic()
    cluster.run(f"helm upgrade --install orders bootstrap/chart -n shop -f {example} -f {changes} --timeout 21m")
    note(f"Helm returned after {time.monotonic() - began:.0f} s")
    assert len({pod["spec"]["nodeName"] for pod in cluster.pods()}) == 3

    cluster.login = "-u shop" if cluster.database.application else ""
    if cluster.database.create:
        cluster.connect(cluster.database.create)
    cluster.write()
    cluster.check_rows()

    eventually("the first backup", lambda: "-first" in cluster.run("pilot backup list -n shop orders"))
    cluster.run("pilot backup drill -n shop orders")
    cluster.await_healthy()
    status = cluster.run("pilot status -n shop orders")
    print(status)
    assert "last backup" in status and "last drill" in status
    print(cluster.run("pilot doctor -n shop orders"))
