//! The sandbox as a target of the shared steps and as a fixture of the runner.

use super::{PATIENCE, Stage, rows};
use crate::database::Entry;
use crate::sandbox::process::Signal;
use crate::scenario::runner::{Fixture, Verdict};
use crate::scenario::{ScenarioError, Snapshot, Target, must, steps};
use protocol::database::DatabasePhase;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;

impl Target for Stage {
    type View = Snapshot;

    const TIMEOUT: Duration = PATIENCE;

    fn database(&self) -> &'static Entry {
        self.sandbox.database().entry()
    }

    fn views(&self) -> watch::Receiver<Snapshot> {
        self.observer.changes()
    }

    fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.sandbox.contacts()
    }

    fn set_replicas(&self, replicas: usize) -> Result<(), ScenarioError> {
        Ok(self.sandbox.scale(u32::try_from(replicas).map_err(|error| error.to_string())?)?)
    }

    fn kill_pilot(&self, view: &Snapshot, pod: &str) -> Result<(), ScenarioError> {
        if let Some((_, epoch)) = view.coordinator().filter(|(name, _)| name == pod) {
            self.say(format!("SIGKILL to {pod}, coordinator at epoch {epoch}; another pilot takes over"));
        }
        must(self.sandbox.signal(pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))
    }

    /// The cleanup that follows a scale-out is a step of its own here.
    fn has_size(view: &Snapshot, members: usize) -> bool {
        view.has_members(members)
    }

    fn unavailable(view: &Snapshot) -> usize {
        let is_down = |pod: &str| view.phase(pod).is_some_and(|phase| phase != DatabasePhase::Serving);
        view.pods.iter().filter(|pod| pod.terminating || is_down(&pod.name)).count()
    }

    fn check_not_restarted(before: &Snapshot, after: &Snapshot) -> Result<(), ScenarioError> {
        after.must_run(&before.pids_but(""), "during the step")
    }
}

impl Fixture for Stage {
    type Outcome = Result<(), ScenarioError>;

    fn judge(&mut self, _name: &'static str, outcome: Self::Outcome) -> Verdict {
        outcome.map_or_else(|error| Verdict::Failed(error.to_string()), |()| Verdict::Passed)
    }

    async fn prepare(&mut self, members: usize, after_failure: bool) -> Result<(), String> {
        if !after_failure {
            return Ok(steps::resize(self, members).await?);
        }
        self.sandbox.hold_pods(&[]);
        Ok(steps::recover(self, members).await?)
    }

    async fn diagnose(&self) {
        println!("---- the pilots' view\n{}", self.seen().report());
        rows::print_logs(self.sandbox.options().layout.root());
    }
}
