"""Declared users, templates and pipelines on OpenSearch and Elasticsearch."""

import json
import re
from typing import Any
from urllib.parse import quote
from uuid import uuid4

import pytest
from support.commands import eventually, run

from users.cluster import Cluster
from users.search import HELPERS, as_admin, as_user, connect, create_user, stamping_pipeline, status

pytestmark = pytest.mark.databases("opensearch", "elasticsearch")

PIPELINE = "stamp/{{ a }}?b=%2F#é+"
ORDER = {"by": "writer", "@timestamp": "2030-01-01T00:00:00Z"}


def user(name: str, access: str = "readOnly", database: str = "shop") -> dict[str, str]:
    return {"name": name, "database": database, "access": access}


def fields(kind: str) -> list[dict[str, Any]]:
    return [{"name": "fields", "body": {"template": {"mappings": {"properties": {"code": {"type": kind}}}}}}]


USERS = [user("owner", "owner"), user("writer", "readWrite"), user("reader")]
SETTINGS = {"default_pipeline": PIPELINE, "auto_expand_replicas": "0-1"}
BODY = {"index_patterns": ["shop*"], "composed_of": ["fields"], "template": {"settings": SETTINGS}}
TEMPLATES = [
    {"name": "shop", "body": BODY},
    {"name": "events", "body": {**BODY, "index_patterns": ["shop-events"], "priority": 1, "data_stream": {}}},
]


@pytest.fixture(autouse=True)
def declared(cluster: Cluster) -> None:
    pipelines = [{"name": PIPELINE, "body": stamping_pipeline(cluster)}]
    cluster.spec.update(
        users=USERS, ingestPipelines=pipelines, componentTemplates=fields("keyword"), indexTemplates=TEMPLATES
    )
    await_pass(cluster)
    as_user(cluster, "writer").index(index="shop", id="1", body=ORDER, refresh=True)
    as_admin(cluster).index(index="shopping", id="1", body=ORDER, refresh=True)


def await_pass(cluster: Cluster) -> None:
    """Waits for a whole pass over the present spec, which ends with its last user."""
    others = [entry for entry in cluster.spec["users"] if entry["name"] != "last"]
    cluster.declare(users=[*others, user("last", database=uuid4().hex)])
    cluster.await_users("last")


def logs_in(cluster: Cluster, name: str) -> bool:
    """Elasticsearch's test distribution answers no ping."""
    return status(as_user(cluster, name).cluster.health) == 200


def assert_new_index_is_shaped(cluster: Cluster, index: str, kind: str) -> None:
    writer = as_user(cluster, "writer")
    writer.index(index=index, id="1", body=ORDER)
    assert writer.get(index=index, id="1")["_source"]["stamp"] == {"username": "writer"}
    assert writer.indices.get_mapping(index=index)[index]["mappings"]["properties"]["code"] == {"type": kind}


def test_each_level_allows_its_work(cluster: Cluster) -> None:
    helpers = HELPERS[cluster.name]
    owner, writer, reader = (as_user(cluster, entry["name"]) for entry in USERS)
    namer = owner if cluster.name == "elasticsearch" else as_admin(cluster)
    namer.indices.create(index="shop-v1", body={"aliases": {"shop-old": {}}})
    owner.indices.put_mapping(index="shop-v1", body={"properties": {"price": {"type": "long"}}})
    namer.indices.update_aliases(body={"actions": [{"add": {"index": "shop-v1", "alias": "shop-live"}}]})
    helpers.bulk(writer, [{"_index": "shop-live", "_id": str(number), **ORDER} for number in range(30)])
    writer.update(index="shop-live", id="1", body={"doc": {"price": 5}})
    writer.delete(index="shop-live", id="2")
    writer.indices.refresh(index="shop-live")
    writer.create(index="shop-events", id="1", body=ORDER, refresh=True)
    # Elasticsearch's test distribution lacks `GET /`.
    assert cluster.name == "elasticsearch" or reader.ping()
    assert reader.cluster.health()["status"] != "red"
    assert reader.indices.exists(index="shop-v1")
    assert len(list(helpers.scan(reader, index="shop-v*", size=10))) == 29
    assert reader.mget(index="shop-live", body={"ids": ["1"]})["docs"][0]["_source"]["price"] == 5
    assert reader.msearch(body=[{"index": "shop-events"}, {}])["responses"][0]["hits"]["total"]["value"] == 1
    assert reader.count(index="shop,shop-*", ignore_unavailable=True)["count"] == 31
    owner.indices.delete(index="shop-v1")


