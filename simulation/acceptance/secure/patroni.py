"""Three members of Patroni beside a cluster, with its certificate and password, for the same applications.

Patroni runs in synchronous mode with its default timeouts. It keeps its state in ConfigMaps, and labels the pods.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from support.commands import run_line
from support.kubernetes import eventually

from secure.client_errors import Route
from secure.cluster import Cluster
from secure.maintenance import Benchmark, target

WRITES = Route("direct writes", "patroni", "write")
READS = Route("direct reads", "patroni-read", "read")
LABELS = {"application": "patroni"}


def settings(cluster: Cluster) -> dict[str, Any]:
    login = {"password": cluster.secret("orders-user-app", "password")}
    tls = {"ssl": "on", "ssl_cert_file": "/tls/tls.crt", "ssl_key_file": "/tls/tls.key"}
    return {
        "scope": "patroni",
        "kubernetes": {"namespace": cluster.namespace, "labels": LABELS},
        "restapi": {"listen": "0.0.0.0:8008"},
        "bootstrap": {
            "dcs": {"synchronous_mode": True, "postgresql": {"use_pg_rewind": True}},
            "initdb": ["data-checksums", {"encoding": "UTF8"}, {"locale": "C"}],
        },
        "postgresql": {
            "listen": "0.0.0.0:5432",
            "data_dir": "/tmp/data",
            "pgpass": "/tmp/pgpass",
            "authentication": {"superuser": {"username": "app", **login}, "replication": {"username": "peer", **login}},
            "pg_hba": ["local all all trust", "host all,replication all all scram-sha-256"],
            "parameters": {**tls, "unix_socket_directories": "/var/run/postgresql"},
        },
    }


def pod(image: str) -> dict[str, Any]:
    container = {
        "name": "patroni",
        "image": image,
        "env": [
            {"name": "PATRONI_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
            {"name": "PATRONI_RESTAPI_CONNECT_ADDRESS", "value": "$(POD_IP):8008"},
            {"name": "PATRONI_POSTGRESQL_CONNECT_ADDRESS", "value": "$(POD_IP):5432"},
        ],
        "args": ["/settings/patroni.yaml"],
        "volumeMounts": [{"name": "tls", "mountPath": "/tls"}, {"name": "settings", "mountPath": "/settings"}],
    }
    return {
        "serviceAccountName": "patroni",
        "securityContext": {"runAsUser": 999, "runAsGroup": 999, "fsGroup": 999},
        "terminationGracePeriodSeconds": 5,
        "containers": [container],
        "volumes": [
            {"name": "tls", "secret": {"secretName": "orders-certificate", "defaultMode": 0o640}},
            {"name": "settings", "secret": {"secretName": "patroni"}},
        ],
    }


def objects(cluster: Cluster, image: str) -> list[dict[str, Any]]:
    def named(version: str, kind: str, name: str = "patroni", **fields: object) -> dict[str, Any]:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": LABELS}, **fields}

    def service(route: Route, role: str) -> dict[str, Any]:
        spec = {"selector": {**LABELS, "role": role}, "ports": [{"port": 5432}]}
        return named("v1", "Service", route.service, spec=spec)

    rbac = "rbac.authorization.k8s.io"
    verbs = ["get", "list", "watch", "create", "patch", "update", "delete"]
    template = {"metadata": {"labels": {**LABELS, "cluster-name": "patroni"}}, "spec": pod(image)}
    return [
        named("v1", "ServiceAccount"),
        named("v1", "Secret", stringData={"patroni.yaml": json.dumps(settings(cluster))}),
        named(f"{rbac}/v1", "Role", rules=[{"apiGroups": [""], "resources": ["configmaps", "pods"], "verbs": verbs}]),
        named(
            f"{rbac}/v1",
            "RoleBinding",
            roleRef={"apiGroup": rbac, "kind": "Role", "name": "patroni"},
            subjects=[{"kind": "ServiceAccount", "name": "patroni"}],
        ),
        service(WRITES, "primary"),
        service(READS, "replica"),
        named("apps/v1", "Deployment", spec={"replicas": 3, "selector": {"matchLabels": LABELS}, "template": template}),
    ]


class Patroni(Benchmark):
    def __init__(self, ours: Benchmark) -> None:
        super().__init__(ours.cluster, ours.groups, ours.rounds)
        self.targets = {route: target(ours.cluster, route) for route in [WRITES, READS]}

    def primary(self) -> str:
        return self.cluster.run("kubectl get pods -l application=patroni,role=primary -o name").strip()

    def sql(self, statement: str, database: str = "postgres") -> str:
        return self.cluster.run(
            f'kubectl exec {self.primary()} -- psql -At -h /var/run/postgresql -U app {database} -c "{statement}"'
        )

    def read_keys(self) -> str:
        return self.sql("SELECT k FROM t", "app")

    def await_healthy(self) -> None:
        states = "SELECT string_agg(sync_state, ' ') FROM pg_stat_replication WHERE state = 'streaming'"
        eventually("Patroni's standbys", lambda: sorted(self.sql(states).split()) == ["async", "sync"])

    def switch_over(self) -> None:
        before = self.primary()
        self.cluster.run(f"kubectl exec {before} -- patronictl -c /settings/patroni.yaml switchover --force")
        eventually("Patroni's new primary", lambda: self.primary() not in ("", before))


@contextmanager
def patroni(ours: Benchmark, image: str) -> Iterator[Patroni]:
    kubectl = f"kubectl -n {ours.cluster.namespace}"
    items = {"apiVersion": "v1", "kind": "List", "items": objects(ours.cluster, image)}
    run_line(f"{kubectl} create -f -", stdin=json.dumps(items))
    try:
        peer = Patroni(ours)
        peer.await_healthy()
        peer.sql("CREATE DATABASE app")
        peer.sql("CREATE TABLE t (k varchar(60) PRIMARY KEY)", "app")
        yield peer
    finally:
        run_line(f"{kubectl} delete deployment patroni --cascade=foreground")
