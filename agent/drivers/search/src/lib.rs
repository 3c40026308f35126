//! OpenSearch and Elasticsearch.
//!
//! The driver reads the cluster state over HTTP and makes the admin calls that [`steps::database::search`] derives from it. The
//! launcher starts the server through `pilot search` ([`Task`]), which configures it and then becomes the image's entrypoint.

mod account;
mod active_shards;
mod backup;
mod calls;
mod chosen;
mod client;
mod cluster;
mod cluster_filters;
mod cluster_settings;
mod commits;
mod container;
mod crashes;
mod declared;
mod durability;
mod entry;
mod explain;
mod figures;
mod files;
mod filters;
mod history;
mod hot_shard;
mod launch;
pub mod load;
mod overrides;
mod partial_results;
mod password;
mod placement;
mod probe;
mod product;
mod reload;
mod routing;
mod security;
mod settings;
mod subject;
mod top;
mod volume;
mod watermark;

pub use container::Task;
pub use entry::{ELASTICSEARCH, OPENSEARCH};
pub use product::Product;
pub use settings::{Archive, Settings};

use anyhow::bail;
use bootstrap::pod::SUPERUSER_AT;
use client::{ApiError, Client};
use cluster::Reader;
use driver_core::accounts::{PasswordDriver, UsersDriver};
use driver_core::health::HealthDriver;
use driver_core::protection::Protection;
use driver_core::server_text::withhold;
use driver_core::volume::reading::VolumeReading;
use driver_core::{
    AdminDriver, AdminError, BackupDriver, BoxFuture, Driver, Figure, JobContext, Look, MovedAside, RenderError,
    StartContext, ToolError, ToolRunner, UpgradeDriver, VolumeError, notes,
};
use history::History;
use hyper::StatusCode;
use policies::database::DatabaseTraits;
use policies::world::version::{Version, VersionRules};
use probe::{Contact, Prober};
use protocol::database::{DatabasePhase, DatabaseState, Disk, Versions, VolumeState};
use protocol::id::DatabaseIdentity;
use protocol::launcher::{DatabaseProgram, ProcessState, Program};
use protocol::named_call::NamedCall;
use protocol::search::{Goal, SearchReport, holds_data};
use security::Security;
use settings::Member;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use steps::database::search::{AdminCall, Next, next};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// The limit for reading the cluster state and making one admin call.
const CALL_WITHIN: Duration = Duration::from_secs(20);
/// Both servers refuse data that a later version has opened, even a later patch release.
const VERSION_RULES: VersionRules = VersionRules { line: 3, step: 0 };
/// The limit for asking another member for its cluster UUID.
const PEER_WITHIN: Duration = Duration::from_secs(2);
/// Between two probes while the coordinator is likely to be waiting for this member.
const BUSY_PROBE_EVERY: Duration = Duration::from_millis(250);
/// Between two probes during an operation, whose steps wait until every member has seen the last one.
const OPERATION_PROBE_EVERY: Duration = Duration::from_millis(100);

/// The driver of one member's OpenSearch or Elasticsearch.
struct Search {
    product: Product,
    member: Member,
    settings: Settings,
    backups: Option<backup::Backups>,
    overrides: settings::Flat,
    prober: tokio::sync::Mutex<Option<Prober>>,
    commits: tokio::sync::Mutex<Option<commits::Commits>>,
    declared: tokio::sync::Mutex<Option<declared::Session>>,
    /// The volume's usage, and whether it records a granted decommission.
    on_volume: tokio::sync::Mutex<VolumeReading<(Option<Disk>, bool)>>,
    shared: Arc<Mutex<Shared>>,
    called: Notify,
}

