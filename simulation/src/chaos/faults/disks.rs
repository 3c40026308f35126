//! Sick disks.

use super::{FaultError, Injector};
use crate::chaos::check::availability::WriteGap;
use crate::chaos::flow::Flow;
use crate::chaos::schedule::Fault;
use crate::sandbox::disk::{Machines, Sickness};
use crate::sandbox::routing::Routing;
use crate::scenario::ScenarioError;
use std::time::Duration;
use tokio::time::sleep;

/// A fault ends after this time, even if short gaps keep coming.
const LONGEST: Duration = Duration::from_secs(120);
/// A primary may commit for a while from its buffers and preallocated files, so its fault lasts this long unless the role moves.
const ON_PRIMARY: Duration = Duration::from_secs(65);
const POLL: Duration = Duration::from_millis(500);

impl Injector<'_> {
    pub(super) fn machines(&self) -> Result<&Machines, ScenarioError> {
        self.cluster.machines.as_ref().ok_or_else(|| ScenarioError::Wrong("disk faults are not available".to_owned()))
    }

    /// The primary, or else the coordinator, and the other pods.
    pub(super) fn roles(&self) -> (String, Vec<String>) {
        let stage = &self.cluster.stage;
        let coordinator = stage.seen().coordinator().map(|(name, _)| name);
        let first = Routing::of(&stage.sandbox).primary().or(coordinator).unwrap_or_else(|| stage.pod_name(0));
        let mut others = self.pod_names();
        others.retain(|pod| *pod != first);
        (first, others)
    }

    pub(super) fn pod_names(&self) -> Vec<String> {
        (0..self.members.get()).map(|ordinal| self.cluster.stage.pod_name(ordinal)).collect()
    }

    pub(super) fn victim(&self, fault: Fault) -> String {
        let (primary, others) = self.roles();
        if fault.hits_coordinator { primary } else { others[fault.member % others.len()].clone() }
    }

    fn is_primary(&self, pod: &str) -> bool {
        Routing::of(&self.cluster.stage.sandbox).primary().is_some_and(|name| name == pod)
    }

    /// A pod's name with its roles.
    pub(super) fn title(&self, pod: &str) -> String {
        let is_coordinator = self.cluster.stage.seen().coordinator().is_some_and(|(name, _)| name == pod);
        match (self.is_primary(pod), is_coordinator) {
            (true, true) => format!("{pod} (primary, coordinator)"),
            (true, false) => format!("{pod} (primary)"),
            (false, true) => format!("{pod} (coordinator)"),
            (false, false) => pod.to_owned(),
        }
    }

    pub(super) async fn sick_disk(&self, fault: Fault, sickness: Sickness) -> Result<(), FaultError> {
        self.sicken(fault, sickness, &self.victim(fault), "").await
    }

    /// `occasion` is appended to the description.
    pub(super) async fn sicken(
        &self,
        fault: Fault,
        sickness: Sickness,
        pod: &str,
        occasion: &str,
    ) -> Result<(), FaultError> {
        let description = format!("{} disk on {}{occasion}", sickness.name(), self.title(pod));
        let promised = self.cluster.workload.longest_gap(sickness);
        let watch = async {
            let entry = self.begin(fault.kind, description);
            (entry, self.watch_writes(pod, fault.lasts, promised).await)
        };
        let (entry, gap) = self.machines()?.while_sick(&self.cluster.stage.sandbox, pod, sickness, watch).await?;
        self.injected.borrow_mut()[entry].gap = gap;
        self.end(entry);
        match gap {
            Some(gap) => self.note(&format!("the disk is repaired; write gap: {gap}")),
            None => self.note("the disk is repaired"),
        }
        Ok(())
    }

    /// Waits until writes have resumed or are overdue, because an earlier repair would hide that they depend on it.
    async fn watch_writes(&self, pod: &str, at_least: Duration, promised: Duration) -> Option<WriteGap> {
        let began = self.history.now();
        sleep(at_least).await;
        if self.history.is_paused() {
            return None;
        }
        loop {
            let now = self.history.now();
            let any_client = Flow::of(&self.history.commits(began), began..now);
            let mut gap = WriteGap { any_client, service: None, promised };
            if self.cluster.workload.has_write_service() {
                gap.service = Some(Flow::of(&self.history.service_commits(began), began..now));
            }
            let may_begin_later = self.is_primary(pod) && now - began < ON_PRIMARY;
            if (gap.has_ended() && !may_begin_later) || gap.is_too_long() || now - began > LONGEST {
                return Some(gap);
            }
            sleep(POLL).await;
        }
    }
}
