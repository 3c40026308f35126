//! `pilot backup`: requests to a running cluster, and direct access to a destination.

mod drops;
mod extension;
mod holds;
mod offline;
mod requests;
mod restorable;
mod view;

pub(super) use extension::Extension;

use super::cluster::Cluster;
use super::{Done, KubeArgs, Output};
use clap::builder::ArgPredicate;
use clap::{Args, Subcommand};
use driver_core::backup::StorageArgs;
use policies::job::backup::request::{ExtendedRequest, Request};
use protocol::backup::{Action, LATEST};
use restorable::Restorable;
use std::path::PathBuf;

/// What `pilot backup` can do.
#[derive(Debug, Subcommand)]
#[command(subcommands([extension::drill_command(), drops::command(), extension::keep_command(), extension::release_command()]))]
pub enum BackupCommand {
    /// Take a backup now.
    Create {
        /// The cluster.
        #[command(flatten)]
        target: Target,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// List the complete backups and the running task. With --backup-destination, list what the pilots have stored there.
    List {
        /// The cluster.
        #[command(flatten)]
        target: Target,
        /// The destination.
        #[command(flatten)]
        storage: StorageArgs,
    },
    /// Describe one backup. With --backup-destination, also its members and tables.
    Show(Selection),
    /// Read a backup back and check it: in the cluster or, with --backup-destination, on this machine.
    Verify {
        /// The backup.
        #[command(flatten)]
        selection: Selection,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Delete a backup. The newest one always stays, and so does one that `keep` holds.
    Delete {
        /// The cluster.
        #[command(flatten)]
        target: Target,
        /// The backup's name.
        backup: String,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Restore a backup into the running cluster. Without --replace, no existing data is removed.
    #[command(args(extension::restore_flags()))]
    Restore {
        /// The cluster.
        #[command(flatten)]
        target: Target,
        /// The backup's name, or `latest`. With --to or --before, the default is the newest backup that leads there.
        #[arg(required = false, required_unless_present_any = [extension::TO, extension::BEFORE])]
        #[arg(default_value_ifs = [extension::TO, extension::BEFORE].map(|flag| (flag, ArgPredicate::IsPresent, LATEST)))]
        backup: String,
        /// Restore only these databases, keyspaces, tables, collections or indices, as far as the database allows it.
        /// Write a table as `KEYSPACE.TABLE` or `DATABASE.TABLE`. A name may end with `*`.
        #[arg(long, value_name = "NAMES", value_delimiter = ',')]
        only: Vec<String>,
        /// Use a backup of this other cluster in the same destination. If several have had the name, use `NAME/CLUSTER-ID`.
        #[arg(long, value_name = "CLUSTER")]
        from: Option<String>,
        /// Replace the data, losing all writes since the backup. After its checks, the restore waits for `pilot approve`.
        #[arg(long)]
        replace: bool,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Follow the running task to its end. If there is none, report the last one.
    Wait(Target),
    /// Cancel the running task.
    Cancel(Target),
    /// Write a backup as the database's own files. This needs --backup-destination, and no cluster. Search servers are not supported.
    Export {
        /// The backup.
        #[command(flatten)]
        selection: Selection,
        /// A new or empty directory. An interrupted export resumes in the same one.
        #[arg(long, value_name = "DIR", requires = "destination")]
        to: PathBuf,
    },
}

/// The cluster of a backup command.
#[derive(Debug, Args)]
pub struct Target {
    /// The cluster's name. Default: the only one in the namespace. A destination is read only with a name.
    cluster: String,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// One backup, in a cluster or a destination.
#[derive(Debug, Args)]
pub struct Selection {
    #[command(flatten)]
    target: Target,
    /// The backup's name.
    #[arg(default_value = LATEST)]
    backup: String,
    #[command(flatten)]
    storage: StorageArgs,
}

/// Whether a command follows its task.
#[derive(Debug, Args)]
pub struct Wait {
    /// Return once the request is written.
    #[arg(long)]
    no_wait: bool,
}

impl Target {
    async fn connect(&self) -> anyhow::Result<Cluster> {
        Cluster::connect(&self.kube, Some(&self.cluster)).await
    }
}

fn request(action: Action, backup: Option<String>) -> ExtendedRequest {
    Request { id: format!("{:08x}", rand::random::<u32>()), action, backup, ..Request::default() }.into()
}

pub(super) async fn run(command: BackupCommand) -> Done {
    run_with(command, extension::RestoreOptions::default()).await
}

async fn run_with(command: BackupCommand, options: extension::RestoreOptions) -> Done {
    let is_offline = |storage: &StorageArgs| storage.destination.is_some();
    match command {
        BackupCommand::List { target, storage } if is_offline(&storage) => offline::list(&target, &storage).await,
        BackupCommand::Show(selection) if is_offline(&selection.storage) => offline::show(&selection).await,
        BackupCommand::Verify { selection, .. } if is_offline(&selection.storage) => offline::verify(&selection).await,
        BackupCommand::Export { selection, to } => offline::export(&selection, &to).await,
        BackupCommand::List { target, .. } => {
            let cluster = target.connect().await?;
            let state = requests::state(&cluster).await?;
            let restorable = Restorable::of_cluster(&cluster, &state.details).await;
            let holds = holds::Holds::of_cluster(&state.retention);
            view::list(&state.record, &state.details, &holds, &restorable, target.output)
        }
        BackupCommand::Show(Selection { target, backup, .. }) => {
            let state = requests::state(&target.connect().await?).await?;
            let backup = requests::listed(&state.record, &backup)?;
            view::show(backup, view::warnings(&state.details, &backup.name), None, target.output)
        }
        BackupCommand::Create { target, wait } => requests::submit(&target, request(Action::Create, None), &wait).await,
        BackupCommand::Verify { selection, wait } => {
            requests::submit(&selection.target, request(Action::Verify, Some(selection.backup)), &wait).await
        }
        BackupCommand::Delete { target, backup, wait } => {
            requests::submit(&target, request(Action::Delete, Some(backup)), &wait).await
        }
        BackupCommand::Restore { target, backup, only, from, replace, wait } => {
            let action = if replace { Action::Replace } else { Action::Restore };
            let mut request = request(action, Some(backup));
            request.request.only = only;
            request.request.from = from;
            request.rename = options.rename;
            request.dry_run = options.dry_run;
            let mut request = serde_json::json!(request);
            if let Some(to) = options.to {
                request["to"] = to.into();
            }
            if let Some(before) = options.before {
                request["before"] = before.into();
            }
            requests::submit(&target, request, &wait).await
        }
        BackupCommand::Wait(target) => requests::wait(&target).await,
        BackupCommand::Cancel(target) => requests::cancel(&target).await,
    }
}