def test_each_level_allows_no_more(cluster: Cluster) -> None:
    owner, writer, reader = (as_user(cluster, entry["name"]) for entry in USERS)
    assert status(reader.index, index="shop", body=ORDER) == 403
    assert status(reader.delete, index="shop", id="1") == 403
    assert status(writer.indices.delete, index="shop") == 403
    assert status(writer.indices.put_settings, index="shop", body={"refresh_interval": "9s"}) == 403
    assert status(owner.search, index="shopping") == 403
    assert "error" in owner.mget(index="shopping", body={"ids": ["1"]})["docs"][0]
    assert owner.bulk(body=[{"delete": {"_index": "shopping", "_id": "1"}}])["errors"]
    assert status(owner.indices.put_alias, index="shopping", name="shop-other") == 403
    assert status(owner.indices.put_index_template, name="shop-x", body={"index_patterns": ["other"]}) == 403
    assert status(owner.cluster.put_settings, body={"persistent": {"action.auto_create_index": True}}) == 403


def test_owner_maintains_its_indices(cluster: Cluster) -> None:
    owner = as_user(cluster, "owner")
    indices = owner.indices
    indices.create(index="shop-kept")
    owner.index(index="shop-kept", id="1", body=ORDER)
    indices.put_settings(index="shop-kept", body={"refresh_interval": "9s"})
    for call in (indices.refresh, indices.flush, indices.forcemerge, indices.clear_cache, indices.stats):
        assert call(index="shop-kept")["_shards"]["failed"] == 0
    assert indices.analyze(index="shop-kept", body={"text": "one"})["tokens"]
    assert indices.add_block(index="shop-kept", block="write")["acknowledged"]
    assert indices.close(index="shop-kept")["indices"]["shop-kept"]["closed"]
    indices.open(index="shop-kept")
    indices.delete(index="shop-kept")


def test_owner_cannot_take_a_name_of_another_database(cluster: Cluster) -> None:
    owner = as_user(cluster, "owner")
    admin = as_admin(cluster)
    alias: dict[str, Any] = {"aliases": {"billing": {}}}
    assert status(as_user(cluster, "writer").indices.create, index="shop-w", body=alias) == 403
    assert status(owner.indices.put_alias, index="shop", name="billing") == 403
    assert (
        status(owner.indices.update_aliases, body={"actions": [{"add": {"index": "shop", "alias": "billing"}}]}) == 403
    )
    assert status(owner.indices.create, index="shop-o", body=alias) == 403
    admin.indices.create(index="shop-frozen", body={"settings": {"blocks.write": True}, "aliases": {"shop-f": {}}})
    assert status(owner.indices.clone, index="shop-frozen", target="billing-1") == 403
    assert status(owner.indices.clone, index="shop-frozen", target="shop-clone", body=alias) == 403
    assert status(owner.indices.rollover, alias="shop-f", new_index="billing-2") == 403
    assert status(owner.indices.rollover, alias="shop-f", new_index="shop-next", body=alias) == 403
    assert not admin.indices.exists(index="billing")


