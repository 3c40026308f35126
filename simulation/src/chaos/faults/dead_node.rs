//! A node that never returns.

use super::{FaultError, Injector};
use crate::chaos::cluster::CONVERGE_WITHIN;
use crate::chaos::schedule::Fault;
use crate::chaos::workload::Replacement;
use crate::sandbox::process_tree::Frozen;
use crate::scenario::Snapshot;
use crate::scenario::sandbox::failed;
use crate::scenario::sandbox::replacement::lose_volume;
use crate::scenario::sandbox::spares::{allow_spares, is_replaced};

impl Injector<'_> {
    /// The node is silent until a spare stands in. Its pod then starts on a new volume, and the spare leaves.
    pub(super) async fn dead_node(&self, fault: Fault) -> Result<(), FaultError> {
        let stage = &self.cluster.stage;
        let pod = self.victim(fault);
        let identity = self.find("the member's identity", |seen| seen.identity(&pod)).await?;
        allow_spares(stage)?;
        if self.cluster.workload.promises().replacement == Replacement::AfterRepair {
            let is_gated = |seen: &Snapshot| {
                let mut gated = seen.record.iter().flat_map(|record| record.gated_members.0.clone());
                gated.any(|member| member.as_str() == identity)
            };
            stage.until("the member's start gate", CONVERGE_WITHIN, is_gated).await?;
        }
        let entry = self.begin(fault.kind, format!("the node of {} dies for good", self.title(&pod)));
        stage.sandbox.hold_pod(&pod);
        let mut processes = Frozen::new(stage.pod(&pod)?.processes.into_values());
        let replaced = stage.until("a spare", CONVERGE_WITHIN, |seen| is_replaced(seen, &pod, &identity)).await;
        processes.kill();
        replaced?;
        self.note(&format!("a spare stands in; {pod} gets a new volume"));
        lose_volume(stage, &pod).await?;
        let members = self.members.get();
        stage.until("the spare to leave", CONVERGE_WITHIN, |seen| seen.is_settled(members)).await?;
        // The other faults expect their member back.
        let options = stage.sandbox.options();
        std::fs::write(options.layout.policy(), &options.policy).map_err(failed)?;
        self.end(entry);
        Ok(())
    }
}
