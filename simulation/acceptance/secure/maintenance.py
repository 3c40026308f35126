"""Runs a step of maintenance while applications use the cluster's Services."""

import re
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, closing
from dataclasses import dataclass
from typing import Any

from support.commands import note, run_line

from secure.applications import Application, Target, running
from secure.client_errors import DRIVER_READS, DRIVER_WRITES, POOLED_READS, POOLER, READS, WRITES, Report, Route
from secure.cluster import Cluster
from secure.sessions import MysqlSession, PostgresqlSession, Service

# The applications of a group run together, each on every path. All three would exceed PostgreSQL's 100 connections,
# and queue for the pooler's 40. Alone, one needs at most 48 on a member: 16, and as many from each pod of the pooler.
GROUPS = {
    "postgresql": [["hikari"], ["psycopg"], ["go"]],
    "mysql": [["hikari", "go"]],
    "mongodb": [["python"]],
    "etcd": [["go"]],
    "cassandra": [["python"]],
    "opensearch": [["python"]],
    "elasticsearch": [["python"]],
}
# The manual gives their drivers the name of each member.
LISTS_MEMBERS = ["mongodb", "etcd"]
ROUTES = {"postgresql": [WRITES, READS, POOLER, POOLED_READS], "mysql": [WRITES, READS]}
# Errors can follow the end of a step, as when a pilot closes the sessions of a former primary.
AFTERMATH = 5
# Twice the time for which HikariCP and psycopg's pool wait for a connection.
RECOVERY = 60
# A state in /proc/net/tcp.
ESTABLISHED = "01"


@dataclass(frozen=True)
class SessionQueries:
    # A number that is higher for a later session.
    own: str
    # Counts the applications' sessions with a lower number.
    older: str


STARTED = "(extract(epoch FROM backend_start) * 1e6)::bigint"
# The pooler replaces its own sessions, and has one that watches each member.
IS_DIRECT = "client_addr NOT IN (SELECT client_addr FROM pg_stat_activity WHERE application_name ^@ 'pilotmesh pool')"
SESSION_QUERIES = {
    "postgresql": SessionQueries(
        f"SELECT {STARTED} FROM pg_stat_activity WHERE pid = pg_backend_pid()",
        f"SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND {STARTED} < {{}} AND {IS_DIRECT}",
    ),
    "mysql": SessionQueries(
        "SELECT connection_id()",
        "SELECT count(*) FROM information_schema.processlist WHERE user = 'app' AND id < {}",
    ),
}


def with_role(cluster: Cluster, role: str) -> list[Any]:
    return [pod for pod in cluster.pods() if pod["metadata"]["labels"].get("pilotmesh.io/role") == role]


def pooler_pods(cluster: Cluster) -> list[str]:
    return cluster.run(
        "kubectl get pods -l pilotmesh.io/pooler-of=orders -o jsonpath={.items[*].metadata.name}"
    ).split()


def pooler_connections(cluster: Cluster, pod: str) -> Counter[int]:
    """Counts a pod's established connections by their local port. A client of a Service does not know its pod."""
    table = run_line(f"kubectl -n {cluster.namespace} exec {pod} -c pooler -- sh -c 'cat /proc/net/tcp*'")
    sockets = [line.split() for line in table.splitlines()]
    return Counter(int(local.split(":")[1], 16) for _, local, _, state, *_ in sockets if state == ESTABLISHED)


def await_commits(applications: list[Application], seconds: int) -> list[int]:
    """Waits until every client has committed once more. Returns for each application how many have not."""
    since, deadline = time.time(), time.monotonic() + seconds
    while any(stalled := [each.stalled_clients(since) for each in applications]) and time.monotonic() < deadline:
        time.sleep(1)
    return stalled


def target(cluster: Cluster, route: Route) -> Target:
    hosts = [route.service]
    if cluster.name in LISTS_MEMBERS:
        hosts = [f"orders-{ordinal}.orders-members" for ordinal in range(cluster.members)]
    address = ",".join(f"{host}.{cluster.namespace}.svc:{route.port or cluster.database.port}" for host in hosts)
    login = "orders-user-app" if cluster.database.application else "orders-admin-login"
    ca = cluster.directory / "clients-ca.crt"
    ca.write_text(cluster.secret("orders-certificate", "ca.crt"))
    server = run_line("kubectl -n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}")
    resolver = cluster.directory / "resolv.conf"
    resolver.write_text(f"nameserver {server}\nsearch cluster.local\noptions ndots:5\n")
    username, password = (cluster.secret(login, entry) for entry in ["username", "password"])
    return Target(cluster.name, address, username, password, ca, resolver)