@pytest.mark.databases("opensearch")
def test_owner_gets_aliases_from_a_template_or_a_second_role(cluster: Cluster) -> None:
    owner = as_user(cluster, "owner")
    body = {"index_patterns": ["shop-day-*"], "priority": 1, "template": {"aliases": {"shop-days": {}}}}
    cluster.declare(indexTemplates=[*TEMPLATES, {"name": "days", "body": body}])
    await_pass(cluster)
    owner.indices.create(index="shop-day-1")
    assert list(owner.indices.get_alias(index="shop-day-*")["shop-day-1"]["aliases"]) == ["shop-days"]
    owner.indices.create_data_stream(name="shop-events", ignore=400)
    owner.indices.delete_data_stream(name="shop-events")

    security = as_admin(cluster).security
    permission = {"index_patterns": ["shop", "shop-*"], "allowed_actions": ["manage_aliases"]}
    security.create_role(role="shop-aliases", body={"index_permissions": [permission]})
    security.create_role_mapping(role="shop-aliases", body={"users": ["owner"]})
    owner.indices.put_alias(index="shop-day-1", name="shop-today")
    security.delete_role(role="shop-aliases")
    owner.indices.delete(index="shop-day-1")


@pytest.mark.databases("opensearch")
def test_requests_of_further_modules_keep_to_the_level(cluster: Cluster) -> None:
    writer = as_user(cluster, "writer")
    reader = as_user(cluster, "reader")
    copy = {"source": {"index": "shop"}, "dest": {"index": "shop-copy"}}
    everything: dict[str, Any] = {"query": {"match_all": {}}}
    assert writer.reindex(body=copy, refresh=True)["created"] == 1
    assert status(writer.reindex, body={**copy, "source": {"index": "shopping"}}) == 403
    assert status(reader.delete_by_query, index="shop-copy", body=everything) == 403
    assert writer.delete_by_query(index="shop-copy", body=everything)["deleted"] == 1
    assert status(reader.search) == 403
    point = reader.create_pit(index="shop", keep_alive="1m")["pit_id"]
    assert reader.search(body={"pit": {"id": point}})["hits"]["hits"]
    reader.delete_pit(body={"pit_id": [point]})
    assert status(reader.search_template, index="shopping", body={"source": everything}) == 403
    assert reader.search_template(index="shop", body={"source": everything})["hits"]["hits"]


def test_changed_password_and_access_end_the_old_ones(cluster: Cluster) -> None:
    cluster.declare(users=[*USERS, user("clerk", "owner")])
    cluster.await_users("clerk")
    before = as_user(cluster, "clerk")
    before.search(index="shop")
    password = 'N3w "pass":/@%+${env.HOME}\'\\'
    cluster.set_password("clerk", password)
    cluster.declare(users=[*USERS, user("clerk", "readOnly", "shopping")])
    cluster.await_users("clerk")
    assert quote(password, safe="") in cluster.secret("clerk")["uri"]
    assert status(before.cluster.health) == 401
    clerk = as_user(cluster, "clerk")
    assert clerk.count(index="shopping")["count"] == 1
    assert status(clerk.index, index="shopping", body=ORDER) == 403
    assert status(clerk.search, index="shop") == 403


def test_only_changed_objects_are_written_again(cluster: Cluster) -> None:
    def writes() -> int:
        return sum(log.read_text().count("applied a declared entry") for log in cluster.home.rglob("*pilot*.log"))

    admin = as_admin(cluster)
    assert admin.ingest.get_pipeline()[PIPELINE] == stamping_pipeline(cluster)
    assert_new_index_is_shaped(cluster, "shop-a", "keyword")
    before = writes()
    admin.indices.delete_index_template(name="shop")
    admin.ingest.put_pipeline(id=PIPELINE, body={"processors": []})
    cluster.declare(componentTemplates=fields("long"))
    eventually("the three objects", lambda: writes() >= before + 3)
    assert_new_index_is_shaped(cluster, "shop-b", "long")
    await_pass(cluster)
    assert writes() == before + 4, "the fourth is the last user's role"


