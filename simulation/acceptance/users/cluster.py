"""Successive sandboxes with passwords, which share a spec and a backup destination."""

import base64
import json
import os
from pathlib import Path
from typing import Any

import yaml
from support.commands import eventually, run
from support.sandbox import Sandbox

KINDS = {
    "cassandra": "CassandraCluster",
    "elasticsearch": "ElasticsearchCluster",
    "mongodb": "MongoDBCluster",
    "mysql": "MySQLCluster",
    "opensearch": "OpenSearchCluster",
    "postgresql": "PostgreSQLCluster",
}


class Cluster:
    def __init__(self, name: str, directory: Path, members: int) -> None:
        self.name = name
        self.directory = directory
        self.members = members
        self.bucket = self.create_bucket("bucket")
        self.spec: dict[str, Any] = {}
        self.installs = 0
        self.current = Sandbox(name, directory / "0", members)

    @property
    def home(self) -> Path:
        return self.current.directory

    def create_bucket(self, name: str) -> Path:
        bucket = self.directory / name
        bucket.mkdir()
        bucket.chmod(0o777)
        return bucket

    def install(self, restore_from: str = "", own_destination: bool = False) -> None:
        """Loses the present cluster with its Secrets. The next has its spec before any server starts.

        With `own_destination`, it only restores from the shared one.
        """
        self.stop()
        self.installs += 1
        self.current = Sandbox(self.name, self.directory / str(self.installs), self.members)
        if self.name == "mongodb":
            for user in ["pilot", "admin"]:
                self.current.write_secret(user, f"password {self.installs} of {user}")
        destination = self.create_bucket(f"bucket-{self.installs}") if own_destination else self.bucket
        variables = f"PILOT_BACKUP_DESTINATION=file://{destination}\n"
        if own_destination:
            variables += f"PILOT_RESTORE_DESTINATION=file://{self.bucket}\n"
        if restore_from:
            variables += f"PILOT_RESTORE_FROM={restore_from}\n"
        self.current.write("pilot.env", variables)
        self.current.start(PILOT_SANDBOX_SECURE="1")
        self.current.select()
        eventually("the API", lambda: self.current.runs() and self.current.kubeconfig.exists(), 900)
        self.declare()

    def await_ready(self) -> None:
        self.current.await_start(900)

    def stop(self) -> None:
        self.current.close()

    def declare(self, **fields: Any) -> None:
        """Renders the spec with these fields, runs the setup Job's command, and gives the pilots their file."""
        self.spec.update(fields)
        resource = {
            "apiVersion": "pilotmesh.io/v1alpha1",
            "kind": KINDS[self.name],
            "metadata": {"name": self.name, "namespace": "default"},
            "spec": {"members": self.members, "pilot": {"image": "pilot"}, **self.spec},
        }
        file = self.directory / "cluster.yaml"
        file.write_text(yaml.safe_dump(json.loads(json.dumps(resource))))
        objects = yaml.safe_load_all(run("pilot", "render", "-f", file))
        policy = next(found for found in objects if found["metadata"]["name"] == f"{self.name}-policy")
        # The sandbox has its own logins, certificate and mesh key, in other places than a pod.
        own = {"generated": [], "clientTls": None, "meshKeys": None}
        access = json.dumps({**json.loads(policy["data"]["access.json"]), **own})
        run("pilot", "create-secrets", access, "--namespace=default", "--kubeconfig", os.environ["KUBECONFIG"])
        (self.home / "access.new").write_text(access)
        (self.home / "access.new").rename(self.home / "access.json")

    def sandbox(self, *arguments: str) -> str:
        return self.current.sandbox(*arguments)

    def pilots(self) -> Any:
        return self.current.pilots()

    def backup(self, command: str, *options: str) -> str:
        return run("pilot", "backup", command, self.name, *options)

    def state(self) -> Any:
        return json.loads(run("kubectl", "get", "configmap", f"{self.name}-pilots", "-ojsonpath={.data.record}"))

    def problem(self) -> str:
        """The message of `UsersNotApplied`."""
        conditions = self.state().get("conditions", [])
        return "".join(found["message"] for found in conditions if "UsersNotApplied" in found.values())

    def stored_secret(self, user: str) -> Any:
        return json.loads(run("kubectl", "get", "secret", f"{self.name}-user-{user}", "-ojson"))

    def secret(self, user: str) -> dict[str, str]:
        return {entry: base64.b64decode(text).decode() for entry, text in self.stored_secret(user)["data"].items()}

    def is_applied(self, user: str) -> bool:
        entry = next(entry for entry in self.spec["users"] if entry["name"] == user)
        grant = self.stored_secret(user)["metadata"]["annotations"].get("pilotmesh.io/grant-applied", "[]")
        return bool(json.loads(grant) == [entry["database"], entry["access"]])

    def await_users(self, *users: str) -> None:
        eventually(f"the users {users}", lambda: all(self.is_applied(user) for user in users), pause=2)

    def set_password(self, user: str, password: str) -> None:
        secret = self.stored_secret(user)
        secret["data"]["password"] = base64.b64encode(password.encode()).decode()
        run("kubectl", "replace", "--validate=false", "-f-", stdin=json.dumps(secret))
