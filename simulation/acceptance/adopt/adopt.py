"""`pilot adopt` on a real Kubernetes. `.ci/kubernetes-adopt` sets it up."""

import argparse
import os
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from namespace import ADOPT, UNDO, Namespace, eventually, run
from workloads import ETCD, MONGODB, MONGOSH, MYSQL, POSTGRESQL


def adopt_and_apply(shop: Namespace) -> None:
    """The printed manifests are those of the running cluster."""
    printed = shop.run(ADOPT, "orders\n")
    before = shop.get("statefulset orders")["spec"]
    shop.run("kubectl apply -f -", printed)
    assert shop.get("statefulset orders")["spec"] == before
    shop.check_data()


def refusals_and_early_undo(shop: Namespace) -> None:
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


def deployment_is_interrupted_undone_and_grown(shop: Namespace) -> None:
    shop.install(POSTGRESQL, "Deployment")
    shop.grant_volume()
    shop.check_data()
    shop.query("ALTER SYSTEM SET work_mem = '7MB'")
    shop.interrupted(ADOPT)
    shop.check_data()
    shop.interrupted(UNDO)
    shop.check_restored()
    assert shop.query("SHOW work_mem") == "7MB"

    adopt_and_apply(shop)
    shop.scale(3)
    shop.run("pilot switchover -n shop orders-1")
    shop.check_data()
    shop.refused(f"{UNDO} --yes", "--replicas=1")
    shop.scale(1)
    shop.run(f"{UNDO} --yes")
    shop.check_restored()


def ordered_set_needs_no_cluster_wide_permission(shop: Namespace) -> None:
    server = replace(POSTGRESQL, image="PILOT_E2E_POSTGRESQL_18_IMAGE", path="/var/lib/postgresql")
    shop.install(server, "StatefulSet", has_template=True)
    there_and_back(shop)
    adopt_and_apply(shop)


def standalone_keeps_its_passwords(shop: Namespace) -> None:
    shop.install(MONGODB, "Deployment")
    shop.grant_volume()
    create = "db.createUser({user: 'root', pwd: 'secret', roles: ['root']})"
    eventually("the first user", lambda: shop.run(shop.inside(f'{MONGOSH} admin --eval "{create}"')))
    there_and_back(shop)
    adopt_and_apply(shop)
    shop.refused(shop.inside(f"{MONGOSH} shop --eval 'db.t.findOne()'"), "requires authentication")
    shop.scale(3)


def set_with_a_plain_pvc(shop: Namespace) -> None:
    shop.install(MYSQL, "StatefulSet")
    shop.grant_volume()
    there_and_back(shop)
    adopt_and_apply(shop)


def ordered_members_restart_in_turn(shop: Namespace) -> None:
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


SCENARIOS = {
    "postgresql": [
        refusals_and_early_undo,
        deployment_is_interrupted_undone_and_grown,
        ordered_set_needs_no_cluster_wide_permission,
    ],
    "mongodb": [standalone_keeps_its_passwords],
    "mysql": [set_with_a_plain_pvc],
    "etcd": [ordered_members_restart_in_turn],
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=SCENARIOS)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose names contain one of these")
    options = parser.parse_args()
    for number, scenario in enumerate(SCENARIOS[options.database]):
        if not any(word in scenario.__name__ for word in options.words or [""]):
            continue
        began = time.monotonic()
        with tempfile.TemporaryDirectory() as directory:
            shop = Namespace(f"adopt-{options.database}-{os.getpid()}-{number}", Path(directory))
            try:
                scenario(shop)
            except Exception:
                print(run(f"kubectl -n {shop.name} get pods,pvc"))
                print(run(f"kubectl -n {shop.name} logs -l app=orders --all-containers --ignore-errors --tail 15"))
                raise
            finally:
                if "PILOT_E2E_KEEP" not in os.environ:
                    shop.delete()
        print(f"test {options.database}::{scenario.__name__} ... ok ({time.monotonic() - began:.0f} s)")


if __name__ == "__main__":
    main()
