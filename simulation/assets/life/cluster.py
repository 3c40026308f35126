"""One installation at a site: a sandbox, its Kubernetes API and the `pilot` CLI."""

import base64
import json
import secrets
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.client import HTTPException
from pathlib import Path
from typing import Any

import processes
from clock import Clock
from family import TIMEOUT, Login
from settings import Settings
from verdicts import PATIENCE, Check, Failed, Violation, eventually

CORE = "/api/v1/namespaces/default"
FOLLOW = "pilotmesh.io/follow"
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Refused(Failed):
    """A command has exited with an error."""


@dataclass
class Site:
    """What outlives a cluster: the bucket, the values in Git and the Secrets."""

    name: str
    bucket: Path
    keys: Path
    clock: Clock
    members: int
    image: str
    users: list[str] = field(default_factory=list)
    secrets: dict[str, dict[str, str]] = field(default_factory=dict)
    follow_server: dict[str, object] | None = None
    # The source's cluster and bucket.
    follow_archive: tuple[str, Path] | None = None
    restore_from: str | None = None
    installations: int = 0

    def follow_annotation(self) -> str | None:
        """A change of it restarts the members. A change of the pilot's variables alone does not."""
        return self.follow_archive[0] if self.follow_archive else None

    def variables(self) -> dict[str, str]:
        """What the chart sets in the pilot's container."""
        variables = {"PILOT_BACKUP_DESTINATION": f"file://{self.bucket}"}
        variables["PILOT_BACKUP_ENCRYPTION_KEYS"] = str(self.keys)
        if self.follow_archive:
            cluster, bucket = self.follow_archive
            variables["PILOT_FOLLOW_CLUSTER"] = cluster
            variables["PILOT_FOLLOW_DESTINATION"] = f"file://{bucket}"
            variables["PILOT_FOLLOW_ENCRYPTION_KEYS"] = str(self.keys)
        if self.restore_from:
            variables["PILOT_RESTORE_FROM"] = self.restore_from
        return variables


def policy_with(spec: dict[str, object], backup: dict[str, object] | None = None) -> str:
    head = {"apiVersion": "pilotmesh.io/v1alpha1", "kind": "ClusterPolicy", "metadata": {"name": "step"}}
    # The steps count the backups, and move the clock.
    backup = {"schedule": "never", "drillSchedule": "never", **(backup or {})}
    return json.dumps({**head, "spec": {**spec, "backup": backup}})


