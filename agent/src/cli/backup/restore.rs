//! `pilot restore`, which is also `pilot backup restore`.

use super::requests::{self, Wait};
use super::target::TargetArgs;
use crate::cli::output::Done;
use anyhow::anyhow;
use clap::Args;
use policies::job::backup::mark::{format_mark, parse_mark};
use policies::job::backup::time;
use protocol::backup::{Action, LATEST};
use serde_json::json;

#[derive(Debug, Args)]
pub(in crate::cli) struct RestoreArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// The backup's name, or `latest`. With --to or --before, the default is the newest backup that leads there.
    backup: Option<String>,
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
    #[command(flatten)]
    wait: Wait,
    /// Restore the one database, keyspace, table, collection or index in --only under this new name.
    #[arg(long = "as", value_name = "NAME", requires = "only", conflicts_with = "replace")]
    rename: Option<String>,
    /// Describe the backup and check the restore, but download and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Replay the log archive up to this time, such as 2030-01-31T14:05:00Z, or to its end with `latest`. Not every database
    /// has one.
    #[arg(long, value_name = "TIME", value_parser = parse_target)]
    to: Option<String>,
    /// Replay the log archive up to just before a drop or truncation. `pilot backup drops` prints its place.
    #[arg(long, value_name = "PLACE", value_parser = |text: &str| parse_mark(text).map(format_mark), conflicts_with = "to")]
    before: Option<String>,
}

/// clap prints only the outermost message, so the error has no context.
fn parse_target(text: &str) -> anyhow::Result<String> {
    if text == LATEST {
        return Ok(text.to_owned());
    }
    time::parse(text).map(time::format).map_err(|error| anyhow!("{error}, or `{LATEST}`"))
}

impl RestoreArgs {
    fn replays_log(&self) -> bool {
        self.to.is_some() || self.before.is_some()
    }

    pub(in crate::cli) fn check_operands(&self) -> Result<(), clap::Error> {
        if self.replays_log() { Ok(()) } else { self.target.check_backup(self.backup.as_deref()) }
    }
}

pub(in crate::cli) async fn restore(args: RestoreArgs) -> Done {
    let (target, backup) = if args.replays_log() {
        args.target.with_backup_or_latest(args.backup).await?
    } else {
        args.target.with_backup(args.backup).await?
    };
    let mut request = requests::request(if args.replace { Action::Replace } else { Action::Restore }, Some(backup));
    for (name, value) in [("from", args.from), ("as", args.rename), ("to", args.to), ("before", args.before)] {
        if let Some(value) = value {
            request[name] = json!(value);
        }
    }
    if !args.only.is_empty() {
        request["only"] = json!(args.only);
    }
    if args.dry_run {
        request["dryRun"] = json!(true);
    }
    requests::submit(&target, request, &args.wait).await
}
