//! The agent's main loop: wait for an event, pass it to the state machine, perform the effects, publish the result.

use super::access::AccessTasks;
use super::applied::{gossip_settings, rules};
use super::archive::Archive;
use super::crashes::Crashes;
use super::cuts::CutFile;
use super::executor::Executor;
use super::health::{InheritedReadiness, health};
use super::member::Watched;
use super::mesh_view::Reports;
use super::policy_file::PolicyFile;
use super::standby::Standby;
use super::vitals::Vitals;
use super::watches::Watches;
use super::whereabouts::Whereabouts;
use super::{AgentError, driver_mesh, log_text};
use crate::gossip::fallback::Routes;
use crate::gossip::{Audience, ChitchatMembership, MembershipView};
use crate::keyring::KeyRingWatch;
use crate::launch_client::LauncherEvent;
use crate::machine::keeper::Written;
use crate::machine::{Machine, SharedClock, Signals, packed};
use crate::pulse::{self, Server};
use crate::stream::{Evidence, StreamEvent};
use policies::policy::Policy;
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::health::{MemberHealth, PilotProblems, is_news as is_health_news};
use protocol::id::PilotId;
use protocol::job::JobState;
use protocol::launcher::LauncherStatus;
use protocol::report::Report;
use protocol::time::Timestamp;
use std::mem::discriminant;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::event::Event;
use steps::pilot::{Measurement, PUBLISH_AT_MOST, Pilot, differs_in_usage_only, is_admin_news, is_news};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, Interval};

/// The shortest time between two updates of the HTTP endpoints' state, which costs more to build than most events to handle.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);
/// The same for each peer in a large cluster.
const REFRESH_INTERVAL_PER_PEER: Duration = Duration::from_millis(5);
/// The same for a follower whose database serves. No operation waits for its endpoints.
const BYSTANDER_REFRESH_INTERVAL_PER_PEER: Duration = Duration::from_millis(15);
/// The same while the cluster is idle.
const IDLE_REFRESH_INTERVAL: Duration = Duration::from_millis(900);
/// How errors name the task that writes the state file.
const STATE_WRITER: &str = "the state file writer";
/// How long shutdown waits for pending writes.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

fn job_state(report: &Report) -> Option<JobState> {
    report.jobs.own.as_ref().map(|job| job.state)
}

/// A started agent.
pub(super) struct Agent<M: Machine> {
    pub(super) pilot: Pilot,
    pub(super) clock: SharedClock,
    pub(super) executor: Executor<M>,
    pub(super) sources: Sources<M>,
    pub(super) gossip: ChitchatMembership,
    pub(super) gossip_routes: Routes,
    /// The problems that were last reported.
    pub(super) problems: PilotProblems,
    pub(super) inherited: InheritedReadiness,
    pub(super) reports: Reports,
    pub(super) policy: Policy,
    pub(super) policy_file: Option<PolicyFile>,
    pub(super) cut_file: Option<CutFile>,
    /// Tells the task that probes the database what to expect.
    pub(super) probe_target: watch::Sender<Watched>,
    pub(super) vitals: Vitals,
    pub(super) archive: Archive,
    pub(super) whereabouts: Whereabouts,
    /// Tells the task that annotates the pod whether the member transfers data.
    pub(super) transfers_data: watch::Sender<bool>,
    /// The `--seed` arguments.
    pub(super) seed_names: Vec<String>,
    /// `None` while the launcher is not connected.
    pub(super) launcher_status: Option<LauncherStatus>,
    pub(super) logged_phase: Option<DatabasePhase>,
    pub(super) last_report: Option<Report>,
    pub(super) last_admin_report: Option<AdminReport>,
    pub(super) access: AccessTasks,
    pub(super) crashes: Crashes,
    pub(super) standby: Option<Standby>,
    pub(super) last_health: Option<MemberHealth>,
    /// The database serves, no operation is open, and gossip has slowed down.
    pub(super) is_idle: bool,
    /// When the endpoints' state is next updated; `None` if nothing has happened since the last update.
    pub(super) refresh_at: Option<Instant>,
    pub(super) refreshed_at: Instant,
    /// Serves HTTP until it is dropped.
    pub(super) _endpoints: M::Endpoints,
    /// Reloads the mesh keys until it is dropped.
    pub(super) _keys: KeyRingWatch,
}

