//! Runs a member's fence and its follower, each on a thread that may block.
//!
//! The member takes the newest site from its volume, its peers and the cluster state. So a fence needs no API to last.

use super::closing::{self, Closing};
use super::settings::AgentSettings;
use crate::caught::caught;
use crate::launch_client::LauncherClient;
use driver_core::standby::{Fence, FenceInput, Follower, Instruction, PromotionTask, has_fence};
use driver_core::{BackupDriver, Driver, JobContext};
use k8s_openapi::api::core::v1::ConfigMap;
use protocol::admin::{AdminReport, AdminReports, MemberRole};
use protocol::backup::{Assignment, BackupTask, Overview, Step};
use protocol::database::DatabasePhase;
use protocol::launcher::{Ask, ProcessState, Reply};
use protocol::record::ClusterState;
use protocol::restore::RestoreStep;
use protocol::standby::{CopyReport, PromotionGoal, Site, SiteRole, StandbyReport};
use protocol::view::Liveness;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use steps::pilot::state::StateDocument;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

const FENCE_EVERY: Duration = Duration::from_secs(1);
/// While clients wait for a hand-over.
const HURRIED_FENCE_EVERY: Duration = Duration::from_millis(200);
/// The switch of a restore waits for the fence and the archive, while the clients are already kept out.
const HURRIED_CLOSING_FOR: Duration = Duration::from_secs(5);
const STALLED_AFTER: Duration = Duration::from_secs(90);
const STALLED: &str = "one batch of the log is taking long, as a large transaction or index does: if the source had none, check \
    the destination and the volume";
const API_WITHIN: Duration = Duration::from_secs(10);
const PAUSE_AFTER_PANIC: Duration = Duration::from_secs(10);

/// The threads end when this is dropped.
pub(super) struct Standby {
    shared: Arc<Shared>,
    report: watch::Receiver<StandbyReport>,
}

struct Shared {
    driver: Arc<dyn Driver>,
    address: IpAddr,
    name: String,
    /// The number of steps of backup tasks, which also rises with each change of the site.
    sequence: watch::Sender<Option<u64>>,
    /// Whether the cluster state has an unfinished `restoreFrom`.
    awaits_restore: AtomicBool,
    /// The restore for which the cluster state has the members fence their clients.
    closing: watch::Sender<Option<Closing>>,
    /// Whether this process has read the cluster state.
    has_read_state: AtomicBool,
    instruction: watch::Sender<Instruction>,
    member: watch::Sender<FenceInput>,
    report: watch::Sender<StandbyReport>,
}

impl Standby {
    /// `None` for a cluster without a log archive.
    pub(super) fn start(
        settings: &AgentSettings,
        driver: &Arc<dyn Driver>,
        client: kube::Client,
        tools: LauncherClient,
    ) -> Option<Self> {
        let backups = driver.backups().filter(|backups| backups.standby().is_some())?;
        let follows = backups.settings().follow.is_some();
        let (sender, report) =
            watch::channel(StandbyReport { copy: follows.then(CopyReport::default), ..StandbyReport::default() });
        let shared = Arc::new(Shared {
            driver: driver.clone(),
            address: settings.address,
            name: backups.settings().cluster.clone(),
            sequence: watch::Sender::default(),
            awaits_restore: AtomicBool::new(false),
            closing: watch::Sender::default(),
            has_read_state: AtomicBool::new(false),
            instruction: watch::Sender::default(),
            member: watch::Sender::default(),
            report: sender,
        });
        let api = kube::Api::namespaced(client, &settings.namespace);
        spawn("fence", shared.clone(), async move |shared| {
            tokio::join!(shared.keep_fence(), shared.read_sites(&api));
        });
        if follows {
            spawn("standby", shared.clone(), async move |shared| shared.keep_copy(&tools).await);
        }
        Some(Self { shared, report })
    }

