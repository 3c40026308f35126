//! The Helm chart with a manager pool and a data pool, passwords and TLS.

use crate::cluster::kubectl;
use crate::site::Site;
use crate::{Outcome, Part};
use http::{Method, StatusCode};
use serde_json::{Value, json};
use simulation::database::search;
use simulation::sandbox::certificates::Authority;
use simulation::sandbox::client::{ClientTls, WriterSettings};
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Previous, Setup};
use simulation::scenario::{Target, must, steps};

pub(crate) const PARTS: &[Part] = &[
    (Setup, "helm_install_forms_two_pools", |s| Box::pin(s.install())),
    (Setup, "client_indexes_from_here_on", |s| Box::pin(s.start_client())),
    (Nothing, "members_have_their_pools_roles", |s| Box::pin(s.check_roles())),
    (Nothing, "clients_need_tls_and_a_password", |s| Box::pin(s.check_security())),
    (Nothing, "keystore_has_the_secrets_entry", |s| Box::pin(s.check_keystore())),
    (Nothing, "resource_reports_health_and_rejects_unsafe_edits", |s| Box::pin(s.check_resource())),
    (Members(5), "cluster_setting_applies_without_a_restart", |s| Box::pin(s.change_cluster_setting())),
    (Members(5), "data_pool_grows_and_gets_shards", |s| Box::pin(s.grow())),
    (Previous, "data_pool_shrinks", |s| Box::pin(s.scale(5))),
    (Members(5), "pool_is_added_and_removed", |s| Box::pin(s.add_and_remove_pool())),
    (Members(5), "node_drain_evicts_one_member_at_a_time", |s| Box::pin(s.drain_node())),
    (Members(5), "rolling_restart_takes_managers_last", |s| Box::pin(s.restart())),
    (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden())),
    (Check, "every_acknowledged_document_is_found", |s| Box::pin(s.all_documents_are_found())),
];

const MANAGERS: usize = 3;
const VALUES: &str = "docs/examples/opensearch-values.yaml";

