"""Runs the commands and values of docs/tasks/standby.md on a real Kubernetes."""

import json
import re
import textwrap
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from support.commands import eventually, note, refusal, repeating, run

from standby.namespaces import Namespace

PAGE = Path("docs/tasks/standby.md").read_text()
EXAMPLE_TIME = "2030-01-02T09:14:59Z"
ASKING = ("pilot promote ", "pilot demote ", "pilot follow start ")


def blocks(language: str) -> list[str]:
    return [textwrap.dedent(block) for block in re.findall(rf"```{language}\n(.*?) *```", PAGE, re.DOTALL)]


class Runbook:
    def __init__(self, directory: Path, east: Namespace, west: Namespace) -> None:
        self.directory = directory
        self.east = east
        self.west = west
        self.commands = {line for block in blocks("sh") for line in block.splitlines()}
        self.typed: set[str] = set()
        self.written: list[str] = []
        (directory / "bootstrap").symlink_to(Path("bootstrap").resolve())
        for block in blocks("yaml"):
            (directory / block.splitlines()[0].removeprefix("# ")).write_text(block)

    def type(self, command: str, *more: str, moment: str = "") -> None:
        assert command in self.commands, f"the page does not have `{command}`"
        self.typed.add(command)
        words = [*command.replace(EXAMPLE_TIME, moment).split(), *more]
        if command.startswith(ASKING):
            words.append("--yes")
        for site in (self.east, self.west):
            if f"--source-context {site.context}" in command:
                words += ["--source-namespace", site.name]
        note(" ".join(words))
        contexts = f"KUBECONFIG={self.east.kubeconfig}:{self.west.kubeconfig}"
        print(textwrap.indent(run("env", "-C", self.directory, contexts, *words), "    "))

    def helm(self, site: Namespace, beginning: str, follows: bool) -> None:
        [command] = [command for command in self.commands if command.startswith(beginning)]
        (self.directory / "test.json").write_text(json.dumps(site.values(follows)))
        self.type(command, "-f", "test.json")

    def write(self, site: Namespace) -> str:
        key = f"key{time.time_ns()}"
        site.sql(f"INSERT INTO orders VALUES ('{key}')")
        self.written.append(key)
        return key

    @contextmanager
    def writing(self, site: Namespace) -> Iterator[None]:
        self.write(site)
        with repeating(lambda: refusal(self.write, site), 0.5):
            yield

    def check_serves(self, site: Namespace) -> None:
        eventually(f"a write at {site.context}", lambda: self.write(site))
        lost = set(self.written) - set(site.sql("TABLE orders").split())
        assert not lost, f"acknowledged writes are lost: {sorted(lost)}"
        note(f"{site.context} has all {len(self.written)} acknowledged writes")
        eventually("the Service", site.endpoints)
        site.await_verdict("is healthy")

    def set_up(self) -> None:
        self.helm(self.east, "helm install orders bootstrap/chart --kube-context east ", follows=False)
        self.east.await_verdict("is healthy")
        eventually("the table", lambda: self.east.sql("CREATE TABLE IF NOT EXISTS orders (label text)"))
        self.write(self.east)
        self.helm(self.west, "helm install orders bootstrap/chart --kube-context west ", follows=True)
        self.west.await_copies()
        self.type("pilot follow status --context west")
        self.type("pilot status --context west")
        assert not self.west.endpoints()
        self.west.pilot("doctor")

    def move(self) -> None:
        with self.writing(self.east):
            self.type("pilot promote --context west --source-context east")
        self.check_serves(self.west)
        self.type("pilot follow status --context east")
        self.east.await_verdict("is demoted, and takes no writes")
        self.east.check_fenced()

    def move_back(self) -> None:
        pods = self.east.pod_ids()
        self.helm(self.east, "helm upgrade orders bootstrap/chart --kube-context east ", follows=True)
        eventually("new pods", lambda: len(self.east.pod_ids() - pods) == self.east.members, 900)
        self.east.await_members()
        self.east.check_fenced()
        self.return_to_east()

    def return_to_east(self) -> None:
        self.type("pilot follow start --context east")
        self.east.await_copies()
        with self.writing(self.west):
            self.type("pilot promote --context east --source-context west")
        self.check_serves(self.east)
        self.west.check_fenced()
        self.type("pilot follow start --context west")
        self.west.await_copies()

    def disaster(self) -> None:
        self.east.kubectl("scale", "statefulset", "orders", "--replicas=0")
        self.west.await_screen("SourceSilent")
        self.type("pilot promote --context west")
        self.check_serves(self.west)

        self.east.kubectl("scale", "statefulset", "orders", f"--replicas={self.east.members}")
        self.west.await_screen("OldSiteOpen")
        self.east.await_members()
        self.type("pilot demote --context east")
        self.east.check_fenced()
        self.west.await_verdict("is healthy")
        self.return_to_east()

    def go_back(self) -> None:
        """The standby has no delay, so this is the case of a copy that has passed the time."""
        self.write(self.east)
        time.sleep(2)
        moment = datetime.now(UTC).isoformat(timespec="seconds")
        self.east.sql("DELETE FROM orders")
        self.west.await_copies()
        self.type("pilot demote --context east")
        self.type(f"pilot promote --context west --to {EXAMPLE_TIME}", moment=moment)
        self.check_serves(self.west)
