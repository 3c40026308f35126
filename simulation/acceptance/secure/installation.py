"""The ways to install a cluster."""

from support.commands import refusal

from secure.cluster import Cluster


def install(cluster: Cluster) -> None:
    cluster.helm()
    cluster.connect(cluster.database.create)
    cluster.write()
    cluster.await_healthy()


def use_handmade_secrets(cluster: Cluster) -> None:
    logins = {"secret": "orders-pilot-login", "superuser": "orders-admin-login"}
    if cluster.name != "mongodb":
        for user in ["pilot", "admin"]:
            entries = f"--from-literal=username={user} --from-literal=password=$(openssl rand -hex 12)"
            cluster.run(f"kubectl create secret generic orders-{user}-login {entries}")
        cluster.values.update(authentication=logins, users=[{"name": "app", "database": "app", "access": "owner"}])
    else:
        cluster.login = "-d app"
    cluster.values.update(secure=False, storage={"size": "1Gi"}, resources={"limits": {"memory": "1Gi"}})


def turn_on_later(cluster: Cluster) -> None:
    use_handmade_secrets(cluster)
    install(cluster)
    assert "one step at a time" in refusal(lambda: cluster.helm(secure=True))
    for mode in ["offer", "use", "require"]:
        if cluster.name == "mongodb":
            cluster.values["authentication"] = {"optional": mode == "offer"}
        with cluster.writing(allowed_failures=3), cluster.restarting():
            cluster.helm(secure=True, tls={"mode": mode})
    cluster.login = "-u app"