/// Everything that can wake the loop.
pub(super) struct Sources<M: Machine> {
    pub(super) tick: Interval,
    pub(super) views: watch::Receiver<Arc<MembershipView>>,
    pub(super) streams: mpsc::Receiver<StreamEvent>,
    pub(super) launcher: mpsc::Receiver<LauncherEvent>,
    pub(super) state_writes: mpsc::UnboundedReceiver<Written>,
    /// Probes of the database and results of effects.
    pub(super) inbox: mpsc::Receiver<Event>,
    pub(super) seeds: watch::Receiver<Vec<SocketAddr>>,
    pub(super) signals: M::Signals,
    pub(super) watches: Watches,
    pub(super) file_poll: Interval,
}

impl<M: Machine> Agent<M> {
    /// Handles events until the state machine exits.
    ///
    /// # Errors
    /// If a task that the pilot depends on has stopped, or gossip has started a new generation.
    pub(super) async fn run(&mut self) -> Result<(), AgentError> {
        loop {
            let Some(mut event) = self.next_event().await? else { continue };
            if let Ok(unix) = self.clock.wall().duration_since(std::time::UNIX_EPOCH) {
                self.pilot.set_clock(unix.as_secs());
            }
            let now = self.now();
            let is_view = matches!(event, Event::View { .. });
            self.vitals.deliver(&mut self.pilot, now);
            if let Event::Database { state, admin } = &mut event {
                *admin = self.complete_probe(state).map(Box::new);
            }
            let effects = self.pilot.handle(self.now(), event);
            self.executor.count_commands(self.pilot.take_command_counts());
            let may_start = self.pilot.may_send_start(self.now());
            self.executor.start_gate.update(self.pilot.wants_start_gate(), may_start);
            self.executor.cluster.clone_from(&self.pilot.durable().cluster);
            let outcome = self.executor.perform(effects);
            if is_view || outcome.report.is_some() {
                self.vitals.update_driver(self.executor.driver.as_ref(), &self.pilot, now);
                self.vitals.remove_old_data(&self.pilot);
            }
            if let Some(report) = outcome.report {
                if self.logged_phase != Some(report.database.phase) {
                    self.vitals.measure_old_data();
                    // The pod's readiness may change.
                    self.refresh_at = Some(self.refreshed_at + REFRESH_INTERVAL);
                }
                self.log_phase_change(&report);
                let health = self.pilot.published_health();
                let has_changed_state = is_admin_news(self.last_admin_report.as_ref(), outcome.admin.as_ref())
                    || is_health_news(self.last_health.as_ref(), health);
                let has_rule_news = super::rule_news::is_news(self.last_health.as_ref(), health);
                self.last_health = health.cloned();
                self.last_admin_report = outcome.admin;
                // Otherwise the endpoints could show a job as running here after the next member has started it.
                if self.last_report.as_ref().and_then(job_state) != job_state(&report) {
                    self.refresh_endpoints();
                }
                self.publish(&report, has_changed_state, has_rule_news);
                self.push_news(report, has_changed_state || has_rule_news);
                // The state machine holds back a report that follows too soon.
                self.sources.tick.reset_after(PUBLISH_AT_MOST);
            }
            self.vitals.follow_clients(&self.pilot, &self.executor.driver, &self.executor.driver_runtime);
            self.follow_role();
            self.update_probe_target();
            if let Some(health) = self.executor.driver.health() {
                health.set_recorded_identity(self.pilot.recorded_identity());
                health.set_accepted_copy(self.pilot.accepted_copy());
            }
            if let Some(mesh) = &self.executor.driver_mesh {
                mesh.set_claim(self.pilot.confirmed_claim());
            }
            if !self.is_idle {
                let pause = self.refresh_pause();
                self.refresh_at.get_or_insert(self.refreshed_at + pause);
            } else if self.refreshed_at.elapsed() >= IDLE_REFRESH_INTERVAL {
                self.refresh_endpoints();
            }
            if outcome.writer_stopped {
                return Err(AgentError::TaskEnded(STATE_WRITER));
            }
            if outcome.exit {
                return Ok(());
            }
        }
    }