class Benchmark:
    def __init__(self, cluster: Cluster, groups: list[list[str]], rounds: int) -> None:
        self.cluster = cluster
        self.groups = groups
        self.rounds = rounds
        routes = ROUTES.get(cluster.name, [DRIVER_WRITES, DRIVER_READS])
        self.targets = {route: target(cluster, route) for route in routes}

    def measure(
        self,
        title: str,
        step: Callable[[], object],
        prepare: Callable[[], object] = lambda: None,
        replaces_poolers: bool = False,
    ) -> Report:
        """Prints the results, and checks that no commit was lost. No application runs during `prepare`.

        With `replaces_poolers`, each connection to a pod of the pooler that ends may fail once, between transactions.
        No connection can move to another pod, and a pool keeps it for far longer than the default `pooler.grace`.
        """
        report = Report()
        try:
            for number in range(1, self.rounds + 1):
                for group in self.groups:
                    self.renew_token()
                    prepare()
                    self.await_healthy()
                    note(f"{title}: round {number} of {self.rounds}, with {' and '.join(group)}")
                    self.run_round(group, step, report, replaces_poolers and POOLER in self.targets)
        finally:
            print(f"\n{self.cluster.name}, {title}, rounds: {self.rounds}\n\n{report}")
        lost = report.acknowledged - set(re.findall(r"[\w-]+", self.read_keys()))
        print(f"{len(lost)} of {len(report.acknowledged)} acknowledged keys are missing")
        assert not lost, sorted(lost)[:20]
        return report

    def read_keys(self) -> str:
        return self.cluster.connect(self.cluster.database.read)

    def await_healthy(self) -> None:
        self.cluster.await_healthy()

    def renew_token(self) -> None:
        """Ten rounds of every step outlast the user's first token."""
        token = run_line(f"kubectl -n {self.cluster.namespace} create token user --duration=3h")
        self.cluster.run(f"kubectl config set-credentials user --token={token}")

    def run_round(self, group: list[str], step: Callable[[], object], report: Report, replaces_poolers: bool) -> None:
        """New pools, so that each round starts with its readers spread over the replicas."""
        cluster = self.cluster
        applications = {}
        with ExitStack() as stack:
            for route, address in self.targets.items():
                for name in group:
                    started = running(name, address, route.work, cluster.directory)
                    applications[route, name] = stack.enter_context(started)
            everyone = list(applications.values())
            await_commits(everyone, 2 * RECOVERY)
            # psycopg's pool serves its clients while it still opens connections.
            time.sleep(3)
            for (route, name), count in zip(applications, await_commits(everyone, RECOVERY), strict=True):
                application = applications[route, name]
                evidence = f"{application.transactions()[-1:]} {application.log.read_text()[-2000:]}"
                assert not count, f"{route.name}, {name}: {count} clients cannot commit before the step: {evidence}"
            readers = {pod["metadata"]["uid"]: self.sessions(pod) for pod in self.read_replicas()}
            poolers = pooler_pods(cluster) if replaces_poolers else []
            connections = {pod: pooler_connections(cluster, pod) for pod in poolers}

            begun = time.time()
            step()
            self.await_healthy()
            note(f"the cluster is healthy after {time.time() - begun:.0f} s")
            time.sleep(AFTERMATH)
            stalled = await_commits(everyone, RECOVERY)
            for pod in self.read_replicas():
                if pod["metadata"]["uid"] in readers:
                    mark, before = readers[pod["metadata"]["uid"]]
                    report.bystanders += before
                    report.cut_off += before - self.sessions(pod, mark)[1]

        replaced = set(poolers) - set(pooler_pods(cluster)) if poolers else set()
        closed = sum((connections[pod] for pod in replaced), Counter[int]())
        for ((route, name), application), count in zip(applications.items(), stalled, strict=True):
            transactions = application.transactions()
            during = [done for done in transactions if done.end > begun]
            # A group that uses the pooler has one application, so all connections to a port are its own.
            pooled = closed[route.port or cluster.database.port] if route in (POOLER, POOLED_READS) else 0
            report.rows[route, name].add_round(during, route.work, count, pooled)
            if route.work == "write":
                report.acknowledged.update(done.key for done in transactions if done.is_committed)

    def read_replicas(self) -> list[Any]:
        return with_role(self.cluster, "replica") if READS in self.targets else []

    def sessions(self, pod: Any, mark: int | None = None) -> tuple[int, int]:
        """A mark, by default for the present, and how many of the applications' sessions on this member are older.

        The server has to count them, because a client of a Service does not know which member it has lost.
        """
        member = Service(self.cluster, READS.service)
        member.address = pod["status"]["podIP"]
        queries = SESSION_QUERIES[self.cluster.name]
        connect = MysqlSession if self.cluster.name == "mysql" else PostgresqlSession
        with closing(connect(member)) as session:
            mark = mark or session.number(queries.own)
            return mark, session.number(queries.older.format(mark))
