//! Performs the state machine's effects. Slow effects run as tasks, which send their result back as an event.

use super::api::Api;
use super::driver_mesh::DriverMesh;
use super::member::{self, Place};
use super::preload::Preloads;
use super::{backups, jobs, log_text};
use crate::access::import::ImportStore;
use crate::caught::caught;
use crate::http::Board;
use crate::launch_client::LauncherClient;
use crate::machine::{Machine, packed};
use crate::stream::StreamsHandle;
use policies::policy::Policy;
use protocol::admin::AdminReport;
use protocol::id::PilotName;
use protocol::launcher::{Ask, Care};
use protocol::message::Message;
use protocol::regroup::Peer;
use protocol::report::Report;
use protocol::time::Millis;
use protocol::view::{Liveness, View};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use steps::backup::{BackupCall, StepRun};
use steps::decisions::Entry;
use steps::durable::Durable;
use steps::effect::{Effect, LocalAct, StartAs};
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Call, Failure};
use steps::pilot::CommandCounts;
use tokio::sync::{mpsc, oneshot, watch};

/// The adapters that effects go to.
pub(super) struct Executor<M> {
    pub(super) machine: M,
    pub(super) streams: StreamsHandle,
    pub(super) api: Api,
    pub(super) launcher: LauncherClient,
    pub(super) driver: Arc<dyn driver_core::Driver>,
    /// Present if the driver talks to its peers.
    pub(super) driver_mesh: Option<DriverMesh>,
    pub(super) place: Place,
    pub(super) driver_runtime: tokio::runtime::Handle,
    pub(super) events: mpsc::Sender<Event>,
    pub(super) state_writer: mpsc::UnboundedSender<(u64, Box<Durable>)>,
    pub(super) board: Board,
    pub(super) peers: Peers,
    /// Aborts the running backup call when it is dropped.
    pub(super) backup_call: Option<oneshot::Sender<()>>,
    /// The cluster's ID, once the member knows it.
    pub(super) cluster: Option<protocol::id::ClusterId>,
    /// Reads the cluster state for a restore.
    pub(super) stored_state: Arc<ImportStore>,
    /// Whether this member, as the primary, has applied the declared users.
    pub(super) users_are_settled: watch::Receiver<bool>,
    pub(super) preloads: Preloads,
    pub(super) start_gate: member::StartGate,
    pub(super) protection: super::protection::ProtectionGuard,
}

/// Where the peers are, according to the newest gossip view.
#[derive(Default)]
pub(super) struct Peers {
    /// The peers that the state machine wants a control connection to.
    wanted: BTreeSet<PilotName>,
    addresses: BTreeMap<PilotName, SocketAddr>,
    /// The address of each peer's database, and whether it serves.
    databases: BTreeMap<PilotName, (IpAddr, bool)>,
}

/// What one event's effects leave for the event loop to do.
#[derive(Default)]
pub(super) struct Outcome {
    /// The report to gossip.
    pub(super) report: Option<Report>,
    /// The admin report to gossip beside it.
    pub(super) admin: Option<AdminReport>,
    /// The state machine has finished.
    pub(super) exit: bool,
    /// The state file writer has stopped, so the pilot must not go on.
    pub(super) writer_stopped: bool,
}

impl<M: Machine> Executor<M> {
    /// Performs the effects in order.
    pub(super) fn perform(&mut self, effects: Vec<Effect>) -> Outcome {
        let mut outcome = Outcome::default();
        for effect in effects {
            self.perform_effect(effect, &mut outcome);
        }
        outcome
    }