    /// The time between two updates of the endpoints while the cluster is not idle.
    fn refresh_pause(&self) -> Duration {
        let is_bystander = self.logged_phase == Some(DatabasePhase::Serving)
            && self.pilot.believes_it_coordinates(self.now()).is_none();
        let per_peer = if is_bystander { BYSTANDER_REFRESH_INTERVAL_PER_PEER } else { REFRESH_INTERVAL_PER_PEER };
        let peers = self.sources.views.borrow().peers.len();
        per_peer.mul_f64(peers as f64).clamp(REFRESH_INTERVAL, IDLE_REFRESH_INTERVAL)
    }

    /// Adds what the probe's task does not know, and returns the admin report that belongs to the probe.
    fn complete_probe(&mut self, state: &mut DatabaseState) -> Option<AdminReport> {
        state.requires_login = self.executor.driver.requires_login();
        let mut admin = self.executor.driver.admin().and_then(|admin| admin.report());
        if let Some(report) = &mut admin {
            self.archive.add_status(report);
            // The next start may reset the stage, and the pilot must not bring the old one back.
            if state.phase != DatabasePhase::Stopped {
                report.rebuild = self.executor.driver.jobs().and_then(|jobs| jobs.rebuild_stage());
            }
        }
        if let Some(standby) = self.standby.as_ref().filter(|standby| admin.is_some() || standby.is_in_use()) {
            standby.add_status(admin.get_or_insert_default());
        }
        self.access.follow(state.phase, &mut admin);
        if let Some(mesh) = &self.executor.driver_mesh {
            mesh.add_condition(&mut admin);
        }
        let now = self.now();
        self.crashes.follow(now, state.phase, self.launcher_status.as_ref(), &mut admin);
        // In the same report as the probe, because a rack's restart is decided as soon as the database is healthy.
        if let Some(health) = self.executor.driver.health() {
            self.pilot.measure(now, Measurement::Placement(health.placement()));
        }
        admin
    }

    /// Starts or stops what only a coordinator does, and notes whether the pilot is idle.
    fn follow_role(&mut self) {
        let now = self.now();
        let is_coordinator = self.pilot.believes_it_coordinates(now).is_some();
        self.gossip.set_coordinator(is_coordinator);
        self.sources.watches.set_enabled(is_coordinator);
        self.is_idle = self.gossip.is_idle()
            && !self.standby.as_ref().is_some_and(Standby::is_moving)
            && self.logged_phase == Some(DatabasePhase::Serving)
            && !self.pilot.operation_is_open(now);
    }

    /// Leaves the mesh and waits for pending writes, because the process exits without waiting for its threads.
    pub(super) async fn shut_down(mut self) {
        self.refresh_endpoints();
        drop(self.executor.state_writer);
        self.gossip.depart().await;
        let flushed = async {
            while let Some(Written { result, .. }) = self.sources.state_writes.recv().await {
                if let Err(why) = result {
                    tracing::error!(%why, "cannot write the pilot's state file");
                }
            }
            if let Some(file) = self.policy_file {
                file.end().await;
            }
        };
        if tokio::time::timeout(FLUSH_TIMEOUT, flushed).await.is_err() {
            tracing::warn!(
                "timed out writing the state file during shutdown: the last changes may be missing at the next start"
            );
        }
    }

