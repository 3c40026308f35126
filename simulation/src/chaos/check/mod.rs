//! Checks a history against a database's promises. Every function here expects the operations in order of invocation.

pub(super) mod accounts;
pub(super) mod availability;
mod progress;
pub(super) mod reaction;
mod registers;
mod rows;
pub(super) mod truth;

use super::history::Operation;
use super::workload::{CasPromise, Promises};
use serde::Serialize;
use std::time::Duration;

/// The result of one check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Status {
    Passed,
    Violated,
    /// The history does not show whether the promise was kept. The run does not pass.
    Undecided,
}

impl Status {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Violated => "VIOLATED",
            Self::Undecided => "UNDECIDED",
        }
    }
}

/// A check and what it found.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Verdict {
    pub(super) check: &'static str,
    pub(super) status: Status,
    pub(super) detail: String,
    /// For each violation, the operations that show it. The last one contradicts the others.
    #[serde(skip)]
    pub(super) violations: Vec<Vec<Operation>>,
}

impl Verdict {
    pub(super) fn new(check: &'static str, status: Status, detail: String) -> Self {
        Self { check, status, detail, violations: Vec::new() }
    }

    pub(super) fn is_passed(&self) -> bool {
        self.status == Status::Passed
    }
}

/// Runs every check that applies. `duration` is how long the clients ran, including the time that they were `paused`.
pub(super) fn all(operations: &[Operation], promises: Promises, duration: Duration, paused: Duration) -> Vec<Verdict> {
    let has_registers = promises.compare_and_set != CasPromise::Unsupported;
    let mut verdicts = vec![progress::check(operations, has_registers, duration, paused)];
    verdicts.extend(rows::check(operations, promises.current_reads));
    if has_registers {
        verdicts.push(registers::check(operations, promises.compare_and_set, registers::TIME_LIMIT));
    }
    verdicts
}
