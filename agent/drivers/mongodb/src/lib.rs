//! MongoDB replica sets.
//!
//! The driver probes the local member over its [`wire`] protocol, and makes the calls that [`steps::database::mongodb`] derives from
//! that. The launcher starts the server through `pilot mongodb`, which also builds every new data directory beside the live one.

mod access;
mod admin;
mod archive;
mod backup;
mod cache;
mod certificate;
mod commits;
mod container;
mod crashes;
mod declared;
mod details;
mod election;
mod entry;
mod former;
mod import;
mod launch;
mod own_entry;
mod own_load;
mod prepare;
mod primary;
mod probe;
mod role;
mod settings;
mod sizes;
mod steering;
mod sync_source;
mod tolerance;
mod top;
mod upgrade;
mod users;
mod view;
mod volume;
mod waits;
mod watch;
pub mod wire;

pub use bson;
pub use entry::MONGODB;
pub use settings::Settings;

use access::Access;
use bootstrap::database::mongodb::PORT;
use driver_core::accounts::{PasswordDriver, UsersDriver};
use driver_core::backup::restored_users::RestoredUsers;
use driver_core::backup::runner::Backups;
use driver_core::health::HealthDriver;
use driver_core::import::agent::ImportDriver;
use driver_core::transition::mounted_certificate;
use driver_core::{
    AdminDriver, BackupDriver, BoxFuture, Driver, DriverArgs, Figure, Look, MovedAside, RenderError, StartContext,
    ToolRunner, UpgradeDriver, VolumeError, member, task,
};
use policies::database::DatabaseTraits;
use policies::database::mongodb::TRAITS;
use policies::world::version::Version;
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId};
use protocol::launcher::DatabaseProgram;
use settings::Overrides;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use steps::database::mongodb::observe::Observation;
use tokio::sync::Notify;
use tokio::time::Instant;
use volume::Files;
use wire::{Client, Endpoint, WireError};

const NAME: &str = "mongodb";

/// The driver of one member. Clones share its state.
#[derive(Clone)]
struct Mongo {
    /// The pod's name.
    name: String,
    adopted: bool,
    settings: Settings,
    overrides: Overrides,
    access: Access,
    files: Files,
    backups: Option<Arc<Backups<Self>>>,
    copied: Arc<backup::Copied>,
    watched: Arc<tokio::sync::Mutex<Option<watch::Watched>>>,
    commits: Arc<tokio::sync::Mutex<commits::Commits>>,
    shared: Arc<Mutex<Shared>>,
    restored_users: Arc<RestoredUsers>,
    /// Wakes the probe after an admin call.
    called: Arc<Notify>,
}

/// What probes, admin calls and starts share.
#[derive(Default)]
struct Shared {
    report: AdminReport,
    figures: Vec<Figure>,
    own_threads: Option<driver_core::health::threads::OwnThreads>,
    early_probe: Option<Instant>,
    /// The last probe that showed the members. It is taken when the process ends.
    last_seen: Option<Observation>,
    /// What the last probe says that the set survives.
    tolerance: Option<protocol::tolerance::Tolerance>,
    /// The version in the image.
    installed: Option<Version>,
    /// The replica set's name, from the last start or probe.
    replica_set: Option<String>,
    /// The `_id` that was chosen for an empty volume, until a process has run under it.
    joins_as: Option<u32>,
    /// The recovery that this member has staged its data for, and the position of that data.
    staged: Option<(OperationId, u64)>,
    steering: steering::Steering,
    /// How long a backup may keep writes from reaching a majority.
    backup_pause: std::time::Duration,
    /// Whether a backup of this pilot is copying the files under the server's lock.
    is_copying: bool,
}

/// The port of the member at this address.
fn endpoint(address: IpAddr) -> Endpoint {
    Endpoint::Tcp(SocketAddr::new(address, PORT))
}

impl Mongo {
    fn new(args: &DriverArgs, mut settings: Settings, overrides: Overrides) -> Self {
        // The settings with optional passwords reach a pod before it is recreated with their Secrets.
        if settings.optional_passwords && settings.key_file.take_if(|key| !key.exists()).is_some() {
            settings.credentials = None;
            settings.superuser = None;
        }
        Self {
            name: args.pod.clone(),
            adopted: args.adopt,
            overrides,
            access: Access {
                tls: mounted_certificate(settings.client_tls(), settings.tls_mode),
                tls_mode: settings.tls_mode,
                optional_passwords: settings.optional_passwords,
                loaded_tls: Some(settings.config.join(certificate::LOADED)),
                credentials: settings.credentials.clone(),
                key_file: settings.key_file.clone(),
            },
            files: Files {
                root: settings.volume.clone(),
                data_dir: member::data_directory(&settings.volume, &settings.data),
            },
            settings,
            backups: None,
            copied: Arc::default(),
            watched: Arc::default(),
            commits: Arc::default(),
            shared: Arc::default(),
            restored_users: Arc::default(),
            called: Arc::default(),
        }
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The version in the image, once it is known.
    fn installed(&self) -> Option<Version> {
        self.shared().installed.clone()
    }

    /// Connects to the member at this address. A locked member does not learn of a new password, so the key must do too.
    async fn connect(&self, address: IpAddr) -> Result<Client, WireError> {
        self.access.connect_as_either(&endpoint(address)).await
    }

    /// Reads or writes the volume on a thread that may block.
    async fn on_volume<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        member::unblocked(self.files.clone(), work).await
    }
}

impl Driver for Mongo {
    fn name(&self) -> &'static str {
        NAME
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let launch = self.launch_in(&context.cluster_name, context.address)?;
        // On SIGTERM the server finishes its requests and, if it is the primary, steps down.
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

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        let state = self.files.state(known);
        member::as_reported(state, self.adopted, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        self.files.move_aside(label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(self.look(look))
    }

    fn requires_login(&self) -> Option<bool> {
        Some(self.settings.credentials.is_some() && !self.settings.optional_passwords)
    }

    fn probe_due(&self) -> BoxFuture<'_, ()> {
        let early = self.shared().early_probe;
        Box::pin(member::next_probe(early, &self.called))
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        Some(member::OPERATION_PROBE_EVERY)
    }

    fn stopped(&self) -> DatabaseState {
        // The next container may give its process the same ID.
        if let Ok(mut watched) = self.watched.try_lock() {
            *watched = None;
        }
        self.process_has_ended();
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    fn launcher_is_unreachable(&self, address: IpAddr) {
        self.check_for_end(SocketAddr::new(address, PORT));
    }

    fn figures(&self) -> Vec<Figure> {
        self.shared().figures.clone()
    }

    fn imports(&self) -> Option<&dyn ImportDriver> {
        Some(self)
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
        Some(self.backups.as_deref()?)
    }
}