/// What probes, admin calls and volume inspections share.
#[derive(Default)]
struct Shared {
    history: History,
    durability: durability::Durability,
    files: reload::Files,
    repair: account::Repair,
    figures: Vec<Figure>,
    /// The cluster UUID that is noted on the volume.
    cluster_uuid: Option<String>,
    early_probe: Option<Instant>,
    /// Whether the last probe left no error in the server's log.
    is_quiet: bool,
    /// Whether the last probe found the node in a cluster with a manager.
    is_in_cluster: bool,
    /// Whether it found that the node has served, and has lost its manager.
    has_lost_manager: bool,
    /// Whether it found a shard whose only active copy is on this node.
    has_only_copy: bool,
    /// The node's zone, if it was in a cluster with a manager.
    placement: Option<protocol::record::rack_restart::Placement>,
    /// The number of members whose volume is sick.
    sick_volumes: usize,
    /// Whether any member's volume is unwritable.
    has_unwritable_volume: bool,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Search {
    /// A driver for this member. The error has every mistake in the settings, one per line.
    fn new(product: Product, member: Member, settings: Settings) -> Result<Self, String> {
        let overrides = settings.validate(member.adopted).map_err(|error| error.to_string())?;
        let (prober, commits, declared, on_volume, shared, called) = Default::default();
        let backups = None;
        Ok(Self { product, member, settings, backups, overrides, prober, commits, declared, on_volume, shared, called })
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        lock(&self.shared)
    }

    async fn look(&self, look: Look<'_>) -> DatabaseState {
        let (ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid }) =
            *look.process
        else {
            return self.stopped();
        };
        self.reload(&look);
        let mut prober = self.prober.lock().await;
        prober.take_if(|prober| prober.pid != pid);
        let prober = prober.get_or_insert_with(|| Prober::new(self.product, pid, self.endpoint(look.address)));
        let path = self.settings.volume.clone();
        let read = move || (volume::disk(&path), volume::is_decommissioned(&path));
        let (disk, decommissioned) = self.on_volume.lock().await.refresh(read).await;
        let contact = prober.contact(look.deadline, disk).await;
        let mut shared = self.shared();
        self.repair_account(&mut shared.repair, contact, look.address);
        let is_manager = contact == Contact::InCluster && prober.is_manager();
        self.follow_node_settings(&mut shared.history.node_settings, is_manager, look.address);
        let mut state = DatabaseState { disk, ..prober.state(contact, &mut shared.history, decommissioned) };
        let manager_snapshot = if is_manager { prober.snapshot() } else { None };
        self.follow_durability(&mut shared.durability, manager_snapshot, look.address);
        let report = state.search.get_or_insert_default();
        report.roles.clone_from(&self.member.roles);
        report.awaits_data_node = contact == Contact::SecurityPending && !holds_data(&report.roles);
        shared.figures = figures::of(report);
        shared.figures.extend_from_slice(prober.figures());
        shared.has_only_copy = prober.has_only_copy();
        shared.is_in_cluster = contact == Contact::InCluster;
        shared.placement = if shared.is_in_cluster { prober.placement() } else { None };
        shared.has_lost_manager = contact == Contact::NoManager && state.phase == DatabasePhase::Serving;
        let is_busy = matches!(state.phase, DatabasePhase::Starting | DatabasePhase::Joining | DatabasePhase::Leaving)
            || (report.draining && report.drain_blocked.is_none());
        // OpenSearch logs an error for each request until its security index is available.
        shared.is_quiet = !matches!(contact, Contact::SecurityPending | Contact::Denied);
        shared.early_probe = (is_busy && shared.is_quiet).then(|| Instant::now() + BUSY_PROBE_EVERY);
        if state.phase == DatabasePhase::Serving
            && report.cluster_uuid.is_some()
            && report.cluster_uuid != shared.cluster_uuid
        {
            shared.cluster_uuid.clone_from(&report.cluster_uuid);
            let (volume, uuid) = (self.settings.volume.clone(), report.cluster_uuid.clone().unwrap_or_default());
            spawn_blocking(move || {
                if let Err(error) = notes::write(&volume, volume::CLUSTER_UUID, &uuid) {
                    tracing::warn!(%error, "cannot record the cluster UUID on the volume");
                }
            });
        }
        state
    }

    /// Refuses data that belongs to another cluster than the first of these members that answers.
    async fn check_cluster(&self, members: &[IpAddr]) -> anyhow::Result<()> {
        let Some(own) = self.shared().cluster_uuid.clone() else { return Ok(()) };
        for member in members.iter().take(3) {
            let mut client = Client::new(self.endpoint(*member));
            let head = async { Reader::connect(self.product, &mut client).await?.head(&mut client).await };
            match timeout(PEER_WITHIN, head).await {
                Ok(Ok(head)) if head.is_usable() && head.cluster_uuid == own => break,
                Ok(Ok(head)) if head.is_usable() => {
                    bail!(
                        "the volume holds data of cluster UUID {own}, but the member at {member} belongs to cluster \
                         UUID {}: attach the right volume",
                        head.cluster_uuid
                    );
                }
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// Checks the Secrets, and returns their digest.
    fn check_security(&self) -> anyhow::Result<Option<Vec<u8>>> {
        match Security::of(&self.settings) {
            Some(security) => {
                let digest = security.digest();
                security.check(self.product)?;
                Ok(Some(digest))
            }
            None if !self.member.adopted && Path::new(SUPERUSER_AT).exists() => bail!(
                "a Secret is mounted at {SUPERUSER_AT}, but the server would run without security: set `credentials`, \
                 `superuser` and `tls` in driver.yaml"
            ),
            None => Ok(None),
        }
    }

    async fn advance(&self, goal: Goal, node: Option<&DatabaseIdentity>, address: IpAddr) -> Result<(), AdminError> {
        let unavailable = |error: ApiError| AdminError::Unavailable(error.into());
        let mut client = Client::new(self.endpoint(address));
        let reader = Reader::connect(self.product, &mut client).await.map_err(unavailable)?;
        let mut seen = reader.current(&mut client).await.map_err(unavailable)?;
        self.shared().history.complete(&mut seen);
        let Next::Call(call) = next(goal, node.unwrap_or(&reader.node), &seen.view) else { return Ok(()) };
        if call == AdminCall::RetryFailed {
            self.shared().history.retried = Some(Instant::now());
        }
        match (calls::make(&mut client, self.product, &call, &seen).await, &call) {
            (Err(ApiError::Status { status: StatusCode::BAD_REQUEST, reason }), AdminCall::Configure { .. }) => {
                let reason = withhold(reason);
                tracing::warn!(%reason, "the server rejects the cluster settings");
                self.shared().history.rejected = Some((Instant::now(), reason));
                Ok(())
            }
            (made, _) => made.map_err(|error| AdminError::failed(&call, error)),
        }
    }
}

/// An error with its causes, as the public functions and the log take it.
fn shown(error: anyhow::Error) -> String {
    format!("{error:#}")
}

impl Driver for Search {
    fn name(&self) -> &'static str {
        self.product.name()
    }

    fn traits(&self) -> &'static DatabaseTraits {
        self.product.traits()
    }

    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        Ok(DatabaseProgram {
            files: BTreeMap::new(),
            run: self.command("start", &self.launch(context)?)?,
            // The server flushes its shards on SIGTERM.
            drain: Program { argv: Vec::new(), env: BTreeMap::new() },
            leave: self.command("leave", &self.launch_at(context.address))?,
        })
    }

