//! The tasks of a restore and of a recovery. Each works on staged data in a private server, or on the live cluster.

mod constraints;
mod declared_users;
mod drill;
mod files;
mod generated;
mod imports;
mod integrity;
mod jobs;
mod live;
pub(crate) mod load;
mod notes;
mod progress;
mod replay;
mod search_path;
mod standby;
mod survivor;
mod switch;
mod tables;
pub(crate) mod whole;

use super::{TaskError, failed, refused};
use crate::backup::files::RESERVE;
use crate::backup::handover::{FOLLOWERS, ORDER, Order, Proof, staging};
use crate::launch::Launch;
use crate::sql::SqlError;
use crate::supervisor::slots::preload;
use driver_core::backup::drill::NOTE;
use driver_core::backup::staging::{OPENED, PROOF, Staging};
use driver_core::headroom::{disk_shortage, memory_shortage};
use driver_core::standby::container::conclude;
use driver_core::standby::kind;
use driver_core::task_failure::print_refusal;
use election::{Lsn, Position, Term};
use policies::job::backup::time;
use protocol::cause::bad_data;
use protocol::reseed::Reseed;

/// The SQLSTATEs of a read-only server, a conflict with recovery, a deadlock, too many connections, a database in use, a held
/// lock and a cancelled statement.
const PASSING: [&str; 7] = ["25006", "40001", "40P01", "53300", "55006", "55P03", "57014"];

/// A task of `pilot postgresql` for a restore or a recovery.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum BackupTask {
    /// Check that the cluster's data may be replaced by a backup's.
    CheckWhole {
        /// Allow it even if the cluster has data.
        #[arg(long)]
        replace: bool,
    },
    /// Check that these databases can be restored into the cluster.
    PlanPart {
        /// The selection and its databases, as JSON.
        request: String,
    },
    /// Recover and prove the downloaded backup.
    StageRestore {
        /// Zeros stand for some of its files.
        #[arg(long)]
        with_zeros: bool,
    },
    /// Check that the staged databases or tables can take their names.
    CheckPart,
    /// Give them their names.
    SwitchPart,
    /// Check that they have their names.
    ConfirmPart,
    /// Drop what is left of the staged and the replaced ones.
    UnstagePart,
    /// Check that a drill's server fits into the container.
    PlanDrill,
    /// Recover, check and discard the backup that a drill has downloaded.
    Drill,
    /// Keep a standby's copy current, and prove it for a promotion.
    Standby {
        /// Work on the copy that is to replace the present one.
        #[arg(long)]
        next: bool,
    },
    /// Copy and prove this member's data, for the recovery of a lost majority.
    StageRecovery {
        /// The timeline on which its WAL ends.
        timeline: u32,
        /// The LSN at which it ends.
        lsn: u64,
        /// The LSN up to which it is known to have whole records.
        required: u64,
    },
}

impl BackupTask {
    /// Runs the task. It fails if another attempt may succeed, and prints a refusal if none will.
    pub(crate) async fn run(self, launch: &Launch) -> Result<(), TaskError> {
        if let Self::Standby { next } = self {
            return conclude(Box::pin(standby::run(launch, kind(next))).await).map_err(refused);
        }
        match self.notes(launch).await {
            Ok(notes) => {
                for note in notes {
                    println!("{NOTE}{}", note.replace('\n', " "));
                }
            }
            Err(error) if may_pass(&error) => return Err(error),
            Err(error) => print_refusal(&error.into()),
        }
        Ok(())
    }

    async fn notes(self, launch: &Launch) -> Result<Vec<String>, TaskError> {
        let reseed = if matches!(self, Self::StageRecovery { .. }) { Reseed::Recover } else { Reseed::Restore };
        let staging = staging(&launch.files, reseed);
        let _turn = staging.take_turn().await.map_err(failed("lock", &staging.directory()))?;
        match self {
            Self::CheckWhole { replace } => whole::check_replaceable(launch, replace).await,
            Self::PlanPart { request } => switch::plan(launch, &request).await,
            Self::StageRestore { with_zeros } => stage(launch, &staging, with_zeros).await,
            Self::Standby { .. } => Ok(Vec::new()),
            Self::PlanDrill => drill::plan().map(|()| Vec::new()),
            Self::Drill => drill::run(launch).await.map(|()| Vec::new()),
            Self::CheckPart => switch::check(launch, &staging).await.map(|()| Vec::new()),
            Self::SwitchPart => switch::switch(launch, &staging).await,
            Self::ConfirmPart => switch::confirm(launch, &staging).await.map(|()| Vec::new()),
            Self::UnstagePart => switch::unstage(launch, &staging).await.map(|()| Vec::new()),
            Self::StageRecovery { timeline, lsn, required } => {
                let end = Position { timeline: Term(timeline), lsn: Lsn(lsn) };
                survivor::stage(launch, end, Lsn(required)).await.map(|()| Vec::new())
            }
        }
    }
}

