"""An adoption of several members admits the same clients as before, or is refused."""

import json
import shlex
from dataclasses import replace

import pytest
from support.commands import run_line
from support.kubernetes import eventually

from adopt.namespace import ADOPT, Namespace
from adopt.workloads import ETCD, MONGODB, MONGOSH

CHECK = f"{ADOPT} --dry-run"


def create_certificates(shop: Namespace) -> None:
    """The Secret `tls`, one that can replace it, and some that cannot."""
    at = shop.directory
    hosts = f"DNS:*.orders.{shop.name}.svc,DNS:*.orders.{shop.name}.svc.cluster.local"
    names = f"{hosts},DNS:orders,IP:127.0.0.1"

    def issue(name: str, flags: str = "") -> None:
        run_line(f"openssl req -new -x509 -nodes -subj /CN={name} -out {at}/{name}.crt -keyout {at}/{name}.key {flags}")

    issue("ca")
    issue("other")
    for name, ca, extensions in [
        ("tls", "ca", names),
        ("renewed", "ca", names),
        ("foreign", "other", names),
        ("narrow", "ca", hosts),
        ("hostless", "ca", "DNS:orders"),
        ("serving", "ca", f"{names} -addext extendedKeyUsage=serverAuth"),
    ]:
        signed = f"-CA {at}/{ca}.crt -CAkey {at}/{ca}.key -addext basicConstraints=CA:FALSE"
        issue(name, f"{signed} -addext subjectAltName={extensions}")
        (at / "both.pem").write_text((at / f"{name}.crt").read_text() + (at / f"{name}.key").read_text())
        entries = f"tls.crt={at}/{name}.crt,tls.key={at}/{name}.key,ca.crt={at}/{ca}.crt,{at}/both.pem"
        shop.run(f"kubectl create secret generic {name} --from-file={entries}")


def change_server(shop: Namespace, **fields: object) -> None:
    patch = json.dumps({"spec": {"template": {"spec": {"containers": [{"name": "server", **fields}]}}}})
    shop.run(f"kubectl patch statefulset orders -p {shlex.quote(patch)}")
    shop.run("kubectl rollout status statefulset orders --timeout=600s")


@pytest.mark.databases("etcd")
def test_etcd_members_keep_their_access(shop: Namespace) -> None:
    create_certificates(shop)
    # It stands for a custom image's entry point, and adds a flag whose value is its own path.
    shop.run("kubectl create secret generic entry --from-literal=etcd='#!/usr/local/bin/etcd --initial-cluster-token'")
    variables = {
        **ETCD.variables,
        "ETCD_LISTEN_CLIENT_URLS": "https://0.0.0.0:2379",
        "ETCD_CERT_FILE": "/tls/tls.crt",
        "ETCD_KEY_FILE": "/tls/tls.key",
    }
    client = f"{ETCD.client} --endpoints=https://127.0.0.1:2379 --cacert=/tls/ca.crt"
    server = replace(ETCD, client=client, variables=variables, secrets={"/tls": "tls", "/custom": "entry"})
    custom = {**ETCD.container, "command": ["/custom/etcd", "--name=$(POD)"]}
    shop.install(replace(server, container=custom), "StatefulSet", has_template=True, replicas=3)
    shop.check_data()
    shop.refused(f"{CHECK} --tls-secret tls", "runs with --initial-cluster-token")
    change_server(shop, command=ETCD.container["command"])
    shop.check_data()
    shop.refused(f"{CHECK} --tls-secret foreign", "UnknownIssuer")
    shop.refused(f"{CHECK} --tls-secret narrow", "may connect to orders, 127.0.0.1")
    check = f"{CHECK} --tls-secret renewed"
    shop.run(check)
    for secret, user, password in [
        ("root", "root", "a"),
        ("wrong", "root", "b"),
        ("app", "app", "c"),
        ("new", "n", "d"),
    ]:
        shop.login(secret, user, password)
    shop.refused(f"{check} --credentials-secret root", "authentication is off")
    for command in ["user add root:a", "user add app:c", "auth enable"]:
        shop.query(command)
    shop.refused(check, "authentication is on")
    for flags in ["wrong", "new", "app --superuser-secret root"]:
        shop.refused(f"{check} --credentials-secret {flags}", "does not log in")
    shop.run(f"{check} --credentials-secret new --superuser-secret root")

    shop.run(f"{ADOPT} --yes --tls-secret renewed --credentials-secret root")
    shop.refused(shop.inside(f"{client} get key"), "user name is empty")
    shop.server = replace(server, client=f"{client} --user=root:a")
    shop.check_data()


