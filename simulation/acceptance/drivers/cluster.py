"""What the real `pilot` renders and generates for a cluster."""

import base64
import json
from contextlib import closing
from pathlib import Path
from typing import Any

from support.commands import run
from support.sandbox import Sandbox

from drivers.machine import NAMESPACE
from drivers.service_account import service_account

type Secret = dict[str, str]

KINDS = {"postgresql": "PostgreSQLCluster", "mysql": "MySQLCluster", "mongodb": "MongoDBCluster"}
# Each is named after its password.
USERS = ["generated", "punctuated"]
PUNCTUATED = "p@ss:/?#&=+ %41'(x)"


def rendered_arguments(database: str, command: str, name: str = "orders", **pooler: object) -> list[str]:
    """The arguments of the container that runs this command of `pilot`."""
    users = [
        {"name": "generated", "database": "shop", "access": "owner"},
        {"name": "punctuated", "database": "shop", "access": "readWrite", "passwordSecret": "password"},
    ]
    spec = {"pilot": {"image": "pilot"}, "users": users}
    if database == "postgresql":
        spec["pooler"] = {"image": "pgbouncer", **pooler}
    metadata = {"name": name, "namespace": NAMESPACE}
    resource = {"apiVersion": "pilotmesh.io/v1alpha1", "kind": KINDS[database], "metadata": metadata, "spec": spec}
    objects = json.loads(run("pilot", "render", "--all", "-f-", "-ojson", stdin=json.dumps(resource)))["items"]
    pods = [item["spec"]["template"]["spec"] for item in objects if item["kind"] in ["Job", "Deployment"]]
    [arguments] = [pod["containers"][0]["args"] for pod in pods if command in pod["containers"][0]["args"]]
    return [argument.replace("$(POD_NAMESPACE)", NAMESPACE) for argument in arguments]


def kubectl(*arguments: str, stdin: str = "") -> Any:
    return json.loads(run("kubectl", "--cache-dir=/run/kubectl", "-ojson", *arguments, stdin=stdin))


def create_secret(name: str, entries: Secret) -> None:
    data = {entry: base64.b64encode(text.encode()).decode() for entry, text in entries.items()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": data}
    kubectl("create", "--validate=false", "-f-", stdin=json.dumps(secret))


def read_secrets() -> dict[str, Secret]:
    return {
        item["metadata"]["name"]: {entry: base64.b64decode(data).decode() for entry, data in item["data"].items()}
        for item in kubectl("get", "secrets")["items"]
    }


def generate_secrets(database: str, directory: Path) -> dict[str, Secret]:
    """Those of `orders`, and of a cluster `other` with the same CA. The sandbox provides only the API server."""
    with closing(Sandbox("model", directory / "sandbox", 1)) as sandbox:
        sandbox.start()
        sandbox.select()
        sandbox.await_start(120)
        create_secret("password", {"password": PUNCTUATED})
        config = kubectl("config", "view", "--raw")
        with service_account(config["clusters"][0]["cluster"]["server"], config["users"][0]["user"]["token"]) as pod:
            run("pilot", *rendered_arguments(database, "create-secrets"), **pod)
            create_secret("other-authority", read_secrets()["orders-authority"])
            run("pilot", *rendered_arguments(database, "create-secrets", "other"), **pod)
        secrets = read_secrets()
    assert secrets["other-certificate"]["ca.crt"] == secrets["orders-certificate"]["ca.crt"]
    return secrets
