//! `pilot backup`: requests to a running cluster, and direct access to a destination.

mod drops;
mod holds;
mod offline;
mod requests;
mod restorable;
mod restore;
mod target;
mod view;

pub(super) use restore::{RestoreArgs, restore};

use super::output::{Done, question};
use clap::{Arg, Subcommand};
use driver_core::backup::StorageArgs;
use drops::DropsArgs;
use protocol::backup::{Action, drill, retention};
use requests::{Wait, request};
use restorable::Restorable;
use serde_json::json;
use std::path::PathBuf;
use target::{Selection, SelectionArgs, Target, TargetArgs};

/// What `pilot backup` can do.
#[derive(Debug, Subcommand)]
pub(super) enum BackupCommand {
    /// Take a backup now.
    Create {
        #[command(flatten)]
        target: TargetArgs,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the complete backups and the running task. With --backup-destination, list what the pilots have stored there.
    List {
        #[command(flatten)]
        target: TargetArgs,
        #[command(flatten)]
        storage: StorageArgs,
    },
    /// Describe one backup. With --backup-destination, also its members and tables.
    Show(SelectionArgs),
    /// Read a backup back and check it: in the cluster or, with --backup-destination, on this machine.
    Verify {
        #[command(flatten)]
        selection: SelectionArgs,
        #[command(flatten)]
        wait: Wait,
    },
    /// Delete a backup. The newest one always stays, and so does one that `keep` holds.
    #[command(override_usage = "pilot backup delete [OPTIONS] [CLUSTER] <BACKUP>")]
    Delete {
        #[command(flatten)]
        target: TargetArgs,
        /// The backup's name.
        backup: Option<String>,
        #[command(flatten)]
        wait: Wait,
        /// Do not ask for confirmation. Without a terminal, the command never asks.
        #[arg(short, long)]
        yes: bool,
    },
    /// Restore a backup into the running cluster. Without --replace, no existing data is removed.
    Restore(RestoreArgs),
    /// Follow the running task to its end. If there is none, report the last one.
    Wait(TargetArgs),
    /// Cancel the running task.
    Cancel(TargetArgs),
    /// Write a backup as the database's own files. This needs --backup-destination, and no cluster. Search servers are not supported.
    #[command(mut_args = require_cluster)]
    Export {
        #[command(flatten)]
        selection: SelectionArgs,
        /// A new or empty directory. An interrupted export resumes in the same one.
        #[arg(long, value_name = "DIR", requires = "destination")]
        to: PathBuf,
    },
    /// Rehearse a restore on one member, check the copy and discard it. The live data does not change.
    Drill {
        #[command(flatten)]
        target: TargetArgs,
        /// The backup's name [default: latest].
        backup: Option<String>,
        /// A read-only query to run on the copy. An error, no row or false fails the drill. May be repeated. Default:
        /// `backup.drillQueries` in the policy.
        #[arg(long = "query", value_name = "TEXT")]
        queries: Vec<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the drops and truncations in the log archive, each with the command that restores to just before it. Without
    /// --backup-destination, this needs kubectl.
    Drops(DropsArgs),
    /// Keep a backup until you release it, whatever the retention policy says.
    #[command(override_usage = "pilot backup keep [OPTIONS] [CLUSTER] <BACKUP>")]
    Keep {
        #[command(flatten)]
        target: TargetArgs,
        /// The backup's name, or `latest`.
        backup: Option<String>,
        /// Stop keeping it. Retention deletes it at once, unless the policy covers it.
        #[arg(long)]
        release: bool,
        #[command(flatten)]
        wait: Wait,
    },
    /// Accept the data that an incomplete restore has left. The pods become ready, and backups resume.
    Release(TargetArgs),
}

fn require_cluster(arg: Arg) -> Arg {
    if arg.get_id() == "cluster" { arg.required(true) } else { arg }
}

impl BackupCommand {
    pub(super) fn check_operands(&self) -> Result<(), clap::Error> {
        match self {
            Self::List { target, storage } => target.check_named(storage),
            Self::Show(selection) | Self::Verify { selection, .. } => selection.check_named(),
            Self::Drops(args) => args.check_named(),
            Self::Delete { target, backup, .. } | Self::Keep { target, backup, .. } => {
                target.check_backup(backup.as_deref())
            }
            Self::Restore(args) => args.check_operands(),
            Self::Create { .. }
            | Self::Wait(_)
            | Self::Cancel(_)
            | Self::Export { .. }
            | Self::Drill { .. }
            | Self::Release(_) => Ok(()),
        }
    }
}

pub(super) async fn run(command: BackupCommand) -> Done {
    match command {
        BackupCommand::Create { target, wait } => {
            requests::submit(&target.resolve().await?, request(Action::Create, None), &wait).await
        }
        BackupCommand::List { target, storage } => list(&target.resolve().await?, &storage).await,
        BackupCommand::Show(selection) => show(&selection.resolve().await?).await,
        BackupCommand::Verify { selection, wait } => {
            let selection = selection.resolve().await?;
            if selection.storage.destination.is_some() {
                return offline::verify(&selection).await;
            }
            requests::submit(&selection.target, request(Action::Verify, Some(selection.backup)), &wait).await
        }
        BackupCommand::Delete { target, backup, wait, yes } => {
            let (target, backup) = target.with_backup(backup).await?;
            if !yes {
                question::ask_on_terminal(&format!("Delete the backup {backup} of {} for good?", target.cluster))?;
            }
            requests::submit(&target, request(Action::Delete, Some(backup)), &wait).await
        }
        BackupCommand::Restore(args) => restore(args).await,
        BackupCommand::Wait(target) => requests::wait(&target.resolve().await?).await,
        BackupCommand::Cancel(target) => requests::cancel(&target.resolve().await?).await,
        BackupCommand::Export { selection, to } => offline::export(&selection.resolve().await?, &to).await,
        BackupCommand::Drill { target, backup, queries, wait } => {
            let (target, backup) = target.with_backup_or_latest(backup).await?;
            let mut request = request(drill::NAME, Some(backup));
            request["queries"] = json!(queries);
            requests::submit(&target, request, &wait).await
        }
        BackupCommand::Drops(args) => drops::run(args).await,
        BackupCommand::Keep { target, backup, release, wait } => {
            let (target, backup) = target.with_backup(backup).await?;
            let mut request = request(retention::KEEP, Some(backup));
            request["release"] = json!(release);
            requests::submit(&target, request, &wait).await
        }
        BackupCommand::Release(target) => requests::release(&target.resolve().await?).await,
    }
}

async fn list(target: &Target, storage: &StorageArgs) -> Done {
    if storage.destination.is_some() {
        return offline::list(target, storage).await;
    }
    let cluster = target.connect().await?;
    let state = requests::state(&cluster).await?;
    let restorable = Restorable::of_cluster(&cluster, &state.details).await;
    let holds = holds::Holds::of_cluster(&state.retention);
    view::list(&state.record, &state.details, &holds, &restorable, target.output)
}

async fn show(selection: &Selection) -> Done {
    if selection.storage.destination.is_some() {
        return offline::show(selection).await;
    }
    let state = requests::state(&selection.target.connect().await?).await?;
    let backup = requests::listed(&state.record, &selection.backup)?;
    view::show(backup, view::warnings(&state.details, &backup.name), None, selection.target.output)
}
