//! Runs lines of scenarios as tests. A line is one test, because its scenarios share a cluster.
//!
//! A filter is `LINE`, or `LINE::TEXT` for the scenarios whose names contain the text. A word that matches no line is looked
//! for in the names of all scenarios.

use clap::Parser;
use libtest_mimic::{Arguments, Completion, Failed, Trial};
use simulation::scenario::runner::{Summary, parse_selector};
use std::process::ExitCode;

/// The command line of the test program.
#[derive(Parser)]
pub(crate) struct Harness {
    #[command(flatten)]
    pub(crate) arguments: Arguments,
    /// Further filters.
    pub(crate) filters: Vec<String>,
}

impl Harness {
    /// Reads the command line of a program that has these lines.
    pub(crate) fn new(lines: &[impl AsRef<str>]) -> Self {
        let mut harness = Self::parse();
        // libtest-mimic knows only the names of the lines, so `texts` applies the filters instead.
        harness.filters.extend(harness.arguments.filter.take());
        for filter in &mut harness.filters {
            let names_a_line = lines.iter().any(|line| line.as_ref().contains(filter.as_str()));
            if !names_a_line && !filter.contains("::") {
                filter.insert_str(0, "::");
            }
        }
        harness
    }

    /// The texts that select scenarios of this line. The empty text selects all.
    pub(crate) fn texts(&self, line: &str) -> Vec<&str> {
        if self.filters.is_empty() {
            return vec![""];
        }
        let matches = |name: &str| if self.arguments.exact { line == name } else { line.contains(name) };
        let selectors = self.filters.iter().map(|filter| parse_selector(filter));
        selectors.filter(|(name, _)| matches(name)).map(|(_, text)| text).collect()
    }

    /// Runs one line at a time, because starved servers miss their timeouts.
    pub(crate) fn run(mut self, trials: Vec<Trial>) -> ExitCode {
        self.arguments.test_threads = Some(1);
        libtest_mimic::run(&self.arguments, trials).exit_code()
    }
}

/// Reports a line that cannot run on this machine.
pub(crate) fn skip(scenarios: usize, what: &str, why: &str) -> Completion {
    summary::skipped(scenarios, what, why);
    Completion::ignored_with(why)
}

/// The result of a line. It has passed only if all its selected scenarios have.
pub(crate) fn conclude(summary: &Summary) -> Result<Completion, Failed> {
    if !summary.failed.is_empty() {
        return Err(format!("{}\n{} more scenarios could not run", summary.failed.join("\n"), summary.blocked).into());
    }
    if summary.skipped > 0 {
        let counts = format!("{} scenarios passed, and {} were skipped", summary.passed, summary.skipped);
        return Ok(Completion::ignored_with(counts));
    }
    Ok(Completion::Completed)
}
