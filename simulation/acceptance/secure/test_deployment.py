"""`followMembers` and `wait`, with the `helm` in PATH and an imitation of Argo CD. The scenarios share one cluster."""

import json
import re
from typing import Any

import pytest
from support.commands import refusal, repeating, run_line
from support.kubernetes import eventually

from secure.cluster import Cluster

pytestmark = [pytest.mark.databases("postgresql"), pytest.mark.mode("deployment")]


def get(cluster: Cluster, name: str) -> Any:
    return json.loads(cluster.run(f"kubectl get {name} -o json"))


@pytest.fixture(scope="session")
def cluster(uninstalled: Cluster) -> Cluster:
    uninstalled.helm(wait="4m", members=1, resources={"limits": {"memory": "512Mi"}})
    uninstalled.connect("--timeout 1s " + uninstalled.database.create)
    uninstalled.write()
    return uninstalled


def test_rollback_follows_a_failed_hook(cluster: Cluster) -> None:
    assert "orders-check" in refusal(lambda: cluster.helm(policy={"backup": {"schedule": "99 3 * * *"}}))
    cluster.run("helm rollback orders")
    cluster.check_rows()


def test_rollback_repairs_a_pod_that_never_started(cluster: Cluster) -> None:
    assert refusal(lambda: cluster.helm(wait="40s", resources={"limits": {"memory": "900Gi"}}))
    eventually("the reason", lambda: "Insufficient memory" in refusal(cluster.run, "pilot why -n shop orders"))
    cluster.run("helm rollback orders --wait")
    cluster.run("pilot wait -n shop orders --timeout 0s")
    cluster.check_rows()


def test_quota_is_named(cluster: Cluster) -> None:
    quota = f"-n {cluster.namespace} quota volumes"
    run_line(f"kubectl create {quota} --hard=persistentvolumeclaims=1")
    assert refusal(lambda: cluster.helm(wait="20s", members=2))
    for command in ["kubectl logs job/orders-wait", "pilot why -n shop orders", "pilot doctor -n shop orders"]:
        assert "exceeded quota" in cluster.run(f"{command} || true"), command
    cluster.run("pilot wait -n shop orders --for serving --timeout 0s")
    run_line(f"kubectl delete {quota}")
    cluster.helm()


def test_stuck_hook_is_named(cluster: Cluster) -> None:
    hooks = phases(cluster, pilot={"image": "registry.example/pilot:none"}, imagePullPolicy="Never")["PreSync"]
    kubectl(cluster, "delete --ignore-not-found", hooks)
    kubectl(cluster, "create", hooks)
    eventually("the reason", lambda: "cannot pull image" in cluster.run("pilot why -n shop orders"))
    assert "Pod orders-check" in cluster.run("pilot doctor -n shop orders || true")
    kubectl(cluster, "delete", hooks)


def test_upgrade_after_a_failed_one_closes_its_service(cluster: Cluster) -> None:
    assert refusal(lambda: cluster.helm(wait="1s", members=2, service={"type": "NodePort"}))
    assert get(cluster, "service orders")["spec"]["type"] == "NodePort"
    cluster.helm()
    assert get(cluster, "service orders")["spec"]["type"] == "ClusterIP"


def test_values_scale_out(cluster: Cluster) -> None:
    cluster.helm(members=3)
    assert get(cluster, "statefulset orders")["status"]["readyReplicas"] == 3
    assert get(cluster, "pdb orders")["spec"]["maxUnavailable"] == 1


def phases(cluster: Cluster, release: str = "orders", **changes: object) -> dict[str, list[str]]:
    """The manifests of each of Argo CD's phases. It renders without a cluster, and ignores rollback and test hooks."""
    values = cluster.directory / "values.json"
    values.write_text(json.dumps({**cluster.values, **changes}))
    found: dict[str, list[str]] = {"PreSync": [], "Objects": [], "Sync": [], "PostSync": []}
    capabilities = "--kube-version 1.37.0 --api-versions batch/v1/Job"
    rendered = cluster.run(f"helm template {release} bootstrap/chart {capabilities} -f {values}")
    for text in rendered.split("\n---\n"):
        hook = "".join(re.findall("helm.sh/hook: (.*)", text))
        if "argocd.argoproj.io/hook: Sync" in text:
            found["Sync"].append(text)
        elif re.search("pre-(install|upgrade)", hook):
            found["PreSync"].append(text)
        elif re.search("post-(install|upgrade)", hook):
            found["PostSync"].append(text)
        elif not hook:
            found["Objects"].append(text)
    return found


def kubectl(cluster: Cluster, command: str, manifests: list[str]) -> str:
    return run_line(f"kubectl {command} -f -", "\n---\n".join(manifests), KUBECONFIG=str(cluster.kubeconfig))


def run_hooks(cluster: Cluster, manifests: list[str]) -> None:
    kubectl(cluster, "delete --ignore-not-found", manifests)
    kubectl(cluster, "create", manifests)
    kubectl(cluster, "wait --for=condition=complete --timeout=5m", [text for text in manifests if "kind: Job" in text])
    kubectl(cluster, "delete", manifests)


def test_sync_refuses_the_service_of_another_server(cluster: Cluster) -> None:
    cluster.run("kubectl create service clusterip legacy --tcp=5432")
    hooks = [text for text in phases(cluster, "legacy")["PreSync"] if "name: legacy-names" in text]
    kubectl(cluster, "create", hooks)
    cluster.run("kubectl wait job/legacy-names --for=condition=failed --timeout=2m")
    assert "Service legacy leads to another server" in cluster.run("kubectl logs job/legacy-names")
    kubectl(cluster, "delete", hooks)


def test_sync_scales_in_under_self_heal_and_regenerates_a_secret(cluster: Cluster) -> None:
    cluster.helm(members=3)
    secret = cluster.run("kubectl get secrets -o name | grep app").strip()
    cluster.run(f"kubectl delete {secret}")
    wanted = phases(cluster, members=1)
    assert not wanted["PostSync"], "it would never start beside an unready pod"
    run_hooks(cluster, wanted["PreSync"])
    kubectl(cluster, "apply", wanted["Objects"])
    ended_as_member: set[str] = set()

    def heal() -> None:
        kubectl(cluster, "apply", wanted["Objects"])
        ending = {pod["metadata"]["name"] for pod in cluster.pods() if "deletionTimestamp" in pod["metadata"]}
        record = json.loads(get(cluster, "configmap orders-pilots")["data"]["record"])
        ended_as_member.update(ending.intersection(record["members"]))

    with repeating(heal, 3):
        run_hooks(cluster, wanted["Sync"])
    assert not ended_as_member
    assert len(cluster.pods()) == 1
    cluster.write()
    cluster.check_rows()
