//! Runs a list of scenarios on one cluster, and prints the results in the format of `cargo test`.
//!
//! Each scenario declares what it [`Needs`]. That lets one run without those before it, and lets the rest run after a failure.

use std::pin::Pin;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// A scenario: its precondition, its name, and its body, which runs on a fixture `F` and returns an `O`.
pub type Scenario<F, O> = (Needs, &'static str, for<'a> fn(&'a mut F) -> Pin<Box<dyn Future<Output = O> + 'a>>);

/// What a scenario needs from those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// It sets up what all later scenarios need. It is always selected, and its failure ends the list.
    Setup,
    /// A settled cluster of this size, which the runner provides.
    Members(usize),
    /// The state that the previous scenario leaves.
    Previous,
    /// Nothing but the setup before it.
    Nothing,
    /// It checks what happened before it. It is always selected, and also runs after a failure.
    Check,
}

/// The result of one scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// All its assertions held.
    Passed,
    /// A prerequisite is missing.
    Skipped(String),
    /// An assertion failed.
    Failed(String),
}

/// The cluster that a list of scenarios shares.
pub trait Fixture {
    /// What its scenarios return.
    type Outcome;

    /// Judges the outcome of the scenario with this name.
    fn judge(&mut self, name: &'static str, outcome: Self::Outcome) -> Verdict;

    /// Brings the cluster to a settled state with this many members. `after_failure` says that injected faults may remain.
    fn prepare(&mut self, members: usize, after_failure: bool) -> impl Future<Output = Result<(), String>>;

    /// Prints the pilots' view and the ends of the logs.
    fn diagnose(&self) -> impl Future<Output = ()>;
}

/// The results of all lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of scenarios that passed.
    pub passed: usize,
    /// The scenarios that failed, each with its error.
    pub failed: Vec<String>,
    /// The number of scenarios that could not run because of an earlier failure.
    pub blocked: usize,
    /// The number of scenarios that lack a prerequisite.
    pub skipped: usize,
    /// The number of scenarios that were not selected.
    pub filtered: usize,
}

impl Summary {
    /// Prints the failures and the totals, and returns the exit code of the test program.
    pub fn finish(&self, took: Duration) -> ExitCode {
        let failed = self.failed.len() + self.blocked;
        if failed > 0 {
            println!("\nfailures ({} more could not run):", self.blocked);
            self.failed.iter().for_each(|failure| println!("    {failure}"));
        }
        println!(
            "\ntest result: {}. {} passed; {failed} failed; {} ignored; 0 measured; {} filtered out; finished in {:.2}s\n",
            if failed == 0 { "ok" } else { "FAILED" },
            self.passed,
            self.skipped,
            self.filtered,
            took.as_secs_f64()
        );
        if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

/// Splits a selector, `LINE` or `LINE::TEXT`, into the line and the text that a scenario's name must contain.
pub fn parse_selector(selector: &str) -> (&str, &str) {
    selector.split_once("::").unwrap_or((selector, ""))
}

/// The scenarios whose names contain one of these texts, with those they need and the checks. Empty if no name matches.
pub fn select<F, O>(scenarios: &[Scenario<F, O>], texts: &[&str]) -> Vec<Scenario<F, O>> {
    let matches = |name: &str| texts.iter().any(|text| name.contains(text));
    if !scenarios.iter().any(|(_, name, _)| matches(name)) {
        return Vec::new();
    }
    let mut selected = Vec::new();
    let mut is_needed = false;
    for scenario in scenarios.iter().rev() {
        let (needs, name, _) = *scenario;
        let is_wanted = is_needed || matches(name);
        if is_wanted || matches!(needs, Needs::Setup | Needs::Check) {
            selected.push(*scenario);
        }
        // A check changes nothing, so the scenario after it builds on the one before it.
        is_needed = (is_wanted && needs == Needs::Previous) || (is_needed && needs == Needs::Check);
    }
    selected.reverse();
    selected
}

/// Runs the scenarios in order and adds their results to the summary. Returns whether none failed.
pub async fn run<F: Fixture>(
    line: &str,
    fixture: &mut F,
    scenarios: &[Scenario<F, F::Outcome>],
    summary: &mut Summary,
) -> bool {
    let failed_before = summary.failed.len();
    let mut health = Health::Good;
    for (needs, name, body) in scenarios.iter().copied() {
        if let Some(why) = health.blocks(needs) {
            println!("test {line}::{name} ... FAILED (not run: {why})");
            summary.blocked += 1;
            continue;
        }
        let begun = Instant::now();
        let prepared = match needs {
            Needs::Members(members) => fixture.prepare(members, health == Health::Failed).await,
            Needs::Setup | Needs::Previous | Needs::Nothing | Needs::Check => Ok(()),
        };
        let verdict = match &prepared {
            Ok(()) => {
                let outcome = body(fixture).await;
                fixture.judge(name, outcome)
            }
            Err(error) => Verdict::Failed(format!("cannot prepare the cluster: {error}")),
        };
        let seconds = begun.elapsed().as_secs();
        health = health.after(needs, prepared.is_ok(), &verdict);
        match verdict {
            Verdict::Passed => {
                println!("test {line}::{name} ... ok ({seconds} s)");
                summary.passed += 1;
            }
            Verdict::Skipped(why) => {
                println!("test {line}::{name} ... skipped: {why}");
                summary.skipped += 1;
            }
            Verdict::Failed(error) => {
                println!("test {line}::{name} ... FAILED ({seconds} s)\n    {error}");
                summary.failed.push(format!("{line}::{name}: {error}"));
                fixture.diagnose().await;
            }
        }
    }
    summary.failed.len() == failed_before
}

/// The state in which earlier scenarios have left the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Health {
    Good,
    /// A scenario failed, and the cluster may recover.
    Failed,
    /// The cluster did not recover.
    Broken,
    /// The setup failed.
    Missing,
}

impl Health {
    fn blocks(self, needs: Needs) -> Option<&'static str> {
        match (self, needs) {
            (Self::Missing, _) => Some("the setup failed"),
            (Self::Good, _) | (_, Needs::Check) => None,
            (Self::Broken, _) => Some("the cluster did not recover from an earlier failure"),
            (Self::Failed, Needs::Previous) => Some("it builds on a scenario that failed"),
            (Self::Failed, Needs::Setup | Needs::Members(_) | Needs::Nothing) => None,
        }
    }

