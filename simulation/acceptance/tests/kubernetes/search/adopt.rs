//! Adoption of a release in the shape of the official charts, with their default security, and the way back.

use crate::observe::View;
use crate::site::{JVM_OPTIONS, Site};
use crate::{Outcome, Part};
use http::Method;
use serde_json::{Value, json};
use simulation::database::search;
use simulation::sandbox::certificates::{Authority, Secret};
use simulation::sandbox::client::ClientTls;
use simulation::scenario::runner::Needs::{Check, Members, Setup};
use simulation::scenario::{ScenarioError, Target, must};

pub(crate) const SET: &str = "orders-master";
pub(crate) const PARTS: &[Part] = &[
    (Setup, "release_runs_without_pilots", |s| Box::pin(s.install_without_pilots(&[ALL_ROLES]))),
    (Setup, "client_indexes_from_here_on", |s| Box::pin(s.start_client())),
    (Setup, "pilots_adopt_the_same_cluster_and_nodes", |s| Box::pin(s.adopt())),
    (Members(3), "kubectl_scale_adds_and_drains_a_member", |s| Box::pin(s.add_and_drain())),
    (Members(3), "cluster_forms_again_after_all_pods_were_deleted", |s| Box::pin(s.delete_all_pods())),
    (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden())),
    (Members(3), "cluster_runs_on_without_pilots", |s| Box::pin(s.remove_pilots())),
    (Check, "every_acknowledged_document_is_found", |s| Box::pin(s.all_documents_are_found())),
];

/// It passes the strength check of OpenSearch's demo installer.
const PASSWORD: &str = "Only-for-7-tests_Xq";

/// One release of the chart.
pub(crate) struct Release {
    pub(crate) name: &'static str,
    pub(crate) node_group: &'static str,
    pub(crate) replicas: usize,
    pub(crate) roles: &'static str,
}

const ALL_ROLES: Release =
    Release { name: "orders", node_group: "master", replicas: 3, roles: "master,ingest,data,remote_cluster_client" };

impl Site {
    pub(crate) async fn install_without_pilots(&mut self, releases: &[Release]) -> Outcome {
        let is_elastic = self.database.name == search::ELASTICSEARCH.name;
        let user = if is_elastic { "elastic" } else { "admin" };
        self.create_secret("credentials", json!({ "username": user, "password": PASSWORD }))?;
        self.client.role = Some((user.to_owned(), PASSWORD.to_owned()));
        if is_elastic {
            let secret = Authority::new("chart").and_then(|ca| ca.issue(SET)).map_err(|error| error.to_string())?;
            let files = json!({ "tls.crt": secret.certificate, "tls.key": secret.key, "ca.crt": secret.authority });
            self.create_secret("certs", files)?;
            self.client.tls = Some(ClientTls { secret, server: SET.to_owned() });
        }
        self.shell.write("official/Chart.yaml", "{ apiVersion: v2, name: official, version: 1.0.0 }")?;
        self.shell.write("official/templates/all.yaml", include_str!("official-chart.yaml"))?;
        let values = json!({
            "product": self.database.name,
            "image": self.image,
            "javaOptions": format!("-Xms300m -Xmx300m {}", JVM_OPTIONS.join(" ")),
        });
        self.shell.write("official/values.yaml", &values.to_string())?;
        for Release { name, node_group, replicas, roles } in releases {
            let values = json!({ "nodeGroup": node_group, "replicas": replicas, "roles": roles });
            self.shell.write("values.json", &values.to_string())?;
            self.shell.run(&format!("helm install {name} ./official -f values.json -n {}", self.cluster.namespace))?;
        }
        self.until("three ready pods", |view| view.ready() == 3).await?;
        if !is_elastic {
            let read =
                |file: &str| self.cluster.exec(&format!("{SET}-0"), "opensearch", &["cat", &format!("config/{file}")]);
            // The test client always presents a certificate, so it needs one that the server trusts.
            let secret =
                Secret { authority: read("root-ca.pem")?, certificate: read("kirk.pem")?, key: read("kirk-key.pem")? };
            self.create_secret("certs", json!({ "ca.crt": secret.authority }))?;
            self.client.tls = Some(ClientTls { secret, server: "localhost".to_owned() });
        }
        self.await_green(3).await
    }

