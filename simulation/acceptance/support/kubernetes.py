"""Namespaces on a real Kubernetes."""

import functools
import json
from pathlib import Path

from support import commands
from support.commands import run_line

PATIENCE = 600
# Pods take longer than a sandbox's processes, and each check loads the API server.
eventually = functools.partial(commands.eventually, seconds=PATIENCE, pause=3)


def create_namespace(name: str, kubeconfig: Path, context: str = "user") -> None:
    """Also writes the kubeconfig of a user who has the role `admin` there, and no other permissions."""
    run_line(f"kubectl create namespace {name}")
    run_line(f"kubectl -n {name} create serviceaccount user")
    run_line(f"kubectl -n {name} create rolebinding user --clusterrole=admin --serviceaccount={name}:user")
    token = run_line(f"kubectl -n {name} create token user --duration=3h")
    config = json.loads(run_line("kubectl config view --minify --flatten -o json"))
    cluster = config["clusters"][0]["name"]
    config["users"] = [{"name": context, "user": {"token": token}}]
    config["contexts"] = [{"name": context, "context": {"cluster": cluster, "user": context, "namespace": name}}]
    config["current-context"] = context
    kubeconfig.touch(0o600)
    kubeconfig.write_text(json.dumps(config))


def enforce_baseline(name: str) -> None:
    run_line(f"kubectl label namespace {name} pod-security.kubernetes.io/enforce=baseline")


def delete_namespace(name: str) -> None:
    run_line(f"kubectl -n {name} delete deployment,statefulset,pod --all --grace-period=1 --wait=false")
    run_line(f"kubectl delete namespace {name} --wait=false")
