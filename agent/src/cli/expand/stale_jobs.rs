//! Before a rollback, deletes the Jobs that Helm is about to create again.

use crate::cli::cluster::objects;
use serde_json::json;

/// Their names, separated by spaces. Only the chart sets it.
const VARIABLE: &str = "PILOT_STALE_JOBS";

pub(super) async fn delete(client: &kube::Client, namespace: &str) -> anyhow::Result<()> {
    for job in std::env::var(VARIABLE).unwrap_or_default().split_whitespace() {
        let path = format!("/apis/batch/v1/namespaces/{namespace}/jobs/{job}");
        objects::delete(client, &path, &json!({ "propagationPolicy": "Background" })).await?;
    }
    Ok(())
}
