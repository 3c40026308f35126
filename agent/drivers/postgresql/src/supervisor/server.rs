//! The server, as the loop, the actions and the duties share it.

use super::closed::{Closed, Reach};
use super::postmaster::Postmaster;
use super::succession::{self, Held};
use super::{Input, processes, refused};
use crate::container::binaries::Binaries;
use crate::container::config::{Config, Stage, Stream, Wanted};
use crate::container::control::Control;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::link::Peer;
use crate::volume::Files;
use driver_core::volume::if_found;
use election::command::{Role, Status};
use election::gate::Upstream;
use election::{History, Position, Stamp, Term, VoterId, Voters};
use policies::policy::TRANSACTION_TIMEOUT;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use steps::database::postgresql::observation::{Observation, Succession};
use steps::database::postgresql::slots::Retention;
use tokio::process::Command;
use tokio::sync::{Notify, mpsc, watch};

/// After this time, an immediate shutdown is replaced by SIGKILL.
const QUIT_WITHIN: Duration = Duration::from_secs(1);
const SHUTDOWN_POLL: Duration = Duration::from_millis(250);
/// How long a primary that has written its shutdown checkpoint waits for its standbys.
const LAST_WAL_WITHIN: Duration = Duration::from_secs(1);
const TOOLS: [&str; 2] = ["pg_basebackup", "pg_rewind"];
/// The label of the state in the control file.
pub(super) const CLUSTER_STATE: &str = "Database cluster state";

/// What the configuration is derived from. The default is a sealed standby.
#[derive(Debug, Default)]
pub(super) struct Intent {
    pub(super) upstream: Option<Upstream>,
    /// `synchronous_standby_names`, or `None` for a name that no standby has.
    pub(super) standby_names: Option<String>,
    /// The gate admits clients.
    pub(super) admitted: bool,
    /// `pg_hba.conf` still has their rules from an earlier term. After a promotion, their logins are held instead.
    pub(super) keeps_clients: bool,
    /// The primary refuses them all the same, because it cannot commit.
    pub(super) stalled: bool,
    pub(super) synchronized_standby_slots: Option<String>,
}

struct Settings {
    config: Config,
    intent: Intent,
    /// The files have changed since the postmaster was last signalled.
    must_reload: bool,
    /// The postmaster has had an upstream since it started.
    has_streamed: bool,
}

pub(super) struct Server {
    pub(super) launch: Launch,
    pub(super) me: VoterId,
    pub(super) inputs: mpsc::UnboundedSender<Input>,
    pub(super) status: watch::Sender<Status>,
    pub(super) observation: watch::Sender<Observation>,
    /// The last probe that has committed.
    pub(super) probed: watch::Sender<Option<Stamp>>,
    /// The other members with their last known addresses, once the pilot has named them.
    pub(super) peers: watch::Sender<Option<BTreeMap<VoterId, Option<IpAddr>>>>,
    /// Where the last seal has ended.
    pub(super) sealed: watch::Sender<Option<Position>>,
    /// The timeline of a server whose replay has not been compared with that seal yet. See [`super::early_start`].
    pub(super) early_start: watch::Sender<Option<Term>>,
    /// The term of the last order to follow, and the history of its primary.
    pub(super) followed: watch::Sender<Option<(Term, History)>>,
    pub(super) probe_requested: Notify,
    /// Whether the pilot finds the volume sick.
    pub(super) is_sick: AtomicBool,
    /// Whether the member has not tried to get any data yet. See [`super::first_copy`].
    pub(super) is_new: AtomicBool,
    /// The policy's `restart.transactionTimeout`.
    pub(super) transaction_timeout: watch::Sender<Duration>,
    /// On a primary that hands over, how far its successor is.
    pub(super) successor: watch::Sender<Option<Succession>>,
    pub(super) routing: driver_core::routing::Routing,
    held: Mutex<Held>,
    closed: Mutex<Closed>,
    probe: Mutex<Option<Stamp>>,
    retention: Mutex<Option<Retention>>,
    postmaster: Mutex<Option<Postmaster>>,
    settings: tokio::sync::Mutex<Settings>,
    /// Held by work on the volume, which goes on when its action is dropped.
    volume: Arc<tokio::sync::Mutex<()>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Server {
    pub(super) fn new(
        launch: &Launch,
        me: VoterId,
        status: Status,
        inputs: mpsc::UnboundedSender<Input>,
    ) -> Result<Self, TaskError> {
        let config = Config::new(launch)?;
        let settings = Settings { config, intent: Intent::default(), must_reload: false, has_streamed: false };
        Ok(Self {
            launch: launch.clone(),
            me,
            inputs,
            status: watch::Sender::new(status),
            observation: watch::Sender::new(Observation::default()),
            probed: watch::Sender::new(None),
            peers: watch::Sender::new(None),
            sealed: watch::Sender::new(None),
            early_start: watch::Sender::new(None),
            followed: watch::Sender::new(None),
            probe_requested: Notify::new(),
            is_sick: AtomicBool::new(false),
            is_new: AtomicBool::new(false),
            transaction_timeout: watch::Sender::new(TRANSACTION_TIMEOUT.default),
            successor: watch::Sender::new(None),
            routing: driver_core::routing::Routing::default(),
            held: Mutex::default(),
            closed: Mutex::new(Closed::new()),
            probe: Mutex::new(None),
            retention: Mutex::new(None),
            postmaster: Mutex::new(None),
            settings: tokio::sync::Mutex::new(settings),
            volume: Arc::default(),
        })
    }

    pub(super) fn closed(&self) -> MutexGuard<'_, Closed> {
        lock(&self.closed)
    }

