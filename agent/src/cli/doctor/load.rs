//! The checks of the database's load: its bottlenecks, and the current vital signs.

use super::{Check, Outcome};
use crate::cli::cluster::Cluster;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::http::summary::Level;
use serde_json::Value;
use std::time::Duration;

pub(super) async fn checks(cluster: &Cluster, state: &PilotState, timeout: Duration) -> Vec<Check> {
    let mut checks = Vec::new();
    for finding in state.admin_view().bottlenecks(&state.document, &format!(" -n {}", cluster.namespace)) {
        let text = format!("{}. To do: {}", finding.message, finding.action);
        let outcome = if finding.level == Level::Attention { Outcome::Failed(text) } else { Outcome::Warning(text) };
        checks.push(Check::new("bottleneck", outcome));
    }
    let member = state.writes.primary_name().unwrap_or(&state.document.me.name);
    let pods = cluster.pods().await.unwrap_or_default();
    if let Some(pod) = pods.iter().find(|pod| name_of(pod) == member.as_str())
        && let Ok(vitals) = Source::pod(cluster, pod, timeout).get::<Value>("/vitals").await
        && let Some(signs) = describe(&vitals)
    {
        let text = format!("{member}: {signs}");
        let outcome = if checks.is_empty() { Outcome::Ok(text) } else { Outcome::Warning(text) };
        checks.push(Check::new("load", outcome));
    }
    checks
}

fn describe(vitals: &Value) -> Option<String> {
    let now = |sign: &str| vitals["signs"][sign].as_array()?.last()?.as_f64();
    let limit = now("connectionLimit").map(|limit| format!(" of {limit}")).unwrap_or_default();
    let parts = [
        now("requests").map(|rate| format!("{rate:.0} requests/s")),
        now("latency").map(|seconds| format!("{:.1} ms each", seconds * 1000.0)),
        now("connections").map(|open| format!("{open}{limit} connections")),
        now("lockWaits").map(|count| format!("{count} lock waits")),
        now("queued").map(|count| format!("{count} queued")),
        now("oldestTransaction").map(|seconds| format!("oldest transaction {seconds:.0} s")),
        now("cpu").map(|cores| format!("{cores:.2} cores")),
    ];
    parts.into_iter().flatten().reduce(|text, part| format!("{text}, {part}"))
}
