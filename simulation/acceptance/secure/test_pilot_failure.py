"""A primary's pilot fails, while a client opens a new connection through the write Service for each write."""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from typing import Any

import pytest
from support.commands import note, refusal, repeating, run, run_line
from support.kubernetes import eventually

from secure import nodes
from secure.cluster import Cluster
from secure.pods import application_output, start_application

pytestmark = pytest.mark.databases("postgresql")

WRITER = """
until [ -e /tmp/stop ]; do
  PGCONNECT_TIMEOUT=2 psql -q "$DATABASE_URL" -c "INSERT INTO beats DEFAULT VALUES" 2>/dev/null \
    && date +%s.%N || echo failed
  sleep 0.2
done
"""
# Process 1 is the watchdog.
CRASH_LOOP = """
for round in $(seq 20); do
  for process in /proc/[0-9]*; do
    if [ $process != /proc/1 ] && grep -qx pilot $process/comm; then kill -9 ${process#/proc/} && echo killed; fi
  done
  sleep 1.5
done
echo finished
"""


def primary(cluster: Cluster) -> Any:
    """The pod to which the write Service leads, if any."""
    for pod in cluster.pods():
        is_ready = any(it["type"] == "Ready" and it["status"] == "True" for it in pod["status"]["conditions"])
        if is_ready and pod["metadata"]["labels"].get("pilotmesh.io/role") == "primary":
            return pod
    return None


def container(cluster: Cluster, pod: str, name: str) -> Any:
    status = json.loads(cluster.run(f"kubectl get pod {pod} -o json"))["status"]
    return next(it for it in status["initContainerStatuses"] + status["containerStatuses"] if it["name"] == name)


def await_commit(cluster: Cluster) -> None:
    def commits() -> int:
        return sum(line != "failed" for line in cluster.run("kubectl logs application").split())

    before = eventually("the client's first commit", commits)
    eventually("a commit through the Service", lambda: commits() > before)


@contextmanager
def client(cluster: Cluster) -> Iterator[list[str]]:
    """Afterwards, the list has the result of each write."""
    cluster.connect("-c 'DROP TABLE IF EXISTS beats; CREATE TABLE beats (id serial)'")
    start_application(cluster, "orders-user-app", WRITER)
    await_commit(cluster)
    results: list[str] = []
    yield results
    cluster.run("kubectl exec application -- touch /tmp/stop || true")
    results.extend(application_output(cluster).split())
    commits = [float(result) for result in results if result != "failed"]
    assert int(cluster.connect("-c 'SELECT count(*) FROM beats' -- -At")) >= len(commits)
    gap = max(later - earlier for earlier, later in pairwise(commits))
    note(f"{len(commits)} of {len(results)} writes succeeded, with a longest gap of {gap:.1f} s")


def test_crashing_agent_keeps_the_service(cluster: Cluster) -> None:
    name = eventually("a primary", lambda: primary(cluster))["metadata"]["name"]
    before = container(cluster, name, "pilot")["restartCount"]
    with client(cluster) as results:
        debug = f"debug {name} --target=pilot --container=crash --image={cluster.image} --profile=baseline"
        run_line(f"kubectl -n {cluster.namespace} {debug} -- sh -c {shlex.quote(CRASH_LOOP)}")
        logs = f"kubectl logs {name} -c crash"
        eventually("the end of the crash loop", lambda: "finished" in cluster.run(logs))
        assert cluster.run(logs).count("killed") >= 3
        await_commit(cluster)
    assert "failed" not in results
    assert primary(cluster)["metadata"]["name"] == name
    assert container(cluster, name, "pilot")["restartCount"] == before


def test_crashing_container_costs_one_switchover(cluster: Cluster) -> None:
    kill = nodes.command("PILOT_E2E_KILL_CONTAINER")
    pod = eventually("a primary", lambda: primary(cluster))
    name = pod["metadata"]["name"]

    def crash() -> None:
        identifier = container(cluster, name, "pilot").get("containerID", "").rpartition("/")[2]
        # Most of the time, the kubelet has not started it again yet.
        refusal(run, *kill, pod["spec"]["nodeName"], identifier)

    def successor() -> str | None:
        found = primary(cluster)
        return found["metadata"]["name"] if found and found["metadata"]["name"] != name else None

    with client(cluster), repeating(crash, 0.5):
        new = eventually("another primary", successor)
        await_commit(cluster)
    cluster.await_healthy()
    assert successor() == new