    fn prepare<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async {
            let secrets = self.check_security().map_err(shown)?;
            let (product, path) = (self.product, self.settings.volume.clone());
            let cluster_uuid = spawn_blocking(move || volume::cluster_uuid(product, &path)).await;
            self.shared().cluster_uuid = cluster_uuid.map_err(|error| error.to_string())?;
            self.shared().files.secrets = secrets;
            self.check_cluster(&context.seeds).await.map_err(shown)?;
            Ok(context)
        })
    }

    fn protection(&self) -> Option<Protection> {
        Some(Protection::of_secrets(self.settings.credentials.as_deref(), &self.settings.tls))
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        let cluster_uuid = volume::cluster_uuid(self.product, &self.settings.volume);
        self.shared().cluster_uuid = cluster_uuid;
        volume::state(self.product, &self.settings.volume, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        volume::layout(self.product).move_aside(&self.settings.volume, label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(self.look(look))
    }

    fn probe_due(&self) -> BoxFuture<'_, ()> {
        let early = self.shared().early_probe;
        Box::pin(driver_core::member::next_probe(early, &self.called))
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        self.shared().is_quiet.then_some(OPERATION_PROBE_EVERY)
    }

    fn stopped(&self) -> DatabaseState {
        let mut shared = self.shared();
        shared.early_probe = None;
        shared.is_in_cluster = false;
        shared.has_lost_manager = false;
        shared.placement = None;
        let (cluster_uuid, roles) = (shared.cluster_uuid.clone(), self.member.roles.clone());
        let report = SearchReport { cluster_uuid, roles, ..SearchReport::default() };
        DatabaseState { search: Some(Box::new(report)), ..DatabaseState::bare(DatabasePhase::Stopped) }
    }

    fn figures(&self) -> Vec<Figure> {
        self.shared().figures.clone()
    }

    fn reload_seeds(&self, context: &StartContext) -> Result<Program, RenderError> {
        self.command("seeds", &self.launch(context)?)
    }

    fn users(&self) -> Option<&dyn UsersDriver> {
        Some(self)
    }

    fn passwords(&self) -> Option<&dyn PasswordDriver> {
        Some(self)
    }

    fn health(&self) -> Option<&dyn HealthDriver> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn AdminDriver> {
        Some(self)
    }

    fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
        Some(self)
    }

    fn backups(&self) -> Option<&dyn BackupDriver> {
        Some(self.backups.as_ref()?)
    }
}

impl AdminDriver for Search {
    fn call(&self, goal: Goal, address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(self.advance_in_time(goal, None, address))
    }

    fn call_named<'a>(&'a self, call: &'a NamedCall, context: JobContext<'a>) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let NamedCall::RemoveMember(node) = call else {
                return Err(AdminError::NoSuchCall(call.to_string()));
            };
            self.advance_in_time(Goal::Remove, Some(node), context.address).await
        })
    }
}

impl Search {
    /// Makes one call towards the goal, for `node` or else for the local one.
    async fn advance_in_time(
        &self,
        goal: Goal,
        node: Option<&DatabaseIdentity>,
        address: IpAddr,
    ) -> Result<(), AdminError> {
        let advanced = timeout(CALL_WITHIN, self.advance(goal, node, address)).await;
        self.called.notify_one();
        advanced.unwrap_or_else(|_| Err(AdminError::Unavailable(ApiError::TimedOut.into())))
    }
}

impl UpgradeDriver for Search {
    fn rules(&self) -> VersionRules {
        VERSION_RULES
    }

    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let lib = self.settings.home(self.product).join("lib").to_string_lossy().into_owned();
            let list = Program { argv: vec!["ls".to_owned(), lib], env: BTreeMap::new() };
            let jars = tools.run(&list, CALL_WITHIN).await?.stdout;
            let prefix = format!("{}-", self.product.name());
            let version = jars.lines().find_map(|jar| Version::parse(jar.strip_prefix(&prefix)?.strip_suffix(".jar")?));
            Ok(version.map(|version| version.to_string()))
        })
    }

    fn volume_versions(&self) -> Versions {
        let last = volume::version(self.product, &self.settings.volume);
        Versions { program: None, readable_from: last.clone(), last }
    }
}
