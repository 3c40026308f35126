"""What a user does with generated Secrets. The last scenario leaves the cluster without its login."""

import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from support.commands import refusal, shell
from support.kubernetes import eventually

from secure.cluster import Cluster
from secure.databases import DATABASES
from secure.installation import install
from secure.pods import application_output, mount_backups, start_application

pytestmark = pytest.mark.databases(*DATABASES)

PASSWORD = "Pm1 '\"\\%s$(HOME)#@:/?&=;--"


def restart(cluster: Cluster) -> None:
    with cluster.restarting():
        cluster.run("kubectl rollout restart statefulset orders")


def shorten_lifetime(cluster: Cluster) -> str:
    cluster.helm(certificates={"lifetime": "5m"})
    eventually("a short certificate", lambda: expires_within(cluster, 301))
    return cluster.secret("orders-certificate", "tls.crt")


def expires_within(cluster: Cluster, seconds: int) -> bool:
    certificate = shlex.quote(cluster.secret("orders-certificate", "tls.crt"))
    return "will expire" in refusal(lambda: cluster.run(f"openssl x509 -checkend {seconds} <<<{certificate}"))


@contextmanager
def single_member_with_backups(parent: Cluster, suffix: str) -> Iterator[Cluster]:
    """A cluster to install in another namespace. Those of one parent share a directory on one node."""
    (parent.directory / suffix).mkdir()
    cluster = Cluster(parent.name, f"{parent.namespace}-{suffix}", 1, parent.directory / suffix)
    cluster.create_namespace()
    try:
        mount_backups(cluster, parent.pods()[0]["spec"]["nodeName"], f"/var/tmp/{parent.namespace}")
        yield cluster
    finally:
        cluster.delete_namespace()
        shell(f"kubectl delete pv {cluster.namespace} --wait=false")


def test_installation_is_healthy(cluster: Cluster) -> None:
    cluster.await_healthy()


def test_clients_need_tls_and_a_password(cluster: Cluster) -> None:
    password = cluster.secret("orders-user-app" if cluster.login else "orders-admin-login", "password")
    for template, expected in [cluster.database.without_password, cluster.database.without_tls]:
        command = template.replace("HOST", cluster.host).replace("PASSWORD", password)
        output = cluster.run(f"! kubectl exec orders-0 -c database -- {command} 2>&1")
        assert expected in output, output
    ca = cluster.secret("orders-certificate", "ca.crt")
    cluster.await_certificate(ca)
    assert "hostname mismatch" in refusal(lambda: cluster.served(ca, "other.example"))
    logs = cluster.run("pilot logs -n shop orders --since 1h")
    assert "orders-0 pilot" in logs and f"orders-{cluster.members - 1} database" in logs
    assert password not in logs and "orbidden" not in logs


@pytest.mark.databases("postgresql", "mysql", "mongodb")
def test_users_get_their_access(cluster: Cluster) -> None:
    pods = cluster.pod_ids()
    odd = "o'; \"`\\$(POD_NAMESPACE)"
    cluster.run(f"kubectl create secret generic own --from-literal=password={shlex.quote(PASSWORD)}")
    users = [
        {"name": "app", "database": "app", "access": "owner"},
        {"name": "reader", "database": "app", "access": "readOnly"},
        {"name": odd, "database": "app", "access": "readWrite", "secret": "odd", "passwordSecret": "own"},
    ]
    extensions = {"extensions": ["missing", "pg_trgm"]} if cluster.name == "postgresql" else {}
    reserved = {"name": "admin", "database": "app", "access": "readOnly"}
    late = {"name": "late", "database": "other", "access": "owner", "passwordSecret": "late"}
    cluster.helm(users=[reserved, late, *users], databases=[{"name": "app", **extensions}])
    eventually("the writer", lambda: cluster.write("--secret odd"))
    assert cluster.secret("odd", "username") == odd
    start_application(cluster, "odd", cluster.database.application)
    assert "42" in application_output(cluster)
    assert cluster.written[0] in cluster.connect(cluster.database.read, "-u reader --replica")
    assert refusal(lambda: cluster.write("-u reader"))
    eventually("the condition", lambda: 'user "admin"' in cluster.run("pilot why -n shop orders"))
    cluster.run("kubectl create secret generic late --from-literal=password=Pm1-late")
    cluster.connect(cluster.database.create, "-u late")
    assert "Pm1-late" in cluster.secret("orders-user-late", "uri")
    assert refusal(lambda: cluster.connect(cluster.database.read, "-u late -d app"))
    if extensions:
        assert "CONNECT privilege" in refusal(lambda: cluster.connect("-c 'SELECT 1'", "-u late -d app"))
        cluster.connect("-c \"CREATE TABLE later AS SELECT similarity('a', 'b')\"")
        cluster.connect("-c 'SELECT * FROM later'", "-u reader")
    cluster.set_password("orders-user-app", "Pm1-changed")
    cluster.helm(users=[users[0], {**users[2], "access": "readOnly"}], databases=[])
    eventually("the revocation", lambda: refusal(lambda: cluster.write("--secret odd")))
    assert "Pm1-changed" in cluster.secret("orders-user-app", "uri")
    eventually("the removed user's lock", lambda: refusal(lambda: cluster.connect(cluster.database.read, "-u reader")))
    for kept in ["odd", "orders-user-app"]:
        assert cluster.written[-1] in cluster.connect(cluster.database.read, f"--secret {kept}")
    cluster.await_healthy()
    assert cluster.pod_ids() == pods
    metrics = cluster.run(f"kubectl get --raw /api/v1/namespaces/{cluster.namespace}/pods/orders-0:7300/proxy/metrics")
    for metric in ["lock_waits", "longest_transaction_seconds", "database_size_bytes"]:
        assert f"\n{cluster.name}_{metric}" in metrics, metric


