//! The control plane is away, or lags: members serve, and nobody decides anything twice.

use crate::cluster::{hook, run_hook};
use super::story::{Outcome, PATIENCE, Story, Told, must};
use super::watch::Seen;
use simulation::scenario::steps;
use std::time::{Duration, Instant, SystemTime};

/// The command that takes a part of the control plane away and brings it back.
const HOOK: &str = "PILOT_E2E_CONTROL_PLANE";

/// A second API server, on the same store as the first, that hears from it late.
const SECOND: &str = "second-kube-apiserver";
/// Without the first server for so long, all have gone over to the second.
const GONE_OVER: Duration = Duration::from_secs(20);

/// What its stories need beside the cluster and the images.
pub(crate) fn needs() -> Result<(), String> {
    hook(HOOK, "a control plane that can be stopped").map(drop)
}

impl Story {
    /// An API server starts, or its store is back.
    fn control(&mut self, word: &str, part: &str) -> Result<(), String> {
        let from = SystemTime::now();
        run_hook(HOOK, [word, part])?;
        self.servers_started.push((from, SystemTime::now()));
        Ok(())
    }

    /// This part is taken away by this word for so long, and comes back.
    pub(crate) async fn without(&mut self, part: &'static str, word: &'static str, length: Duration) -> Outcome {
        let settled = |seen: &Seen| seen.mesh.is_settled(3) && seen.mesh.coordinator().is_some();
        let before = self.watcher.until("a settled mesh with a coordinator", PATIENCE, settled).await?;
        let (led, epoch) = before.mesh.coordinator().ok_or("nobody coordinates")?;
        let rows = self.writer.as_ref().map_or(0, |writer| writer.acknowledged());
        run_hook(HOOK, [word, part])?;
        let begun = Instant::now();
        let mut told = begun;
        while begun.elapsed() < length {
            tokio::time::sleep(Duration::from_secs(1)).await;
            if told.elapsed() >= Duration::from_secs(60) {
                told = Instant::now();
                println!("    {part} has been away for {:.0} s", begun.elapsed().as_secs_f64());
            }
        }
        let written = self.writer.as_ref().map_or(0, |writer| writer.acknowledged()) - rows;
        self.control("back", part)?;
        let returned = Instant::now();
        let seen = self.watcher.until("a settled mesh with a coordinator", PATIENCE, settled).await?;
        let took = returned.elapsed();
        let now = self.watcher.look_on(|_| {}).await?;
        self.unchanged(&before, &seen)?;
        self.unchanged(&before, &now)?;
        for pod in before.pods.keys() {
            let same = now.container(pod, "pilot") == before.container(pod, "pilot");
            must(same, format!("the pilot of {pod} was restarted"))?;
        }
        now.epochs_of_one_coordinator()?;
        let members =
            |seen: &Seen| seen.mesh.record.as_ref().map(|record| (record.members.clone(), record.next_operation));
        must(members(&now) == members(&before), format!("something was decided: {:?}", members(&now)))?;
        must(written > 0 || self.writer.is_none(), "no row was written meanwhile")?;
        let (leads, later) = now.mesh.coordinator().ok_or("nobody coordinates")?;
        self.evidence.step(
            &format!("{part} away for {:.0} s", length.as_secs_f64()),
            took,
            None,
            format!(
                "{written} rows written meanwhile; no database and no pilot restarted, nothing decided; {led} at epoch {epoch} -> {leads} at {later}"
            ),
        );
        Ok(Told::Shown)
    }

    /// All pilots talk to an API server that lags: what they read is old by then. A member joins, the coordinator is killed, and the member leaves again.
    pub(crate) async fn beside_a_server_that_lags(&mut self) -> Outcome {
        self.control("lag", SECOND)?;
        let shown = self.all_over_there().await;
        run_hook(HOOK, ["back", SECOND])?;
        shown
    }

    async fn all_over_there(&mut self) -> Outcome {
        // Whoever has a connection to the first keeps it as long as that one runs.
        run_hook(HOOK, ["kill", "kube-apiserver"])?;
        tokio::time::sleep(GONE_OVER).await;
        self.control("back", "kube-apiserver")?;
        let retired = |seen: &Seen| seen.mesh.record.as_ref().map_or(0, |record| record.retired.len());
        let before = steps::settled(self).await?;
        self.scale(4).await?;
        let killed = self.kill_pilot_that_coordinates().await?;
        self.evidence.step("SIGKILL to the coordinator's container beside it", killed.took, None, killed.summary);
        self.scale(3).await?;
        let now = self.watcher.now();
        let (was, is) = (retired(&before), retired(&now));
        must(is == was + 1, format!("one member joined and left, and the retired went from {was} to {is}"))?;
        let epochs = now.epochs_of_one_coordinator()?;
        self.evidence.fact(
            "decided once",
            format!("one joined and left; one coordinator in each of {epochs} epochs"),
            true,
        );
        Ok(Told::Shown)
    }
}
