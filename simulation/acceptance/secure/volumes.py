"""An imitation of a storage driver: XFS volumes on loop devices, which follow the size that their PVCs request."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

import pytest
from support.commands import refusal, repeating, run_line

from secure import nodes
from secure.cluster import Cluster


@dataclass(frozen=True)
class Volume:
    name: str
    node: str

    @property
    def path(self) -> str:
        return f"/var/tmp/{self.name}"

    def attach(self) -> None:
        run_line(f"kubectl label node {self.node} {self.name}=attached")

    def detach(self) -> None:
        """No new pod can use it, as if its node were gone."""
        run_line(f"kubectl label node {self.node} {self.name}-")

    def grow(self, size: str) -> None:
        extend = f"truncate -s {size.removesuffix('i')} {self.path}.img; losetup -c $(findmnt -no SOURCE {self.path})"
        nodes.on_node(self.node, f"{extend}; xfs_growfs {self.path}")
        run_line(f"kubectl patch pv {self.name} -p '{json.dumps({'spec': {'capacity': {'storage': size}}})}'")

    def used_percent(self) -> int:
        return int(nodes.on_node(self.node, f"df --output=pcent {self.path}").split()[-1].removesuffix("%"))


@contextmanager
def provisioned(cluster: Cluster, ordinal: int, node: str) -> Iterator[Volume]:
    volume = Volume(f"{cluster.namespace}-{ordinal}", node)
    path = volume.path
    nodes.on_node(node, f"mkdir {path}; truncate -s 1G {path}.img; mkfs.xfs -q {path}.img; mount {path}.img {path}")
    selector = {"matchExpressions": [{"key": volume.name, "operator": "Exists"}]}
    spec = {
        "storageClassName": cluster.namespace,
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "claimRef": {"namespace": cluster.namespace, "name": f"data-orders-{ordinal}"},
        "local": {"path": path},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [selector]}},
    }
    manifest = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume.name}, "spec": spec}
    run_line("kubectl create -f -", json.dumps(manifest))
    volume.attach()
    try:
        yield volume
    finally:
        volume.detach()
        run_line(f"kubectl delete pv {volume.name} --wait=false")
        nodes.on_node(node, f"umount --lazy {path}; rm {path}.img")


def expand(cluster: Cluster, volumes: list[Volume]) -> None:
    """Like a real driver, it expands a file system only for a pod that has a node."""
    for claim in json.loads(cluster.run("kubectl get pvc -o json"))["items"]:
        name = claim["metadata"]["name"]
        size = claim["spec"]["resources"]["requests"]["storage"]
        if claim["status"].get("capacity", {}).get("storage", size) == size:
            continue
        pod = name.removeprefix("data-")
        if not cluster.run(f"kubectl get pod {pod} --ignore-not-found -o jsonpath={{.spec.nodeName}}"):
            continue
        volumes[int(pod.removeprefix("orders-"))].grow(size)
        status = json.dumps({"status": {"capacity": {"storage": size}}})
        run_line(f"kubectl -n {cluster.namespace} patch pvc {name} --subresource=status -p '{status}'")


@contextmanager
def expandable_volumes(cluster: Cluster) -> Iterator[list[Volume]]:
    """A volume of 1Gi for each member, in a storage class with the namespace's name."""
    node = run_line("kubectl get nodes -o jsonpath={.items[0].metadata.name}")
    if refusal(nodes.on_node, node, "command -v mkfs.xfs"):
        pytest.skip("a volume that grows: needs xfsprogs")
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": cluster.namespace},
        "provisioner": "example.com/none",
        "allowVolumeExpansion": True,
    }
    run_line("kubectl create -f -", json.dumps(storage_class))
    with ExitStack() as stack:
        stack.callback(run_line, f"kubectl delete storageclass {cluster.namespace}")
        volumes = [stack.enter_context(provisioned(cluster, ordinal, node)) for ordinal in range(cluster.members)]
        with repeating(lambda: expand(cluster, volumes), 3):
            yield volumes
