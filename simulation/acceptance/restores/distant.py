"""A sandbox whose backups go to the benchmark's bucket."""

import json
import os
import time
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

from standby.sites import fetch
from support.commands import eventually, run
from support.servers import Login, peak_memory

from restores.bucket import HOST, NAME, Bucket
from restores.cluster import Cluster
from restores.shops import LONG, SHOPS, Shop

PREFIX = "pilot"
POLICY = """apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: sandbox }
spec: { backup: { schedule: never, drillSchedule: never } }
"""


class DistantCluster(Cluster):
    def __init__(self, name: str, directory: Path, members: int, bucket: Bucket) -> None:
        self.bucket = bucket
        self.pods: list[Any] = []
        self.port = 0
        self.peak_bytes = 0
        super().__init__(name, directory, members)

    def start(self, **variables: str) -> None:
        storage = {
            "DESTINATION": f"s3://{NAME}/{PREFIX}",
            "ENDPOINT": f"https://{HOST}:{self.bucket.relay.port}",
            "CREDENTIALS": self.bucket.credentials,
        }
        self.write("pilot.env", "".join(f"PILOT_BACKUP_{name}={value}\n" for name, value in storage.items()))
        self.write("policy.yaml", POLICY)
        if self.name == "mongodb":
            self.write_secret("app", "password of app")
        super().start(**variables)

    def await_start(self, seconds: int = 600) -> None:
        super().await_start(seconds)
        self.watch()
        self.port = self.administrator().port

    def watch(self) -> None:
        """Keeps `pods` and `peak_bytes` current. Call it often, because an agent that exits takes its peak with it."""
        # The sandbox prints a line when a pod changes, which is cheaper than asking it.
        *lines, _unfinished = self.events.read_text().split("\n")
        self.pods = json.loads(lines[-1]).get("pilots", [])
        for pod in self.pods:
            with suppress(OSError, IndexError):
                self.peak_bytes = max(self.peak_bytes, int(peak_memory(pod["pid"]).removesuffix(" kB")) * 1024)

    def logins(self, user: str) -> list[Login]:
        """A pod that is listed while it starts has no true port yet."""
        return [replace(self.login_at(pod, user), port=self.port) for pod in self.pods]

    def primary(self) -> Shop:
        return SHOPS[self.name](self.administrator())

    def shops(self) -> list[Shop]:
        """Every member's."""
        return [SHOPS[self.name](login) for login in self.logins(self.administrator().user)]

    def all_are_ready(self) -> bool:
        return sum(fetch(pod, "readyz") is not None for pod in self.pods) == self.members

    def listing(self) -> Any:
        return json.loads(run("pilot", "backup", "list", self.name, "-o", "json"))

    def await_automatic_backup(self, after: str = "") -> str:
        """The pilots take one after the cluster's creation, and after a restore."""

        def newest() -> str:
            return max((backup["name"] for backup in self.listing()["backups"] if backup["name"] > after), default="")

        return eventually("the automatic backup", newest, LONG, pause=0.5)

    def keep_only(self, newest: str) -> None:
        """Deletes the earlier backups, and with them the archived log of the load."""
        for backup in self.listing()["backups"]:
            if backup["name"] != newest:
                run("pilot", "backup", "delete", self.name, backup["name"])

    def stored_bytes(self) -> int:
        """The size of all chunks. Their names end with it."""
        chunks = self.bucket.folder(PREFIX).glob("*/*/chunks/shared/*")
        return sum(int(chunk.name.rpartition("-")[2]) for chunk in chunks)

    def settle(self) -> None:
        """Waits until all writes are archived and on disk, so that nothing else runs during a measurement."""
        began = time.time()

        def is_quiet() -> bool:
            listed = self.listing()
            ends = [datetime.fromisoformat(span["to"]).timestamp() for span in listed["restorable"] or []]
            return not listed["task"] and max(ends, default=0) > began and self.all_are_ready()

        eventually("the log archive", is_quiet, LONG, pause=0.5)
        self.bucket.empty_trash()
        os.sync()
