//! The check by which a deployment's Job fails if a field that its values omit would change an existing cluster.

use crate::cli::cluster::objects::{read, text};
use anyhow::Context;
use clap::Args;
use protocol::defaults::{self, Field};
use protocol::record::ClusterState;

#[derive(Debug, Default, Args)]
pub(in crate::cli) struct OmittedArgs {
    /// The fields that the values omit, with commas.
    #[arg(long, value_name = "PATHS")]
    omitted: Option<String>,
}

impl OmittedArgs {
    pub(in crate::cli) async fn check(
        &self,
        client: &kube::Client,
        namespace: &str,
        cluster: &str,
    ) -> anyhow::Result<()> {
        // Only then may the Job read the cluster state.
        let Some(omitted) = &self.omitted else { return Ok(()) };
        let name = bootstrap::names::record(cluster);
        let path = format!("/api/v1/namespaces/{namespace}/configmaps/{name}");
        let Some(state) = read(client, &path).await? else { return Ok(()) };
        let record = ClusterState::decode(&text(&state, "/data/record")?)
            .with_context(|| format!("cannot parse the cluster state in ConfigMap {name}"))?;
        defaults::check(&Field::parse_list(omitted), &record).with_context(|| cluster.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use serde_json::{Value, json};

    async fn check(defaults: Option<Value>) -> Result<(), String> {
        let client = answered(move |_, _| {
            let Some(defaults) = &defaults else { return Value::Null };
            let record = json!({
                "cluster": "k", "epoch": 1, "roster": [], "roster_revision": 1, "next_operation": 2, "defaults": defaults,
                "members": { "orders-0": { "claim": "claim-0", "identity": "host-0" } },
            });
            json!({ "data": { "record": record.to_string() } })
        });
        let args = OmittedArgs { omitted: Some("secure,followMembers,spread.nodes".to_owned()) };
        args.check(&client, "shop", "orders").await.map_err(|error| format!("{error:#}"))
    }

    #[tokio::test]
    async fn job_fails_only_for_a_cluster_without_the_defaults() {
        assert_eq!(check(None).await, Ok(()));
        assert_eq!(check(Some(json!(["secure", "followMembers", "spread.nodes"]))).await, Ok(()));
        let refusal = check(Some(json!([]))).await.unwrap_err();
        assert!(
            refusal.contains("`secure: false`, `followMembers: false`, `spread: { nodes: preferred }`"),
            "{refusal}"
        );
        let refusal = check(Some(json!(["followMembers", "spread.nodes"]))).await.unwrap_err();
        assert!(refusal.contains("add `secure: false` and deploy"), "{refusal}");
    }
}