@pytest.mark.databases("postgresql")
def test_revocation_survives_a_replaced_database(cluster: Cluster) -> None:
    clerk = {"name": "clerk", "database": "till", "access": "readOnly"}
    cluster.helm(users=[{"name": "app", "database": "app", "access": "owner"}, clerk])
    cluster.connect("-c 'SELECT 1'", "-u clerk")
    cluster.connect("-c 'CREATE TABLE cards (); REVOKE ALL ON cards FROM clerk'", "-d till")
    cluster.connect("-c 'CREATE DATABASE copy TEMPLATE till'", "")
    cluster.connect("-c 'ALTER DATABASE till RENAME TO former; ALTER DATABASE copy RENAME TO till'", "")
    is_granted = "-c \"SELECT 1 FROM pg_database WHERE datname = 'till' AND datacl::text ~ 'clerk'\" -- -At"
    eventually("the pilot's next pass", lambda: cluster.connect(is_granted))
    assert "permission denied for table" in refusal(lambda: cluster.connect("-c 'TABLE cards'", "-u clerk"))


@pytest.mark.databases("postgresql")
def test_lost_terminal_releases_its_locks(cluster: Cluster) -> None:
    session = "timeout -s KILL 10 script -qc 'pilot connect orders -u app' /dev/null"
    assert "LOCK TABLE" in refusal(lambda: cluster.run(f"(sleep 5; echo 'BEGIN; LOCK t;'; sleep 6) | {session}"))
    eventually("the lock's end", lambda: cluster.connect("-c 'BEGIN; LOCK t NOWAIT'"))


@pytest.mark.databases("mysql")
def test_restricted_account_keeps_its_password(cluster: Cluster) -> None:
    cluster.connect("-c \"CREATE USER strict IDENTIFIED BY 'Pm1-strict' REQUIRE SSL\"", "")
    cluster.run("kubectl create secret generic strict --from-literal=password=Pm1-strict")
    strict = {"name": "strict", "database": "app", "access": "readWrite", "passwordSecret": "strict"}
    cluster.helm(users=[{"name": "app", "database": "app", "access": "owner"}, strict])
    cluster.write("-u strict")


@pytest.mark.databases("postgresql")
def test_import_reads_a_pilotmesh_source(cluster: Cluster) -> None:
    """The cluster is its own source, which saves a second one."""
    account = "CREATE USER mover REPLICATION PASSWORD 'secret' IN ROLE app, pg_signal_backend"
    cluster.connect(f'-c "{account}"', "")
    cluster.connect('-c "CREATE DATABASE old OWNER app"', "")
    cluster.connect('-d old -c "SET ROLE app; CREATE TABLE moved (id int PRIMARY KEY)"', "")
    ca = cluster.secret("orders-certificate", "ca.crt")
    entries = [f"host={cluster.host}", "username=mover", "password=secret", f"ca.crt={ca}"]
    cluster.run("kubectl create secret generic from " + shlex.join(f"--from-literal={entry}" for entry in entries))
    pods = cluster.pod_ids()
    cluster.helm(follow={"server": {"secret": "from", "databases": ["old"], "rename": {"old": "new"}}})
    eventually("the copy", lambda: "ready for" in cluster.run("pilot follow status -n shop orders"))
    del cluster.values["follow"]
    assert "pilot follow cancel" in refusal(cluster.helm)
    assert "too many connections" in refusal(lambda: cluster.connect('-d new -c "TABLE moved"'))
    cluster.connect('-d old -c "INSERT INTO moved VALUES (4711)"')
    cluster.run("pilot promote -n shop orders --yes")
    assert "4711" in cluster.connect('-d new -c "TABLE moved"')
    assert "CONNECT privilege" in refusal(lambda: cluster.connect('-d old -c "TABLE moved"'))
    cluster.await_healthy()
    cluster.helm()
    assert cluster.pod_ids() == pods


def test_password_follows_its_secret(cluster: Cluster) -> None:
    old = cluster.secret("orders-admin-login", "password")
    cluster.run(f"kubectl create secret generic old --from-literal=username=admin --from-literal=password={old}")
    database = "-d app" if cluster.login else ""
    cluster.set_password("orders-admin-login", PASSWORD)
    eventually("the new password", lambda: cluster.write(database))
    eventually("the end of the old one", lambda: refusal(lambda: cluster.write(f"{database} --secret old")))