    /// Passes on what the mesh knows.
    pub(super) fn follow(&self, state: &StateDocument, admin: &AdminReports) {
        let Some(cluster) = &state.cluster else { return };
        let me = &state.me.name;
        let shared = &self.shared;
        let mut input = FenceInput {
            home: format!("{}/{cluster}", shared.name),
            others_fenced: Some(u64::MAX),
            replaced: self.report.borrow().copy.as_ref().and_then(|copy| copy.source_promoted),
            ..FenceInput::default()
        };
        let mut others_applied = None;
        let mut is_stopped = false;
        for member in &state.members {
            let report = admin.get(&member.name);
            let standby = report.and_then(|report| report.standby.as_deref());
            if member.name == *me {
                let phase = member.database.as_ref().map(|database| database.phase);
                input.serves = phase == Some(DatabasePhase::Serving);
                // A switch can be so quick that the stop itself is never seen.
                is_stopped = matches!(phase, Some(DatabasePhase::Stopped | DatabasePhase::Starting));
                input.is_primary = report.is_some_and(|report| report.role == Some(MemberRole::Primary));
            } else if member.liveness == Liveness::Live {
                let fenced = standby.filter(|standby| standby.fenced).map(|standby| standby.site.serial);
                input.others_fenced = input.others_fenced.min(fenced);
                others_applied = others_applied.max(standby.and_then(|standby| standby.copy.as_ref()?.applied));
            }
            let is_ours = member.report.as_ref().is_some_and(|report| report.about.cluster.as_ref() == Some(cluster));
            if is_ours && let Some(standby) = standby {
                shared.learn(&standby.site);
            }
        }
        let task = state.backups.as_ref().and_then(|backups| backups.task.as_ref());
        let (task, approval) = match task.map(|task| &task.work) {
            Some(BackupTask::Promote { serial }) => (task, Some(*serial)),
            Some(_) | None => (None, None),
        };
        let is_switching = task.and_then(Assignment::restore_step).is_some_and(RestoreStep::changes_data);
        input.serves &= !(is_switching && shared.instruction.borrow().site.is_fenced());
        let assignment = state.backups.as_ref().and_then(|backups| backups.task.as_ref());
        input.awaits_data = match &state.backups {
            Some(_)
                if assignment.is_some_and(closing::is_at_switch) && !shared.has_read_state.load(Ordering::Acquire) =>
            {
                None
            }
            Some(backups) => awaits_data(backups, shared.awaits_restore.load(Ordering::Relaxed)),
            None => None,
        };
        shared.closing.send_modify(|closing| {
            if let Some(closing) = closing {
                closing.follow(assignment, is_stopped, Instant::now());
                input.awaits_data = closing.wants_fence(assignment).or(input.awaits_data);
            }
        });
        // The fence must not be written into the restored data.
        input.serves &= !(input.awaits_data == Some(true)
            && assignment.and_then(Assignment::restore_step) == Some(RestoreStep::Prepare));
        input.is_primary &= input.serves;
        update(&shared.member, |known| *known = input);
        update(&shared.instruction, |known| {
            known.name.clone_from(&shared.name);
            known.cluster_id = cluster.to_string();
            let goal = known.site.promoting().map(|promotion| promotion.goal);
            if state.backups.is_some() {
                known.task = task.map(|task| PromotionTask {
                    name: task.id.to_string(),
                    is_mine: task.member.as_ref() == Some(me),
                    has_fallback: matches!(goal, Some(PromotionGoal::AtLeast(time)) if others_applied >= Some(time)),
                    is_staged: task.step > Step::Download,
                    approval,
                });
            }
        });
        update(&shared.sequence, |known| *known = state.backups.as_ref().map(|backups| backups.revision.1));
    }

    pub(super) fn add_status(&self, report: &mut AdminReport) {
        report.standby = Some(Box::new(self.report.borrow().clone()));
    }

    /// Whether the cluster must know this member's part before its database has a report.
    pub(super) fn is_in_use(&self) -> bool {
        *self.report.borrow() != StandbyReport::default()
    }

    /// Whether clients may be waiting for this member's next report.
    pub(super) fn is_moving(&self) -> bool {
        let site = &self.shared.instruction.borrow().site;
        site.promoting().is_some() || site.successor.is_some()
    }
}

/// [`FenceInput::awaits_data`]. After a cancelled `restoreFrom`, the fence stays for as long as the pods are not ready.
fn awaits_data(backups: &Overview, awaits_restore: bool) -> Option<bool> {
    let has_switched = backups.task.as_ref().and_then(Assignment::restore_step) > Some(RestoreStep::Prepare);
    if has_switched || !backups.restoring {
        return Some(false);
    }
    awaits_restore.then_some(true)
}

/// Kills a server that is stopping for a promotion. It has no clients, and those of the copy would wait while it leaves its group.
pub(super) async fn shorten_stop(driver: &dyn Driver, launcher: &LauncherClient) {
    if !driver.traits().regroups || !driver.backups().and_then(BackupDriver::standby).is_some_and(has_fence) {
        return;
    }
    if let Ok(Reply::Status(status)) = launcher.ask(Ask::Watch).await
        && let ProcessState::Stopping { pid } | ProcessState::Draining { pid } = status.process
    {
        launcher.kill_database(pid);
    }
}

fn update<T: Clone + PartialEq>(sender: &watch::Sender<T>, change: impl FnOnce(&mut T)) {
    sender.send_if_modified(|value| {
        let before = value.clone();
        change(value);
        *value != before
    });
}

fn spawn(name: &'static str, shared: Arc<Shared>, work: impl AsyncFn(&Shared) + Send + 'static) {
    let run = move || {
        let repeat = async {
            while let Err(panic) = caught(work(&shared)).await {
                tracing::error!(%panic, "the {name} task starts again");
                sleep(PAUSE_AFTER_PANIC).await;
            }
        };
        match tokio::runtime::Builder::new_current_thread().max_blocking_threads(8).enable_all().build() {
            Ok(runtime) => runtime.block_on(async {
                tokio::select! {
                    () = Box::pin(repeat) => {}
                    () = shared.report.closed() => {}
                }
            }),
            Err(error) => tracing::error!(%error, "cannot start the {name} task"),
        }
    };
    if let Err(error) = std::thread::Builder::new().name(name.to_owned()).spawn(run) {
        tracing::error!(%error, "cannot start the {name} task");
    }
}

