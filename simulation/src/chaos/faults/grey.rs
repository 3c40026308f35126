//! Grey failures: every server works, so a write gap beyond the fault's own is the pilots' doing.

use super::{FaultError, Injector};
use crate::chaos::check::reaction::Cost;
use crate::chaos::flow::longest_pause;
use crate::chaos::partition::Firewall;
use crate::chaos::schedule::Fault;
use crate::chaos::workload::Obstruction;
use crate::sandbox::cgroup::{Cgroup, Limit};
use crate::sandbox::engine::PodView;
use crate::sandbox::process::{Signal, agent_in};
use crate::sandbox::process_tree::Frozen;
use crate::sandbox::routing::Routing;
use crate::scenario::ScenarioError;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const NO_REACTION: Duration = Duration::from_secs(2);
const ONE_SWITCHOVER: Duration = Duration::from_secs(10);
const ONE_FAILOVER: Duration = Duration::from_secs(20);
const SHORTEST_CUT: Duration = Duration::from_secs(3);
const CRASH_EVERY: Duration = Duration::from_millis(1_500);
/// A reaction may come this long after its fault has ended.
const AFTERMATH: Duration = Duration::from_secs(5);

impl Injector<'_> {
    pub(super) async fn crash_loop(&self, fault: Fault) -> Result<(), FaultError> {
        let victim = self.victim(fault);
        let (title, pods) = if fault.member.is_multiple_of(4) {
            ("all members".to_owned(), self.pod_names())
        } else {
            (self.title(&victim), vec![victim])
        };
        let routing = Routing::of(&self.cluster.stage.sandbox);
        let ready_before = routing.ready_pods();
        // Returns a pod that has left its Service, which a client with the members' addresses would not notice.
        let crash = async {
            loop {
                for pod in &pods {
                    self.cluster.stage.sandbox.signal_agent(pod, Signal::Kill);
                }
                sleep(CRASH_EVERY).await;
                let ready = routing.ready_pods();
                if let Some(pod) = pods.iter().find(|pod| ready_before.contains(pod) && !ready.contains(pod)) {
                    return pod;
                }
            }
        };
        let entry = self.begin_timed(fault, &format!("keep killing the agent of {title}"));
        if let Ok(pod) = timeout(fault.lasts, crash).await {
            return Err(ScenarioError::Wrong(format!("{pod} became unready, although only its agent crashed")).into());
        }
        self.measure(entry, NO_REACTION).await
    }

    pub(super) async fn lose_pilot(&self, fault: Fault) -> Result<(), FaultError> {
        let sandbox = &self.cluster.stage.sandbox;
        let pod = self.victim(fault);
        let entry = self.begin_timed(fault, &format!("stop the pilot's container of {}", self.title(&pod)));
        sandbox.hold_pod(&pod);
        sandbox.signal(&pod, "pilot", Signal::Kill);
        sleep(fault.lasts).await;
        sandbox.release_pod(&pod);
        self.measure(entry, ONE_SWITCHOVER).await
    }

    pub(super) async fn limit_cpu(&self, fault: Fault) -> Result<(), FaultError> {
        let mut pod = self.pod(&self.victim(fault)).await?;
        let is_whole_pod = fault.member.is_multiple_of(2);
        let (what, millicores) = if is_whole_pod { ("pod", 250) } else { ("pilot", 20) };
        pod.processes.retain(|container, _| is_whole_pod || container == "pilot");
        let group = limited(pod.processes.into_values(), Limit::Millicores(millicores))?;
        let entry = self.begin_timed(fault, &format!("give the {what} of {} {millicores}m CPU", self.title(&pod.name)));
        sleep(fault.lasts).await;
        drop(group);
        self.measure(entry, ONE_SWITCHOVER).await
    }

    pub(super) async fn limit_memory(&self, fault: Fault) -> Result<(), FaultError> {
        const MEBIBYTES: u32 = 6;
        let pod = self.pod(&self.victim(fault)).await?;
        let container = pod.processes.get("pilot").copied();
        let group = limited(container, Limit::Mebibytes(MEBIBYTES))?;
        let entry = self.begin_timed(fault, &format!("give the pilot of {} {MEBIBYTES} MiB", self.title(&pod.name)));
        // Only a new process is charged for all its memory.
        Frozen::new(container.map(agent_in)).kill();
        sleep(fault.lasts).await;
        drop(group);
        self.measure(entry, ONE_SWITCHOVER).await
    }

    pub(super) async fn obstruct(&self, fault: Fault, obstruction: Obstruction) -> Result<(), FaultError> {
        let (primary, _) = self.roles();
        let pod = self.pod(&primary).await?;
        let member = SocketAddr::new(pod.address, self.cluster.stage.sandbox.database().entry().client_port);
        let what = match obstruction {
            Obstruction::AllConnections => "take all connections",
            Obstruction::CatalogLock => "lock the catalog",
        };
        let entry = self.begin_timed(fault, &format!("{what} of {}", self.title(&primary)));
        if let Ok(Err(error)) = timeout(fault.lasts, self.cluster.workload.obstruct(obstruction, member)).await {
            return Err(ScenarioError::Wrong(format!("cannot {what}: {error}")).into());
        }
        self.measure(entry, fault.lasts + NO_REACTION).await
    }

    pub(super) async fn short_cut(&self, mut fault: Fault) -> Result<(), FaultError> {
        fault.lasts = SHORTEST_CUT + fault.delay(3 * SHORTEST_CUT);
        let entry = self.begin_timed(fault, "cut all members off from each other");
        self.cut_off(&self.pod_names(), fault.lasts).await?;
        // TCP doubles its pauses, so a connection can take as long again to recover.
        self.measure(entry, 2 * fault.lasts + ONE_SWITCHOVER).await
    }

    pub(super) async fn one_way_cut(&self, fault: Fault) -> Result<(), FaultError> {
        let pod = self.victim(fault);
        let entry = self.begin_timed(fault, &format!("drop the connections to {}", self.title(&pod)));
        self.cut_off(&[pod], fault.lasts).await?;
        // The database's own election may not notice such a cut.
        self.measure(entry, fault.lasts + ONE_FAILOVER).await
    }

    pub(super) async fn no_udp(&self, fault: Fault) -> Result<(), FaultError> {
        let entry = self.begin_timed(fault, "drop the pilots' UDP");
        self.firewall()?.block_pilots(None, "udp")?;
        sleep(fault.lasts).await;
        self.firewall()?.heal()?;
        self.measure(entry, NO_REACTION).await
    }

    pub(super) fn firewall(&self) -> Result<&Firewall, ScenarioError> {
        self.firewall.ok_or_else(|| ScenarioError::Wrong("partitions are not available".to_owned()))
    }

    async fn cut_off(&self, pods: &[String], lasts: Duration) -> Result<(), FaultError> {
        let firewall = self.firewall()?;
        let workload = &self.cluster.workload;
        for name in pods {
            let address = self.pod(name).await?.address;
            firewall.block_pilots(Some(address), "tcp, udp")?;
            firewall.block_incoming(workload.peer_address(name, address), workload.pod_group(name))?;
        }
        sleep(lasts).await;
        Ok(firewall.heal()?)
    }

    async fn pod(&self, name: &str) -> Result<PodView, ScenarioError> {
        self.find(name, |seen| seen.pods.iter().find(|pod| pod.name == name).cloned()).await
    }

    fn begin_timed(&self, fault: Fault, what: &str) -> usize {
        self.begin(fault.kind, format!("{what} for {} s", fault.lasts.as_secs()))
    }

    /// Ends a fault, and records the longest time in which no new client could commit.
    async fn measure(&self, entry: usize, allowed: Duration) -> Result<(), FaultError> {
        self.end(entry);
        let began = self.injected.borrow()[entry].began;
        sleep(AFTERMATH).await;
        self.cluster.converge(self.members.get(), Duration::ZERO).await?;
        let commits = || self.history.witness_commits(began);
        let converged = self.history.now();
        while commits().last().is_none_or(|last| *last < converged) && self.history.now() < converged + ONE_FAILOVER {
            sleep(Duration::from_millis(200)).await;
        }
        let gap = longest_pause(&commits(), began..self.history.now());
        self.injected.borrow_mut()[entry].cost = Some(Cost { gap, allowed });
        self.note(&format!("write gap: {:.1} s", gap.as_secs_f64()));
        Ok(())
    }
}

fn limited(containers: impl IntoIterator<Item = u32>, limit: Limit) -> Result<Cgroup, FaultError> {
    let group = Cgroup::create(limit).map_err(FaultError::Cgroup)?;
    for pid in Frozen::new(containers).pids() {
        group.add(*pid).map_err(FaultError::Cgroup)?;
    }
    Ok(group)
}