@pytest.mark.databases("postgresql")
def test_pooler_hides_a_rolling_restart(cluster: Cluster) -> None:
    cluster.helm(pooler={"image": os.environ["PILOT_E2E_POOLER_IMAGE"]})
    cluster.run("kubectl rollout status deployment orders-pooler --timeout=300s")
    start_application(cluster, "orders-user-app", 'psql "$POOLER_URL&sslmode=disable"; pgbench -iq "$POOLER_URL"')
    assert "SSL required" in application_output(cluster)
    load = 'until [ -e /tmp/stop ]; do pgbench -n -c 8 -R 40 -T 20 "$POOLER_URL" || exit; done; echo finished'
    start_application(cluster, "orders-user-app", load)
    eventually("the load", lambda: cluster.connect("-c 'SELECT 1 FROM pgbench_history LIMIT 1' -- -At"))
    restart(cluster)
    cluster.run("pilot switchover")
    cluster.run("kubectl exec application -- touch /tmp/stop || true")
    output = application_output(cluster)
    assert output.endswith("finished\n") and "error" not in output, output
    print(" ", cluster.connect("-c 'SELECT count(*) FROM pgbench_history' -- -At").strip(), "transactions, none failed")


def test_ca_rotates_under_writes(cluster: Cluster) -> None:
    old = cluster.secret("orders-certificate", "ca.crt")
    drop = "pilot certificate drop-old-ca -n shop orders"
    with cluster.writing(allowed_failures=3 if cluster.name == "etcd" else 0):
        cluster.run("pilot certificate rotate-ca -n shop orders")
        assert "pod orders-" in refusal(lambda: cluster.run(drop))
        cluster.await_certificate(old)
        if cluster.name == "etcd":
            restart(cluster)
        eventually("the end of the rotation", lambda: cluster.run(drop))
        cluster.await_certificate(cluster.secret("orders-certificate", "ca.crt"))
    assert refusal(lambda: cluster.served(old))
    assert "Old CA" not in cluster.run("pilot certificate show -n shop orders")
    # Its peers must accept a member that has never known the old CA.
    cluster.run(f"kubectl delete pod orders-{cluster.members - 1}")
    cluster.await_healthy()


def test_certificate_renews_under_writes(cluster: Cluster) -> None:
    with cluster.writing():
        first = shorten_lifetime(cluster)
        eventually("a renewal", lambda: cluster.secret("orders-certificate", "tls.crt") != first)
        cluster.await_certificate(cluster.secret("orders-certificate", "ca.crt"))


def test_cluster_starts_after_the_expiry(cluster: Cluster) -> None:
    shorten_lifetime(cluster)
    cluster.helm(stopped=True)
    eventually("the stop", lambda: not cluster.pods())
    eventually("the expiry", lambda: expires_within(cluster, 0))
    # Without Helm, whose Job would renew it in the pilots' place.
    cluster.run("kubectl annotate statefulset orders pilotmesh.io/stopped-")
    cluster.run(f"kubectl scale statefulset orders --replicas={cluster.members}")
    del cluster.values["stopped"]
    cluster.await_healthy()
    eventually("a write", cluster.write)
    cluster.check_rows()


def test_secrets_survive_a_reinstall(cluster: Cluster) -> None:
    entries = [("orders-admin-login", "password"), ("orders-authority", "ca.key")]
    before = [cluster.secret(*entry) for entry in entries]
    cluster.run("helm uninstall orders")
    eventually("the pods' end", lambda: not cluster.pods())
    cluster.helm()
    cluster.await_healthy()
    assert [cluster.secret(*entry) for entry in entries] == before
    cluster.check_rows()


@pytest.mark.databases("postgresql", "mysql", "mongodb", "etcd")
def test_restore_works_with_new_secrets(cluster: Cluster) -> None:
    with single_member_with_backups(cluster, "old") as old:
        install(old)
        eventually("a backup", lambda: old.run("pilot backup create -n shop orders"))
        password = old.secret("orders-admin-login", "password")
    with single_member_with_backups(cluster, "new") as new:
        new.helm(restoreFrom={"cluster": "orders"})
        new.written = old.written
        new.write()
        new.write("-d app" if new.login else "")
        new.check_rows()
        assert new.secret("orders-admin-login", "password") != password


def test_lost_login_is_replaced_or_refused(cluster: Cluster) -> None:
    cluster.run("kubectl delete secret orders-admin-login")
    if cluster.name in ("postgresql", "mysql"):
        cluster.helm()
        eventually("the new password", lambda: cluster.write("-d app"))
    else:
        assert "pre-upgrade" in refusal(cluster.helm)
        assert "would not open" in cluster.run("kubectl -n shop logs -l pilotmesh.io/set=orders")
        assert "NotFound" in refusal(lambda: cluster.secret("orders-admin-login", "password"))
