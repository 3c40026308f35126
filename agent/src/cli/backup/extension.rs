//! The flags and subcommands that [`BackupCommand`] has no place for: it is a released type, which cannot grow.

use super::{BackupCommand, Target, requests, run_with};
use crate::cli::Done;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use policies::job::backup::time;

const RENAME: &str = "as";
const DRY_RUN: &str = "dry-run";
pub(super) const TO: &str = "to";
const RELEASE: &str = "release";

pub(super) fn restore_flags() -> [Arg; 3] {
    let rename = Arg::new(RENAME)
        .long(RENAME)
        .value_name("NAME")
        .requires("only")
        .conflicts_with("replace")
        .help("Restore the one keyspace, table or index in --only under this new name");
    let dry_run = Arg::new(DRY_RUN)
        .long(DRY_RUN)
        .action(ArgAction::SetTrue)
        .help("Describe the backup and check the restore, but download and change nothing");
    let to = Arg::new(TO)
        .long(TO)
        .value_name("TIME")
        .value_parser(time::parse)
        .help("Replay the log archive up to this time, such as 2030-01-31T14:05:00Z. Not every database has one");
    [rename, dry_run, to]
}

pub(super) fn release_command() -> Command {
    Target::augment_args(Command::new(RELEASE))
        .about("Accept the data that an incomplete restore has left. The pods become ready, and backups resume")
}

#[derive(Default)]
pub(in crate::cli) struct RestoreOptions {
    pub(super) rename: Option<String>,
    pub(super) dry_run: bool,
    pub(super) to: Option<u64>,
}

/// A command line that needs more than a [`BackupCommand`].
pub(in crate::cli) enum Extension {
    Restore(Box<BackupCommand>, RestoreOptions),
    Release(Box<Target>),
}

impl Extension {
    /// Reads the matches of `pilot`.
    pub(in crate::cli) fn of(matches: &ArgMatches) -> Option<Self> {
        let backup = matches.subcommand_matches("backup")?;
        if let Some(release) = backup.subcommand_matches(RELEASE) {
            let target = Target::from_arg_matches(release).unwrap_or_else(|error| error.exit());
            return Some(Self::Release(Box::new(target)));
        }
        let restore = backup.subcommand_matches("restore")?;
        let options = RestoreOptions {
            rename: restore.get_one(RENAME).cloned(),
            dry_run: restore.get_flag(DRY_RUN),
            to: restore.get_one(TO).copied(),
        };
        let command = BackupCommand::from_arg_matches(backup).unwrap_or_else(|error| error.exit());
        Some(Self::Restore(Box::new(command), options))
    }

    pub(in crate::cli) async fn run(self) -> Done {
        match self {
            Self::Restore(command, options) => run_with(*command, options).await,
            Self::Release(target) => requests::release(&target).await,
        }
    }
}
