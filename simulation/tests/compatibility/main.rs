//! Compares what this checkout promises with what the last release did: Rust API, flags, schemas and StatefulSets.

mod flags;
#[path = "../support/released.rs"]
mod released;
mod rust_api;
mod rustdoc;
mod schemas;
mod stateful_sets;

use std::path::PathBuf;
use std::process::Command;

/// Deliberate differences from the release: part of the line that a test prints, and why no user is harmed.
///
/// Empty the list when [`released::RELEASE`] changes.
const ACCEPTED: &[(&str, &str)] = &[
    (
        r#"/spec/backup has the new rule "!has(self.kmsKey)"#,
        "the rule restricts only kmsKey and storageClass, which the release does not have",
    ),
    (
        r#"/spec/backup has the new rule "!has(self.storageClass)"#,
        "the rule restricts only storageClass, which the release does not have",
    ),
    (
        r#"/spec/restoreFrom has the new rule "!has(self.time)"#,
        "the rule restricts only time, which the release does not have",
    ),
    (r#"/spec has the new rule "!has(self.ring)"#, "the rules restrict only ring, which the release does not have"),
    ("constructible_struct_adds_field: field Pool.zone", "only this repository's own scenarios build a sandbox `Pool`"),
];

fn assert_accepted(mut differences: Vec<String>) {
    differences.retain(|difference| !ACCEPTED.iter().any(|(accepted, _)| difference.contains(accepted)));
    assert!(
        differences.is_empty(),
        "incompatible with {}. Undo each change, or add it to ACCEPTED with a reason:\n{}",
        released::RELEASE,
        differences.join("\n")
    );
}

/// A build of `pilot`.
enum Pilot {
    Released(PathBuf),
    Current,
}

impl Pilot {
    /// `None` if the test was reported as skipped.
    fn released() -> Option<Self> {
        released::pilot().map(Self::Released)
    }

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