class Cluster:
    def __init__(self, settings: Settings, site: Site) -> None:
        site.installations += 1
        self.settings = settings
        self.site = site
        self.name = f"{site.name}-{site.installations}"
        self.directory = settings.root / self.name
        self.kubeconfig = self.directory / "kubeconfig-admin"
        self.set_path = f"/apis/apps/v1/namespaces/default/statefulsets/{settings.database}"
        self.applied_secrets: dict[str, dict[str, str]] = {}
        self.applied_variables: dict[str, str] = {}
        self.adopts = False
        self.listed: tuple[float, list[Any]] = (0, [])
        self.log = settings.root / f"{self.name}.log"
        self.process = processes.start([*settings.site, "--dir", str(self.directory)], self.log)

    def install(self) -> None:
        def has_started() -> Any:
            if self.process.poll() is not None:
                raise RuntimeError(f"the sandbox of {self.name} has exited: {self.log.read_text()}")
            return self.api("GET", self.set_path)

        eventually(Check.DONE, f"the Kubernetes API of {self.name}", has_started)
        for user in ["pilot", self.settings.family.administrator]:
            mounted = self.directory / "secrets" / user
            mounted.mkdir(parents=True, exist_ok=True)
            (mounted / "username").write_text(user)
            (mounted / "password").write_text(secrets.token_hex(16))
        self.apply()

    def apply(self) -> None:
        """Makes the changes that `helm upgrade` would make for the site's values."""
        site = self.site
        self.apply_secrets()
        users = [{"name": user, "database": user, "access": "owner", "secret": user} for user in site.users]
        access: dict[str, object] = {"database": self.settings.database, "cluster": self.settings.database}
        access["users"] = users
        if site.follow_server:
            access["follow"] = {"server": site.follow_server}
        self.mount("access.json", json.dumps(access))
        # This file applies to both containers, and replaces the sandbox's default destination.
        variables = {"PILOT_BACKUP_DESTINATION": f"file://{site.bucket}", **site.clock.variables()}
        if self.adopts:
            variables["PILOT_ADOPT"] = "true"
        self.mount("pilot.env", "".join(f"{name}={value}\n" for name, value in variables.items()))
        pod = self.api("GET", self.set_path)["spec"]["template"]["spec"]
        pilot = pod["initContainers"][0]
        pilot["env"] = [entry for entry in pilot["env"] if entry["name"] not in self.applied_variables]
        self.applied_variables = site.variables()
        pilot["env"] += [{"name": name, "value": value} for name, value in self.applied_variables.items()]
        pod["containers"][0]["image"] = site.image
        template = {"metadata": {"annotations": {FOLLOW: site.follow_annotation()}}, "spec": pod}
        self.api("PATCH", self.set_path, {"spec": {"template": template}})
        self.apply_size()

    def apply_size(self) -> None:
        self.api("PATCH", f"{self.set_path}/scale", {"spec": {"replicas": self.site.members}})

    def apply_secrets(self) -> None:
        for name, entries in list(self.site.secrets.items()):
            data = {key: base64.b64encode(value.encode()).decode() for key, value in entries.items()}
            if name not in self.applied_secrets:
                metadata = {"name": name, "annotations": {"pilotmesh.io/user-of": self.settings.database}}
                secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}
                self.api("POST", f"{CORE}/secrets", secret)
            elif self.applied_secrets[name] != entries:
                self.api("PATCH", f"{CORE}/secrets/{name}", {"data": data})
            self.applied_secrets[name] = entries

    def mount(self, name: str, text: str) -> None:
        staged = self.directory / f"{name}.new"
        staged.write_text(text)
        staged.replace(self.directory / name)

    @contextmanager
    def policy(self, text: str) -> Iterator[None]:
        usual = (self.directory / "policy.yaml").read_text()
        self.mount("policy.yaml", text)
        try:
            yield
        finally:
            self.mount("policy.yaml", usual)

    def api(self, method: str, path: str, body: object = None) -> Any:
        try:
            config = json.loads(self.kubeconfig.read_text())
            headers = {
                "Authorization": f"Bearer {config['users'][0]['user']['token']}",
                "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
            }
            url = config["clusters"][0]["cluster"]["server"] + path
            data = None if body is None else json.dumps(body).encode()
            request = urllib.request.Request(url, data, headers, method=method)
            with WITHOUT_PROXY.open(request, timeout=TIMEOUT) as response:
                return json.load(response)
        except (OSError, HTTPException, ValueError) as error:
            raise Failed(f"{method} {path} at {self.name}: {error}") from error

    def pods(self) -> list[Any]:
        """The pod with the primary's label comes first."""
        listed_at, pods = self.listed
        if time.monotonic() > listed_at + 1:
            pods = self.api("GET", f"{CORE}/pods")["items"]
            pods.sort(key=lambda pod: pod["metadata"]["labels"].get("pilotmesh.io/role") != "primary")
            self.listed = (time.monotonic(), pods)
        return pods

    def logins(self, application: str) -> list[Login]:
        """One for every pod, ready or not: the server itself must refuse what it may not take."""
        password = self.site.secrets[application]["password"]
        addresses = [pod["status"].get("podIP") for pod in self.pods()]
        return [Login(host, self.settings.port, application, password, application) for host in addresses if host]

    def administrator(self, host: str, database: str) -> Login:
        user = self.settings.family.administrator
        password = (self.directory / "secrets" / user / "password").read_text()
        return Login(host, self.settings.port, user, password, database)

    def record(self) -> Any:
        return json.loads(self.api("GET", f"{CORE}/configmaps/{self.settings.database}-pilots")["data"]["record"])

    def full_name(self) -> str:
        return f"{self.settings.database}/{self.record()['cluster']}"

    def home(self) -> Path:
        """Its folder in the bucket."""
        return self.site.bucket / self.full_name()

    def conditions(self) -> dict[str, str]:
        conditions = self.record().get("conditions", [])
        return {condition["type"]: condition["message"] for condition in conditions if condition["status"]}

    def is_settled(self) -> bool:
        def is_current(pod: Any) -> bool:
            conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
            return (
                conditions.get("Ready") == "True"
                and "deletionTimestamp" not in pod["metadata"]
                and pod["spec"]["containers"][0]["image"] == self.site.image
                and pod["metadata"].get("annotations", {}).get(FOLLOW) == self.site.follow_annotation()
            )

        pods = self.pods()
        return len(pods) == self.site.members and all(map(is_current, pods)) and not self.record().get("operation")

    def settle(self) -> None:
        eventually(Check.ONE_SITE, f"the members of {self.name} to be ready and up to date", self.is_settled)

    def spawn_pilot(self, *arguments: str) -> subprocess.Popen[str]:
        command = [*processes.BOUND, *self.settings.pilot, *arguments, "--kubeconfig", str(self.kubeconfig)]
        pipe = subprocess.PIPE
        return subprocess.Popen(command, env=processes.ENVIRONMENT, stdin=pipe, stdout=pipe, stderr=pipe, text=True)

    def pilot(self, *arguments: str, is_logged: bool = True) -> str:
        title = f"`pilot {' '.join(arguments)}` at {self.name}"
        process = self.spawn_pilot(*arguments)
        try:
            output, errors = process.communicate(timeout=PATIENCE)
        except subprocess.TimeoutExpired:
            process.kill()
            _, errors = process.communicate()
            raise Violation(Check.ONE_SITE, f"{title} has not ended in {PATIENCE} s: {errors[-1000:]}") from None
        if is_logged:
            self.settings.log(f"{title} exits with {process.returncode}\n{errors}{output}")
        if process.returncode != 0:
            raise Refused(errors.strip().rpartition("\n")[2])
        return output

    def backup(self, verb: str, *arguments: str) -> Any:
        return json.loads(self.pilot("backup", verb, self.settings.database, *arguments, "-ojson"))

    def backups(self) -> Any:
        return json.loads(self.pilot("backup", "list", self.settings.database, "-ojson", is_logged=False))

    def following(self) -> Any:
        return json.loads(self.pilot("follow", "status", "-ojson", is_logged=False))

    def log_state(self) -> None:
        for command in [["status"], ["why"], ["follow", "status"], ["backup", "list", self.settings.database]]:
            with suppress(Refused, Violation):
                self.pilot(*command)

    def kill_node(self, pod: str) -> list[int]:
        containers = processes.children(self.process.pid)
        victims = [pid for pid in containers if processes.has_argument(pid, f"/volumes/data-{pod}/")]
        processes.kill(victims)
        return victims

    def kill(self) -> None:
        if self.process.returncode is None:
            processes.kill([self.process.pid])
            self.process.wait()

    def destroy(self) -> None:
        """Only the logs stay."""
        self.kill()
        shutil.rmtree(self.directory / "volumes", ignore_errors=True)
        (self.directory / "pilot").unlink(missing_ok=True)
