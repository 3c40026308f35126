//! A changed template: every member's pod is made anew, one at a time, and nobody's data moves.

use super::{Stage, StoryError, audit, must};
use crate::kubernetes::Method;
use crate::sandbox::engine::{Sandbox, SandboxError};
use crate::scenario::steps as shared;
use protocol::record::OperationKind;
use std::collections::BTreeSet;
use std::time::Instant;

/// A user changes what the database's container is given.
///
/// # Errors
/// As for [`roll_by`].
pub async fn roll(stage: &mut Stage) -> Result<(), StoryError> {
    roll_by(stage, "roll to a changed template", |sandbox| sandbox.set_database_env("STORY", "rolled")).await
}

/// A user changes the template. Each pod is evicted once, with all other members serving, and its member returns with its
/// identity.
///
/// # Errors
/// When it does not come to that.
pub async fn roll_by(
    stage: &mut Stage,
    what: &str,
    change: impl FnOnce(&Sandbox) -> Result<(), SandboxError>,
) -> Result<(), StoryError> {
    let before = shared::settled(stage).await?;
    let members = before.pods.len();
    let since = audit::next(stage);
    let begun = Instant::now();
    stage.say("the template of the pods is changed, as by `kubectl set`; members follow one at a time");
    change(&stage.sandbox)?;
    shared::await_rollout(stage, &before, members).await?;
    let writes = audit::record_writes(stage, since)?;
    let mut restarts: Vec<&OperationKind> = writes
        .iter()
        .filter_map(|w| w.record.intent.as_ref())
        .map(|i| &i.kind)
        .filter(|kind| matches!(kind, OperationKind::Restart { .. }))
        .collect();
    // A postponed restart is opened again for the same pod. A second restart would name the new pod.
    restarts.dedup();
    must(restarts.len() == members, format!("{members} restarts were to be recorded, there were {restarts:?}"))?;
    let evicted: Vec<String> = audit::entries(stage, since)
        .into_iter()
        .filter(|e| e.subresource == "eviction" && e.method == Method::Post && e.status < 300)
        .map(|e| e.name)
        .collect();
    let once: BTreeSet<&String> = evicted.iter().collect();
    must(
        once.len() == members && evicted.len() == members,
        format!("each of {members} pods was to be evicted once, evicted were {evicted:?}"),
    )?;
    stage.evidence.step(
        what,
        begun.elapsed(),
        None,
        format!("{members} pods evicted, one away at a time, the same identities"),
    );
    Ok(())
}