    pub(super) fn held(&self) -> MutexGuard<'_, Held> {
        lock(&self.held)
    }

    /// Whether a server runs, and has its TCP port.
    pub(super) fn has_port(&self) -> bool {
        self.postmaster().is_some_and(|postmaster| postmaster.reach != Reach::Pod)
    }

    pub(super) fn term(&self) -> Term {
        self.status.borrow().term
    }

    /// On the primary, the list that it commits under.
    pub(super) fn voters(&self) -> Option<Voters> {
        let status = self.status.borrow();
        if let Role::Primary { voters, .. } = &status.role { Some(voters.clone()) } else { None }
    }

    pub(super) fn seen(&self) -> Observation {
        self.observation.borrow().clone()
    }

    /// Changes the observation, and has it sent if it differs.
    pub(super) fn observe(&self, change: impl FnOnce(&mut Observation)) {
        self.observation.send_if_modified(|seen| {
            let before = seen.clone();
            change(seen);
            *seen != before
        });
    }

    /// Reports how far the running action is.
    pub(super) fn progress(&self, done: u64, total: Option<u64>) {
        self.observe(|seen| {
            if let Some(activity) = &mut seen.activity {
                activity.done = done;
                activity.total = total;
            }
        });
    }

    /// A pilot that has just restarted may not know an address that is still right.
    pub(super) fn set_peers(&self, peers: &[Peer]) {
        let address = |peer: &Peer| peer.address.or_else(|| peer.host.parse().ok()).or_else(|| self.address(peer.id));
        let addresses = peers.iter().map(|peer| (peer.id, address(peer))).collect();
        self.peers.send_replace(Some(addresses));
    }

    pub(super) fn address(&self, peer: VoterId) -> Option<IpAddr> {
        let peers = self.peers.borrow();
        peers.as_ref()?.get(&peer).copied().flatten()
    }

    /// The members that need a slot here: those that the pilot has named, and the other voters.
    pub(super) fn standbys(&self, voters: Option<&Voters>) -> Vec<VoterId> {
        let named = self.peers.borrow().clone().unwrap_or_default();
        let mut standbys = voters.map(|voters| voters.members.clone()).unwrap_or_default();
        standbys.extend(named.into_keys());
        standbys.remove(&self.me);
        standbys.into_iter().collect()
    }

    pub(super) fn set_retention(&self, retention: Retention) {
        *lock(&self.retention) = Some(retention);
    }

    pub(super) fn retention(&self) -> Option<Retention> {
        lock(&self.retention).clone()
    }

    pub(super) fn request_probe(&self, stamp: Stamp) {
        *lock(&self.probe) = Some(stamp);
        self.probe_requested.notify_one();
    }

    pub(super) fn take_probe(&self) -> Option<Stamp> {
        lock(&self.probe).take()
    }

    /// Runs blocking work on the volume, after all earlier work there.
    pub(super) async fn on_volume<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> Result<T, TaskError> + Send + 'static,
    ) -> Result<T, TaskError> {
        let turn = Arc::clone(&self.volume).lock_owned().await;
        let files = self.launch.files.clone();
        let work = move || {
            let result = work(&files);
            drop(turn);
            result
        };
        tokio::task::spawn_blocking(work).await.map_err(refused)?
    }

    /// Changes the intent, writes the configuration, and has the server reload what has changed.
    pub(super) async fn configure(&self, change: impl FnOnce(&mut Intent)) -> Result<(), TaskError> {
        let mut settings = self.settings.lock().await;
        change(&mut settings.intent);
        if settings.intent.upstream.is_some() {
            settings.has_streamed = true;
        }
        let wanted = self.wanted(&settings.intent);
        let written = settings.config.write(&wanted);
        settings.must_reload |= !matches!(written, Ok(false));
        let postmaster = self.postmaster();
        if written.is_ok() {
            let is_admitted = postmaster.is_some() && settings.intent.admitted && !settings.intent.stalled;
            let keeps_clients = postmaster.is_some() && wanted.admits_clients && wanted.stage == Stage::Standby;
            self.observe(|seen| {
                seen.admitted = is_admitted;
                seen.keeps_clients = keeps_clients;
            });
        }
        // SIGHUP kills a postmaster that has not yet set up its handlers, which it does before it listens.
        if settings.must_reload
            && self.launch.access.socket().exists()
            && let Some(postmaster) = postmaster
        {
            postmaster.signal(Signal::HUP);
            settings.must_reload = false;
        }
        written.map(drop)
    }

    fn wanted(&self, intent: &Intent) -> Wanted {
        let mut wanted = Wanted::sealed();
        if let Some(Upstream { primary, term }) = intent.upstream
            && let Some(address) = self.address(primary)
        {
            let stream = Stream { address, slot: self.me.slot_name(primary), name: self.me.standby_name(term) };
            wanted.upstream = Some(stream);
        }
        if let Some(names) = &intent.standby_names {
            wanted.synchronous_standby_names.clone_from(names);
        }
        if intent.upstream.is_none() && intent.admitted {
            wanted.stage = Stage::Leading;
        } else if intent.upstream.is_none() && intent.standby_names.is_some() {
            wanted.stage = Stage::Promoted;
        }
        wanted.is_fenced = super::fence::is_set(&self.launch);
        let is_held = self.observation.borrow().upgrade.holds_clients;
        wanted.admits_clients =
            (intent.admitted || intent.keeps_clients) && !intent.stalled && !is_held && !wanted.is_fenced;
        wanted.admits_clients &= !super::last_commits::is_requested(&self.launch.access);
        wanted.syncs_slots = intent.admitted;
        wanted.synchronized_standby_slots.clone_from(&intent.synchronized_standby_slots);
        wanted
    }

    pub(super) async fn upstream(&self) -> Option<Upstream> {
        self.settings.lock().await.intent.upstream
    }

    pub(super) async fn keeps_clients(&self) -> bool {
        self.settings.lock().await.intent.keeps_clients
    }

    pub(super) async fn has_streamed(&self) -> bool {
        self.settings.lock().await.has_streamed
    }

    /// Why a change of the user's settings is not in effect.
    pub(super) async fn settings_problem(&self) -> Option<String> {
        self.settings.lock().await.config.problem()
    }

    /// The connection string with which a tool reaches this address, if a primary listens there.
    pub(super) async fn primary_conninfo(&self, address: IpAddr) -> String {
        format!("{} target_session_attrs=primary", self.conninfo(address).await)
    }

    /// The same for any member.
    pub(super) async fn conninfo(&self, address: IpAddr) -> String {
        self.settings.lock().await.config.conninfo(address)
    }

    /// Whether replay waits for a restart, because the primary has raised a limit.
    pub(super) async fn is_outgrown(&self, postmaster: &Postmaster) -> bool {
        let settings = self.settings.lock().await;
        settings.config.is_outgrown(&postmaster.binaries).await
    }

    /// `postgres --single` on the data, without its database. No server may be running.
    pub(super) async fn single_user(&self, binaries: &Binaries) -> Result<Command, TaskError> {
        self.settings.lock().await.config.single_user(binaries, &self.launch.files.data_dir)
    }

    /// Starts a postmaster that counts no standby. None may be running.
    pub(super) async fn spawn(
        &self,
        binaries: Binaries,
        control: &Control,
        upstream: Option<Upstream>,
        reach: Reach,
    ) -> Result<Postmaster, TaskError> {
        self.closed().clean_state = None;
        self.early_start.send_replace(None);
        let mut settings = self.settings.lock().await;
        let socket = self.launch.access.socket();
        if_found(std::fs::remove_file(&socket)).map_err(failed("remove", &socket))?;
        settings.has_streamed = upstream.is_some();
        settings.intent = Intent { upstream, admitted: reach == Reach::Clients, ..Intent::default() };
        settings.must_reload = false;
        let wanted = self.wanted(&settings.intent);
        let mut command = settings.config.start(&binaries, &wanted).await?;
        // The startup process's title shows the progress of a server that refuses connections.
        command.arg("--update_process_title=on");
        if reach == Reach::Pod {
            command.arg("--listen_addresses=");
        }
        let data_dir = &self.launch.files.data_dir;
        let postmaster = Postmaster::spawn(command, binaries, data_dir, control, reach, self.inputs.clone())?;
        *lock(&self.postmaster) = Some(postmaster.clone());
        self.observe(|seen| {
            seen.version = Some(postmaster.binaries.version.to_string());
            seen.system_identifier = Some(postmaster.system_identifier);
        });
        Ok(postmaster)
    }

    /// The postmaster, while it runs.
    pub(super) fn postmaster(&self) -> Option<Postmaster> {
        self.running().ok()
    }

    /// The postmaster, or why there is none.
    pub(super) fn running(&self) -> Result<Postmaster, TaskError> {
        let postmaster = lock(&self.postmaster).clone().ok_or_else(|| refused("the server is not running"))?;
        postmaster.check()?;
        Ok(postmaster)
    }

    /// The postmaster that has exited without having been stopped, and how. Each is returned once.
    pub(super) fn take_exited(&self) -> Option<(Postmaster, TaskError)> {
        let mut current = lock(&self.postmaster);
        let error = current.as_ref()?.check().err()?;
        Some((current.take()?, error))
    }

    /// Shuts down in fast mode, or immediately if that takes longer than `limit`.
    pub(super) async fn stop(&self, limit: Duration) {
        succession::dismiss(self);
        if let Some(postmaster) = self.postmaster() {
            postmaster.signal(Signal::INT);
            let started = Instant::now();
            let mut for_standbys = Duration::ZERO;
            while !postmaster.exits_within(SHUTDOWN_POLL).await {
                self.progress(started.elapsed().as_secs(), None);
                let control = postmaster.binaries.control(&self.launch.files.data_dir).await;
                if control.is_ok_and(|control| control.text(CLUSTER_STATE) == Some("shut down")) {
                    for_standbys += SHUTDOWN_POLL;
                }
                if for_standbys > LAST_WAL_WITHIN || started.elapsed() > limit {
                    tracing::warn!(took = ?started.elapsed(), ?for_standbys, "ending a fast shutdown that is too slow");
                    break;
                }
            }
        }
        self.fence().await;
    }

    /// Returns once no process of any server works on the data, including those of an earlier supervisor.
    pub(super) async fn fence(&self) {
        succession::dismiss(self);
        if let Some(postmaster) = self.postmaster() {
            postmaster.signal(Signal::QUIT);
            while !postmaster.exits_within(QUIT_WITHIN).await {
                postmaster.signal(Signal::KILL);
            }
        }
        *lock(&self.postmaster) = None;
        processes::end(&["postgres"], &self.launch.files.data_dir).await;
        self.observe(|seen| {
            seen.admitted = false;
            seen.keeps_clients = false;
            seen.answers = false;
        });
    }

    /// Returns once no tool and no abandoned work changes the volume.
    pub(super) async fn end_tools(&self) {
        processes::end(&TOOLS, &self.launch.access.private_directory()).await;
        drop(self.volume.lock().await);
    }
}