impl Shared {
    fn learn(&self, site: &Site) {
        update(&self.instruction, |known| {
            if site.serial > known.site.serial {
                known.site = site.clone();
            }
        });
    }

    async fn read_sites(&self, api: &kube::Api<ConfigMap>) {
        let mut sequence = self.sequence.subscribe();
        let mut read = None;
        while let Ok(wanted) = sequence.wait_for(|now| now.is_some() && *now != read).await.map(|now| *now) {
            let map =
                timeout(API_WITHIN, api.get(&bootstrap::names::record(&self.name))).await.ok().and_then(Result::ok);
            match map.and_then(|map| ClusterState::decode(map.data?.get(ClusterState::KEY)?).ok()) {
                Some(record) => {
                    self.learn(&record.jobs.site);
                    let closing = Closing::of(&record.jobs, Instant::now());
                    self.closing.send_modify(|known| {
                        if known.as_ref().map(|it| &it.task) != closing.as_ref().map(|it| &it.task) {
                            *known = closing;
                        }
                    });
                    let awaits_restore = record.jobs.backups.is_some_and(|backups| backups.awaits_restore);
                    self.awaits_restore.store(awaits_restore, Ordering::Relaxed);
                    self.has_read_state.store(true, Ordering::Release);
                    read = wanted;
                }
                None => sleep(2 * FENCE_EVERY).await,
            }
        }
    }

    async fn keep_fence(&self) {
        let Some(backups) = self.driver.backups() else { return };
        let Some(driver) = backups.standby() else { return };
        let mut fence = Fence::new(backups, driver, self.address);
        self.learn(&fence.site);
        let mut instruction = self.instruction.subscribe();
        let mut member = self.member.subscribe();
        let mut closing_since = None;
        loop {
            let site = instruction.borrow_and_update().site.clone();
            let input = member.borrow_and_update().clone();
            let problem = tokio::select! {
                problem = fence.pass(&site, &input) => problem,
                _ = instruction.wait_for(|wanted| wanted.site != site) => continue,
            };
            closing_since = if input.awaits_data == Some(true) { closing_since.or(Some(Instant::now())) } else { None };
            let is_closing = closing_since.is_some_and(|since| since.elapsed() < HURRIED_CLOSING_FOR);
            let is_urgent = is_closing || (problem.is_none() && fence.is_urgent(&input));
            let pause = if is_urgent { HURRIED_FENCE_EVERY } else { FENCE_EVERY };
            self.report.send_modify(|report| {
                report.site = fence.site.clone();
                report.fenced = fence.holds;
                report.closed_at = fence.closed_at;
                report.unrecorded_until = fence.unrecorded_until();
                report.fence_problem = problem;
            });
            tokio::select! {
                () = sleep(pause), if site.serial > 0 || fence.is_active(&input) => {}
                _ = instruction.changed() => {}
                _ = member.changed() => {}
            }
        }
    }

    /// Never ends. While one pass hangs, all figures in the report stand still.
    async fn report_stall(&self, published: &Notify) {
        loop {
            if timeout(STALLED_AFTER, published.notified()).await.is_err() {
                self.report
                    .send_modify(|report| report.copy.get_or_insert_default().problem = Some(STALLED.to_owned()));
            }
        }
    }

    async fn keep_copy(&self, tools: &LauncherClient) {
        let Some(backups) = self.driver.backups() else { return };
        let Some((driver, settings)) = backups.standby().zip(backups.settings().follow.as_ref()) else { return };
        let mut instruction = self.instruction.subscribe();
        // A promotion does not wait for the pause after a crash loop.
        let _work = tokio::select! {
            work = crate::pulse::Work::resume("standby copy", drop) => Some(work),
            _ = instruction.wait_for(|wanted| wanted.site.promoting().is_some()) => None,
        };
        let published = Notify::new();
        let publish = |copy| {
            published.notify_one();
            self.report.send_modify(|report| report.copy = Some(copy));
        };
        let context = JobContext { address: self.address, tools };
        let mut follower = Follower::new(driver, context, backups.settings(), settings, &publish);
        while let Ok(wanted) =
            instruction.wait_for(|wanted| !wanted.cluster_id.is_empty()).await.map(|wanted| wanted.clone())
        {
            tokio::select! {
                () = async { sleep(follower.pass(&wanted).await).await } => {}
                () = self.report_stall(&published), if wanted.site.role == SiteRole::Standby => {}
                _ = instruction.changed() => {}
            }
        }
    }
}