    /// Waits for one source. Returns `None` if what happened does not concern the state machine.
    ///
    /// A closed source is an error: a pilot that went on without it would act on half of the facts.
    async fn next_event(&mut self) -> Result<Option<Event>, AgentError> {
        use AgentError::TaskEnded;
        // The file poll gives an idle follower all the ticks that it needs.
        let needs_ticks = !self.is_idle || self.pilot.believes_it_coordinates(self.now()).is_some();
        let sources = &mut self.sources;
        Ok(tokio::select! {
            _ = sources.tick.tick(), if needs_ticks => Some(Event::Tick),
            is_watching = sources.watches.changed() => {
                self.pilot.notice_change(is_watching);
                Some(Event::Tick)
            }
            changed = sources.views.changed() => {
                changed.map_err(|_| TaskEnded("gossip"))?;
                Some(self.on_view()?)
            }
            event = sources.streams.recv() => {
                let event = event.ok_or(TaskEnded("the control connection task"))?;
                driver_mesh::sort(self.executor.driver_mesh.as_ref(), event).and_then(on_stream)
            }
            () = driver_mesh::ended(self.executor.driver_mesh.as_ref()) => {
                return Err(TaskEnded("the driver's election task"));
            }
            event = sources.launcher.recv() => {
                Some(self.on_launcher(event.ok_or(TaskEnded("the launcher connection task"))?))
            }
            written = sources.state_writes.recv() => Some(on_state_write(written.ok_or(TaskEnded(STATE_WRITER))?)),
            Some(event) = sources.inbox.recv() => Some(event),
            changed = sources.seeds.changed() => {
                changed.map_err(|_| TaskEnded("the seed resolver task"))?;
                self.gossip.set_seeds(&sources.seeds.borrow_and_update());
                None
            }
            () = sources.signals.told_to_end() => Some(Event::Terminate),
            () = until(self.refresh_at) => {
                self.refresh_endpoints();
                None
            }
            _ = sources.file_poll.tick() => {
                pulse::beat();
                self.apply_cuts().await;
                let event = self.reload_policy().unwrap_or(Event::Tick);
                self.report_problems();
                Some(event)
            }
        })
    }

    fn on_view(&mut self) -> Result<Event, AgentError> {
        let view = self.sources.views.borrow_and_update().clone();
        if view.own.generation != self.pilot.id().generation {
            return Err(AgentError::NewLife);
        }
        self.executor.board.set_gossip(view.counters);
        let view = self.reports.translate(&view);
        self.executor.update_peers(&view);
        Ok(Event::View {
            view: Box::new(view),
            admin: self.reports.admin_reports(),
            health: self.reports.health_reports(),
        })
    }

    fn on_launcher(&mut self, event: LauncherEvent) -> Event {
        self.launcher_status = match event {
            LauncherEvent::Connected(status) => {
                self.executor.send_restart_policy(&self.policy);
                Some(status)
            }
            LauncherEvent::Changed(status) => Some(status),
            LauncherEvent::Lost => None,
        };
        Event::Launcher(self.launcher_status.clone().map(Box::new))
    }

    async fn apply_cuts(&mut self) {
        let Some(cut) = self.cut_file.as_mut().and_then(CutFile::poll) else { return };
        tracing::warn!(cut = %log_text::peers(&cut), "fault test: peers are cut off");
        if self.gossip.cut(cut.clone()).await.is_err() || self.executor.streams.cut(cut).await.is_err() {
            tracing::error!("fault test: this pilot was not started with network cuts enabled");
        }
    }

    /// The event for a changed policy file, if it is valid.
    fn reload_policy(&mut self) -> Option<Event> {
        let policy = match self.policy_file.as_mut()?.look()? {
            Ok(policy) => policy,
            Err(faults) => {
                tracing::error!(
                    "the changed policy file is invalid, so the previous policy stays in effect:\n{faults}"
                );
                return None;
            }
        };
        tracing::info!(hash = %policy.hash(), "policy changed");
        let needs_restart = gossip_settings(&policy) != gossip_settings(&self.policy);
        self.executor.board.set_policy(&policy);
        self.policy = policy;
        self.executor.send_restart_policy(&self.policy);
        if needs_restart {
            tracing::info!("gossip settings take effect when this pilot is restarted");
        }
        Some(Event::Policy(Box::new(rules(&self.policy))))
    }