def test_failing_entries_hold_up_nothing_else(cluster: Cluster) -> None:
    password = "Their-0wn-long-phrase"
    create_user(cluster, "legacy", password)
    create_user(cluster, "boss", password, is_superuser=True)
    broken = {"name": "broken", "body": {"index_patterns": ["x"], "composed_of": ["missing"]}}
    users = [user("legacy", "readWrite"), *USERS, user("late")]
    cluster.declare(users=[user("admin"), user("boss"), *users], indexTemplates=[broken, *TEMPLATES])
    cluster.set_password("boss", password)
    cluster.await_users("late")
    expected = ['index template "broken"', '"admin": a Secret in', '"boss": the account is a superuser', '"legacy"']
    eventually("the condition", lambda: all(words in cluster.problem() for words in expected))
    legacy = connect(cluster, f"legacy:{password}")
    assert status(legacy.index, index="shop", id="1", body=ORDER) == 403
    screen = run("pilot", "status", "--url", cluster.pilots()[0]["stateUrl"].removesuffix("/state"))
    assert re.search("green|yellow", screen), screen

    cluster.set_password("legacy", password)
    cluster.declare(users=users, indexTemplates=TEMPLATES)
    cluster.await_users("legacy")
    eventually("the end of the condition", lambda: not cluster.problem())
    legacy.index(index="shop", id="1", body=ORDER)
    assert legacy.count(index="shopping")["count"] == 1, "it keeps its own role"


def test_template_does_not_switch_to_a_rejected_pipeline(cluster: Cluster) -> None:
    def template(**settings: str) -> dict[str, object]:
        return {"name": "piped", "body": {"index_patterns": ["piped-*"], "template": {"settings": settings}}}

    admin = as_admin(cluster)
    cluster.declare(indexTemplates=[template(), *TEMPLATES])
    eventually("the template", lambda: admin.indices.exists_index_template(name="piped"))
    rejected = {"name": "rejected", "body": {"processors": [{"missing": {}}]}}
    cluster.declare(ingestPipelines=[rejected], indexTemplates=[template(default_pipeline="rejected"), *TEMPLATES])
    eventually("the condition", lambda: "its earlier version stays" in cluster.problem())
    admin.index(index="piped-1", id="1", body=ORDER)
    admin.indices.delete(index="piped-1")
    cluster.declare(ingestPipelines=[], indexTemplates=TEMPLATES)
    eventually("the end of the condition", lambda: not cluster.problem())


def test_new_user_of_a_nested_database_needs_an_approval(cluster: Cluster) -> None:
    cluster.declare(users=[*USERS, user("europe", "owner", "shop-eu")])
    eventually("the refusal", lambda: '"shop" includes "shop-eu"' in cluster.problem())
    assert not logs_in(cluster, "europe")
    assert cluster.problem().count("includes") == 1, "the users of shop are not refused"
    assert as_user(cluster, "reader").count(index="shop")["count"] == 1

    run("kubectl", "annotate", "secret", f"{cluster.name}-user-europe", "pilotmesh.io/approve=nested-database")
    cluster.await_users("europe")
    assert logs_in(cluster, "europe")


def test_removed_entries_drop_nothing(cluster: Cluster) -> None:
    cluster.declare(users=[user("only")], ingestPipelines=[], componentTemplates=[], indexTemplates=[])
    cluster.await_users("only")
    eventually("the lock", lambda: not logs_in(cluster, "reader"), pause=2)
    cluster.declare(users=USERS)
    eventually("the end of the lock", lambda: all(logs_in(cluster, one["name"]) for one in USERS), pause=2)
    assert as_user(cluster, "reader").count(index="shop")["count"] == 1
    assert_new_index_is_shaped(cluster, "shop-c", "keyword")


def test_next_coordinator_takes_over(cluster: Cluster) -> None:
    cluster.sandbox("kill", "coordinator")
    cluster.declare(users=[*USERS, user("next")])
    cluster.await_users("next")
    assert as_user(cluster, "next").count(index="shop")["count"] == 1


