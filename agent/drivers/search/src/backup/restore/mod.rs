//! Restores indices and data streams from a snapshot.
//!
//! The servers cannot rename an index. So each is restored under a hidden name, where the server checks every file, and is then
//! cloned to its real name with hard links.
//!
//! The cluster's global state and system indices are never restored: they hold its users and the pilots' list of members.

mod aliases;
mod allocation;
mod application;
mod auto_create;
mod declared;
mod direct;
pub(super) mod drill;
pub(super) mod indices;
pub(super) mod live;
mod losses;
mod plan;
mod stage;
mod switch;

pub(super) use declared::Declared;

use super::api::{Api, Snapshot};
use super::repository::Repository;
use crate::Product;
use driver_core::backup::{Meter, Result, Workspace};
use live::Live;
use losses::Losses;
use plan::Plan;
use protocol::backup::{Assignment, BackupTask, Failure};
use protocol::restore::RestoreStep;
use serde::{Deserialize, Serialize};
use serde_json::Value;

const PLAN: &str = "restore";

/// Where a snapshot is.
pub(super) struct Stored {
    /// Its path in the API.
    pub(super) path: String,
    /// Its repository, if this cluster writes to it.
    pub(super) own_repository: Option<Repository>,
}

/// A planned restore, and the means to carry it out.
struct Restore<'a> {
    api: &'a mut Api,
    workspace: Workspace<'a>,
    plan: &'a Plan,
}

/// An index under its real name, before any client could write to it.
#[derive(Serialize, Deserialize)]
struct Restored {
    uuid: String,
    documents: u64,
}

/// The note that makes a restore partial, if the snapshot lacks shards of its selection.
pub(super) fn missing_shards(snapshot: &Snapshot, work: &BackupTask) -> Result<Option<String>> {
    Ok(Plan::select(snapshot, work.selection(), &Value::Null)?.missing_shards())
}

/// The saved plan, without what has turned out to be damaged.
fn remaining_plan(workspace: Workspace<'_>) -> Result<Plan> {
    let mut plan = workspace.require(PLAN)?;
    Losses::load(workspace)?.remove_from(&mut plan);
    Ok(plan)
}

/// Selects what to restore from this snapshot, and checks it against the cluster. Returns notes for the user.
pub(super) async fn plan(
    api: &mut Api,
    stored: &Stored,
    task: &Assignment,
    workspace: Workspace<'_>,
) -> Result<Vec<String>> {
    let live = Live::read(api).await?;
    let plan = Plan::read(api, stored, task, task.work.selection(), &live).await?;
    plan.check(&live)?;
    plan.check_space(api).await?;
    workspace.save(PLAN, &plan)?;
    Ok(plan.notes(&live))
}

/// Runs a step that follows [`plan`]. Returns notes for the user.
pub(super) async fn run(
    step: RestoreStep,
    product: Product,
    declared: &Declared,
    api: &mut Api,
    workspace: Workspace<'_>,
    meter: &Meter,
) -> Result<Vec<String>> {
    let plan = &remaining_plan(workspace)?;
    let mut restore = Restore { api, workspace, plan };
    match step {
        RestoreStep::Fetch => {
            restore.check_stream_definitions().await?;
            restore.read_settings().await?;
            let plan = &remaining_plan(workspace)?;
            let mut restore = Restore { api, workspace, plan };
            let mut notes = restore.stage(meter).await?;
            notes.extend(restore.rival_note(product, declared).await?);
            return Ok(notes);
        }
        RestoreStep::Recheck => restore.recheck().await?,
        RestoreStep::Prepare => {
            restore.read_aliases_late().await?;
            restore.forbid_auto_creation().await?;
        }
        RestoreStep::Load => {
            // This part needs the destination, so it comes before anything is replaced.
            restore.load_directly(meter).await?;
            // With its template in place any sooner, a client's write could create a data stream before the restore does.
            let notes = workspace.once("definitions-created", restore.create_definitions(product, declared)).await?;
            restore.switch_all(meter).await?;
            return Ok(notes);
        }
        RestoreStep::Finish => {
            restore.allow_auto_creation().await?;
            let mut notes = Vec::from_iter(restore.delete_lost().await?);
            notes.extend(restore.alias_notes().await?);
            return Ok(notes);
        }
        RestoreStep::Confirm => {
            // A closed index cannot be counted again.
            workspace.once("confirmed", restore.confirm()).await?;
            let mut notes = Losses::load(workspace)?.notes();
            notes.extend(restore.unmet_needs(product).await?);
            notes.extend(restore.close_again().await?);
            return Ok(notes);
        }
        // Replicas are copied from the restored primaries.
        RestoreStep::Reconcile | RestoreStep::Seal | RestoreStep::Unstage => {}
        RestoreStep::Pin | RestoreStep::Plan | RestoreStep::Approval => {
            return Err(Failure::permanent(format!("a planned restore has no step of {step}")));
        }
    }
    Ok(Vec::new())
}

/// Removes what a restore has left in the cluster, however it ended.
pub(super) async fn clean_up(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    drill::clean_up(api, workspace).await?;
    let Some(plan) = &workspace.load::<Plan>(PLAN)? else { return Ok(()) };
    let mut restore = Restore { api, workspace, plan };
    let needed = restore.finish_interrupted_switch().await?;
    restore.allow_auto_creation().await?;
    let mut temporary = Live::read(restore.api).await?.named(&plan.prefix);
    temporary.retain(|index| Some(index) != needed.as_ref());
    indices::delete_temporary(restore.api, &temporary).await
}

impl Restore<'_> {
    /// Checks that each index is the one that was restored, has all its primaries, and began with the staged documents.
    async fn confirm(&mut self) -> Result<()> {
        let (staged, live) = (self.staged()?, Live::read(self.api).await?);
        self.confirm_streams(&live)?;
        for index in &self.plan.indices {
            let target = &index.target;
            let Some(restored) = self.workspace.load::<Restored>(&index.entry("restored"))? else {
                // The names of backing indices only suggest their stream. The server decides which belong to it.
                if index.stream.is_some() {
                    continue;
                }
                return Err(Failure::permanent(format!("index {target} was not restored: restore again")));
            };
            if live.indices.get(target).is_none_or(|found| found.uuid != restored.uuid) {
                return Err(Failure::permanent(format!(
                    "index {target} was deleted during the restore: stop the client or policy that did it, and restore again"
                )));
            }
            indices::await_documents(self.api, target).await?;
            // Clients can write to a data stream as soon as its shards start.
            if let Some(expected) = staged.get(&index.name)
                && restored.documents < *expected
            {
                return Err(wrong_count(target, restored.documents, *expected));
            }
        }
        Ok(())
    }
}

fn wrong_count(index: &str, found: u64, expected: u64) -> Failure {
    Failure::permanent(format!("index {index} has {found} documents, but the backup has {expected}: restore again"))
}

/// A few of these names, for a message.
pub(super) fn some_of<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<T> = names.into_iter().collect();
    let mut shown: Vec<&str> = Vec::new();
    for name in &names {
        if !shown.is_empty() && shown.join(", ").len() + name.as_ref().len() > 80 {
            return format!("{} and {} more", shown.join(", "), names.len() - shown.len());
        }
        shown.push(name.as_ref());
    }
    shown.join(", ")
}
