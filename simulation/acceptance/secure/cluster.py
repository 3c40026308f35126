"""One cluster in a namespace of its own, driven by a user who has rights only there."""

import base64
import json
import os
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from databases import DATABASES

ROOT = Path(__file__).resolve().parents[3]
PATIENCE = 420


class CommandFailed(Exception):
    pass


def run(command: str, environment: dict[str, str] | None = None) -> str:
    arguments = ["bash", "-o", "pipefail", "-c", command]
    done = subprocess.run(arguments, cwd=ROOT, env=environment, input="", capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise CommandFailed(f"{done.stdout}{done.stderr}")
    return done.stdout


def eventually(what: str, check: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    last = ""
    while time.monotonic() < deadline:
        try:
            if check():
                return
        except CommandFailed as error:
            last = str(error)
        time.sleep(4)
    raise AssertionError(f"timed out waiting for {what}. {last}")


def refusal(attempt: Callable[[], object]) -> str:
    """The error of an attempt. Empty if it succeeds."""
    try:
        attempt()
    except CommandFailed as error:
        return str(error)
    return ""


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
            "secure": True,
            "members": members,
            "image": self.image,
            "pilot": {"image": os.environ["PILOT_E2E_PILOT_IMAGE"]},
            "policy": {"scale": {"settle": "1s"}, "rollout": {"settle": "2s"}},
            # After an uninstall, the members use up their grace period.
            "grace": "90s",
            # The certificates are inspected from outside the namespace.
            "network": {"clients": "anybody"},
        }
        self.environment = {**os.environ, "KUBECONFIG": str(directory / "kubeconfig")}

    def create_namespace(self) -> None:
        kubectl = f"kubectl -n {self.namespace}"
        run(f"kubectl create namespace {self.namespace} && {kubectl} create serviceaccount user")
        run(f"kubectl label namespace {self.namespace} pod-security.kubernetes.io/enforce=baseline")
        run(f"{kubectl} create rolebinding user --clusterrole=admin --serviceaccount={self.namespace}:user")
        config = json.loads(run("kubectl config view --minify --flatten -o json"))
        config["users"][0]["user"] = {"token": run(f"{kubectl} create token user --duration=3h").strip()}
        config["contexts"][0]["context"]["namespace"] = self.namespace
        Path(self.environment["KUBECONFIG"]).write_text(json.dumps(config))

    def delete_namespace(self) -> None:
        run(f"kubectl -n {self.namespace} delete statefulset,pod --all --grace-period=1 --wait=false")
        run(f"kubectl delete namespace {self.namespace} --wait=false")

    def run(self, command: str) -> str:
        return run(command.replace("-n shop", f"-n {self.namespace}"), self.environment)

    def helm(self, **changes: object) -> None:
        values = {**self.values, **changes}
        self.run(f"helm upgrade --install orders bootstrap/chart -f <(echo {shlex.quote(json.dumps(values))})")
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
        return {run(f"{client} -connect {address} | sed -n /BEGIN/,/END/p") for address in addresses}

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
        stop = threading.Event()

        def keep_writing() -> None:
            while not stop.wait(2):
                results.append(refusal(self.write))

        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()
        failures = [error for error in results if error]
        print(f"  {len(failures)} of {len(results)} writes failed")
        assert len(failures) <= allowed_failures, failures
        self.check_rows()
