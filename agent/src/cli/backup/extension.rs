//! The flags and subcommands that [`BackupCommand`] has no place for: it is a released type, which cannot grow.

use super::drops::{self, DropsArgs};
use super::{BackupCommand, Target, Wait, requests, run_with};
use crate::cli::Done;
use anyhow::anyhow;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use policies::job::backup::mark::{format_mark, parse_mark};
use policies::job::backup::time;
use protocol::backup::{Action, LATEST, drill, retention};
use serde_json::json;

const RENAME: &str = "as";
const DRY_RUN: &str = "dry-run";
pub(super) const TO: &str = "to";
pub(super) const BEFORE: &str = "before";
const RELEASE: &str = "release";

pub(super) fn restore_flags() -> [Arg; 4] {
    let rename = Arg::new(RENAME)
        .long(RENAME)
        .value_name("NAME")
        .requires("only")
        .conflicts_with("replace")
        .help("Restore the one database, keyspace, table, collection or index in --only under this new name");
    let dry_run = Arg::new(DRY_RUN)
        .long(DRY_RUN)
        .action(ArgAction::SetTrue)
        .help("Describe the backup and check the restore, but download and change nothing");
    let to = Arg::new(TO)
        .long(TO)
        .value_name("TIME")
        .value_parser(parse_target)
        .help("Replay the log archive up to this time, such as 2030-01-31T14:05:00Z, or to its end with `latest`. Not every database has one");
    let before = Arg::new(BEFORE)
        .long(BEFORE)
        .value_name("PLACE")
        .value_parser(|text: &str| parse_mark(text).map(format_mark))
        .conflicts_with(TO)
        .help("Replay the log archive up to just before a drop or truncation. `pilot backup drops` prints its place");
    [rename, dry_run, to, before]
}

/// clap prints only the outermost message, so the error has no context.
fn parse_target(text: &str) -> anyhow::Result<String> {
    if text == LATEST {
        return Ok(text.to_owned());
    }
    time::parse(text).map(time::format).map_err(|error| anyhow!("{error}, or `{LATEST}`"))
}

/// The arguments of `pilot backup drill`.
#[derive(Args)]
pub(in crate::cli) struct DrillArgs {
    #[command(flatten)]
    target: Target,
    /// The backup's name.
    #[arg(default_value = LATEST)]
    backup: String,
    /// A read-only query to run on the copy. An error, no row or false fails the drill. May be repeated. Default:
    /// `backup.drillQueries` in the policy.
    #[arg(long = "query", value_name = "TEXT")]
    queries: Vec<String>,
    #[command(flatten)]
    wait: Wait,
}

pub(super) fn drill_command() -> Command {
    DrillArgs::augment_args(Command::new(drill::NAME))
        .about("Rehearse a restore on one member, check the copy and discard it. The live data does not change")
}

/// The arguments of `pilot backup keep`.
#[derive(Args)]
pub(in crate::cli) struct KeepArgs {
    #[command(flatten)]
    target: Target,
    /// The backup's name, or `latest`.
    backup: String,
    /// Stop keeping it. Retention deletes it at once, unless the policy covers it.
    #[arg(long)]
    release: bool,
    #[command(flatten)]
    wait: Wait,
}

pub(super) fn keep_command() -> Command {
    KeepArgs::augment_args(Command::new(retention::KEEP))
        .about("Keep a backup until you release it, whatever the retention policy says")
}

pub(super) fn release_command() -> Command {
    Target::augment_args(Command::new(RELEASE))
        .about("Accept the data that an incomplete restore has left. The pods become ready, and backups resume")
}

#[derive(Default)]
pub(in crate::cli) struct RestoreOptions {
    pub(super) rename: Option<String>,
    pub(super) dry_run: bool,
    pub(super) to: Option<String>,
    pub(super) before: Option<String>,
}

/// A command line that needs more than a [`BackupCommand`].
pub(in crate::cli) enum Extension {
    Restore(Box<BackupCommand>, RestoreOptions),
    Release(Box<Target>),
    Drill(Box<DrillArgs>),
    Keep(Box<KeepArgs>),
    Drops(Box<DropsArgs>),
}

impl Extension {
    /// Reads the matches of `pilot`.
    pub(in crate::cli) fn of(matches: &ArgMatches) -> Option<Self> {
        let backup = matches.subcommand_matches("backup")?;
        if let Some(release) = backup.subcommand_matches(RELEASE) {
            let target = Target::from_arg_matches(release).unwrap_or_else(|error| error.exit());
            return Some(Self::Release(Box::new(target)));
        }
        if let Some(drill) = backup.subcommand_matches(drill::NAME) {
            let args = DrillArgs::from_arg_matches(drill).unwrap_or_else(|error| error.exit());
            return Some(Self::Drill(Box::new(args)));
        }
        if let Some(keep) = backup.subcommand_matches(retention::KEEP) {
            let args = KeepArgs::from_arg_matches(keep).unwrap_or_else(|error| error.exit());
            return Some(Self::Keep(Box::new(args)));
        }
        if let Some(drops) = backup.subcommand_matches(drops::NAME) {
            let args = DropsArgs::from_arg_matches(drops).unwrap_or_else(|error| error.exit());
            return Some(Self::Drops(Box::new(args)));
        }
        let restore = backup.subcommand_matches("restore")?;
        let options = RestoreOptions {
            rename: restore.get_one(RENAME).cloned(),
            dry_run: restore.get_flag(DRY_RUN),
            to: restore.get_one(TO).cloned(),
            before: restore.get_one(BEFORE).cloned(),
        };
        let command = BackupCommand::from_arg_matches(backup).unwrap_or_else(|error| error.exit());
        Some(Self::Restore(Box::new(command), options))
    }

    pub(in crate::cli) async fn run(self) -> Done {
        match self {
            Self::Restore(command, options) => run_with(*command, options).await,
            Self::Drill(args) => {
                let mut request = json!(super::request(Action::Verify, Some(args.backup)));
                request["action"] = json!(drill::NAME);
                request["queries"] = json!(args.queries);
                requests::submit(&args.target, request, &args.wait).await
            }
            Self::Keep(args) => {
                let mut request = json!(super::request(Action::Verify, Some(args.backup)));
                request["action"] = json!(retention::KEEP);
                request["release"] = json!(args.release);
                requests::submit(&args.target, request, &args.wait).await
            }
            Self::Drops(args) => drops::run(*args).await,
            Self::Release(target) => requests::release(&target).await,
        }
    }
}