def test_change_of_a_declared_template_is_undone_with_an_event(cluster: Cluster) -> None:
    def notes() -> list[str]:
        events = json.loads(run("kubectl", "get", "--raw", "/apis/events.k8s.io/v1/namespaces/default/events"))["items"]
        return [event["note"] for event in events if event["reason"] == "DeclarationRestored"]

    assert not any('template "fields"' in note for note in notes())
    as_admin(cluster).cluster.put_component_template(name="fields", body=fields("long")[0]["body"])
    await_pass(cluster)
    assert sum('component template "fields"' in note for note in notes()) == 1
    assert_new_index_is_shaped(cluster, "shop-undone", "keyword")


def test_restore_withholds_templates_but_not_users(cluster: Cluster) -> None:
    def code_type() -> Any:
        [found] = as_admin(cluster).cluster.get_component_template(name="fields")["component_templates"]
        return found["component_template"]["template"]["mappings"]["properties"]["code"]["type"]

    eventually("a backup", lambda: cluster.backup("create"), 600)
    as_user(cluster, "writer").delete(index="shop", id="1")
    cluster.backup("restore", "latest", "--only=shop", "--replace", "--no-wait")
    pending = eventually("the approval", lambda: re.search(r"restore-\d[\w-]+", run("pilot", "approve")))
    cluster.spec["componentTemplates"] = fields("date")
    await_pass(cluster)
    assert code_type() == "keyword"
    run("pilot", "approve", pending[0])
    cluster.backup("wait")
    await_pass(cluster)
    assert code_type() == "date"
    assert as_user(cluster, "reader").get(index="shop", id="1")["found"]


def test_lost_cluster_admits_users_only_with_its_data(cluster: Cluster) -> None:
    eventually("a backup", lambda: cluster.backup("create"), 600)
    lost = cluster.secret("writer")["password"]
    # The spec is newer than the backup.
    cluster.spec["componentTemplates"] = fields("ip")
    cluster.install(restore_from=f"{cluster.name}/latest")
    eventually("a pod", cluster.pilots)
    writer = as_user(cluster, "writer")
    eventually("the first login", lambda: status(writer.cluster.health) == 200, 900)
    assert not cluster.state()["jobs"]["backups"]["awaitsRestore"]
    assert writer.get(index="shop", id="1")["found"]
    writer.index(index="shop", id="2", body=ORDER)
    assert_new_index_is_shaped(cluster, "shop-d", "ip")
    assert status(connect(cluster, f"writer:{lost}").cluster.health) == 401


def test_restore_leaves_out_templates_that_would_beat_a_declared_one(cluster: Cluster) -> None:
    def template(pattern: str, priority: int, kind: str) -> dict[str, Any]:
        mappings = {"properties": {"price": {"type": kind}}}
        return {"index_patterns": [pattern], "priority": priority, "template": {"mappings": mappings}}

    saved = {
        "renamed": template("sale-*", 5, "long"),
        "higher": template("sale-eu-*", 6, "keyword"),
        "lower": template("sale*", 4, "long"),
        # An exception to the declared template `shop`, which does not change.
        "special": template("shop-audit-*", 7, "keyword"),
    }
    for name, body in saved.items():
        as_admin(cluster).indices.put_index_template(name=name, body=body)
    eventually("a backup", lambda: cluster.backup("create"), 600)
    cluster.spec["indexTemplates"] = [*TEMPLATES, {"name": "sale", "body": template("sale-*", 5, "double")}]
    backup = cluster.state()["jobs"]["backups"]["complete"][-1]["name"]
    cluster.install(restore_from=f"{cluster.name}/{backup}")
    cluster.await_ready()
    cluster.await_users("last")
    assert "a declared template: template higher, template renamed" in str(cluster.state())
    indices = as_admin(cluster).indices
    indices.create(index="sale-eu-1")
    assert indices.get_mapping(index="sale-eu-1")["sale-eu-1"]["mappings"]["properties"]["price"] == {"type": "double"}
    assert indices.exists_index_template(name="lower")
    assert not cluster.problem()
    assert indices.exists_index_template(name="special")
