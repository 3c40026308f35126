//! etcd.
//!
//! The driver probes the local member over HTTP, and makes the calls that [`steps::database::etcd`] derives from that. The launcher
//! starts the server through `pilot etcd`, which also builds every new data directory beside the live one.

mod admin;
mod alarms;
mod backup;
mod bolt;
mod commits;
mod container;
mod counter;
mod crashes;
mod damage;
mod entry;
mod gateway;
mod grpc;
mod hashes;
mod http;
mod join;
mod launch;
mod members;
mod metrics;
mod password;
mod peers;
mod prepare;
mod probe;
mod protobuf;
mod repair;
mod settings;
mod tool;
mod top;
mod upgrade;
mod users;
mod volume;
mod wal;
mod watch;

pub use entry::ETCD;
pub use settings::Settings;

use bootstrap::database::etcd::{CLIENT_PORT, METRICS_PORT};
use driver_core::accounts::PasswordDriver;
use driver_core::backup::runner::Backups;
use driver_core::health::HealthDriver;
use driver_core::layout::Layout;
use driver_core::protection::Protection;
use driver_core::{
    AdminDriver, BackupDriver, BoxFuture, Driver, DriverArgs, Figure, Look, MovedAside, RenderError, StartContext,
    StartKind, ToolRunner, UpgradeDriver, VolumeError, member, task,
};
use gateway::{Access, Gateway};
use http::Connection;
use launch::WithoutLog;
use peers::PeerPorts;
use policies::database::DatabaseTraits;
use policies::database::etcd::TRAITS;
use policies::world::version::Version;
use probe::Prober;
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState, Disk, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId};
use protocol::launcher::DatabaseProgram;
use settings::{Flags, Parsed};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use volume::Files;

const NAME: &str = "etcd";
/// The first release whose tools can skip revisions, so that no client takes a new history for the one that it knows.
const BUMP_SINCE: &str = "3.5.10";
/// The name of the snapshot in a backup and in a staging directory.
const SNAPSHOT_FILE: &str = "snapshot.db";
/// Room for the staged log and the live one, beside a snapshot and its restored copy.
const STAGING_RESERVE: u64 = 256 << 20;

/// The driver of one member.
struct Etcd {
    /// The pod's name, which is also the member's.
    name: String,
    adopted: bool,
    settings: Settings,
    overrides: Flags,
    compare_every: Duration,
    access: Access,
    files: Files,
    layout: Layout,
    backups: Option<Box<Backups<Self>>>,
    watched: tokio::sync::Mutex<Option<watch::Watched>>,
    commits: tokio::sync::Mutex<commits::Commits>,
    shared: Arc<Mutex<Shared>>,
    /// Wakes the probe after an admin call.
    called: Notify,
}

/// What probes, admin calls and starts share.
#[derive(Default)]
struct Shared {
    report: AdminReport,
    figures: Vec<Figure>,
    early_probe: Option<Instant>,
    /// The version in the image.
    installed: Option<Version>,
    /// The `--initial-cluster` of a member that was just added.
    initial_cluster: Option<String>,
    /// When the last defragmentation ended.
    defragmented: Option<Instant>,
    /// The compacted revision at the last successful one, or at the last probe without an alarm.
    defragmented_at: Option<u64>,
    /// The recovery that this member has staged its data for, and the position of that data.
    staged: Option<(OperationId, u64)>,
    hashes: watch::HashCheck,
    damage: damage::DamageCheck,
    log: Option<commits::LogState>,
    /// The token of the last probe, which the check for commits uses too.
    token: Option<String>,
    /// Whether the volume is unwritable and another member commits. A leader that waits for its disk does not learn of an election.
    is_superseded: bool,
    /// The volume's usage at the last probe.
    disk: Option<Disk>,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Etcd {
    fn new(args: &DriverArgs, settings: &Settings, parsed: &Parsed) -> Self {
        Self {
            name: args.pod.clone(),
            adopted: args.adopt,
            overrides: parsed.flags.clone(),
            compare_every: parsed.compare_every,
            access: Access { tls: settings.client_tls(), credentials: settings.credentials.clone() },
            files: Files {
                root: settings.volume.clone(),
                data_dir: member::data_directory(&settings.volume, &settings.data),
            },
            layout: volume::layout(&settings.data),
            settings: settings.clone(),
            backups: None,
            watched: tokio::sync::Mutex::default(),
            commits: tokio::sync::Mutex::default(),
            shared: Arc::default(),
            called: Notify::new(),
        }
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        lock(&self.shared)
    }

    fn gateway(&self, address: IpAddr) -> Gateway {
        Gateway::new(SocketAddr::new(address, CLIENT_PORT), &self.access)
    }

    fn prober(&self, address: IpAddr) -> Prober {
        let metrics = Connection::new(SocketAddr::new(address, METRICS_PORT), None);
        Prober::new(metrics, PeerPorts::new(self.peer_port(address), self.peer_tls()), self.gateway(address))
    }
}

impl Driver for Etcd {
    fn name(&self) -> &'static str {
        NAME
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let without_log = match context.kind {
            StartKind::Found => WithoutLog::Form,
            StartKind::Join => self.shared().initial_cluster.clone().map_or(WithoutLog::Fail, WithoutLog::Join),
            StartKind::Return | StartKind::Adopt => WithoutLog::Fail,
        };
        let launch = self.launch(context.address, without_log)?;
        // On SIGTERM the server finishes its requests and, if it is the leader, hands over.
        Ok(task::without_drain(self.command(&["start"], &launch)?, self.command(&["leave"], &launch)?))
    }

    fn prepare<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async move {
            self.get_ready(&context).await.map_err(|error| error.to_string())?;
            Ok(context)
        })
    }

    fn protection(&self) -> Option<Protection> {
        Some(Protection::of_secrets(self.settings.credentials.as_deref(), &self.settings.tls))
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        let state = self.files.state(&self.layout, known);
        member::as_reported(state, self.adopted, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        self.shared().damage = damage::DamageCheck::default();
        self.layout.move_aside(&self.files.root, label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(self.look(look))
    }

    fn probe_due(&self) -> BoxFuture<'_, ()> {
        let early = self.shared().early_probe;
        Box::pin(member::next_probe(early, &self.called))
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        Some(member::OPERATION_PROBE_EVERY)
    }

    fn stopped(&self) -> DatabaseState {
        self.check_for_damage();
        self.forget_probe();
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    fn figures(&self) -> Vec<Figure> {
        self.shared().figures.clone()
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
        Some(self.backups.as_deref()?)
    }
}
