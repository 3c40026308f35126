//! Compares what this checkout promises with what the previous release did: flags, schemas and StatefulSets.

mod accepted;
mod flags;
#[path = "../support/released.rs"]
mod released;
mod schemas;
mod stateful_sets;

use crate::released::{RELEASES, Release};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

/// Fails unless `breaks` finds exactly the accepted ones. It returns `None` if it has reported the comparison as skipped.
fn assert_compatible(accepted: &[&str], breaks: impl Fn(Release) -> Option<Vec<String>>) {
    for release in RELEASES {
        let Some(found) = breaks(release) else { continue };
        let found: BTreeSet<&str> = found.iter().map(String::as_str).collect();
        let accepted: BTreeSet<&str> = accepted.iter().copied().collect();
        let unlisted: Vec<_> = found.difference(&accepted).collect();
        assert!(
            unlisted.is_empty(),
            "these changes break {}: undo them, or give each an upgrade step and list it in accepted.rs: {unlisted:#?}",
            release.name()
        );
        let stale: Vec<_> = accepted.difference(&found).collect();
        assert!(stale.is_empty(), "these no longer break {}: remove them from accepted.rs: {stale:#?}", release.name());
    }
}

/// A build of `pilot`.
enum Pilot {
    Released(PathBuf),
    Current,
}

impl Pilot {
    fn command(&self) -> Command {
        let mut command;
        match self {
            Self::Released(program) => command = Command::new(program),
            Self::Current => {
                command = Command::new(env!("CARGO_BIN_EXE_sandbox"));
                command.arg("pilot");
            }
        }
        // Flags take their defaults from variables.
        command.env_clear();
        command
    }
}
