"""Servers without pilots, written as public manifests usually are."""

import os
from dataclasses import dataclass, field
from typing import Any

Object = dict[str, Any]
LABELS = {"app": "orders"}
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}}


@dataclass(frozen=True)
class Server:
    # The variable that names the image.
    image: str
    port: int
    path: str
    # A command that reaches the Service, and takes a statement as its last argument.
    client: str
    # KEY stands for a word that `read` then prints.
    write: str
    read: str
    # Prints 0 if the pilots have left nothing in the database.
    leftovers: str = ""
    variables: dict[str, str] = field(default_factory=dict)
    container: Object = field(default_factory=dict)
    # Each Secret is mounted at the directory that is its key.
    secrets: dict[str, str] = field(default_factory=dict)


WRITE_ROW = "CREATE TABLE IF NOT EXISTS t (k varchar(60) primary key); INSERT INTO t VALUES ('KEY')"
POSTGRESQL = Server(
    "PILOT_E2E_POSTGRESQL_17_IMAGE",
    5432,
    "/var/lib/postgresql/data",
    "psql -XAt postgresql://shop:secret@orders/shop?connect_timeout=10 -c",
    WRITE_ROW,
    "SELECT k FROM t",
    "SELECT count(*) + (SELECT count(*) FROM pg_replication_slots) FROM pg_roles WHERE rolname ~ 'pilot'",
    {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD": "secret"},
)
MYSQL = Server(
    "PILOT_E2E_MYSQL_IMAGE",
    3306,
    "/var/lib/mysql",
    "mysql -h orders -uroot -psecret --connect-timeout=10 shop -BNe",
    WRITE_ROW,
    "SELECT k FROM t",
    "SELECT count(*) + (SELECT count(*) FROM mysql.slave_master_info) FROM mysql.user WHERE user LIKE 'pilot%'",
    {"MYSQL_DATABASE": "shop", "MYSQL_ROOT_PASSWORD": "secret"},
)
MONGOSH = "env HOME=/tmp mongosh --quiet"
MONGODB = Server(
    "PILOT_E2E_MONGODB_IMAGE",
    27017,
    "/data/db",
    f"{MONGOSH} mongodb://root:secret@orders/shop?authSource=admin --eval",
    "db.t.insertOne({_id: 'KEY'})",
    "db.t.distinct('_id').join()",
    "db.getSiblingDB('admin').system.users.countDocuments({user: /pilot/})"
    " + db.getSiblingDB('local').system.replset.countDocuments()",
    {"GLIBC_TUNABLES": "glibc.pthread.rseq=1"},
    {"args": ["--auth", "--wiredTigerCacheSizeGB=0.25"]},
)
ETCD = Server(
    "PILOT_E2E_ETCD_IMAGE",
    2379,
    "/var/lib/etcd",
    "etcdctl --command-timeout=20s",
    "put KEY 1",
    "get --prefix key",
    variables={
        "ETCD_DATA_DIR": "/var/lib/etcd/data",
        "ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:2379",
        "ETCD_LISTEN_PEER_URLS": "http://0.0.0.0:2380",
        "ETCD_INITIAL_CLUSTER": ",".join(f"orders-{n}=http://orders-{n}.orders:2380" for n in range(3)),
    },
    container={
        "securityContext": {"runAsUser": 0},
        "command": ["etcd", "--name=$(POD)"],
        "args": [
            "--advertise-client-urls=http://$(POD).orders:2379",
            "--initial-advertise-peer-urls=http://$(POD).orders:2380",
        ],
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
    },
)


def manifests(server: Server, kind: str, has_template: bool, replicas: int) -> list[Object]:
    def of(kind: str, name: str = "orders", api: str = "v1", **fields: object) -> Object:
        return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}

    container: Object = {
        "name": "server",
        "image": os.environ[server.image],
        "envFrom": [{"configMapRef": {"name": "orders"}}],
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "1500Mi"}},
        "volumeMounts": [{"name": "data", "mountPath": server.path}],
        **server.container,
    }
    pod: Object = {"containers": [container]}
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": LABELS},
        "template": {"metadata": {"labels": LABELS}, "spec": pod},
    }
    service = {"selector": LABELS, "ports": [{"port": server.port}], "clusterIP": "None" if replicas > 1 else ""}
    objects = [of("ConfigMap", data=server.variables), of("Service", spec=service)]
    if kind == "StatefulSet":
        spec["serviceName"] = "orders"
    if has_template:
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": STORAGE}]
    else:
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "disk"}}]
        objects.append(of("PersistentVolumeClaim", "disk", spec=STORAGE))
    for path, secret in server.secrets.items():
        container["volumeMounts"].append({"name": secret, "mountPath": path})
        pod.setdefault("volumes", []).append({"name": secret, "secret": {"secretName": secret, "defaultMode": 0o555}})
    return [*objects, of(kind, api="apps/v1", spec=spec)]
