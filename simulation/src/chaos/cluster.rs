//! Waits for the cluster under test to converge.

use super::workload::Workload;
use crate::sandbox::disk::Machines;
use crate::scenario::sandbox::Stage;
use crate::scenario::{ScenarioError, Snapshot};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steps::pilot::state::StateDocument;

/// The size of a new cluster. Every database survives the loss of one member in three.
pub(super) const MEMBERS: usize = 3;
/// The size after a scale-out.
pub(super) const MOST_MEMBERS: usize = MEMBERS + 1;
/// How long the cluster may take to converge after a fault. A repair and replacement on a busy machine needs much of it.
pub(super) const CONVERGE_WITHIN: Duration = Duration::from_secs(15 * 60);
/// The cluster must look healthy for this long, because the pilots' reports lag behind a fault.
pub(super) const STABLE_FOR: Duration = Duration::from_secs(5);

/// A running sandbox and its database's workload.
pub(super) struct Cluster {
    pub(super) stage: Stage,
    pub(super) workload: Arc<dyn Workload>,
    /// `None` if the volumes are plain directories.
    pub(super) machines: Option<Machines>,
}

impl Cluster {
    /// The members' client addresses.
    pub(super) fn members(&self) -> Vec<SocketAddr> {
        self.stage.sandbox.contacts().borrow().clone()
    }

    /// Waits for the new cluster, and creates the schema.
    pub(super) async fn prepare(&self) -> Result<(), ScenarioError> {
        self.stage.until("the cluster to form", CONVERGE_WITHIN, |seen| seen.is_settled(MEMBERS)).await?;
        let began = Instant::now();
        while let Err(error) = self.workload.prepare(&self.members()).await {
            if began.elapsed() > Duration::from_secs(120) {
                return Err(ScenarioError::Wrong(format!("cannot create the schema: {error}")));
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        self.converge(MEMBERS, STABLE_FOR).await
    }

    /// Waits until this many members serve, no operation is outstanding, and the data is fully replicated.
    pub(super) async fn converge(&self, members: usize, stable_for: Duration) -> Result<(), ScenarioError> {
        let began = Instant::now();
        let mut healthy_since = None;
        loop {
            match self.obstacle(members).await {
                None if healthy_since.get_or_insert_with(Instant::now).elapsed() >= stable_for => return Ok(()),
                None => {}
                Some(seen) if began.elapsed() > CONVERGE_WITHIN => {
                    let what = format!("{members} healthy members");
                    return Err(ScenarioError::Late { what, waited: began.elapsed(), seen });
                }
                Some(_) => healthy_since = None,
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// What shows that the cluster has not converged.
    async fn obstacle(&self, members: usize) -> Option<String> {
        let seen = self.stage.seen();
        if !seen.is_settled(members) || seen.coordinator().is_none() || awaited_approval(&seen).is_some() {
            return Some(seen.describe());
        }
        if let Some(pod) = indispensable(&seen) {
            return Some(format!("{pod} reports that the cluster cannot spare it"));
        }
        match self.workload.check_redundancy(&self.members()).await {
            Ok(()) => None,
            Err(error) => Some(error.to_string()),
        }
    }
}

/// A member whose loss the cluster would not survive yet, because the last fault still has an effect.
fn indispensable(seen: &Snapshot) -> Option<&String> {
    let is_needed = |state: &StateDocument| {
        let own = state.members.iter().find(|member| member.name == state.me.name);
        own.and_then(|own| own.report.as_ref()?.database.dispensable) == Some(false)
    };
    seen.states.iter().find(|(_, state)| is_needed(state)).map(|(pod, _)| pod)
}

/// The operation that waits for manual approval.
pub(super) fn awaited_approval(seen: &Snapshot) -> Option<protocol::id::OperationId> {
    let (_, approval) = seen.record.as_ref()?.awaited().next()?;
    Some(approval.operation.clone())
}