/// A login is also denied during a failover, while no member admits clients.
fn may_pass(error: &TaskError) -> bool {
    matches!(error, TaskError::Sql(error) if is_passing(error))
}

fn is_passing(error: &SqlError) -> bool {
    error.code().is_none_or(|code| PASSING.contains(&code))
}

/// Adds a statement's purpose to its error, and a remedy if the server refuses it.
fn explained(error: SqlError, problem: &str, remedy: &str) -> TaskError {
    if is_passing(&error) {
        return error.into();
    }
    refused(format!("{problem} ({error}): {remedy}"))
}

/// As [`explained`], for a statement that the server refuses only if the backup's data is corrupt.
fn corrupt(error: SqlError, problem: &str, remedy: &str) -> TaskError {
    let error = explained(error, problem, remedy);
    if may_pass(&error) { error } else { bad_data(error).into() }
}

async fn stage(launch: &Launch, staging: &Staging<'_>, has_zeros: bool) -> Result<Vec<String>, TaskError> {
    let path = staging.directory();
    if staging.has(PROOF).map_err(failed("inspect", &path))? {
        return Ok(staging.load::<Proof>(PROOF).map_err(failed("read the proof in", &path))?.notes);
    }
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &path))?;
    staging.save(OPENED, &true).map_err(failed("write to", &path))?;
    let mut proof = tokio::select! {
        () = staging.cancelled() => return Err(refused("the restore was cancelled")),
        shortage = memory_shortage() => return Err(refused(shortage)),
        shortage = disk_shortage(&path, RESERVE / 2) => return Err(refused(shortage)),
        proof = Box::pin(prove(launch, staging, &order, has_zeros)) => proof?,
    };
    proof.notes.insert(0, format!("the last restored commit is of {}", time::format(order.wal.until)));
    staging.save(PROOF, &proof).map_err(failed("write to", &path))?;
    if order.part.is_some() {
        launch.files.volume().remove_all(&staging.data()).map_err(failed("remove the data in", &path))?;
    }
    Ok(proof.notes)
}

async fn prove(launch: &Launch, staging: &Staging<'_>, order: &Order, has_zeros: bool) -> Result<Proof, TaskError> {
    let mut server = replay::recover(launch, staging.kind(), order.end()).await?;
    let Some(part) = &order.part else {
        let left_out = imports::leave_out(launch, &server).await;
        let mut notes = Vec::from_iter(server.checked(left_out).await?);
        let prepared = whole::prepare(launch, &server).await;
        let prepared = server.checked(prepared).await?;
        // Notes are cut at their end.
        if order.is_copy {
            let stopped = jobs::turn_off(launch, &server).await;
            notes.extend(server.checked(stopped).await?);
        }
        let enforced = declared_users::enforce(launch, staging, &server).await;
        notes.extend(server.checked(enforced).await?);
        notes.extend(prepared);
        if let Ok(followers @ 1..) = staging.load(FOLLOWERS) {
            server.client.execute(&preload::create(followers)).await?;
        }
        replay::seal(launch, staging.kind(), server).await?;
        return Ok(Proof { notes, ..Proof::default() });
    };
    let zeros = files::Zeros::read(staging, has_zeros)?;
    let proof = load::part(launch, staging, &server, part, &zeros).await;
    let proof = server.checked(proof).await;
    server.kill().await;
    proof
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database_in_use_delays_a_restore_and_a_missing_role_ends_it() {
        let answer = |code: &str| {
            explained(SqlError::Failed { code: code.to_owned(), message: "no".to_owned() }, "cannot load", "fix it")
        };
        assert!(may_pass(&answer("55006")));
        assert!(may_pass(&explained(SqlError::TimedOut, "cannot load", "fix it")));
        assert!(!may_pass(&answer("42704")));
        assert_eq!(answer("42704").to_string(), "cannot load (no (SQLSTATE 42704)): fix it");
    }
}
