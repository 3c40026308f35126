"""Imitates a network plugin: translates one namespace's NetworkPolicies into nftables rules on every node."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from support.commands import repeating, run_line

from secure.nodes import on_node

TABLE = "ip pilotmesh_policies"
# That of the box.
POD_RANGE = "10.244.0.0/16"
# The field with a rule's peers, the address of the selected pod, and that of its peer.
DIRECTIONS = {"Egress": ("to", "saddr", "daddr"), "Ingress": ("from", "daddr", "saddr")}


def selected(pods: list[Any], selector: Any) -> list[str]:
    assert selector.keys() <= {"matchLabels"}, f"not imitated: {selector}"
    wanted = selector.get("matchLabels", {}).items()
    return [pod["status"]["podIP"] for pod in pods if wanted <= pod["metadata"].get("labels", {}).items()]


def peers(pods: list[Any], peer: Any) -> list[str]:
    if peer.keys() == {"ipBlock"}:
        return [peer["ipBlock"]["cidr"]]
    assert peer.keys() == {"podSelector"}, f"not imitated: {peer}"
    return selected(pods, peer["podSelector"])


def allowed(pods: list[Any], policy: Any, direction: str) -> Iterator[str]:
    field, own, other = DIRECTIONS[direction]
    for rule in policy.get(direction.lower(), []):
        addresses = [found for peer in rule[field] for found in peers(pods, peer)] if field in rule else ["0.0.0.0/0"]
        ports = [f"{port['protocol'].lower()} dport {port['port']}" for port in rule.get("ports", [])] or [""]
        for pod in selected(pods, policy["podSelector"]):
            yield from (f"ip {own} {pod} ip {other} {address} {port} return" for address in addresses for port in ports)


def ruleset(namespace: str) -> str:
    """The namespace denies everything by default. So does a pod that has not reported its address yet."""
    objects = json.loads(run_line("kubectl get pods,networkpolicies --all-namespaces -o json"))["items"]
    running = [it for it in objects if it.get("status", {}).get("podIP")]
    running = [pod for pod in running if pod["status"]["phase"] not in ("Succeeded", "Failed")]
    pods = [pod for pod in running if pod["metadata"]["namespace"] == namespace]
    others = [pod["status"]["podIP"] for pod in running if pod not in pods]
    policies = [it for it in objects if it["kind"] == "NetworkPolicy" and it["metadata"]["namespace"] == namespace]
    lines = [f"table {TABLE}", f"delete table {TABLE}", f"table {TABLE} {{"]
    for direction, (_, own, _) in DIRECTIONS.items():
        lines.append(f"chain {direction} {{")
        lines += [f"ip {own} {address} return" for address in others]
        lines += [rule for policy in policies for rule in allowed(pods, policy["spec"], direction)]
        lines += [f"ip {own} {POD_RANGE} drop", "}"]
    lines += ["chain forward {", "type filter hook forward priority 0;", "ct state established,related accept"]
    return "\n".join([*lines, "jump Egress", "jump Ingress", "}", "}", ""])


@contextmanager
def default_deny(namespace: str) -> Iterator[None]:
    nodes = json.loads(run_line("kubectl get nodes -o json"))["items"]
    names = [node["metadata"]["name"] for node in nodes]
    applied = ""
    errors: list[Exception] = []

    def enforce() -> None:
        nonlocal applied
        try:
            wanted = ruleset(namespace)
            if wanted != applied:
                for name in names:
                    on_node(name, "nft -f -", wanted)
                applied = wanted
        except Exception as error:
            errors.append(error)

    try:
        enforce()
        with repeating(enforce, 1):
            yield
    finally:
        for name in names:
            on_node(name, f"nft delete table {TABLE}")
    assert not errors
