"""Adoptions that are refused, interrupted, undone and completed."""

import json
import shlex
from dataclasses import replace

import pytest
from support.commands import run_line
from support.kubernetes import eventually

from adopt.namespace import ADOPT, UNDO, Namespace
from adopt.workloads import ETCD, MONGODB, MONGOSH, MYSQL, POSTGRESQL


def adopt_and_apply(shop: Namespace) -> None:
    """The printed manifests are those of the running cluster."""
    printed = shop.run(ADOPT, "orders\n")
    before = shop.get("statefulset orders")["spec"]
    shop.run("kubectl apply -f -", printed)
    assert shop.get("statefulset orders")["spec"] == before
    shop.check_data()


def old_manifests_start_nothing(shop: Namespace) -> None:
    shop.refused("kubectl apply --server-side --force-conflicts -f -", "immutable", text=shop.manifests)
    eventually("the old pod", lambda: "Unschedulable" in str(shop.get("pods -l pod-template-hash")))
    for command in [ADOPT, UNDO]:
        shop.refused(f"{command} --yes", "Deployment orders is back")
    shop.check_data()
    shop.run("kubectl delete deployment orders --cascade=foreground")


def accounts_are_not_taken_over(shop: Namespace, superuser: str) -> None:
    shop.login("right", superuser, "secret")
    shop.login("wrong", superuser, "it's $(wrong)")
    shop.login("new", "pilot", "another")
    flags = "--credentials-secret right --superuser-secret wrong"
    shop.refused(f"{ADOPT} --yes {flags}", "an account of yours", "would replace the password")
    shop.run(f"{ADOPT} --dry-run --credentials-secret new --superuser-secret right")
    shop.run("kubectl delete secret right wrong new")


@pytest.mark.databases("postgresql")
def test_settings_outside_the_manifest(shop: Namespace) -> None:
    shop.install(POSTGRESQL, "StatefulSet", has_template=True)
    shop.check_data()
    accounts_are_not_taken_over(shop, "shop")
    shop.query("DROP DATABASE postgres")
    shop.refused(f"{ADOPT} --yes", "CREATE DATABASE postgres")
    shop.run(shop.inside(f"cp -p {POSTGRESQL.path}/pg_hba.conf {POSTGRESQL.path}/rules"))
    rules = f"hba_file = '{POSTGRESQL.path}/rules'"
    for setting in ["port = 5433", "listen_addresses = localhost", "synchronous_standby_names = far", rules]:
        shop.query(f"ALTER SYSTEM SET {setting}")
    # It stands for a custom image's entry point, and comes first in PATH.
    script = '#!/bin/sh\nexec /usr/local/bin/docker-entrypoint.sh "$@" -c work_mem=9MB'
    shop.run(f"kubectl create configmap entry --from-literal=docker-entrypoint.sh={shlex.quote(script)}")
    pod = {
        "containers": [{"name": "server", "volumeMounts": [{"name": "entry", "mountPath": "/usr/local/sbin"}]}],
        "volumes": [{"name": "entry", "configMap": {"name": "entry", "defaultMode": 0o755}}],
    }
    patch = json.dumps({"spec": {"template": {"spec": pod}}})
    shop.run(f"kubectl patch statefulset orders -p '{patch}'")
    shop.run("kubectl rollout status statefulset orders")
    eventually("the restart", lambda: shop.run(shop.inside("pg_isready -p 5433")))
    expected = ["port 5433", "listen_addresses", "synchronous_standby_names", "hba_file", "runs with work_mem"]
    shop.refused(f"{ADOPT} --yes", *expected)


@pytest.mark.databases("postgresql")
def test_server_with_tls(shop: Namespace) -> None:
    shop.install(POSTGRESQL, "Deployment")
    shop.grant_volume()
    shop.check_data()
    at = shop.directory
    signed = f"-CA {at}/own.crt -CAkey {at}/own.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:orders"
    for name, flags in [("own", ""), ("signed", signed)]:
        run_line(f"openssl req -new -x509 -nodes -subj /CN={name} -out {at}/{name}.crt -keyout {at}/{name}.key {flags}")
        entries = f"tls.crt={at}/{name}.crt,tls.key={at}/{name}.key,ca.crt={at}/own.crt"
        shop.run(f"kubectl create secret generic {name} --from-file={entries}")
    for setting, name in [("ssl_cert_file", "own.crt"), ("ssl_key_file", "own.key")]:
        store = f"cd $PGDATA; umask 077; cat >{name}; chown postgres {name}"
        shop.run(f"kubectl exec -i service/orders -- sh -c '{store}'", (at / name).read_text())
        shop.query(f"ALTER SYSTEM SET {setting} = '{name}'")
    shop.query("ALTER SYSTEM SET ssl = on")
    shop.query("SELECT pg_reload_conf()")
    shop.refused(f"{ADOPT} --yes", "ssl on")
    shop.refused(f"{ADOPT} --yes --tls-secret own", "members would refuse each other")

    session = "psql -h 127.0.0.1 -U shop -d sslmode=disable -c 'SELECT pg_sleep(900)'"
    shop.run(shop.inside(f'sh -c "{session} >/dev/null 2>&1 &"'))
    sleepers = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    eventually("a session without TLS", lambda: shop.query(f"SELECT pid {sleepers}"))
    shop.run(shop.inside(f"sed -i '$a hostssl all all all cert' {POSTGRESQL.path}/pg_hba.conf"))
    shop.refused(f"{ADOPT} --yes --tls-secret signed", "shop at 127.0.0.1", "other client certificates")
    shop.run(shop.inside(f"sed -i '$d' {POSTGRESQL.path}/pg_hba.conf"))
    shop.query(f"SELECT pg_cancel_backend(pid) {sleepers}")

    # It leaves no room for the PVC that reserves the old name.
    run_line(f"kubectl -n {shop.name} create quota one --hard=persistentvolumeclaims=1")
    shop.original = shop.state()
    shop.run(f"{ADOPT} --yes --tls-secret signed")
    shop.check_data()
    # With this variable, the original server exits at each start.
    shop.run("""kubectl patch configmap orders -p '{"data": {"PGPORT": "none"}}'""")
    assert shop.kill_at(UNDO, r".*stays ready")
    shop.refused(f"{UNDO} --yes --timeout 20s", "timed out waiting for")
    shop.run("""kubectl patch configmap orders -p '{"data": {"PGPORT": null}}'""")
    shop.run(f"{UNDO} --yes")
    shop.check_restored()


