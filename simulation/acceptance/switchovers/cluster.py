"""A sandbox in which a test can act in the middle of a switchover."""

import json
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

from support.clients import Mysql, Postgresql, SqlSession
from support.commands import eventually, run
from support.sandbox import SoleSandbox


class Cluster(SoleSandbox):
    def labelled(self) -> list[str]:
        """The pods with the write label."""
        pods = json.loads(run("kubectl", "get", "pods", "-l", "pilotmesh.io/role=primary", "-ojson"))["items"]
        return [pod["metadata"]["name"] for pod in pods]

    def await_healthy(self) -> None:
        eventually("a healthy cluster", lambda: run("pilot", "status", self.name, "--check"), 120)


class Switchover:
    """From the present primary to another member. `cleanup` closes the sessions that a test opens."""

    def __init__(self, cluster: Cluster, cleanup: ExitStack) -> None:
        self.cluster = cluster
        self.cleanup = cleanup
        self.background = cleanup.enter_context(ThreadPoolExecutor(max_workers=8))
        self.pilots = {pilot["name"]: pilot for pilot in cluster.pilots()}
        [self.old] = cluster.labelled()
        self.new = next(name for name in self.pilots if name != self.old)
        self.log_sizes = {log: log.stat().st_size for log in (cluster.directory / "logs").glob("*.log")}

    def connect(self, pod: str, user: str = "app") -> SqlSession:
        """It logs in at once, and its first statement waits for that."""
        session = {"postgresql": Postgresql, "mysql": Mysql}[self.cluster.name]
        return self.cleanup.enter_context(closing(session(self.cluster.login_at(self.pilots[pod], user))))

    def begin(self) -> Future[str]:
        return self.background.submit(run, "pilot", "switchover", self.cluster.name, self.new, "--timeout=90s")

    def logged(self) -> str:
        """What all members have logged during this test."""

        def news(log: Path) -> str:
            return log.read_bytes()[self.log_sizes[log] :].decode(errors="replace")

        return "".join(map(news, self.log_sizes))

    def await_log(self, text: str) -> None:
        soon(f"`{text}` in a log", lambda: text in self.logged())


def soon(what: str, check: Callable[[], object]) -> None:
    """Polls often, because the stages of a switchover are short."""
    eventually(what, check, seconds=60, pause=0.05)