    fn after(self, needs: Needs, prepared: bool, verdict: &Verdict) -> Self {
        match (needs, matches!(verdict, Verdict::Failed(_))) {
            (Needs::Check, _) | (Needs::Setup | Needs::Previous | Needs::Nothing, false) => self,
            (Needs::Setup, true) => Self::Missing,
            (Needs::Members(_), false) => Self::Good,
            (Needs::Members(_), true) if !prepared && self == Self::Failed => Self::Broken,
            (Needs::Members(_) | Needs::Previous | Needs::Nothing, true) => Self::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Needs::{Check, Members, Previous, Setup};
    use super::*;

    #[derive(Default)]
    struct Recorder {
        failing: &'static str,
        recovers: bool,
        calls: Vec<String>,
    }

    impl Fixture for Recorder {
        type Outcome = ();

        fn judge(&mut self, name: &'static str, (): ()) -> Verdict {
            self.calls.push(name.to_owned());
            if name == self.failing { Verdict::Failed("as planned".to_owned()) } else { Verdict::Passed }
        }

        async fn prepare(&mut self, members: usize, after_failure: bool) -> Result<(), String> {
            self.calls.push(format!("{}-{members}", if after_failure { "recover" } else { "resize" }));
            if after_failure && !self.recovers { Err("stuck".to_owned()) } else { Ok(()) }
        }

        async fn diagnose(&self) {}
    }

    const SCENARIOS: &[Scenario<Recorder, ()>] = &[
        (Setup, "form", |_| Box::pin(async {})),
        (Members(3), "grow", |_| Box::pin(async {})),
        (Check, "logs", |_| Box::pin(async {})),
        (Previous, "shrink", |_| Box::pin(async {})),
        (Members(4), "kill", |_| Box::pin(async {})),
        (Members(3), "roll", |_| Box::pin(async {})),
        (Check, "rows", |_| Box::pin(async {})),
    ];

    async fn calls(failing: &'static str, recovers: bool) -> (String, usize, usize) {
        let (mut fixture, mut summary) = (Recorder { failing, recovers, calls: Vec::new() }, Summary::default());
        assert!(!run("line", &mut fixture, SCENARIOS, &mut summary).await);
        (fixture.calls.join(" "), summary.failed.len(), summary.blocked)
    }

    #[test]
    fn selection_adds_setup_checks_and_predecessors() {
        let names = |text| select(SCENARIOS, &[text]).iter().map(|(_, name, _)| *name).collect::<Vec<_>>().join(" ");
        assert_eq!(names("kill"), "form logs kill rows");
        assert_eq!(names("shrink"), "form grow logs shrink rows");
        assert_eq!(names(""), "form grow logs shrink kill roll rows");
        assert_eq!(names("misspelled"), "");
    }

    #[tokio::test]
    async fn independent_scenarios_run_after_a_failure() {
        let expected = "form resize-3 grow logs recover-4 kill resize-3 roll rows";
        assert_eq!(calls("grow", true).await, (expected.to_owned(), 1, 1));
    }

    #[tokio::test]
    async fn only_checks_run_on_a_cluster_that_does_not_recover() {
        assert_eq!(calls("grow", false).await, ("form resize-3 grow logs recover-4 rows".to_owned(), 2, 2));
    }

    #[tokio::test]
    async fn failed_setup_blocks_everything() {
        assert_eq!(calls("form", true).await, ("form".to_owned(), 1, 6));
    }
}
