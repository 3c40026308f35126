//! PostgreSQL with quorum commit, and a primary that the pilots elect.
//!
//! The launcher runs `pilot postgresql run`, which provides the data and then supervises the server. The driver votes in the
//! [`election`], and sends its commands to that supervisor over a Unix socket.

mod access;
mod archive;
mod backup;
mod command;
mod container;
mod crashes;
mod dialect;
mod entry;
mod greeting;
pub mod harness;
mod import;
mod launch;
mod leave;
mod link;
mod live;
mod pooler;
mod prepare;
mod reload;
mod settings;
mod sql;
mod supervisor;
mod top;
mod upgrade;
mod version;
mod volume;

pub use entry::POSTGRESQL;
pub use settings::Settings;

use access::Access;
use driver_core::accounts::UsersDriver;
use driver_core::backup::restored_users::RestoredUsers;
use driver_core::backup::runner::Backups;
use driver_core::health::HealthDriver;
use driver_core::import::agent::ImportDriver;
use driver_core::mesh::MeshDriver;
use driver_core::transition::mounted_certificate;
use driver_core::{
    AdminDriver, BackupDriver, BoxFuture, Driver, DriverArgs, Figure, Look, MovedAside, RenderError, StartContext,
    ToolRunner, UpgradeDriver, VolumeError, member, task,
};
use policies::database::DatabaseTraits;
use policies::database::postgresql::TRAITS;
use policies::world::version::Version;
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::id::DatabaseIdentity;
use protocol::launcher::DatabaseProgram;
use settings::Reloadable;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use volume::Files;

const NAME: &str = "postgresql";

/// The driver of one member. Clones share its state.
#[derive(Clone)]
struct Postgresql {
    /// The pod's name.
    name: String,
    adopted: bool,
    /// As they were when the pilot started.
    settings: Settings,
    access: Access,
    files: Files,
    backups: Option<Arc<Backups<Self>>>,
    live: Arc<live::Live>,
    reload: Arc<reload::Reload>,
    starts: Arc<Mutex<Starts>>,
    restored_users: Arc<RestoredUsers>,
}

/// What one start leaves for the next.
#[derive(Default)]
struct Starts {
    /// The version in the image.
    installed: Option<Version>,
    /// The version in `previous_bin`.
    previous: Option<Version>,
    /// What its server wrote to the standard error when it was run for its version.
    previous_errors: Option<String>,
    /// The identity that was last drawn for an empty volume.
    joins_as: Option<election::VoterId>,
}

impl Postgresql {
    fn new(args: &DriverArgs, settings: Settings, reloadable: Reloadable) -> Self {
        Self {
            name: args.pod.clone(),
            adopted: args.adopt,
            access: Access {
                config: settings.config.clone(),
                tls: mounted_certificate(settings.client_tls(), settings.tls_mode),
                tls_mode: settings.tls_mode,
                credentials: settings.credentials.clone(),
            },
            files: Files::new(&settings.volume, &settings.data),
            backups: None,
            live: Arc::default(),
            reload: Arc::new(reload::Reload::new(args, &settings.config, reloadable)),
            starts: Arc::default(),
            restored_users: Arc::default(),
            settings,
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
    async fn on_volume<T, W>(&self, work: W) -> io::Result<T>
    where
        T: Send + 'static,
        W: FnOnce(&Files) -> io::Result<T> + Send + 'static,
    {
        member::unblocked(self.files.clone(), work).await
    }
}

impl Driver for Postgresql {
    fn name(&self) -> &'static str {
        NAME
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    /// There is no drain: on SIGTERM the supervisor shuts the server down.
    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let launch = self.launch(context.address);
        let run = self.command(&["run"], &launch)?;
        Ok(task::without_drain(run, self.command(&["leave"], &launch)?))
    }

    fn prepare<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async move {
            self.get_ready(context.kind).await.map_err(|error| error.to_string())?;
            Ok(context)
        })
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        member::as_reported(self.files.state(known), self.adopted, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        self.files.move_aside(label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(async move {
            self.reload.begin_if_due();
            self.look(look).await
        })
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        Some(member::OPERATION_PROBE_EVERY)
    }

    fn probe_due(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.next_probe())
    }

    fn figures(&self) -> Vec<Figure> {
        self.last_figures()
    }

    fn stopped(&self) -> DatabaseState {
        self.process_has_ended();
        DatabaseState::bare(DatabasePhase::Stopped)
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

    fn mesh(&self) -> Option<&dyn MeshDriver> {
        Some(self)
    }

    fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
        Some(self)
    }

    fn backups(&self) -> Option<&dyn BackupDriver> {
        Some(self.backups.as_deref()?)
    }
}
