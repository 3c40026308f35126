//! Compares what this checkout promises with what the previous release did: flags, schemas and StatefulSets.

mod flags;
#[path = "../support/released.rs"]
mod released;
mod schemas;
mod stateful_sets;
mod upgrade_steps;

use crate::released::{RELEASES, Release};
use std::path::PathBuf;
use std::process::Command;

/// Fails if `breaks` finds any for a release. It returns `None` if it has reported the comparison as skipped.
fn assert_compatible(breaks: impl Fn(Release) -> Option<Vec<String>>) {
    let mut lines = Vec::new();
    for release in RELEASES {
        for line in breaks(release).unwrap_or_default() {
            lines.push(format!("{}: {line}", release.name()));
        }
    }
    assert!(lines.is_empty(), "undo these changes, which are incompatible with a release:\n{}", lines.join("\n"));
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