    fn perform_effect(&mut self, effect: Effect, outcome: &mut Outcome) {
        match effect {
            Effect::Keep(number, durable) => {
                outcome.writer_stopped |= self.state_writer.send((number, durable)).is_err();
            }
            Effect::Publish { report, admin } => {
                outcome.report = Some(*report);
                outcome.admin = admin.map(|admin| *admin);
            }
            Effect::Streams(wanted) => {
                self.peers.wanted = wanted;
                self.update_connections();
            }
            Effect::Send(to, message) => self.send_message(&to, &message),
            Effect::Api { id, call, within } => self.call_api(id, call, within),
            Effect::Local(id, act) => self.run_action(id, act),
            Effect::KillDatabase { pid } => self.launcher.kill_database(pid),
            Effect::Job(call) => {
                let (driver, launcher, events) = (self.driver.clone(), self.launcher.clone(), self.events.clone());
                self.driver_runtime.spawn(jobs::call(call, driver, self.place.address, launcher, events));
            }
            Effect::Backup(BackupCall::Run(run)) => self.start_backup_call(Some(*run)),
            Effect::Backup(BackupCall::CleanUp) => self.start_backup_call(None),
            Effect::Backup(BackupCall::Abort) => self.backup_call = None,
            Effect::Decided(entry) => self.log_decision(&entry),
            Effect::Exit => outcome.exit = true,
        }
    }

    /// Adds commands to the metrics.
    pub(super) fn count_commands(&self, counts: CommandCounts) {
        for (command, count) in counts.given {
            (0..count).for_each(|_| self.board.count_command_given(command));
        }
        for ((command, accepted), count) in counts.taken {
            (0..count).for_each(|_| self.board.count_command_taken(command, accepted));
        }
    }

    /// Replaces all peer addresses with those of `view`.
    pub(super) fn update_peers(&mut self, view: &View) {
        self.peers.addresses.clear();
        self.peers.databases.clear();
        for (name, peer) in &view.peers {
            if let Some(report) = &peer.report {
                self.peers.addresses.insert(name.clone(), report.about.stream);
                // The last report from a dead node still says that it serves.
                let serves = peer.liveness == Liveness::Live && report.database.accepts_joins();
                self.peers.databases.insert(name.clone(), (report.about.database, serves));
            }
        }
        if self.driver.traits().regroups
            && let Some(admin) = self.driver.admin()
        {
            admin.set_peers(Peer::all_in(view));
        }
        if let Some(mesh) = &self.driver_mesh {
            mesh.set_peers(view);
        }
        self.update_connections();
    }

    fn update_connections(&self) {
        let known = if self.driver_mesh.is_some() {
            self.peers.addresses.clone()
        } else {
            self.peers.wanted.iter().filter_map(|n| Some((n.clone(), *self.peers.addresses.get(n)?))).collect()
        };
        if let Err(error) = self.streams.keep(known) {
            tracing::debug!(%error, "cannot update the control connections");
        }
    }

    /// Sends the restart policy to the launcher.
    pub(super) fn send_restart_policy(&self, policy: &Policy) {
        let launcher = self.launcher.clone();
        let care = Care::from(&policy.restart);
        tokio::spawn(async move {
            if let Err(error) = launcher.ask(Ask::Care(care)).await {
                tracing::warn!(%error, "cannot send the restart policy to the launcher");
            }
        });
    }

    fn send_message(&self, to: &PilotName, message: &Message) {
        match packed::encode_message(message) {
            Ok(bytes) => {
                if let Err(error) = self.streams.send(to, bytes) {
                    tracing::debug!(%to, %error, "cannot send a message to a peer");
                }
            }
            Err(error) => tracing::error!(%error, "cannot encode a message to a peer"),
        }
    }

