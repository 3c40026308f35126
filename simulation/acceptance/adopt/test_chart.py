"""Adoptions that end in a Helm release, which then gets TLS, a declared user and the pooler."""

import base64
import json
import os
import shlex
from dataclasses import replace

import pytest
from support.commands import note, refusal
from support.kubernetes import PATIENCE, eventually

from adopt.namespace import ADOPT, UNDO, Namespace
from adopt.workloads import MONGODB, MONGOSH, MYSQL, POSTGRESQL, Object, manifests

VALUES = "pilot adopt -n shop orders --values"
HELM = "helm upgrade --install orders bootstrap/chart -n shop --take-ownership"
REPORTS = {"name": "reports", "database": "shop", "access": "readOnly"}


def helm(shop: Namespace) -> str:
    """It reads further values from standard input."""
    force = "" if shop.run("helm version --short").startswith("v3") else "--force-conflicts"
    return f"{HELM} {force} -f {shop.directory}/values.yaml -f -"


def roll_out(shop: Namespace, values: Object) -> None:
    def is_replaced() -> bool:
        pod = shop.get("pod orders-0")["metadata"]
        return bool(pod["uid"] != before and pod["labels"].get("pilotmesh.io/role") == "primary")

    note(f"rolling out {values}")
    before = shop.get("pod orders-0")["metadata"]["uid"]
    shop.run(helm(shop), json.dumps(values))
    eventually("the restart", is_replaced)
    shop.container = "database"
    shop.check_data()


def await_refusal(shop: Namespace, command: str, expected: str) -> None:
    eventually(f"`{expected}`", lambda: expected in refusal(shop.run, command))


def move_to_chart(shop: Namespace, superuser: str) -> None:
    shop.check_data()
    shop.run(f"{ADOPT} --yes")
    shop.check_data()
    service = shop.get("service orders")
    shop.login("wrong", superuser, "another")
    shop.login("orders-superuser", superuser, "secret")
    shop.refused(VALUES, "--superuser-secret")
    # MySQL starts its group after the adoption, and the command refuses until it is ready again.
    for secret in ["wrong", "orders-pilot-login"]:
        await_refusal(shop, f"{VALUES} --superuser-secret {secret}", "does not log in as a superuser")
    values = eventually("the values", lambda: shop.run(f"{VALUES} --superuser-secret orders-superuser"))
    (shop.directory / "values.yaml").write_text(values)

    shop.refused(helm(shop), "the values fit")
    shop.run("kubectl -n shop delete statefulset orders --cascade=orphan")
    shop.refused(f"{helm(shop)} --set adopted.directory=other", "but the server has")
    shop.refused(f"{helm(shop)} --set secure=true", "must stay as they are")
    shop.check_data()
    roll_out(shop, {})
    assert shop.get("service orders") == service
    shop.refused(f"{helm(shop)} --set adopted.directory=other", "adopted cannot change")
    shop.refused(f"{UNDO} --yes", "has moved to the Helm chart")
    check_connect(shop, "-d shop")


def check_connect(shop: Namespace, flags: str) -> None:
    assert shop.written[0] in shop.run(f"pilot connect -n shop orders {flags} -c {shlex.quote(shop.server.read)}")


def secure(shop: Namespace, verifying_client: str, **more: object) -> None:
    """The application keeps its login and its Service, and verifies the new certificate from the second step on."""
    values: Object = {"secure": True, "users": [REPORTS], **more}
    roll_out(shop, {**values, "tls": {"mode": "offer"}})
    shop.server = replace(shop.server, client=verifying_client.replace("CA_FILE", "/etc/pilot/tls/client/ca.crt"))
    for mode in ["use", "require"]:
        roll_out(shop, {**values, "tls": {"mode": mode}})
    check_connect(shop, "-u reports")


def check_url(shop: Namespace, entry: str) -> None:
    url = base64.b64decode(shop.get("secret orders-user-reports")["data"][entry]).decode()
    url = url.replace("/etc/database/orders", "/etc/pilot/tls/client")
    eventually(entry, lambda: shop.written[0] in shop.run(shop.inside(f"psql '{url}' -c '{POSTGRESQL.read}'")))


@pytest.mark.databases("postgresql")
def test_chart_gives_a_deployment_tls_users_and_the_pooler(shop: Namespace) -> None:
    shop.install(replace(POSTGRESQL, container={"args": ["-c", "work_mem=7MB"]}), "Deployment")
    shop.grant_volume()
    move_to_chart(shop, "shop")
    client = POSTGRESQL.client.replace("?", "?sslmode=verify-full&sslrootcert=CA_FILE&")
    users = [REPORTS, {"name": "shop", "database": "shop", "access": "owner"}]
    secure(shop, client, users=users, pooler={"image": os.environ["PILOT_E2E_POOLER_IMAGE"], "replicas": 1})
    assert shop.query("SHOW work_mem") == "7MB"
    check_url(shop, "POOLER_URL")
    eventually("the refusal", lambda: "its login keeps working" in shop.run("kubectl logs orders-0 -c pilot"))


@pytest.mark.databases("postgresql")
def test_chart_keeps_a_headless_service_and_a_sub_path(shop: Namespace) -> None:
    mount = {"name": "store", "mountPath": "/var/lib/postgresql", "subPath": "orders"}
    shop.server = replace(POSTGRESQL, image="PILOT_E2E_POSTGRESQL_18_IMAGE", container={"volumeMounts": [mount]})
    variables, service, workload = manifests(shop.server, "StatefulSet", has_template=True, replicas=1)
    service["spec"]["clusterIP"] = "None"
    workload["spec"]["volumeClaimTemplates"][0]["metadata"]["name"] = "store"
    for one in [variables, service, workload]:
        shop.run("kubectl apply -f -", json.dumps(one))
    shop.run(f"kubectl rollout status statefulset orders --timeout={PATIENCE}s")
    move_to_chart(shop, "shop")
    secure(shop, POSTGRESQL.client.replace("@orders", "@orders-0.orders"), followMembers=True)
    check_url(shop, "DATABASE_URL")


@pytest.mark.databases("mysql")
def test_chart_gives_a_set_tls_and_users(shop: Namespace) -> None:
    shop.install(replace(MYSQL, container={"args": ["--max-connections=77"]}), "StatefulSet", has_template=True)
    move_to_chart(shop, "root")
    secure(shop, MYSQL.client.replace("-h", "--ssl-mode=VERIFY_IDENTITY --ssl-ca=CA_FILE -h"))
    assert shop.query("SELECT @@max_connections") == "77"


@pytest.mark.databases("mongodb")
def test_chart_gives_a_standalone_tls_and_users(shop: Namespace) -> None:
    shop.install(MONGODB, "StatefulSet", has_template=True)
    create = "db.createUser({user: 'root', pwd: 'secret', roles: ['root']})"
    eventually("the first user", lambda: shop.run(shop.inside(f'{MONGOSH} admin --eval "{create}"')))
    move_to_chart(shop, "root")
    secure(shop, MONGODB.client.replace("?", "?tls=true&tlsCAFile=CA_FILE&"))
