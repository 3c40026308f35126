//! Restores Cassandra through staging keyspaces.
//!
//! The members load the backup into temporary keyspaces, which proves that Cassandra accepts the schema and the files, and puts
//! every row on its replicas. Each member keeps the resulting SSTables. The switch creates the real tables and imports those.

mod agreement;
mod batch;
mod compatibility;
mod confirm;
mod declared_users;
mod drill;
mod fetch;
mod fit;
#[cfg(test)]
mod fixtures;
mod folders;
mod grants;
mod jmx;
mod notes;
mod placement;
mod plan;
mod planner;
mod salvage;
mod sealed;
mod select;
mod share;
mod shared_ring;
mod sstable;
mod staging;
mod switch;
mod unstaged;

pub(super) use drill::run as drill;
pub(super) use salvage::in_part;

use super::losses::Losses;
use super::session::Server;
use super::task::Task;
use super::{datacenters, excluded};
use driver_core::backup::{Result, Workspace};
use protocol::backup::{Failure, StepResult};
use protocol::restore::RestoreStep;

pub(super) async fn step(task: &Task<'_>, step: RestoreStep) -> Result<StepResult> {
    let plan = || plan::load(task);
    match step {
        RestoreStep::Pin => return pin(task).await,
        RestoreStep::Plan => return Ok(StepResult::of_notes(planner::make(task).await?)),
        RestoreStep::Fetch => {
            fetch::fetch(task, &plan()?).await?;
            return Ok(StepResult::of_notes(salvage::notes(task)?));
        }
        RestoreStep::Reconcile => fetch::reconcile(task, &plan()?).await?,
        RestoreStep::Seal => {
            let plan = plan()?;
            let partial = salvage::check(task, &plan).await?;
            fetch::seal(task, &plan).await?;
            return Ok(StepResult::of_notes(partial));
        }
        RestoreStep::Unstage => staging::remove(task, &plan()?).await?,
        RestoreStep::Approval => return Err(Failure::permanent("members do not run this step")),
        RestoreStep::Recheck => switch::recheck(task, &plan()?).await?,
        RestoreStep::Prepare => switch::prepare(task, plan()?).await?,
        RestoreStep::Load => switch::load(task, &plan()?).await?,
        RestoreStep::Finish => switch::finish(task, &plan()?).await?,
        RestoreStep::Confirm => confirm::confirm(task, &plan()?).await?,
    }
    Ok(StepResult::default())
}

async fn pin(task: &Task<'_>) -> Result<StepResult> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let losses = Losses::read(&repository, &backup).await?;
    let catalog = losses.catalog(&repository, &backup).await?;
    let mut saved = catalog.schema;
    excluded::set_aside(&mut saved, &losses.excluded);
    let selection = task.run.task.work.selection();
    if let Some(name) =
        selection.only.iter().find(|name| losses.excluded.contains(name.split('.').next().unwrap_or(name)))
    {
        return Err(Failure::permanent(format!(
            "`backup.exclude` has left {name} out of this backup: name an earlier one"
        )));
    }
    let unsaved = datacenters::remove_unsaved(&mut saved, &catalog.member.datacenter);
    let selected = select::select(saved, selection).map_err(Failure::permanent)?;
    let unsaved: Vec<&String> = unsaved.iter().collect();
    let mut notes = losses.notes(&selected);
    notes.push(select::describe(&selected));
    notes.extend(datacenters::listing("warning: left out, as the backup's datacenter had no replicas", &unsaved));
    Ok(StepResult::pinned(backup.marker.summary(), backup.cluster_id()).with_notes(notes))
}

/// Undoes what a restore has left in the database, however it ended.
pub(super) async fn clean_up(server: Server<'_>, workspace: Workspace<'_>) -> Result<()> {
    unstaged::release_tombstones(server, workspace).await?;
    if let Err(error) = drill::remove_folders(server).await {
        tracing::warn!(%error, "cannot remove the folders of earlier drills");
    }
    match workspace.load(plan::SAVED)? {
        Some(plan) => staging::clean_up(server, &plan).await,
        None => Ok(()),
    }
}