impl Site {
    fn manager_role(&self) -> &'static str {
        if self.database.name == search::OPENSEARCH.name { "cluster_manager" } else { "master" }
    }

    /// A secure setting that the server knows without further plugins, and that changes nothing here.
    fn secure_setting(&self) -> &'static str {
        if self.database.name == search::OPENSEARCH.name {
            "plugins.security.ssl.http.truststore_password_secure"
        } else {
            "bootstrap.password"
        }
    }

    fn resource(&self) -> String {
        format!("{}cluster/orders", self.database.name)
    }

    async fn install(&mut self) -> Outcome {
        let server = "orders.shop".to_owned();
        let secret = Authority::new("test").and_then(|ca| ca.issue(&server)).map_err(|error| error.to_string())?;
        for (file, text) in [("tls.crt", &secret.certificate), ("tls.key", &secret.key), ("ca.crt", &secret.authority)]
        {
            self.shell.write(file, text)?;
        }
        self.types("pilot crd | kubectl apply ")?;
        kubectl(
            &["wait", "--for=condition=Established", &format!("crd/{}clusters.pilotmesh.io", self.database.name)],
            None,
        )?;
        self.types("kubectl -n shop create secret generic orders-pilot-user ")?;
        self.types("kubectl -n shop create secret generic orders-admin ")?;
        self.types("kubectl -n shop create secret generic orders-tls ")?;
        let entry = format!("--from-literal={}=for-tests-only", self.secure_setting());
        self.cluster.kubectl(&["create", "secret", "generic", "orders-keystore", &entry])?;
        self.client.role = self.user("orders-admin")?;
        self.client.tls = Some(ClientTls { secret, server });

        let example = include_str!("../../../../../docs/examples/opensearch-values.yaml");
        let mut values: Value = serde_saphyr::from_str(example).map_err(|error| error.to_string())?;
        self.shrink(&mut values);
        values["database"] = json!(self.database.name);
        values["keystore"] = json!(["orders-keystore"]);
        // The client runs outside the namespace.
        values["network"] = json!({ "clients": "anybody" });
        values["pools"][0]["roles"] = json!([self.manager_role()]);
        values["pools"][0]["resources"] =
            json!({ "requests": { "cpu": 0.01, "memory": "256Mi" }, "limits": { "memory": "900Mi" } });
        self.shell.write(VALUES, &values.to_string())?;
        self.values = values;
        self.types("helm install orders bootstrap/chart -n shop -f docs/examples/opensearch-values.yaml")?;
        self.until("five members", |view| Self::has_size(view, 5)).await?;
        self.await_green(5).await
    }

    fn upgrade(&self, change: impl FnOnce(&mut Value)) -> Outcome {
        let mut values = self.values.clone();
        change(&mut values);
        self.shell.write(VALUES, &values.to_string())?;
        self.types("helm upgrade orders bootstrap/chart -n shop -f docs/examples/opensearch-values.yaml")?;
        Ok(())
    }

    pub(crate) fn scale_data_pool(&self, all_members: usize) -> Outcome {
        self.upgrade(|values| values["pools"][1]["members"] = json!(all_members - MANAGERS))
    }

    async fn check_roles(&self) -> Outcome {
        let nodes = self.await_response("/_nodes/os", |nodes| nodes["_nodes"]["successful"] == 5).await?;
        let view = self.view();
        for node in nodes["nodes"].as_object().into_iter().flat_map(|nodes| nodes.values()) {
            let name = node["name"].as_str().unwrap_or_default();
            let pod = view.pods.get(name).ok_or_else(|| format!("node {name} has no pod"))?;
            let limit = &pod["spec"]["containers"][0]["resources"]["limits"]["memory"];
            let found = json!([node["attributes"]["pool"], node["roles"], limit]);
            let expected = if name.starts_with("orders-data-") {
                json!(["data", ["data", "ingest"], "1Gi"])
            } else {
                json!(["managers", [self.manager_role()], "900Mi"])
            };
            must(found == expected, format!("{name} has {found}, not {expected}"))?;
        }
        Ok(())
    }

    async fn check_security(&self) -> Outcome {
        let search = format!("/{}/_search", self.client.keyspace);
        let status = async |settings: WriterSettings| {
            let response = self.rest(&settings).send(Method::GET, &search, Value::Null, Self::TIMEOUT).await;
            response.ok().map(|(status, _)| status)
        };
        for (who, role, expected) in [
            ("the administrator", self.client.role.clone(), StatusCode::OK),
            ("an anonymous client", None, StatusCode::UNAUTHORIZED),
            ("a wrong password", Some(("admin".to_owned(), "wrong".to_owned())), StatusCode::UNAUTHORIZED),
            ("the pilots' user", self.user("orders-pilot-user")?, StatusCode::FORBIDDEN),
        ] {
            let found = status(WriterSettings { role, ..self.client.clone() }).await;
            must(found == Some(expected), format!("{who} got {found:?}, not {expected}"))?;
        }
        let plain = status(WriterSettings { tls: None, ..self.client.clone() }).await;
        must(plain.is_none(), format!("a request without TLS got {plain:?}"))
    }

    async fn check_keystore(&self) -> Outcome {
        let tool = format!("/usr/share/{0}/bin/{0}-keystore", self.database.name);
        let entries = self.cluster.exec("orders-data-0", "database", &[&tool, "list"])?;
        must(entries.lines().any(|entry| entry == self.secure_setting()), format!("the keystore has only {entries}"))
    }

    async fn check_resource(&self) -> Outcome {
        let resource = self.resource();
        for condition in ["condition=Ready", "condition=Rendered", "jsonpath={.status.search.health}=green"] {
            self.cluster.kubectl(&["wait", &resource, &format!("--for={condition}"), "--timeout=120s"])?;
        }
        let table = self.types("kubectl -n shop get opensearchclusters")?;
        let row: Vec<&str> = table.lines().last().unwrap_or_default().split_whitespace().collect();
        must(row.starts_with(&["orders", "5", "5", "green", "True"]), table.clone())?;
        for (path, value, error) in [
            ("/spec/pools/1/roles", json!(["data"]), "roles cannot be changed"),
            ("/spec/pools/1/storage", json!({ "size": "2Gi" }), "storage cannot be added or removed"),
            ("/spec/pools/0/name", json!("other"), "the first pool cannot be renamed"),
            ("/spec/pools/-", json!({ "name": "data", "members": 1 }), "Duplicate value"),
            ("/spec/pools/-", json!({ "name": "x", "members": 1, "roles": ["dta"] }), "Unsupported value"),
            ("/spec/members", json!(6), "change the members of a pool"),
        ] {
            let patch = json!([{ "op": "add", "path": path, "value": value }]).to_string();
            let result = self.cluster.kubectl(&["patch", &resource, "--dry-run=server", "--type=json", "-p", &patch]);
            must(result.as_ref().is_err_and(|found| found.contains(error)), format!("{path}: {result:?}"))?;
        }
        let scaled = self.cluster.kubectl(&["scale", &resource, "--replicas=6"]);
        must(scaled.is_err(), "kubectl scale was accepted, but has no effect on pools")
    }

    async fn change_cluster_setting(&self) -> Outcome {
        const NAME: &str = "indices.recovery.max_bytes_per_sec";
        let before = self.view();
        self.upgrade(|values| values["clusterSettings"] = json!({ NAME: "77mb" }))?;
        let is_set = |settings: &Value| settings["persistent"][NAME] == "77mb";
        self.await_response("/_cluster/settings?flat_settings=true", is_set).await?;
        Self::check_not_restarted(&before, &steps::settled(self).await?)
    }

    async fn grow(&self) -> Outcome {
        self.scale(6).await?;
        self.await_shard_on("orders-data-2").await
    }

    async fn add_and_remove_pool(&self) -> Outcome {
        let pools = &self.values["pools"];
        let three = json!([pools[0], pools[1], { "name": "extra", "members": 1, "roles": ["data"] }]);
        steps::scale(self, 6, || self.upgrade(|values| values["pools"] = three), |_| {}).await?;
        self.await_shard_on("orders-extra-0").await?;
        self.scale(5).await
    }

    /// Volumes may be bound to the node, so it is uncordoned once the first member is gone. The drain goes on.
    async fn drain_node(&self) -> Outcome {
        let before = self.view();
        let node_of = |pod: &Value| pod["spec"]["nodeName"].as_str().map(str::to_owned);
        let node =
            before.pods.get("orders-data-0").and_then(node_of).ok_or_else(|| "orders-data-0 has no node".to_owned())?;
        let on_node = before.pods.iter().filter(|(_, pod)| node_of(pod).as_ref() == Some(&node));
        let evicted: Vec<&String> = on_node.map(|(name, _)| name).collect();
        let drain = tokio::task::spawn_blocking({
            let (node, only) = (node.clone(), format!("--pod-selector=app.kubernetes.io/name={}", self.database.name));
            move || kubectl(&["drain", &node, &only, "--delete-emptydir-data", "--timeout=900s"], None)
        });
        let first = self.until("an eviction", |view| evicted.iter().any(|pod| view.uid(pod) != before.uid(pod))).await;
        kubectl(&["uncordon", &node], None)?;
        let mut most_at_once = Self::unavailable(&first?);
        let after = self
            .until("all evicted members to return", |view| {
                most_at_once = most_at_once.max(Self::unavailable(view));
                Self::has_size(view, 5) && evicted.iter().all(|pod| view.uid(pod) != before.uid(pod))
            })
            .await?;
        drain.await.map_err(|error| error.to_string())??;
        must(most_at_once <= 1, format!("{most_at_once} members were unavailable at once"))?;
        steps::check_same_members(&before.mesh, &after.mesh)?;
        self.await_green(5).await
    }

    async fn restart(&self) -> Outcome {
        let before = self.view();
        self.types("kubectl -n shop rollout restart statefulset/orders")?;
        let after = steps::await_rollout(self, &before, 5).await?;
        let mut order: Vec<&String> = after.pods.keys().collect();
        order.sort_by_key(|pod| after.pods[*pod]["metadata"]["creationTimestamp"].as_str());
        must(order[..2].iter().all(|pod| pod.starts_with("orders-data-")), format!("the order was {order:?}"))?;
        self.await_green(5).await
    }
}
