//! Power cuts, also timed to hit an election or a rewind.

use super::{FaultError, Injector};
use crate::chaos::cluster::CONVERGE_WITHIN;
use crate::chaos::schedule::Fault;
use crate::chaos::workload::Recovery;
use crate::sandbox::disk::Outage;
use std::fmt;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// If the election or rewind has not begun by then, the cut comes anyway and is not counted as a hit.
const BEGINS_WITHIN: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(10);
/// A cut comes at most this long after the beginning.
const INTO_ELECTION: Duration = Duration::from_millis(400);
const INTO_REWIND: Duration = Duration::from_millis(200);
/// Within this time, a client sends a write to a primary that has lost its peers.
const DIVERGES_WITHIN: Duration = Duration::from_millis(700);
/// All clients reconnect in this time, so that the next cut finds writes in flight.
pub(super) const BETWEEN_CUTS: Duration = Duration::from_secs(1);

/// The power cuts so far. One that hits several members at once counts once.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::chaos) struct PowerCuts {
    pub(in crate::chaos) total: u32,
    /// Those that left no member with power.
    complete: u32,
    in_election: u32,
    in_rewind: u32,
    /// Whether the database shows its elections and rewinds.
    is_observed: bool,
}

impl fmt::Display for PowerCuts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "power cuts: {}, of which {} left no member running", self.total, self.complete)?;
        if self.is_observed {
            write!(f, ", {} hit an election and {} hit a rewind", self.in_election, self.in_rewind)?;
        }
        Ok(())
    }
}

/// A power cut in progress.
struct Cut {
    entry: usize,
    members: usize,
    outage: Outage,
}

impl Injector<'_> {
    /// `occasion` is appended to the description.
    pub(super) async fn power_cut(&self, fault: Fault, pod: String, occasion: &str) -> Result<(), FaultError> {
        let mut cut = self.cut(fault, &[pod], occasion)?;
        if self.plan.power_cuts.is_some() {
            cut.outage.reset_connections();
            sleep(fault.delay(Duration::from_secs(2))).await;
        } else {
            sleep(fault.lasts).await;
        }
        self.restore_power(cut).await
    }

    pub(super) async fn power_cut_of_all(&self, fault: Fault) -> Result<(), FaultError> {
        let cut = self.cut(fault, &self.pod_names(), "")?;
        self.restore_power(cut).await
    }

    /// Cuts the primary, and then one or all of the members that elect its successor.
    pub(super) async fn power_cut_in_election(&self, fault: Fault) -> Result<(), FaultError> {
        let (primary, mut voters) = self.roles();
        if !fault.hits_coordinator {
            voters = vec![voters.swap_remove(fault.member % voters.len())];
        }
        let mut first = self.cut(fault, &[primary], "")?;
        first.outage.reset_connections();
        self.await_recovery(|recovery| recovery.is_electing).await;
        sleep(fault.delay(INTO_ELECTION)).await;
        let second = self.cut(fault, &voters, "")?;
        self.restore_power(first).await?;
        self.restore_power(second).await
    }

    /// Leaves the primary with writes that its successor lacks, and cuts it or all members while it discards them.
    pub(super) async fn power_cut_in_rewind(&self, fault: Fault) -> Result<(), FaultError> {
        let (primary, others) = self.roles();
        let primary = vec![primary];
        let first = self.cut(fault, &others, "")?;
        sleep(DIVERGES_WITHIN).await;
        let mut second = self.cut(fault, &primary, "")?;
        second.outage.reset_connections();
        self.restore_power(first).await?;
        self.await_commit().await?;
        self.restore_power(second).await?;

        let victims = if fault.hits_coordinator { self.pod_names() } else { primary };
        self.await_recovery(|recovery| recovery.is_rewinding).await;
        sleep(fault.delay(INTO_REWIND)).await;
        let third = self.cut(fault, &victims, "")?;
        self.restore_power(third).await
    }

    pub(super) async fn await_commit(&self) -> Result<(), FaultError> {
        let since = self.history.now();
        let has_committed = || async { !self.history.commits(since).is_empty() };
        Ok(self.cluster.stage.until_true("a client's commit", CONVERGE_WITHIN, has_committed).await?)
    }

    async fn await_recovery(&self, has_begun: fn(Recovery) -> bool) {
        let deadline = Instant::now() + BEGINS_WITHIN;
        let pods = self.pod_names();
        while !self.cluster.workload.recovery(&pods).is_some_and(has_begun) && Instant::now() < deadline {
            sleep(POLL).await;
        }
    }

    fn cut(&self, fault: Fault, pods: &[String], occasion: &str) -> Result<Cut, FaultError> {
        let all = self.pod_names();
        let before = self.cluster.workload.recovery(&all);
        let outage = self.machines()?.power_off(&self.cluster.stage.sandbox, pods)?;
        let after = self.cluster.workload.recovery(&all);
        self.without_power.set(self.without_power.get() + pods.len());

        let titles: Vec<String> = pods.iter().map(|pod| self.title(pod)).collect();
        let victims = if pods == all { "all members".to_owned() } else { titles.join(" and ") };
        let mut description = format!("cut the power of {victims}{occasion}");
        let mut cuts = self.power_cuts.get();
        cuts.total += 1;
        if self.without_power.get() == all.len() {
            cuts.complete += 1;
        }
        if let (Some(before), Some(after)) = (before, after) {
            cuts.is_observed = true;
            if before.is_electing && after.is_electing {
                cuts.in_election += 1;
                description.push_str(" during an election");
            }
            if before.is_rewinding && after.is_rewinding {
                cuts.in_rewind += 1;
                description.push_str(" during a rewind");
            }
        }
        self.power_cuts.set(cuts);
        Ok(Cut { entry: self.begin(fault.kind, description), members: pods.len(), outage })
    }

    async fn restore_power(&self, cut: Cut) -> Result<(), FaultError> {
        self.machines()?.power_on(&self.cluster.stage.sandbox, cut.outage).await?;
        self.without_power.set(self.without_power.get() - cut.members);
        self.end(cut.entry);
        Ok(())
    }
}
