//! The background tasks that give the driver the declared entries, and apply those of a database without a primary.

use super::{PASS_EVERY, Pass, READ_FILES_EVERY, Shared, removed, reverted};
use crate::access::{applied, schema};
use bootstrap::access::AccessSpec;
use driver_core::accounts::UsersDriver;
use k8s_openapi::api::core::v1::ConfigMap;
use policies::assess::activity::Running;
use policies::reconcile::conditions::{USERS_NOT_APPLIED, USERS_NOT_LOCKED};
use protocol::record::{ClusterState, entry};
use std::sync::Arc;
use steps::pilot::declared::Scope;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// This pilot's turn to apply the entries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Turn {
    pub(super) wanted_members: u32,
}

/// Templates can be large, so the file is parsed only after a change. The passes report one that is unreadable.
pub(super) async fn follow_file(shared: Arc<Shared>, edited: watch::Sender<()>) {
    let Some(driver) = shared.driver.users() else { return };
    let mut known = None;
    loop {
        if let Ok(text) = shared.spec_text()
            && known.as_ref() != Some(&text)
        {
            if let Ok(spec) = serde_json::from_str::<AccessSpec>(text.as_deref().unwrap_or("{}")) {
                driver.declare(&spec.schema);
                driver.declare_users(&spec.users);
                shared.removed.remember(&spec.users).await;
            }
            known = Some(text);
            edited.send_replace(());
        }
        sleep(READ_FILES_EVERY).await;
    }
}

pub(super) async fn take_turns(shared: Arc<Shared>, mut edits: watch::Receiver<()>) {
    let Some(driver) = shared.driver.users() else { return };
    let mut turn = shared.turn.subscribe();
    while turn.wait_for(Option::is_some).await.is_ok() {
        let ended = async { turn.wait_for(Option::is_none).await.is_ok() };
        tokio::select! {
            () = repeat_passes(&shared, driver, &mut edits) => {}
            _ = ended => {
                shared.report(USERS_NOT_APPLIED, None);
                shared.report(USERS_NOT_LOCKED, None);
                shared.note_applied(None).await;
            }
        }
    }
}

async fn repeat_passes(shared: &Shared, driver: &dyn UsersDriver, edits: &mut watch::Receiver<()>) {
    let mut failures_in_a_row = 0;
    loop {
        edits.mark_unchanged();
        let pause = match pass(shared, driver).await {
            Some(Pass { failures, applied }) => {
                removed::lock(shared).await;
                shared.note_applied(applied).await;
                shared.report_pass(&failures, &mut failures_in_a_row)
            }
            None => READ_FILES_EVERY,
        };
        // An edit only brings the next pass forward.
        let _ = timeout(pause, edits.changed()).await;
    }
}

/// `None` if no entry could be tried.
async fn pass(shared: &Shared, driver: &dyn UsersDriver) -> Option<Pass> {
    // The file goes with the last entry, whose user is still to be locked.
    if matches!(shared.spec_text(), Ok(None)) {
        return Some(Pass::default());
    }
    let spec = shared.secrets(USERS_NOT_APPLIED)?.spec;
    let Some(digest) = applied::digest(&spec) else { return Some(Pass::default()) };
    let record = match cluster_state(shared, &spec.cluster).await {
        Ok(record) if record.is_formed() => record,
        Ok(_) => return None,
        Err(error) => {
            let failures = vec![format!("any entry, because the cluster state is unreadable: {error}")];
            return Some(Pass { failures, applied: None });
        }
    };
    let turn = (*shared.turn.borrow())?;
    let scope = Scope::beside(&Running::of(&record));
    let outcome = match scope {
        Scope::Nothing => return None,
        Scope::Users => schema::Outcome::default(),
        // Before the users, whose first write must find its template.
        Scope::Everything => schema::apply_all(&spec, driver, shared.address, &record, turn.wanted_members).await,
    };
    for object in &outcome.reverted {
        reverted::post_event(shared, object).await;
    }
    let mut failures = outcome.failures;
    let has_objects = failures.is_empty() && (scope == Scope::Everything || spec.schema.objects().is_empty());
    let users = shared.apply_users(outcome.awaits_members).await?;
    failures.extend(users.failures);
    // The file may have changed between the objects and the users.
    let applied = users.applied.filter(|applied| has_objects && *applied == digest);
    Some(Pass { failures, applied })
}

async fn cluster_state(shared: &Shared, cluster: &str) -> anyhow::Result<ClusterState> {
    let maps = kube::Api::<ConfigMap>::namespaced(shared.client.clone(), &shared.namespace);
    let map = timeout(PASS_EVERY, maps.get(&bootstrap::names::record(cluster))).await??;
    let text = map.data.unwrap_or_default().remove(ClusterState::KEY).unwrap_or_default();
    let record = ClusterState::decode(&text)?;
    entry::check(&record)?;
    Ok(record)
}
