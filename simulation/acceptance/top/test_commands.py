"""The terminal and the grammar, which are the same for every database."""

import json
import os
import pty
import subprocess
import termios
import urllib.request
from typing import Any

import pytest
from support.commands import refusal, run, run_line

from top.cluster import Cluster

pytestmark = pytest.mark.databases("etcd")


def result(line: str) -> Any:
    return json.loads(run_line(f"pilot {line} -o json"))


def on_terminal(line: str, prompt: bytes, keys: bytes, repeats: int = 1) -> int:
    """Types the keys once the prompt has appeared so often, and returns the exit code."""
    ours, theirs = pty.openpty()
    modes = termios.tcgetattr(ours)
    process = subprocess.Popen(["pilot", *line.split()], stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown = b""
    while shown.count(prompt) < repeats:
        shown += os.read(ours, 1 << 16)
    os.write(ours, keys)
    code = process.wait(60)
    assert termios.tcgetattr(ours) == modes
    os.close(ours)
    return code


def pod_uids() -> set[str]:
    return set(run("kubectl", "get", "pods", "-ojsonpath={.items[*].metadata.uid}").split())


def test_live_view_refreshes_until_q(cluster: Cluster) -> None:
    assert on_terminal(f"top {cluster.name}-0", b"q quits", b"q", repeats=2) == 0


def test_dashboard_names_the_page(cluster: Cluster) -> None:
    url = cluster.documented("pilot dashboard -n shop orders").split()[-1]
    assert b"<html" in urllib.request.urlopen(url, timeout=30).read()


def test_cluster_comes_first_or_is_inferred(cluster: Cluster) -> None:
    assert result(f"-n default approve {cluster.name}") == []
    assert "not a member" in refusal(run, "pilot", "replace", "other", f"{cluster.name}-0")
    assert result("-n default pause")["confirmed"]
    assert result("resume")["cluster"] == cluster.name
    run("pilot", "backup", "create")
    assert result("backup show latest") == result(f"backup show {cluster.name}")
    run("pilot", "restore", "latest", "--replace", "--dry-run")


def test_backup_delete_asks_only_on_a_terminal(cluster: Cluster) -> None:
    run("pilot", "backup", "create", cluster.name)
    name = result("backup show")["name"]
    run("pilot", "backup", "create")
    assert on_terminal(f"backup delete {name}", b"[y/N]", b"\n") == 1
    run("pilot", "backup", "show", name)
    run("pilot", "backup", "delete", cluster.name, name)
    assert refusal(run, "pilot", "backup", "show", name)


def test_switchover_names_the_new_primary(cluster: Cluster, members: int) -> None:
    if members == 1:
        pytest.skip("a switchover needs --members 3")
    moved = result(f"switchover {cluster.name}")
    assert moved["primary"] not in [None, moved["previous"]]
    assert result(f"switchover {cluster.name} {moved['previous']}")["primary"] == moved["previous"]


def test_restart_recreates_all_pods_or_one(cluster: Cluster) -> None:
    first = pod_uids()
    cluster.documented("pilot restart -n shop orders")
    second = pod_uids()
    assert not first & second
    run("pilot", "restart", f"{cluster.name}-0")
    assert len(pod_uids() - second) == 1
