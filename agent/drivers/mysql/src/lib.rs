//! MySQL with single-primary Group Replication.
//!
//! The driver probes the local member over SQL, and makes the calls that [`steps::database::mysql`] derives from that. The
//! launcher starts the server through `pilot mysql`, which first builds any new data directory beside the live one.

mod access;
mod accounts;
mod archive;
mod backup;
mod command;
mod container;
mod crashes;
mod entry;
mod import;
mod launch;
mod leave;
mod live;
mod overrides;
mod prepare;
mod progress;
mod relaxed;
mod relay_logs;
mod settings;
mod sql;
mod top;
mod upgrade;
mod volume;

pub use entry::MYSQL;
pub use settings::Settings;

use access::Access;
use driver_core::accounts::UsersDriver;
use driver_core::backup::restored_users::RestoredUsers;
use driver_core::backup::runner::Backups;
use driver_core::health::HealthDriver;
use driver_core::import::agent::ImportDriver;
use driver_core::transition::mounted_certificate;
use driver_core::{
    AdminDriver, BackupDriver, BoxFuture, Driver, DriverArgs, Figure, Look, MovedAside, RenderError, StartContext,
    ToolRunner, UpgradeDriver, VolumeError, member,
};
use overrides::Overrides;
use policies::database::DatabaseTraits;
use policies::database::mysql::TRAITS;
use policies::world::version::Version;
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::id::DatabaseIdentity;
use protocol::launcher::DatabaseProgram;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use volume::Files;

const NAME: &str = "mysql";
/// How many threads may wait for the volume. A cancelled call keeps its thread for as long as the volume hangs.
const VOLUME_THREADS: usize = 8;

/// The driver of one member. Clones share its state.
#[derive(Clone)]
struct Mysql {
    /// The pod's name.
    name: String,
    adopted: bool,
    settings: Settings,
    overrides: Overrides,
    access: Access,
    files: Files,
    backups: Option<Arc<Backups<Self>>>,
    live: Arc<live::Live>,
    starts: Arc<Mutex<Starts>>,
    restored_users: Arc<RestoredUsers>,
    volume_threads: Arc<Semaphore>,
}

/// What one start leaves for the next.
#[derive(Default)]
struct Starts {
    /// The version in the image.
    installed: Option<Version>,
    /// The `server_uuid` that was last drawn for an empty volume.
    joins_as: Option<String>,
}

impl Mysql {
    fn new(args: &DriverArgs, settings: Settings, overrides: Overrides) -> Self {
        let access = Access {
            config: settings.config.clone(),
            tls: mounted_certificate(settings.client_tls(), settings.tls_mode),
            tls_mode: settings.tls_mode,
            credentials: settings.credentials.clone(),
            own_address: settings.peer_address,
        };
        Self {
            name: args.pod.clone(),
            adopted: args.adopt,
            files: Files {
                root: settings.volume.clone(),
                data_dir: member::data_directory(&settings.volume, &settings.data),
            },
            settings,
            overrides,
            access,
            backups: None,
            live: Arc::default(),
            starts: Arc::default(),
            restored_users: Arc::default(),
            volume_threads: Arc::new(Semaphore::new(VOLUME_THREADS)),
        }
    }

    fn starts(&self) -> MutexGuard<'_, Starts> {
        self.starts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The version in the image, once it is known.
    fn installed(&self) -> Option<Version> {
        self.starts().installed.clone()
    }

    /// Reads or writes the volume on a thread that may block.
    async fn on_volume<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let permit = self.volume_threads.clone().acquire_owned().await.map_err(io::Error::other)?;
        member::unblocked((self.files.clone(), permit), |(files, _)| work(files)).await
    }
}

impl Driver for Mysql {
    fn name(&self) -> &'static str {
        NAME
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn prepare<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async move {
            match self.get_ready(&context).await {
                Ok(()) => Ok(context),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    /// The drain hands nothing over: on SIGTERM the server leaves the group, which elects another primary at once.
    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let launch = self.launch(context.address)?;
        Ok(DatabaseProgram {
            files: std::collections::BTreeMap::new(),
            run: self.command(&["start"], &launch)?,
            drain: self.command(&["drain"], &launch)?,
            leave: self.command(&["leave"], &launch)?,
        })
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        member::as_reported(self.files.state(known), self.adopted, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        self.files.move_aside(label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(self.look(look))
    }

    fn probe_due(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.next_probe())
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        Some(member::OPERATION_PROBE_EVERY)
    }

    fn stopped(&self) -> DatabaseState {
        self.process_has_ended();
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    fn figures(&self) -> Vec<Figure> {
        self.last_figures()
    }

    fn backups(&self) -> Option<&dyn BackupDriver> {
        Some(self.backups.as_deref()?)
    }

    fn admin(&self) -> Option<&dyn AdminDriver> {
        Some(self)
    }

    fn imports(&self) -> Option<&dyn ImportDriver> {
        Some(self)
    }

    fn users(&self) -> Option<&dyn UsersDriver> {
        Some(self)
    }

    fn health(&self) -> Option<&dyn HealthDriver> {
        Some(self)
    }

    fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
        Some(self)
    }
}