@pytest.mark.databases("postgresql")
def test_refusals_and_early_undo(shop: Namespace) -> None:
    shop.install(POSTGRESQL, "Deployment")
    shop.check_data()
    pods = shop.run("kubectl get pods -l app=orders -o name")
    shop.refused(f"{ADOPT} --yes", "patch persistentvolumes/", "docs/tasks/import.md")
    shop.grant_volume()
    shop.refused(ADOPT, "STOP THE SERVER", "not confirmed")
    shop.refused(f"{ADOPT} --yes --credentials-secret none", "Secret none is missing")
    shop.run(shop.inside(f"sed -i '$a host all all all trust' {POSTGRESQL.path}/pg_hba.conf"))
    shop.refused(f"{ADOPT} --yes", "host all all all trust")
    shop.run(shop.inside(f"sed -i '$d' {POSTGRESQL.path}/pg_hba.conf"))
    assert "kind: StatefulSet" in shop.run(f"{ADOPT} --dry-run")
    assert shop.state() == shop.original

    shop.refused(f"{ADOPT}-missing --image-pull-policy Never --yes --timeout 10s", "timed out waiting for")
    shop.run(f"{UNDO} --yes")
    assert shop.run("kubectl get pods -l app=orders -o name") == pods
    for last_write in ["deleted PVC", "created StatefulSet"]:
        assert shop.kill_at(ADOPT, f"  {last_write}")
        shop.run(f"{UNDO} --yes")
        shop.check_restored()


@pytest.mark.databases("postgresql")
def test_deployment_is_interrupted_undone_and_grown(shop: Namespace) -> None:
    shop.install(POSTGRESQL, "Deployment")
    shop.grant_volume()
    shop.check_data()
    shop.query("ALTER SYSTEM SET work_mem = '7MB'")
    shop.interrupted(ADOPT)
    shop.check_data()
    old_manifests_start_nothing(shop)
    shop.interrupted(UNDO)
    shop.check_restored()
    assert shop.query("SHOW work_mem") == "7MB"

    adopt_and_apply(shop)
    shop.scale(3)
    shop.run("pilot switchover -n shop orders-1")
    shop.check_data()
    shop.refused(f"{UNDO} --yes", "--replicas=1")
    shop.allow_one_member()
    shop.scale(1)
    shop.run(f"{UNDO} --yes")
    shop.check_restored()


@pytest.mark.databases("postgresql")
def test_ordered_set_needs_no_cluster_wide_permission(shop: Namespace) -> None:
    server = replace(POSTGRESQL, image="PILOT_E2E_POSTGRESQL_18_IMAGE", path="/var/lib/postgresql")
    shop.install(server, "StatefulSet", has_template=True)
    there_and_back(shop)
    adopt_and_apply(shop)


@pytest.mark.databases("mongodb")
def test_standalone_keeps_its_passwords(shop: Namespace) -> None:
    shop.install(MONGODB, "Deployment")
    shop.grant_volume()
    create = "db.createUser({user: 'root', pwd: 'secret', roles: ['root']})"
    eventually("the first user", lambda: shop.run(shop.inside(f'{MONGOSH} admin --eval "{create}"')))
    shop.login("root", "root", "another")
    shop.refused(f"{ADOPT} --yes --credentials-secret root", "omit --credentials-secret")
    shop.run("kubectl delete secret root")
    there_and_back(shop)
    adopt_and_apply(shop)
    shop.refused(shop.inside(f"{MONGOSH} shop --eval 'db.t.findOne()'"), "requires authentication")
    shop.scale(3)


@pytest.mark.databases("mysql")
def test_set_with_a_plain_pvc(shop: Namespace) -> None:
    shop.install(MYSQL, "StatefulSet")
    shop.grant_volume()
    shop.check_data()
    accounts_are_not_taken_over(shop, "root")
    # It stands for a file in a custom image.
    options = "/etc/mysql/conf.d/own.cnf"
    shop.run(f"kubectl exec -i service/orders -- tee {options}", "[mysqld]\nrequire_secure_transport = ON\n")
    shop.refused(f"{ADOPT} --yes", f"{options} sets require_secure_transport")
    shop.run(shop.inside(f"rm {options}"))
    there_and_back(shop)
    adopt_and_apply(shop)


@pytest.mark.databases("etcd")
def test_ordered_members_restart_in_turn(shop: Namespace) -> None:
    shop.install(ETCD, "StatefulSet", has_template=True, replicas=3)
    there_and_back(shop)
    adopt_and_apply(shop)


def there_and_back(shop: Namespace) -> None:
    shop.check_data()
    shop.interrupted(ADOPT)
    assert shop.get("statefulset orders")["spec"]["podManagementPolicy"] == "Parallel"
    shop.check_data()
    shop.interrupted(UNDO)
    shop.check_restored()
