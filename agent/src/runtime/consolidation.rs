//! Keeps Karpenter from evicting a member that is not ready because it transfers data. The disruption budget protects only
//! ready pods, and would let an import lose its copy.

use driver_core::import::{Import, Step};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Patch, PatchParams};
use protocol::database::DatabasePhase;
use protocol::job::{JobKind, JobState};
use protocol::report::Report;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";
/// Present if the pilot set [`DO_NOT_DISRUPT`]. One that a user set is never removed.
const SET_BY_PILOT: &str = "pilotmesh.io/transfers-data";
/// A shorter transfer is cheap to repeat, and not worth two writes.
const AFTER: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_secs(60);

/// Whether the member joins, leaves, loads a backup or is being rebuilt.
pub(super) fn transfers_data(report: &Report) -> bool {
    matches!(report.database.phase, DatabasePhase::Joining | DatabasePhase::Leaving)
        || report.jobs.backup.as_ref().is_some_and(|backup| backup.restoring)
        || report.jobs.own.as_ref().is_some_and(|own| own.kind == JobKind::Rebuild && own.state == JobState::Running)
}

/// Whether this pod runs a long step of the import, which an eviction would start over.
pub(super) fn copies_import(import: &Import, pod: &str) -> bool {
    import.worker == pod && matches!(import.step, Step::Copy | Step::Compare)
}

/// Annotates the pod while the returned channel holds `true`.
pub(super) fn protect(client: kube::Client, namespace: &str, pod: String) -> watch::Sender<bool> {
    let (sender, mut transfers) = watch::channel(false);
    let pods = kube::Api::<Pod>::namespaced(client, namespace);
    tokio::spawn(async move {
        // An earlier pilot of this pod may have left the annotation.
        let mut applied = None;
        let mut delay = AFTER;
        loop {
            let wanted = *transfers.borrow_and_update();
            tokio::select! {
                changed = transfers.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(delay), if applied != Some(wanted) => {
                    let result = tokio::time::timeout(RETRY, annotate(&pods, &pod, wanted)).await;
                    if matches!(result, Ok(Ok(()))) {
                        applied = Some(wanted);
                        delay = AFTER;
                    } else {
                        tracing::debug!(?result, "cannot update the pod's annotation {DO_NOT_DISRUPT}");
                        applied = None;
                        delay = RETRY;
                    }
                }
            }
        }
    });
    sender
}

async fn annotate(pods: &kube::Api<Pod>, name: &str, transfers: bool) -> kube::Result<()> {
    let metadata = pods.get(name).await?.metadata;
    let Some(annotations) = changes(&metadata.annotations.unwrap_or_default(), transfers) else { return Ok(()) };
    let (uid, version) = (metadata.uid, metadata.resource_version);
    let patch = json!({ "metadata": { "uid": uid, "resourceVersion": version, "annotations": annotations } });
    pods.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await.map(drop)
}

fn changes(annotations: &BTreeMap<String, String>, transfers: bool) -> Option<Value> {
    if transfers && !annotations.contains_key(DO_NOT_DISRUPT) {
        Some(json!({ DO_NOT_DISRUPT: "true", SET_BY_PILOT: "true" }))
    } else if !transfers && annotations.contains_key(SET_BY_PILOT) {
        Some(json!({ DO_NOT_DISRUPT: null, SET_BY_PILOT: null }))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn import_protects_only_its_worker_during_the_copy() {
        let at = |step| Import { step, worker: "orders-0".to_owned(), ..Import::default() };
        assert!(copies_import(&at(Step::Copy), "orders-0"));
        assert!(!copies_import(&at(Step::Copy), "orders-1"));
        assert!(!copies_import(&at(Step::Ready), "orders-0"));
    }

    #[test]
    fn only_the_pilots_own_annotation_is_removed() {
        let with = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), "true".to_owned())).collect();
        assert_eq!(changes(&with(&[]), true).unwrap()[DO_NOT_DISRUPT], "true");
        assert_eq!(changes(&with(&[]), false), None);
        assert_eq!(changes(&with(&[DO_NOT_DISRUPT]), true), None);
        assert_eq!(changes(&with(&[DO_NOT_DISRUPT]), false), None);
        let removed = changes(&with(&[DO_NOT_DISRUPT, SET_BY_PILOT]), false);
        assert_eq!(removed, Some(json!({ DO_NOT_DISRUPT: null, SET_BY_PILOT: null })));
    }
}
