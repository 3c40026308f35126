"""The pods that scenarios run beside a cluster."""

import json
import os
import shlex

from support.commands import shell
from support.kubernetes import eventually

from secure.cluster import Cluster


def start_application(cluster: Cluster, secret: str, script: str) -> None:
    container = {
        "name": "application",
        "image": cluster.image,
        "command": ["sh", "-c", script],
        "envFrom": [{"secretRef": {"name": secret}}],
        "volumeMounts": [{"name": "database", "mountPath": "/etc/database/orders"}],
    }
    start_pod(cluster, {"containers": [container], "volumes": [{"name": "database", "secret": {"secretName": secret}}]})


def start_pod(cluster: Cluster, spec: dict[str, object]) -> None:
    overrides = shlex.quote(json.dumps({"spec": spec}))
    cluster.run(f"kubectl run application --image={cluster.image} --restart=Never --overrides={overrides}")


def application_output(cluster: Cluster) -> str:
    eventually("the application", lambda: "exitCode" in cluster.run("kubectl get pod application -o json"))
    return cluster.run("kubectl logs application && kubectl delete pod application >/dev/null")


def mount_backups(cluster: Cluster, node: str, directory: str) -> None:
    spec = {"accessModes": ["ReadWriteMany"], "storageClassName": cluster.namespace}
    size = {"storage": "1Gi"}
    selector = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    source = {
        "capacity": size,
        "hostPath": {"path": directory, "type": "DirectoryOrCreate"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [selector]}},
    }
    request: dict[str, object] = {"resources": {"requests": size}, "volumeName": cluster.namespace}
    for kind, name, fields in [
        ("PersistentVolume", cluster.namespace, source),
        ("PersistentVolumeClaim", "backups", request),
    ]:
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": {**spec, **fields}}
        shell(f"kubectl -n {cluster.namespace} create -f - <<<{shlex.quote(json.dumps(manifest))}")
    container = {
        "name": "application",
        # etcd's own image has no other programs.
        "image": os.environ["PILOT_E2E_BITNAMI_ETCD_IMAGE"] if cluster.name == "etcd" else cluster.image,
        "command": ["chmod", "777", "/backups"],
        "securityContext": {"runAsUser": 0},
        "volumeMounts": [{"name": "backups", "mountPath": "/backups"}],
    }
    volume = {"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}
    start_pod(cluster, {"containers": [container], "volumes": [volume]})
    assert not application_output(cluster)
    cluster.values["backup"] = {"destination": "file:///backups", "claim": "backups", "encryption": "none"}
