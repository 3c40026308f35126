"""One cluster in a namespace of its own, driven by a user who has rights only there."""

import base64
import json
import os
import shlex
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from support.commands import refusal, repeating, run_line, shell
from support.kubernetes import create_namespace, delete_namespace, enforce_baseline, eventually

from secure.databases import DATABASES


class Cluster:
    def __init__(self, database: str, namespace: str, members: int, directory: Path) -> None:
        self.name = database
        self.database = DATABASES[database]
        self.namespace = namespace
        self.members = members
        self.directory = directory
        self.host = f"orders.{namespace}.svc"
        self.image = os.environ[f"PILOT_E2E_{database.upper()}_IMAGE"]
        self.login = "-u app" if self.database.application else ""
        self.written: list[str] = []
        self.values: dict[str, Any] = {
            **self.database.values,
            "database": database,
            "members": members,
            "image": self.image,
            "pilot": {"image": os.environ["PILOT_E2E_PILOT_IMAGE"]},
            "policy": {"scale": {"bounds": {"min": 1}, "settle": "1s"}, "rollout": {"settle": "2s"}},
            # Some scenarios put all members on one node, or have more members than nodes.
            "spread": {"nodes": "preferred"},
            # After an uninstall, the members use up their grace period.
            "grace": "90s",
            # The certificates are inspected from outside the namespace.
            "network": {"clients": "anybody"},
        }
        self.kubeconfig = directory / "kubeconfig"

    def create_namespace(self) -> None:
        create_namespace(self.namespace, self.kubeconfig)
        enforce_baseline(self.namespace)

    def allow_resizing(self) -> None:
        """The stock role `admin` lacks the permission, so a cluster administrator gives it to the user."""
        create = f"kubectl -n {self.namespace} create"
        run_line(f"{create} role resize --verb=get,patch --resource=pods/resize")
        run_line(f"{create} rolebinding resize --role=resize --serviceaccount={self.namespace}:user")

    def delete_namespace(self) -> None:
        delete_namespace(self.namespace)

    def run(self, command: str) -> str:
        return shell(command.replace("-n shop", f"-n {self.namespace}"), KUBECONFIG=str(self.kubeconfig))

    def helm(self, **changes: object) -> None:
        """`None` removes a value."""
        values = {name: value for name, value in (self.values | changes).items() if value is not None}
        # The values say how long to wait. Three Cassandra members can take longer than Helm waits by default.
        command = "helm upgrade --install orders bootstrap/chart --timeout 15m"
        self.run(f"{command} -f <(echo {shlex.quote(json.dumps(values))})")
        self.values = values

    def connect(self, arguments: str, login: str | None = None) -> str:
        return self.run(f"pilot connect -n shop orders {self.login if login is None else login} {arguments}")

    def secret(self, name: str, entry: str) -> str:
        data = json.loads(self.run(f"kubectl get secret {name} -o json"))["data"]
        return base64.b64decode(data[entry]).decode()

    def set_password(self, secret: str, password: str) -> None:
        self.run(f"kubectl patch secret {secret} -p {shlex.quote(json.dumps({'stringData': {'password': password}}))}")

    def pods(self) -> list[Any]:
        return list(json.loads(self.run("kubectl get pods -l statefulset.kubernetes.io/pod-name -o json"))["items"])

    def pod_ids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods()}

    def await_healthy(self) -> None:
        def is_healthy() -> bool:
            [row] = json.loads(self.run("pilot list -n shop -o json"))
            return bool(row["health"] == "healthy" and row["ready"] == self.members)

        eventually("a healthy cluster", is_healthy)

    @contextmanager
    def restarting(self) -> Iterator[None]:
        before = self.pod_ids()
        yield
        eventually("new pods", lambda: self.pod_ids().isdisjoint(before))
        self.await_healthy()

    def served(self, ca: str, host: str = "") -> set[str]:
        """The certificates that the members present, each verified with this CA."""
        (self.directory / "ca.crt").write_text(ca)
        verify = f"-CAfile {self.directory}/ca.crt -verify_hostname {host or self.host} -verify_return_error"
        client = f"timeout 20 openssl s_client {self.database.starttls} {verify}"
        addresses = [f"{pod['status'].get('podIP')}:{self.database.port}" for pod in self.pods()]
        return {shell(f"{client} -connect {address} | sed -n /BEGIN/,/END/p") for address in addresses}

    def await_certificate(self, ca: str) -> None:
        def is_loaded() -> bool:
            stored = self.secret("orders-certificate", "tls.crt")
            return all(served and stored.startswith(served) for served in self.served(ca))

        eventually("all members to present the Secret's certificate", is_loaded)

    def write(self, login: str | None = None) -> bool:
        key = f"key{time.time_ns()}"
        self.connect(self.database.write.replace("KEY", key), login)
        self.written.append(key)
        return True

    def check_rows(self) -> None:
        rows = self.connect(self.database.read)
        assert self.written and all(key in rows for key in self.written), rows

    @contextmanager
    def writing(self, allowed_failures: int = 0) -> Iterator[None]:
        """Each write opens a new connection."""
        results: list[str] = []
        with repeating(lambda: results.append(refusal(self.write)), 2):
            yield
        failures = [error for error in results if error]
        print(f"  {len(failures)} of {len(results)} writes failed")
        assert len(failures) <= allowed_failures, failures
        self.check_rows()
