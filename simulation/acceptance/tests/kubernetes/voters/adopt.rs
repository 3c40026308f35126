//! The rolling update that adds or removes the pilots.

use crate::Outcome;
use crate::observe::View;
use crate::site::Site;
use serde_json::Value;
use simulation::scenario::must;

pub(crate) fn has_pilot(pod: &Value) -> bool {
    pod["spec"].to_string().contains(bootstrap::pod::BIN_AT)
}

/// Waits until all three pods are ready and have the change. A majority must be ready throughout.
pub(crate) async fn await_pods(site: &Site, what: &str, is_changed: impl Fn(&Value) -> bool) -> Outcome {
    let mut fewest = 3;
    let is_done = |view: &View| {
        fewest = view.ready().min(fewest);
        view.ready() == 3 && view.pods.values().all(&is_changed)
    };
    site.until(what, is_done).await?;
    must(fewest >= 2, format!("only {fewest} members were ready at one time"))
}
