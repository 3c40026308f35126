"""Records when rules change a cluster's size, and when its pods come and go. All times are Unix seconds."""

import json
import re
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from support.commands import note, repeating

from secure.cluster import Cluster


@dataclass(frozen=True)
class Change:
    time: float
    before: int
    after: int

    @property
    def is_out(self) -> bool:
        return self.after > self.before


@dataclass(frozen=True)
class Reaction:
    """The seconds until the first new pod was requested."""

    after_for: float
    # From the end of `for` or of the cooldown, whichever was later.
    after_due: float


class Timeline:
    def __init__(self, members: int) -> None:
        self.members = members
        self.decisions: list[Change] = []
        self.pods: list[Change] = []
        # What /state said about the rule `target-out`, and when.
        self.statuses: list[tuple[float, Any]] = []
        # What it said last about each rule, by name.
        self.rules: dict[str, Any] = {}
        self.verdict = ""

    def size(self, changes: list[Change]) -> int:
        return changes[-1].after if changes else self.members

    def see_annotation(self, text: str) -> None:
        before = self.size(self.decisions)
        after = int(text.split()[-1]) if text else self.members
        if after != before:
            self.decisions.append(Change(time.time(), before, after))
            note(f"a rule scales from {before} to {after} members")

    def see_pod(self, event: str) -> None:
        if step := {"ADDED": 1, "DELETED": -1}.get(event):
            before = self.size(self.pods)
            self.pods.append(Change(time.time(), before, before + step))
            note(f"{before + step} pods")

    def see_state(self, address: str) -> None:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f"http://{address}:7300/state", timeout=30
        ) as response:
            state = json.load(response)
        rules = state.get("rules", [])
        self.statuses.extend((time.time(), rule) for rule in rules if rule["name"] == "target-out")
        for rule in rules:
            if rule["state"] != self.rules.get(rule["name"], {}).get("state"):
                note(f"rule {rule['name']} is {rule['state']}: {rule['facts']} {rule.get('reason') or ''}")
        self.rules = {rule["name"]: rule for rule in rules}
        verdict = state.get("verdict", {}).get("headline", "")
        # Times and progress change with each reading.
        if re.sub(r"[ (]\d+", "", verdict) != re.sub(r"[ (]\d+", "", self.verdict):
            note(verdict)
        self.verdict = verdict

    def is_due_within(self, rule: str, seconds: float) -> bool:
        due = self.rules.get(rule, {}).get("dueAt")
        return due is not None and due <= time.time() + seconds

    def peak(self) -> int:
        return max((change.after for change in self.pods), default=self.members)

    def member_minutes(self, start: float, end: float) -> float:
        """A member counts from the request for its pod until that pod is gone."""
        added = sum((change.after - change.before) * (end - change.time) for change in self.pods if change.time < end)
        return (self.members * (end - start) + added) / 60

    def reversals(self) -> list[float]:
        """The seconds from each decision to the next one, if that goes the other way."""
        return [later.time - first.time for first, later in pairwise(self.decisions) if first.is_out != later.is_out]

    def reaction(self, decision: Change, hold: int) -> Reaction:
        pod = next(change for change in self.pods if change.is_out and change.time > decision.time - 1)
        waiting = [status for seen, status in self.statuses if seen < decision.time and "dueAt" in status]
        # The rule's status after the decision, with the next cooldown, can arrive before the decision does.
        status = [status for status in waiting if status["dueAt"] <= decision.time + 1][-1]
        return Reaction(pod.time - status["since"] - hold, pod.time - status["dueAt"])


@contextmanager
def watching(cluster: Cluster, objects: list[str], path: str, see: Callable[[str], None]) -> Iterator[None]:
    """Passes on this field of each later event."""
    options = ["--watch-only", "--output-watch-events", f'--output=jsonpath={{{path}}}{{"\\n"}}']
    command = ["kubectl", f"--kubeconfig={cluster.kubeconfig}", "get", *objects, *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:

        def follow() -> None:
            for line in process.stdout or []:
                see(line.strip())

        thread = threading.Thread(target=follow)
        thread.start()
        try:
            yield
            assert thread.is_alive(), f"the watch of {objects[0]} ended early"
        finally:
            process.terminate()
            thread.join()


@contextmanager
def recording(cluster: Cluster) -> Iterator[Timeline]:
    timeline = Timeline(cluster.members)
    address = cluster.run("kubectl get pod orders-0 -o jsonpath={.status.podIP}")
    annotation = r".object.metadata.annotations.pilotmesh\.io/scaled-by-rule"
    with (
        watching(cluster, ["statefulsets"], annotation, timeline.see_annotation),
        watching(cluster, ["pods", "--selector=statefulset.kubernetes.io/pod-name"], ".type", timeline.see_pod),
        repeating(lambda: timeline.see_state(address), 1),
    ):
        yield timeline
