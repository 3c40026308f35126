//! One StatefulSet from `pilot render`, without a CRD and without security.

use crate::site::Site;
use crate::{Outcome, Part};
use serde_json::{Value, json};
use simulation::scenario::runner::Needs::{Check, Members, Setup};
use simulation::scenario::steps;

pub(crate) const PARTS: &[Part] = &[
    (Setup, "rendered_manifest_forms_a_cluster", |s| Box::pin(s.apply_rendered())),
    (Setup, "client_indexes_from_here_on", |s| Box::pin(s.start_client())),
    (Members(2), "kubectl_scale_adds_a_member", |s| Box::pin(s.add_third_member())),
    (Members(3), "kubectl_scale_removes_a_member", |s| Box::pin(s.scale(2))),
    (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden())),
    (Check, "every_acknowledged_document_is_found", |s| Box::pin(s.all_documents_are_found())),
];

impl Site {
    async fn apply_rendered(&self) -> Outcome {
        let example = include_str!("../../../../../docs/examples/opensearch.yaml");
        let mut resource: Value = serde_saphyr::from_str(example).map_err(|error| error.to_string())?;
        resource["kind"] = json!(bootstrap::database::named(self.database.name).map(|profile| profile.kind));
        resource["spec"]["members"] = json!(2);
        self.shrink(&mut resource["spec"]);
        self.shell.write("docs/examples/opensearch.yaml", &resource.to_string())?;
        self.types("kubectl -n shop create secret generic orders-mesh-keys ")?;
        let namespace = &self.cluster.namespace;
        self.shell
            .run(&format!("pilot render -f docs/examples/opensearch.yaml | kubectl -n {namespace} apply -f -"))?;
        steps::form(self, 2).await?;
        self.await_green(2).await
    }

    async fn add_third_member(&self) -> Outcome {
        self.scale(3).await?;
        self.await_shard_on("orders-2").await
    }
}
