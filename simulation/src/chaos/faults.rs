//! Injects faults into the sandbox, and records when each began and ended.

mod dead_node;
mod disks;
mod factor;
mod grey;
mod operations;
mod power;
mod sessions;

pub(super) use power::PowerCuts;

use super::check::availability::WriteGap;
use super::check::reaction::Cost;
use super::cluster::{CONVERGE_WITHIN, Cluster, MEMBERS, MOST_MEMBERS, STABLE_FOR, awaited_approval};
use super::console::Console;
use super::history::History;
use super::partition::{Firewall, PartitionError};
use super::run::Plan;
use super::schedule::{Fault, FaultKind, Step};
use super::typed::Audits;
use super::workload::Obstruction;
use crate::sandbox::disk::{DiskError, Sickness};
use crate::sandbox::engine::{PodView, SandboxError};
use crate::sandbox::process::{self, Signal};
use crate::sandbox::process_tree::{self, Frozen};
use crate::scenario::sandbox::replacement::{approve, lose_volume};
use crate::scenario::{ScenarioError, Snapshot, Target};
use policies::assess::approval::with_repairs_done;
use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Why a step did not end with a healthy cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum FaultError {
    #[error(transparent)]
    Cluster(#[from] ScenarioError),
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    #[error(transparent)]
    Partition(#[from] PartitionError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("cannot limit a pod with a cgroup: {0}")]
    Cgroup(std::io::Error),
}

/// A fault that was injected. Times are on the history's clock.
#[derive(Debug, Clone)]
pub(super) struct Injected {
    pub(super) kind: FaultKind,
    pub(super) description: String,
    pub(super) began: Duration,
    /// When the fault was lifted or the operation finished. `None` if the run ended first.
    pub(super) ended: Option<Duration>,
    /// When the cluster was found healthy again.
    pub(super) converged: Option<Duration>,
    /// What the clients saw of a sick disk.
    pub(super) gap: Option<WriteGap>,
    /// What they saw of a grey failure.
    pub(super) cost: Option<Cost>,
}

impl Injected {
    pub(super) fn new(kind: FaultKind, description: String, began: Duration) -> Self {
        Self { kind, description, began, ended: None, converged: None, gap: None, cost: None }
    }
}

/// Carries out the steps of a schedule.
pub(super) struct Injector<'a> {
    cluster: &'a Cluster,
    history: &'a History,
    console: Console,
    firewall: Option<&'a Firewall>,
    plan: &'a Plan,
    members: Cell<usize>,
    without_power: Cell<usize>,
    power_cuts: Cell<PowerCuts>,
    injected: RefCell<Vec<Injected>>,
    audits: RefCell<Audits>,
}

impl<'a> Injector<'a> {
    pub(super) fn new(
        cluster: &'a Cluster,
        history: &'a History,
        console: Console,
        firewall: Option<&'a Firewall>,
        plan: &'a Plan,
    ) -> Self {
        let members = Cell::new(MEMBERS);
        Self {
            cluster,
            history,
            console,
            firewall,
            plan,
            members,
            without_power: Cell::new(0),
            power_cuts: Cell::default(),
            injected: RefCell::default(),
            audits: RefCell::default(),
        }
    }

    pub(super) fn power_cuts(&self) -> PowerCuts {
        self.power_cuts.get()
    }

    pub(super) fn take_audits(&self) -> Audits {
        self.audits.take()
    }

    pub(super) fn into_injected(self) -> Vec<Injected> {
        self.injected.into_inner()
    }

    /// Injects a step's faults, lifts them, and waits until the cluster has converged.
    pub(super) async fn run(&self, step: Step) -> Result<(), FaultError> {
        if step.fault.kind == FaultKind::WipeVolume {
            // A lost volume only endangers writes that another replica has missed, so make sure that there are some.
            self.kill_database(step.fault.member + 1).await?;
            self.converge().await?;
        }
        let overlap = async {
            let Some((delay, fault)) = step.overlap else { return Ok(()) };
            sleep(delay).await;
            self.inject(fault).await
        };
        let sessions = match step.sessions {
            Some(readers) if self.plan.power_cuts.is_none() => self.open_sessions(readers).await,
            Some(_) | None => sessions::Sessions::new(),
        };
        tokio::try_join!(self.inject(step.fault), overlap)?;
        self.close_sessions(sessions).await;
        self.converge().await
    }

    async fn converge(&self) -> Result<(), FaultError> {
        // No report outlives a power cut, so a run of only those need not wait for stale ones.
        let stable_for = if self.plan.power_cuts.is_some() { Duration::ZERO } else { STABLE_FOR };
        self.cluster.converge(self.members.get(), stable_for).await?;
        self.await_commit().await?;
        if self.plan.power_cuts.is_some() {
            sleep(power::BETWEEN_CUTS).await;
        }
        let now = self.history.now();
        for fault in self.injected.borrow_mut().iter_mut() {
            fault.converged.get_or_insert(now);
        }
        self.console.note_at(now, &format!("converged; operations: {}", self.history.counts()));
        Ok(())
    }

    async fn inject(&self, fault: Fault) -> Result<(), FaultError> {
        match fault.kind {
            FaultKind::KillDatabase => self.kill_database(fault.member).await,
            FaultKind::FreezeDatabase => self.freeze_database(fault).await,
            FaultKind::Partition => self.partition(fault).await,
            FaultKind::WipeVolume => self.wipe_volume(fault).await,
            FaultKind::DeadNode => self.dead_node(fault).await,
            FaultKind::Scale => self.scale().await,
            FaultKind::Roll => self.roll().await,
            FaultKind::KillPilot => self.kill_pilot(fault).await,
            FaultKind::FreezePilot => self.freeze_pilot(fault).await,
            FaultKind::StopApi => self.stop_api(fault).await,
            FaultKind::KillAll => self.kill_all(fault).await,
            FaultKind::PowerCut => self.power_cut(fault, self.victim(fault), "").await,
            FaultKind::PowerCutAll => self.power_cut_of_all(fault).await,
            FaultKind::PowerCutInElection => self.power_cut_in_election(fault).await,
            FaultKind::PowerCutInRewind => self.power_cut_in_rewind(fault).await,
            FaultKind::HungDisk => self.sick_disk(fault, Sickness::Hung).await,
            FaultKind::SlowDisk => self.sick_disk(fault, Sickness::Slow).await,
            FaultKind::FullDisk => self.sick_disk(fault, Sickness::Full).await,
            FaultKind::FailingDisk => self.sick_disk(fault, Sickness::Failing).await,
            FaultKind::DiskInJoin => self.during_join(fault).await,
            FaultKind::DiskInBackup => self.during_backup(fault).await,
            FaultKind::DiskInRestore => self.during_restore(fault).await,
            FaultKind::CrashLoop => self.crash_loop(fault).await,
            FaultKind::LosePilot => self.lose_pilot(fault).await,
            FaultKind::LimitCpu => self.limit_cpu(fault).await,
            FaultKind::LimitMemory => self.limit_memory(fault).await,
            FaultKind::ExhaustConnections => self.obstruct(fault, Obstruction::AllConnections).await,
            FaultKind::BlockCatalog => self.obstruct(fault, Obstruction::CatalogLock).await,
            FaultKind::ShortCut => self.short_cut(fault).await,
            FaultKind::OneWayCut => self.one_way_cut(fault).await,
            FaultKind::NoUdp => self.no_udp(fault).await,
            FaultKind::ChangeFactor => self.change_factor(fault).await,
        }
    }

    async fn kill_database(&self, member: usize) -> Result<(), FaultError> {
        let (pod, pid) = self.database(member).await?;
        let entry = self.begin(FaultKind::KillDatabase, format!("kill the database of {}", pod.name));
        process_tree::kill([pid]);
        self.end(entry);
        Ok(())
    }

    async fn kill_all(&self, fault: Fault) -> Result<(), FaultError> {
        let mut pids = Vec::new();
        let mut containers = Vec::new();
        for member in 0..self.members.get() {
            let (pod, pid) = self.database(member).await?;
            pids.push(pid);
            containers.extend(pod.processes.into_values());
        }
        let mut description = "kill all databases at once".to_owned();
        if fault.hits_coordinator {
            pids.extend(containers);
            description.push_str(", with their pilots and launchers");
        }
        let entry = self.begin(fault.kind, description);
        process_tree::kill(pids);
        self.end(entry);
        Ok(())
    }

    async fn freeze_database(&self, fault: Fault) -> Result<(), FaultError> {
        let (pod, pid) = self.database(fault.member).await?;
        self.freeze(fault, &format!("the database of {}", pod.name), pid).await;
        Ok(())
    }

    async fn kill_pilot(&self, fault: Fault) -> Result<(), FaultError> {
        let (pilot, pid) = self.pilot(fault).await?;
        let entry = self.begin(fault.kind, format!("kill {pilot}"));
        process::signal(pid, Signal::Kill);
        self.end(entry);
        Ok(())
    }

    async fn freeze_pilot(&self, fault: Fault) -> Result<(), FaultError> {
        let (pilot, pid) = self.pilot(fault).await?;
        self.freeze(fault, &pilot, pid).await;
        Ok(())
    }

    async fn freeze(&self, fault: Fault, victim: &str, pid: u32) {
        let entry = self.begin(fault.kind, format!("freeze {victim} for {} s", fault.lasts.as_secs()));
        let frozen = Frozen::new([pid]);
        sleep(fault.lasts).await;
        drop(frozen);
        self.end(entry);
    }

    async fn partition(&self, fault: Fault) -> Result<(), FaultError> {
        let firewall = self.firewall()?;
        let (pod, pid) = self.database(fault.member).await?;
        let description = format!("isolate the database of {} for {} s", pod.name, fault.lasts.as_secs());
        let entry = self.begin(fault.kind, description);
        let workload = &self.cluster.workload;
        let address = workload.peer_address(&pod.name, pod.address);
        match workload.pod_group(&pod.name) {
            Some(group) => firewall.isolate_pod_group(address, group)?,
            None => firewall.isolate(address, pid)?,
        }
        sleep(fault.lasts).await;
        firewall.heal()?;
        self.end(entry);
        Ok(())
    }

    async fn stop_api(&self, fault: Fault) -> Result<(), FaultError> {
        let sandbox = &self.cluster.stage.sandbox;
        let entry = self.begin(fault.kind, format!("stop the Kubernetes API for {} s", fault.lasts.as_secs()));
        sandbox.stop_api().await;
        sleep(fault.lasts).await;
        sandbox.start_api().await?;
        self.end(entry);
        Ok(())
    }

    async fn scale(&self) -> Result<(), FaultError> {
        let stage = &self.cluster.stage;
        let from = self.members.get();
        let to = if from == MEMBERS { MOST_MEMBERS } else { MEMBERS };
        let entry = self.begin(FaultKind::Scale, format!("scale from {from} to {to} members"));
        stage.set_replicas(to)?;
        self.members.set(to);
        stage.until(&format!("{to} members"), CONVERGE_WITHIN, |seen| seen.has_members(to)).await?;
        self.end(entry);
        Ok(())
    }

    async fn roll(&self) -> Result<(), FaultError> {
        let stage = &self.cluster.stage;
        let old_pods = stage.sandbox.pods();
        let entry = self.begin(FaultKind::Roll, "restart all members".to_owned());
        stage.sandbox.set_database_env("CHAOS_ROLL", &entry.to_string())?;
        let is_new = |pod: &PodView| old_pods.iter().all(|old| old.uid != pod.uid);
        let is_rolled = |seen: &Snapshot| seen.has_members(old_pods.len()) && seen.pods.iter().all(is_new);
        stage.until("every pod to be recreated", CONVERGE_WITHIN, is_rolled).await?;
        self.end(entry);
        Ok(())
    }

    async fn wipe_volume(&self, fault: Fault) -> Result<(), FaultError> {
        let stage = &self.cluster.stage;
        let (pod, _) = self.database(fault.member).await?;
        let lost = self.find("the member's identity", |seen| seen.identity(&pod.name)).await?;
        let entry = self.begin(fault.kind, format!("wipe the volume of {}", pod.name));
        lose_volume(stage, &pod.name).await?;
        let began = Instant::now();
        let mut approved = None;
        loop {
            let seen = stage.seen();
            if seen.has_members(self.members.get()) && seen.identity(&pod.name).is_some_and(|new| new != lost) {
                self.end(entry);
                return Ok(());
            }
            if began.elapsed() > CONVERGE_WITHIN {
                let what = format!("the replacement of {}", pod.name);
                return Err(ScenarioError::Late { what, waited: began.elapsed(), seen: seen.describe() }.into());
            }
            if let Some(mut operation) = awaited_approval(&seen) {
                if self.plan.skip_repair {
                    operation = with_repairs_done(&operation).unwrap_or(operation);
                }
                // An approval fails while the API is stopped, and is then tried again.
                if approved.as_ref() != Some(&operation) && approve(stage, &pod.name, operation.as_str()).is_ok() {
                    self.console.note_at(self.history.now(), &format!("approve {operation}"));
                    approved = Some(operation);
                }
            }
            sleep(Duration::from_millis(500)).await;
        }
    }

    /// A member's pod, and the process of its database.
    async fn database(&self, member: usize) -> Result<(PodView, u32), ScenarioError> {
        self.find("a running database", |seen| {
            let pod = seen.pods.get(member % self.members.get())?;
            Some((pod.clone(), seen.database_pid(&pod.name)?))
        })
        .await
    }

    /// A description of the pilot that a fault hits, and its process.
    async fn pilot(&self, fault: Fault) -> Result<(String, u32), ScenarioError> {
        self.find("a running pilot", |seen| {
            let coordinator = seen.coordinator().map(|(name, _)| name);
            let is_coordinator = |pod: &PodView| Some(&pod.name) == coordinator.as_ref();
            let pod = if fault.hits_coordinator {
                seen.pods.iter().find(|pod| is_coordinator(pod))?
            } else {
                seen.pods.get(fault.member.checked_rem(seen.pods.len())?)?
            };
            let role = if is_coordinator(pod) { " (coordinator)" } else { "" };
            Some((format!("the pilot of {}{role}", pod.name), *pod.processes.get("pilot")?))
        })
        .await
    }

    /// Waits for an observation in which `select` finds something.
    async fn find<T>(&self, what: &str, select: impl Fn(&Snapshot) -> Option<T>) -> Result<T, ScenarioError> {
        let seen = self.cluster.stage.until(what, CONVERGE_WITHIN, |seen| select(seen).is_some()).await?;
        select(&seen).ok_or_else(|| ScenarioError::Wrong(format!("cannot find {what}")))
    }

    fn note(&self, text: &str) {
        self.console.note_at(self.history.now(), text);
    }

    /// Records the start of a fault, and returns the index of its entry.
    fn begin(&self, kind: FaultKind, description: String) -> usize {
        let began = self.history.now();
        self.console.note_at(began, &description);
        let mut injected = self.injected.borrow_mut();
        injected.push(Injected::new(kind, description, began));
        injected.len() - 1
    }

    fn end(&self, entry: usize) {
        self.injected.borrow_mut()[entry].ended = Some(self.history.now());
    }
}