    fn call_api(&self, id: CallId, call: Box<Call>, within: Millis) {
        let (api, events) = (self.api.clone(), self.events.clone());
        let board = self.board.clone();
        tokio::spawn(async move {
            // The state machine needs a result. After a panic it is unknown whether the request took effect.
            let sent = caught(api.send(&call, within.into())).await;
            let result = sent.unwrap_or_else(|panicked| Err(Failure::Ambiguous(panicked.to_string()).into()));
            if let Some(wait) = result.as_ref().err().and_then(|failed| failed.retry_after) {
                let _ = events.send(Event::RetryAfter { id, wait: wait.into() }).await;
            }
            let result = result.map_err(|failed| failed.failure);
            if let Err(error) = &result {
                let right = call.access().right();
                let resource = right.rule.resource(api.profile);
                tracing::debug!(verb = right.verb, resource, %error, "Kubernetes API request failed");
            }
            board.count_call(&call, result.is_ok());
            // Sending fails only if the event loop has ended.
            let _ = events.send(Event::Api { id, result }).await;
        });
    }

    fn run_action(&mut self, id: u64, act: LocalAct) {
        let (place, driver, launcher) = (self.place.clone(), self.driver.clone(), self.launcher.clone());
        let (machine, events) = (self.machine.clone(), self.events.clone());
        let seeds = self.seeds(&act);
        let gate = self.start_gate.clone();
        let protection = matches!(act, LocalAct::Start { .. }).then(|| self.protection.clone());
        let action = log_text::action(&act);
        tracing::info!(act = action, "running a database action");
        let stopping = if act == LocalAct::DrainAndStop { self.cluster.clone() } else { None };
        let preloaded = self.preloads.before(&act, &launcher);
        self.driver_runtime.spawn(async move {
            preloaded.await;
            if let Some(cluster) = stopping {
                super::last_commits::archive(driver.clone(), &launcher, cluster, place.address).await;
            }
            let acting = member::act(&machine, act, &place, seeds, driver, &launcher, &gate);
            let acted = match protection {
                Some(protection) => caught(protection.start(acting)).await,
                None => caught(acting).await,
            };
            let result = acted.unwrap_or_else(|panicked| Err(panicked.into()));
            let result = result.map_err(|error| format!("{error:#}"));
            if let Err(error) = &result {
                tracing::warn!(act = action, %error, "database action failed");
            }
            let _ = events.send(Event::Local { id, result }).await;
        });
    }

    fn start_backup_call(&mut self, run: Option<StepRun>) {
        let (driver, events) = (self.driver.clone(), self.events.clone());
        let tools = self.launcher.clone();
        let state = Arc::clone(&self.stored_state);
        let users_are_settled = self.users_are_settled.clone();
        let address = self.place.address;
        let worker = backups::Worker { driver, address, tools, events, state, users_are_settled };
        self.backup_call = Some(worker.start(run));
    }

    fn log_decision(&self, entry: &Entry) {
        self.board.count_decision(entry);
        for reason in &entry.reasons {
            tracing::info!(
                number = entry.number,
                epoch = entry.epoch.0,
                verdict = %log_text::word(&reason.verdict),
                rule = reason.rule.word(),
                subject = %reason.subject,
                "{}",
                reason.fact
            );
        }
    }

    /// The database addresses that an action uses as seeds. A joining member gets only those that serve.
    fn seeds(&self, act: &LocalAct) -> Vec<IpAddr> {
        match act {
            LocalAct::Start { role: StartAs::Joiner, .. } => {
                self.peers.databases.values().filter(|(_, serves)| *serves).map(|(a, _)| *a).collect()
            }
            LocalAct::Start { role: StartAs::Returner, .. } | LocalAct::TellSeeds { .. } => {
                self.peers.databases.values().map(|(a, _)| *a).collect()
            }
            LocalAct::Start { role: StartAs::Founder | StartAs::Adoptee, .. }
            | LocalAct::Leave { .. }
            | LocalAct::EndAfterLeave { .. }
            | LocalAct::DrainAndStop
            | LocalAct::Stop
            | LocalAct::Restart
            | LocalAct::CleanUpJoin(_)
            | LocalAct::Administer(_)
            | LocalAct::Switchover(_)
            | LocalAct::Call(_)
            | LocalAct::Deadline(_)
            | LocalAct::MoveAside { .. } => Vec::new(),
        }
    }
}