    fn create_secret(&self, suffix: &str, data: Value) -> Result<String, String> {
        let metadata = json!({ "name": format!("{SET}-{suffix}") });
        self.cluster.apply(&json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data }))
    }

    /// The cluster's name and UUID, and the IDs of its three nodes.
    pub(crate) async fn identity(&self) -> Result<Value, ScenarioError> {
        let has_three = |state: &Value| state["nodes"].as_object().is_some_and(|nodes| nodes.len() == 3);
        self.await_response("/_cluster/state/nodes?filter_path=cluster_name,cluster_uuid,nodes.*.name", has_three).await
    }

    async fn adopt(&self) -> Outcome {
        let (identity, before) = (self.identity().await?, self.view());
        self.types("helm get manifest orders ")?;
        self.types("pilot inject -f running.yaml ")?;
        self.types("pilot rbac orders-master ")?;
        self.types("kubectl -n shop create secret generic orders-master-mesh-keys ")?;
        self.types("kubectl -n shop create configmap orders-master-policy ")?;
        self.types("kubectl -n shop apply -f adopted.yaml")?;
        self.restart_with_pilots(&before, &identity).await
    }

    /// Deletes each pod in turn, the managers first, and waits for the adoption.
    pub(crate) async fn restart_with_pilots(&self, before: &View, identity: &Value) -> Outcome {
        for pod in before.pods.keys().rev() {
            let view = self.view();
            must(view.uid(pod) == before.uid(pod), format!("{pod} was restarted before its turn"))?;
            must(view.mesh.record.is_none(), format!("the cluster was adopted although {pod} has no pilot"))?;
            let delete = self.command("kubectl -n shop delete pod orders-master-2")?;
            self.shell.run(&delete.replace("orders-master-2", pod))?;
            self.until("the pod to return", |view| view.uid(pod) != before.uid(pod) && view.ready() == 3).await?;
            self.await_green(3).await?;
        }
        self.until("the adoption", |view| Self::has_size(view, 3)).await?;
        self.types("kubectl -n shop exec orders-master-0 ")?;
        let adopted = self.identity().await?;
        must(adopted == *identity, format!("the cluster was {identity} and is {adopted}"))
    }

    async fn add_and_drain(&self) -> Outcome {
        self.scale(4).await?;
        self.await_shard_on(&format!("{SET}-3")).await?;
        self.scale(3).await
    }

    async fn delete_all_pods(&self) -> Outcome {
        let (identity, before) = (self.identity().await?, self.view());
        self.cluster.kubectl(&["delete", "pod", "-l", "statefulset.kubernetes.io/pod-name", "--grace-period=5"])?;
        let are_new = |view: &View| before.pods.keys().all(|pod| view.uid(pod) != before.uid(pod));
        self.until("three new ready pods", |view| are_new(view) && view.ready() == 3).await?;
        self.await_green(3).await?;
        let after = self.identity().await?;
        must(after == identity, format!("the cluster was {identity} and is {after}"))
    }

    async fn remove_pilots(&self) -> Outcome {
        let identity = self.identity().await?;
        self.types("pilot inject -f adopted.yaml --remove ")?;
        let has_pilot = |view: &View| view.pods.values().any(|pod| pod["spec"].to_string().contains("/pilot-bin"));
        self.until("three ready pods without pilots", |view| view.ready() == 3 && !has_pilot(view)).await?;
        let after = self.identity().await?;
        must(after == identity, format!("the cluster was {identity} and is {after}"))?;

        let page = include_str!("../../../../../docs/databases/search/adopt.md");
        let body = page.split("```json").nth(1).and_then(|rest| rest.split("```").next()).unwrap_or_default();
        let body = serde_json::from_str(body).map_err(|error| format!("the page's request is invalid: {error}"))?;
        self.await_response("/_cluster/health", |health| health["status"] != "red").await?;
        self.rest(&self.client).ask(Method::PUT, "/_cluster/settings", body).await?;
        let left = self.await_response("/_cluster/settings", |_| true).await?;
        must(left == json!({ "persistent": {}, "transient": {} }), format!("the pilots left settings behind: {left}"))?;
        self.await_green(3).await
    }
}