    fn report_problems(&mut self) {
        let problems = PilotProblems {
            policy_error: self.policy_file.as_ref().and_then(PolicyFile::error),
            gossip_over_tcp: self.gossip_routes.depend_on_tcp(),
            crashes: pulse::crashes(),
        };
        if problems == self.problems {
            return;
        }
        if problems.gossip_over_tcp && !self.problems.gossip_over_tcp {
            tracing::warn!("no UDP arrives from some pilots, so gossip with them uses TCP");
        }
        self.problems = problems.clone();
        self.vitals.recorder().record(Measurement::Problems(problems));
    }

    fn log_phase_change(&mut self, report: &Report) {
        let phase = report.database.phase;
        if self.logged_phase.replace(phase) != Some(phase) {
            let identity = report.database.identity.as_ref().map(tracing::field::display);
            tracing::info!(phase = %log_text::word(&phase), identity, "database phase changed");
        }
    }

    fn publish(&mut self, report: &Report, has_changed_state: bool, has_rule_news: bool) {
        let of_report = match &self.last_report {
            Some(last) if differs_in_usage_only(last, report) && !has_rule_news => None,
            Some(last) => Some(super::audience::of(last, report)),
            None => Some(Audience::Everyone),
        };
        let audience = of_report.max(has_changed_state.then_some(Audience::Everyone));
        let admin = self.last_admin_report.as_ref();
        let published = match self.reports.own_values(&self.pilot.id().name, report, admin, self.last_health.as_ref()) {
            Ok(values) => self.gossip.publish(&values, audience).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = published {
            tracing::error!(%error, "cannot publish this pilot's report over gossip");
        }
    }

    /// Sends the coordinator, its successor or the member with a backup step a report that it may be waiting for, ahead of the next gossip round.
    fn push_news(&mut self, report: Report, has_admin_news: bool) {
        if (has_admin_news || self.last_report.as_ref().is_none_or(|last| is_news(last, &report)))
            && let Some(coordinator) = self.pilot.remote_coordinator(self.now())
        {
            self.gossip.push_to(&coordinator);
        }
        if self.last_report.as_ref().is_some_and(|last| last.mesh.silent != report.mesh.silent)
            && let Some(successor) = self.pilot.remote_successor(self.now())
        {
            self.gossip.push_to(&successor);
        }
        let assignment = super::backups::assignment(&report);
        if assignment != self.last_report.as_ref().and_then(super::backups::assignment)
            && let Some((member, ..)) = assignment
        {
            self.gossip.push_to(member);
        }
        self.last_report = Some(report);
    }

    /// Always updates the target, but wakes the probe task only for another kind of process state, another host ID, news in an
    /// idle cluster, the start of an operation, or the start or end of a preload.
    fn update_probe_target(&self) {
        let status = self.launcher_status.as_ref();
        let new = Watched {
            process: status.map(|status| status.process.clone()),
            identity: self.pilot.durable().identity.clone(),
            launcher: status.map(|status| status.life),
            operation_is_open: self.pilot.operation_is_open(self.now()),
            is_idle: self.is_idle,
            preload: self.executor.preloads.progress(),
        };
        self.probe_target.send_if_modified(|old| {
            let kind = |target: &Watched| target.process.as_ref().map(discriminant);
            let wake = kind(old) != kind(&new)
                || old.identity != new.identity
                || old.preload.is_some() != new.preload.is_some()
                || (old.is_idle && !new.is_idle)
                || (new.operation_is_open && !old.operation_is_open);
            *old = new;
            wake
        });
    }

    fn refresh_endpoints(&mut self) {
        self.refresh_at = None;
        self.refreshed_at = Instant::now();
        let board = &self.executor.board;
        board.set_streams(self.executor.streams.counters());
        let mut state = self.pilot.state(self.now());
        let (addresses, pilots) =
            (self.sources.seeds.borrow().len(), state.members.iter().filter(|member| member.report.is_some()).count());
        if self.logged_phase == Some(DatabasePhase::Serving) {
            self.whereabouts.note();
        }
        state.me.trouble = state.me.trouble.or_else(|| self.whereabouts.problem(&self.pilot, self.now()));
        state.me.trouble = state.me.trouble.or_else(|| super::discovery::problem(&self.seed_names, addresses, pilots));
        let own = state.members.iter().find(|member| member.name == self.pilot.id().name);
        let database = own.and_then(|member| member.database.as_ref());
        let mut health = health(database, self.launcher_status.is_some());
        let inherited = self.inherited.follow(database, self.launcher_status.as_ref());
        if inherited.is_some() {
            health.ready.iter_mut().for_each(|(_, check)| *check = Ok(()));
        }
        if own.and_then(|member| member.report.as_ref()?.jobs.backup.as_ref()).is_some_and(|backup| backup.restoring) {
            health.ready.push(("restore".to_owned(), Err("the backup has not been loaded yet".to_owned())));
        }
        if self.pilot.is_sidelined(&self.pilot.id().name) {
            health.ready.push(("volume".to_owned(), Err("the volume takes no writes".to_owned())));
        }
        if self.awaits_rebuild() {
            health.ready.push(("rebuild".to_owned(), Err("this datacenter has not been rebuilt yet".to_owned())));
        }
        let server = inherited.or(self.launcher_status.as_ref().and_then(Server::of));
        let passes_checks = health.ready.iter().all(|(_, check)| check.is_ok());
        pulse::set_ready(if passes_checks { server } else { None });
        let transfers = self.access.copies_import()
            || own.and_then(|member| member.report.as_deref()).is_some_and(super::consolidation::transfers_data);
        self.transfers_data.send_if_modified(|known| std::mem::replace(known, transfers) != transfers);
        self.access.follow_mesh(&state);
        self.vitals.follow_backups(&state);
        self.archive.follow(&state, self.last_admin_report.as_ref().and_then(|report| report.role));
        let mut admin = self.pilot.admin_reports(self.now());
        // The status in the report is as old as the last probe, which would add to the archive's lag.
        if let Some(own) = admin.get_mut(&state.me.name) {
            self.archive.add_status(Arc::make_mut(own));
        }
        if let Some(standby) = &self.standby {
            standby.follow(&state, &admin);
            if let Some(own) = admin.get_mut(&state.me.name) {
                standby.add_status(Arc::make_mut(own));
            }
        }
        board.set_member_health(self.pilot.health_reports(self.now()));
        board.set_primary(self.pilot.primary_status().cloned());
        board.set(state, admin, self.pilot.decisions(), health);
    }

    /// Has the driver note what the pilot has learned about the rebuild, and returns whether the pod must stay unready.
    fn awaits_rebuild(&self) -> bool {
        let Some(jobs) = self.executor.driver.jobs() else { return false };
        let learned = self.pilot.rebuild_stage();
        if let Some(stage) = learned {
            jobs.note_rebuild_stage(stage);
        }
        learned.max(jobs.rebuild_stage()) == Some(protocol::rebuild::RebuildStage::Awaited)
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millis(u64::try_from(self.clock.boot().as_millis()).unwrap_or(u64::MAX))
    }
}

fn on_stream(event: StreamEvent) -> Option<Event> {
    match event {
        StreamEvent::Up { peer, generation } => Some(Event::StreamUp(PilotId { name: peer, generation })),
        StreamEvent::Ended { peer, generation, evidence } => {
            let process_ended = match evidence {
                Evidence::ProcessEnded | Evidence::Superseded => true,
                Evidence::Silent | Evidence::Unreachable | Evidence::Closed => false,
            };
            Some(Event::StreamEnded { peer: PilotId { name: peer, generation }, process_ended })
        }
        StreamEvent::Message { peer, generation, bytes } => match packed::decode_message(&bytes) {
            Ok(message) => Some(Event::Message(PilotId { name: peer, generation }, message)),
            Err(error) => {
                tracing::warn!(%peer, %error, "ignoring an undecodable message from a peer");
                None
            }
        },
    }
}

fn on_state_write(Written { number, result }: Written) -> Event {
    match result {
        Ok(()) => Event::Kept(number),
        Err(why) => {
            tracing::error!(%why, "cannot write the pilot's state file");
            Event::NotKept(number, why)
        }
    }
}

/// Sleeps until the deadline, or forever if there is none.
async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
