"""One workload in a namespace of its own, and a user who has the role `admin` there."""

import json
import os
import re
import shlex
import subprocess
import time
from pathlib import Path
from typing import Any

from support.commands import Failed, run_line
from support.kubernetes import PATIENCE, create_namespace, delete_namespace, enforce_baseline, eventually

from adopt.workloads import ETCD, Object, Server, manifests

ADOPT = "pilot adopt -n shop orders --image registry.example/pilot:0.5.0"
UNDO = "pilot adopt -n shop orders --undo"


class Namespace:
    def __init__(self, name: str, directory: Path) -> None:
        self.name = name
        self.directory = directory
        self.container = "server"
        self.written: list[str] = []
        self.kubeconfig = directory / "kubeconfig"
        create_namespace(name, self.kubeconfig)
        enforce_baseline(name)

    def delete(self) -> None:
        for volume in self.volumes():
            patch = json.dumps({"spec": {"persistentVolumeReclaimPolicy": "Delete"}})
            run_line(f"kubectl patch pv {volume['metadata']['name']} -p '{patch}'")
        run_line(f"kubectl delete clusterrole,clusterrolebinding {self.name} --ignore-not-found")
        delete_namespace(self.name)

    def volumes(self) -> list[Object]:
        listed = json.loads(run_line("kubectl get pv -o json"))["items"]
        return [volume for volume in listed if volume["spec"].get("claimRef", {}).get("namespace") == self.name]

    def grant_volume(self) -> None:
        [name] = [volume["metadata"]["name"] for volume in self.volumes()]
        run_line(f"kubectl create clusterrole {self.name} --verb=get,patch --resource=pv --resource-name={name}")
        subject = f"--serviceaccount={self.name}:user"
        run_line(f"kubectl create clusterrolebinding {self.name} --clusterrole={self.name} {subject}")

    def typed(self, command: str) -> str:
        command = command.replace("registry.example/pilot:0.5.0", os.environ["PILOT_E2E_PILOT_IMAGE"])
        return command.replace("-n shop", f"-n {self.name}")

    def run(self, command: str, text: str = "") -> str:
        return run_line(self.typed(command), text, KUBECONFIG=str(self.kubeconfig))

    def refused(self, command: str, *expected: str, text: str = "") -> None:
        try:
            self.run(command, text)
        except Failed as error:
            assert all(part in str(error) for part in expected), error
        else:
            raise AssertionError(f"`{command}` succeeded")

    def get(self, what: str) -> Any:
        return json.loads(self.run(f"kubectl get {what} -o json"))

    def install(self, server: Server, kind: str, has_template: bool = False, replicas: int = 1) -> None:
        self.server = server
        self.workload = f"{kind}/orders"
        objects = {"apiVersion": "v1", "kind": "List", "items": manifests(server, kind, has_template, replicas)}
        self.manifests = json.dumps(objects)
        self.run("kubectl apply -f -", self.manifests)
        self.run(f"kubectl rollout status {self.workload} --timeout={PATIENCE}s")
        self.original = self.state()

    def login(self, secret: str, user: str, password: str) -> None:
        entries = f"--from-literal=username={user} --from-literal=password={shlex.quote(password)}"
        self.run(f"kubectl create secret generic {secret} {entries}")

    def state(self) -> object:
        """What an undo restores."""
        objects = self.get("deployments,statefulsets,services,roles,rolebindings,serviceaccounts,secrets")["items"]
        return {(one["kind"], one["metadata"]["name"]): one.get("spec") for one in objects}

    def inside(self, command: str) -> str:
        return f"kubectl exec service/orders -c {self.container} -- {command}"

    def query(self, statement: str) -> str:
        arguments = statement if self.server.image == ETCD.image else shlex.quote(statement)
        return self.run(self.inside(f"{self.server.client} {arguments}"))

    def check_data(self) -> None:
        """Writes through the user's Service, and finds all earlier writes."""

        def write() -> bool:
            key = f"key{time.time_ns()}"
            self.query(self.server.write.replace("KEY", key))
            self.written.append(key)
            return True

        eventually("a write", write)
        rows = self.query(self.server.read)
        assert all(key in rows for key in self.written), rows

    def check_restored(self) -> None:
        self.check_data()
        assert self.state() == self.original, (self.state(), self.original)
        assert all(volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete" for volume in self.volumes())
        assert not self.server.leftovers or self.query(self.server.leftovers) == "0"

    def check_volumes(self) -> None:
        mounts = [volume for pod in self.get("pods")["items"] for volume in pod["spec"].get("volumes", [])]
        claims = [mount["persistentVolumeClaim"]["claimName"] for mount in mounts if "persistentVolumeClaim" in mount]
        volumes = self.volumes()
        assert len(set(claims)) == len(claims) <= len(volumes), claims
        for volume in volumes:
            assert volume["status"]["phase"] == "Bound" or volume["spec"]["persistentVolumeReclaimPolicy"] == "Retain"

    def kill_at(self, command: str, pattern: str) -> bool:
        """Kills the command at the first matching line after it has begun its first step. False if it ends before."""
        words = shlex.split(self.typed(f"{command} --yes"))
        pipes: Object = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig)}
        has_begun = False
        lines = []
        with subprocess.Popen(words, env=environment, text=True, **pipes) as process:
            for line in process.stderr or []:
                lines.append(line)
                assert not line.startswith("  warning"), line
                if has_begun and re.match(pattern, line):
                    process.kill()
                    return True
                has_begun |= line.startswith("[")
        assert process.returncode == 0 or "no adoption to undo" in lines[-1], "".join(lines)
        return False

    def interrupted(self, command: str) -> None:
        """Kills the command after each write and each step, and starts it again."""
        kills = 0
        while self.kill_at(command, r"\[|  (created|changed|deleted) "):
            kills += 1
            self.check_volumes()
        assert kills > 5, kills
        print(f"  killed {kills} times")

    def allow_one_member(self) -> None:
        """Lets the cluster of three fall below that size."""
        head = {"apiVersion": "pilotmesh.io/v1alpha1", "kind": "ClusterPolicy", "metadata": {"name": "orders"}}
        policy = json.dumps({**head, "spec": {"scale": {"bounds": {"min": 1}}}})
        patch = shlex.quote(json.dumps({"data": {"policy.yaml": policy}}))
        self.run(f"kubectl -n shop patch configmap orders-policy --patch {patch}")
        logs = [f"kubectl -n shop logs orders-{ordinal} -c pilot" for ordinal in range(3)]
        eventually("the policy", lambda: all("policy changed" in self.run(command) for command in logs))

    def scale(self, members: int) -> None:
        def is_settled() -> bool:
            [row] = json.loads(self.run("pilot list -n shop -o json"))
            record = json.loads(self.get("configmap orders-pilots")["data"]["record"])
            return bool(row["ready"] == len(record["members"]) == members and not record.get("intent"))

        self.run(f"kubectl -n shop scale statefulset orders --replicas={members}")
        eventually(f"{members} members", is_settled)
        self.check_data()