@pytest.mark.databases("mongodb")
def test_replica_set_keeps_its_access(shop: Namespace) -> None:
    create_certificates(shop)
    # It stands for a custom image's entry point.
    script = """#!/bin/sh
        echo sharedkey >/tmp/key; chown mongodb /tmp/key; chmod 400 /tmp/key
        case "$*" in *keyFile*) ;; *) set -- "$@" --auth --keyFile=/tmp/key ;; esac
        exec /usr/local/bin/docker-entrypoint.sh "$@"
"""
    shop.run(f"kubectl create secret generic entry --from-literal=docker-entrypoint.sh={shlex.quote(script)}")
    tls = "--tlsCAFile=/tls/ca.crt --tlsCertificateKeyFile=/tls/both.pem"
    args = ["--replSet=rs0", "--wiredTigerCacheSizeGB=0.25", "--tlsMode=requireTLS", *tls.split()]
    args.append("--setParameter=shutdownTimeoutMillisForSignaledShutdown=0")
    shell = f"{MONGOSH} --tls {tls}"
    server = replace(
        MONGODB,
        client=f"{shell} mongodb://root:secret@orders/shop?authSource=admin&replicaSet=rs0 --eval",
        container={"command": ["/custom/docker-entrypoint.sh"], "args": args},
        secrets={"/tls": "tls", "/custom": "entry"},
    )
    shop.install(server, "StatefulSet", has_template=True, replicas=3)
    domain = f"orders.{shop.name}.svc"
    members = [{"_id": n, "host": f"orders-{n}.{domain}:27017", "priority": int(n == 0)} for n in range(3)]
    first = f"kubectl exec orders-0 -- {shell} admin --eval"
    eventually("the replica set", lambda: shop.run(f"{first} \"rs.initiate({{_id: 'rs0', members: {members}}})\""))
    create = "db.createUser({user: 'root', pwd: 'secret', roles: ['root']})"
    eventually("the first user", lambda: shop.run(f'{first} "{create}"'))
    shop.query("db.getSiblingDB('admin').createUser({user: 'app', pwd: 'secret', roles: ['read']})")
    shop.refused(f"{CHECK} --tls-secret tls", "runs with --auth", "runs with --keyFile", "open to any client")

    change_server(shop, args=[*args, "--keyFile=/tmp/key"])
    shop.check_data()
    for secret, user, password, key in [
        ("new", "pilot", "another", "shared\nkey\n"),
        ("rekeyed", "pilot", "another", "otherkey"),
        ("wrong", "root", "it's $(wrong)", "sharedkey"),
        ("root", "root", "secret", "- sharedkey\n- nextkey"),
        ("app", "app", "secret", "sharedkey"),
    ]:
        shop.login(secret, user, password)
        shop.run(f"kubectl patch secret {secret} -p '{json.dumps({'stringData': {'key': key}})}'")
    for certificate, login, *expected in [
        ("foreign", "new", "ca.crt differs"),
        ("hostless", "new", "is not valid for orders-0."),
        ("serving", "new", "only for servers"),
        ("tls", "rekeyed", "another key file than Secret rekeyed"),
        ("narrow", "wrong", "may connect to orders,", "may connect to 127.0.0.1", "has another password"),
        ("tls", "app", "would gain the pilots' rights", f"rs.conf() lists orders-2.{domain}:27017"),
    ]:
        shop.refused(f"{CHECK} --tls-secret {certificate} --credentials-secret {login}", *expected)
    shop.run(f"kubectl annotate statefulset orders pilotmesh.io/member-domain={domain}")
    shop.run(f"{CHECK} --tls-secret tls --credentials-secret root")

    shop.run(f"{ADOPT} --yes --tls-secret renewed --credentials-secret new")
    shop.check_data()
    shop.refused(shop.inside(f"{shell} shop --eval 'db.t.findOne()'"), "requires authentication")
