"""A site: one sandbox with its own Kubernetes API, bucket and keys."""

import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import time
import urllib.request
from contextlib import closing, suppress
from http.client import HTTPException
from pathlib import Path
from typing import Any

from support.clients import SESSIONS, Mongodb, Session
from support.commands import Failed, eventually, refusal, run
from support.sandbox import Sandbox
from support.servers import Login
from support.storage import Gateway, Minio

KEPT_BACKUPS = 2
POLICY = f"""apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: {{ name: sandbox }}
spec: {{ backup: {{ keep: {KEPT_BACKUPS}, schedule: never, drillSchedule: never }} }}
"""


class Site(Sandbox):
    def __init__(self, directory: Path, database: str, members: int, minio: Minio) -> None:
        super().__init__(database, directory, members)
        self.name = directory.name
        self.database = database
        self.name_in_bucket = database
        self.gateway = Gateway(minio, self.name)
        self.environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig)}
        self.listed: list[Any] = []
        self.listed_at = 0.0
        self.keys = directory / "backup-keys"
        self.source_keys = directory / "source-keys"
        self.keys.mkdir(parents=True)
        self.add_key()
        self.write("policy.yaml", POLICY)
        self.write_variables({})
        self.has_passwords = database != "mongodb"

    def require_passwords(self) -> None:
        if not self.has_passwords:
            self.has_passwords = True
            self.write_secret("pilot", secrets.token_hex(16))
            self.write_secret("admin", secrets.token_hex(16))
            self.write_secret("app", "the same at both sites")

    def add_key(self) -> None:
        (self.keys / f"key-{time.time_ns()}").write_text(secrets.token_hex(32))

    def copy_keys(self, source: Site) -> None:
        shutil.copytree(source.keys, self.source_keys, dirs_exist_ok=True)

    def storage(self, bucket: str, keys: Path) -> dict[str, object]:
        return {
            "DESTINATION": f"s3://{bucket}/shop",
            "ENDPOINT": self.gateway.url,
            "CREDENTIALS": self.gateway.minio.credentials,
            "ENCRYPTION_KEYS": keys,
        }

    def write_variables(self, follow: dict[str, object]) -> None:
        lines = [f"PILOT_BACKUP_{name}={value}\n" for name, value in self.storage(self.name, self.keys).items()]
        lines += [f"PILOT_FOLLOW_{name}={value}\n" for name, value in follow.items()]
        (self.directory / "pilot.env").write_text("".join(lines))
        self.follow = follow

    def point_at(self, source: Site, **changes: object) -> None:
        """Sets `follow.archive`, and restarts the pilots if that is a change."""
        self.copy_keys(source)
        follow = {"CLUSTER": source.name_in_bucket, **self.storage(source.name, self.source_keys), **changes}
        if follow != self.follow:
            self.write_variables(follow)
            if self.process:
                self.kill_pilots()
                self.await_ready()

    def cut_power(self) -> None:
        """Kills the sandbox and all its descendants, so that none sees another exit. The page cache survives."""
        if not self.process:
            return
        tree = [self.process.pid]
        for pid in tree:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                with suppress(OSError):
                    tree += map(int, children.read_text().split())
        for pid in reversed(tree):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()
        self.process = None

    def wipe(self) -> None:
        """Loses the site, apart from its values, its Secrets and its bucket."""
        self.cut_power()
        kept = {"sandbox.json", "policy.yaml", "pilot.env", "secrets", self.keys.name, self.source_keys.name}
        run("rm", "-rf", *(path for path in self.directory.iterdir() if path.name not in kept))

    def pilot(self, *arguments: object) -> str:
        return run("pilot", *arguments, KUBECONFIG=str(self.kubeconfig))

    def kubectl(self, *arguments: object) -> str:
        return run("kubectl", *arguments, KUBECONFIG=str(self.kubeconfig))

    def set_settings(self, text: str) -> None:
        """Replaces the user's settings of the server, which starts a rollout."""
        container = {"name": "database", "env": [{"name": "DATABASE_SETTINGS", "value": text}]}
        patch = {"spec": {"template": {"spec": {"containers": [container]}}}}
        self.kubectl("patch", "statefulset", self.database, "-p", json.dumps(patch))

    def spawn_pilot(self, *arguments: object) -> subprocess.Popen[str]:
        command = ["pilot", *map(str, arguments)]
        pipe = subprocess.PIPE
        return subprocess.Popen(command, env=self.environment, stdout=pipe, stderr=subprocess.STDOUT, text=True)

    def kill_pilots(self) -> None:
        for pod in self.pods():
            refusal(self.sandbox, "kill", "pilot", pod["name"])

    def pods(self) -> list[Any]:
        if not self.process:
            raise Failed(f"{self.name} is off")
        if time.monotonic() > self.listed_at + 3:
            self.listed = self.pilots()
            self.listed_at = time.monotonic()
        return self.listed

    def states(self) -> dict[str, Any]:
        """The state of each pilot that answers."""
        return {pod["name"]: json.loads(text) for pod in self.pods() if (text := fetch(pod, "state"))}

    def reports(self) -> dict[str, Any]:
        """Each member's own report."""
        return {name: state.get("admin", {}).get(name, {}) for name, state in self.states().items()}

    def copies(self) -> list[Any]:
        return [report.get("standby", {}).get("copy", {}) for report in self.reports().values()]

    def primary(self) -> Any:
        reports = self.reports()
        for pod in self.pods():
            if reports.get(pod["name"], {}).get("role") == "primary":
                return pod
        raise Failed(f"{self.name} has no primary")

    def await_ready(self) -> None:
        def is_ready() -> bool:
            ready = [pod for pod in self.pods() if fetch(pod, "readyz") is not None]
            is_settled = all(state["coordinator"] and not state["operation"] for state in self.states().values())
            return len(ready) == self.members and is_settled and bool(self.primary())

        eventually(f"the members of {self.name}", is_ready, 900)

    def login(self, user: str) -> Login:
        return self.login_at(self.primary(), user)

    def session(self, user: str = "app") -> closing[Session]:
        return closing(SESSIONS[self.database](self.login(user)))

    def create_application_user(self) -> None:
        """The sandboxes of the other databases have one."""
        if self.database == "mongodb" and self.has_passwords:
            with closing(Mongodb(self.login("admin"))) as session:
                session.create_user("app", self.login("app").password)

    def status(self) -> Any:
        return json.loads(self.pilot("follow", "status", "-o", "json"))

    def await_role(self, role: str) -> None:
        eventually(f"{self.name} to be {role}", lambda: self.status()["role"] == role)

    def await_problem(self, words: str) -> None:
        eventually(f"a problem with {words}", lambda: words in str(self.status()["problem"]))

    def conditions(self) -> set[str]:
        record = json.loads(self.kubectl("get", "configmap", f"{self.database}-pilots", "-ojsonpath={.data.record}"))
        return {condition["type"] for condition in record.get("conditions", []) if condition["status"]}

    def await_condition(self, name: str, is_set: bool = True) -> None:
        eventually(f"{name} to be {is_set} at {self.name}", lambda: (name in self.conditions()) == is_set)

    def back_up(self) -> None:
        self.pilot("backup", "create", self.database)

    def backups(self) -> set[str]:
        listed = json.loads(self.pilot("backup", "list", self.database, "-o", "json"))
        return {backup["name"] for backup in listed["backups"]}

    def restore(self, to: str) -> None:
        self.pilot("backup", "restore", self.database, "--to", to, "--replace")
        pending = eventually("the approval", lambda: re.search(r"restore-\d[\w-]+", self.pilot("approve")))
        self.pilot("approve", pending[0])
        self.pilot("backup", "wait", self.database)


def fetch(pod: Any, path: str) -> str | None:
    url = pod["stateUrl"].removesuffix("state") + path
    with suppress(OSError, HTTPException), urllib.request.urlopen(url, timeout=5) as response:
        return str(response.read().decode())
    return None
