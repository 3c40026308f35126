"""Saves and restores a cluster's objects and volumes, as a backup tool for namespaces does."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from support.commands import run

from secure.cluster import Cluster
from secure.pods import start_pod

KINDS = "pvc,serviceaccount,secret,configmap,role,rolebinding,service,lease,networkpolicy,pdb,statefulset"


def portable(item: Any, namespace: str) -> Any:
    """The object without what Kubernetes has assigned. As in Velero, only a binding's subjects follow the namespace."""
    item = json.loads(json.dumps(item))
    old = item["metadata"]
    annotations = {key: value for key, value in old.get("annotations", {}).items() if "kubernetes.io/" not in key}
    item["metadata"] = {"name": old["name"], "labels": old.get("labels", {}), "annotations": annotations}
    item.pop("status", None)
    spec = item.get("spec", {})
    if spec.get("clusterIP") != "None":
        for field in ["clusterIP", "clusterIPs", "volumeName"]:
            spec.pop(field, None)
    for subject in item.get("subjects", []):
        subject["namespace"] = namespace
    return item


@contextmanager
def mounted_volumes(cluster: Cluster) -> Iterator[None]:
    """Runs a pod that has the PVCs under /volumes. That of the backups keeps them all on one node."""
    claims = ["backups", *(f"data-orders-{ordinal}" for ordinal in range(cluster.members))]
    container = {
        "name": "application",
        "image": cluster.image,
        "command": ["sleep", "3600"],
        "securityContext": {"runAsUser": 0},
        "volumeMounts": [{"name": claim, "mountPath": f"/volumes/{claim}"} for claim in claims],
    }
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims]
    start_pod(cluster, {"containers": [container], "volumes": volumes})
    cluster.run("kubectl wait pod application --for=condition=Ready --timeout=300s")
    yield
    cluster.run("kubectl delete pod application --grace-period=1")


class Snapshot:
    def __init__(self, cluster: Cluster) -> None:
        """Kills the members, so that the files do not change, and leaves the cluster without its StatefulSet."""
        listed = json.loads(cluster.run(f"kubectl get {KINDS} -o json"))["items"]
        self.items = [item for item in listed if "orders" in item["metadata"]["name"]]
        self.archive = cluster.directory / "volumes.tar"
        cluster.run("kubectl delete statefulset orders --cascade=orphan")
        cluster.run("kubectl delete pod -l statefulset.kubernetes.io/pod-name --grace-period=1")
        with mounted_volumes(cluster):
            cluster.run(f"kubectl exec application -- sh -c 'cd /volumes && tar c data-*' >{self.archive}")

    def send(self, verb: str, cluster: Cluster, *, members: bool) -> None:
        """Creates or deletes either the StatefulSet or all other objects."""
        items = [portable(item, cluster.namespace) for item in self.items if (item["kind"] == "StatefulSet") == members]
        manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
        run("kubectl", "-n", cluster.namespace, verb, "-f", "-", stdin=manifest)

    def restore(self, cluster: Cluster) -> None:
        self.send("create", cluster, members=False)
        with mounted_volumes(cluster):
            cluster.run(f"kubectl exec -i application -- tar xp --numeric-owner -C /volumes <{self.archive}")
        self.send("create", cluster, members=True)

    def add_deletion(self) -> None:
        """Makes it look as if the objects had been saved while the oldest backup was about to be deleted."""
        [data] = [item["data"] for item in self.items if "record" in item.get("data", {})]
        record = json.loads(data["record"])
        backups = record["jobs"]["backups"]
        oldest = backups["complete"][0]
        backups["sequence"] += 1
        backups["task"] = {
            "id": "delete-1",
            "work": {"action": "delete", "backup": oldest["name"]},
            "step": "delete",
            "members": {name: member["identity"] for name, member in record["members"].items()},
            "started": oldest["created"],
            "stepStarted": oldest["created"],
            "progress": "",
            "progressAt": 0,
        }
        data["record"] = json.dumps(record)
