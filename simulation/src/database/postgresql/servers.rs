//! PostgreSQL in a sandbox.

use super::ENTRY;
use super::chaos::PostgresWorkload;
use super::distribution::{self, V17, install};
use super::sql::Target;
use crate::chaos::Workload;
use crate::database::{ClientError, Entry, Pod, Server};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::conda::Installation;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::engine::Sandbox;
use crate::sandbox::layout::Layout;
use crate::sandbox::secrets::{self, PILOT_USER, secret};
use crate::sandbox::{manifests, unprivileged};
use crate::scenario::sandbox::{StoryError, failed};
use async_trait::async_trait;
use driver_core::member::Certificate;
use driver_postgresql::Settings;
use serde_json::Value;
use std::any::Any;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// The superuser, and the name of its Secret.
pub(super) const SUPERUSER: &str = "postgres";
/// The application's user, and the name of its Secret.
pub(super) const APPLICATION: &str = "app";
pub(super) const APPLICATION_DATABASE: &str = "shop";
/// The settings of a small server on a shared machine.
pub(super) const SMALL: &[&str] = &["shared_buffers=16MB", "min_wal_size=32MB", "max_wal_size=128MB"];

/// How a sandbox's cluster is configured. Every setup has passwords and an application's account.
///
/// `PILOT_POSTGRESQL` selects 15, 16 or 17 instead of 18, unless the setup names one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// The defaults.
    Plain,
    /// The defaults on PostgreSQL 17.
    Seventeen,
    /// Clients and members use TLS with a certificate from a Secret.
    Secure,
    /// It starts on an older minor version, and can be upgraded to the current one.
    MinorUpgrade,
    /// It starts on 17 or an older selected version, and can be upgraded to 18. Newer pods also have the old programs,
    /// as with `upgradeFrom`.
    MajorUpgrade,
    /// It starts without pods, and its pilots adopt the data directory that they find.
    Adoption,
}

impl Setup {
    /// The server for this setup, which is downloaded on first use. Blocks.
    ///
    /// # Errors
    /// If PostgreSQL is not installed and cannot be fetched.
    pub fn server(self, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
        let selected = distribution::selected()?;
        let (first, next) = match self {
            Self::Plain | Self::Secure | Self::Adoption => (selected.current, selected.current),
            Self::Seventeen => (V17.current, V17.current),
            Self::MinorUpgrade => (selected.before, selected.current),
            Self::MajorUpgrade => distribution::major_upgrade()?,
        };
        let first = install(first, progress)?;
        let next = install(next, progress)?;
        Ok(Arc::new(Servers { setup: self, first, next, layout: Arc::default() }))
    }
}

#[derive(Debug)]
pub(super) struct Servers {
    setup: Setup,
    /// The version that a new cluster runs.
    pub(super) first: Installation,
    /// The version that pods run if their image has its tag.
    pub(super) next: Installation,
    /// The first sandbox that was started, where a chaos workload finds the passwords and the members.
    layout: Arc<OnceLock<Layout>>,
}

#[async_trait]
impl Server for Servers {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("PostgreSQL {}", self.first.version)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let layout = &pod.options.layout;
        let mut settings = Settings::default();
        settings.volume.clone_from(&pod.data);
        settings.config.clone_from(&pod.config);
        settings.pilot = unprivileged::pilot(pod.options)?;
        settings.peer_address = Some(pod.address);
        settings.bin = Some(self.first.bin.clone());
        if pod.image.ends_with(&format!(":{}", self.next.version)) {
            let previous = settings.bin.replace(self.next.bin.clone());
            if self.setup == Setup::MajorUpgrade {
                settings.previous_bin = previous;
            }
        }
        let mut overrides: Vec<&str> = SMALL.to_vec();
        overrides.extend(pod.overrides);
        settings.overrides = Some(overrides.join("\n"));
        settings.credentials = Some(secret(layout, PILOT_USER));
        settings.application = Some(secret(layout, APPLICATION));
        match self.setup {
            // As `pilot inject` configures a pod whose PGDATA is the root of its volume.
            Setup::Adoption => settings.data = String::new(),
            Setup::Plain | Setup::Seventeen | Setup::Secure | Setup::MinorUpgrade | Setup::MajorUpgrade => {
                settings.superuser = Some(secret(layout, SUPERUSER));
            }
        }
        if self.setup == Setup::Secure {
            secrets::create(layout, pod.options.octet)?;
            settings.tls.client = Some(Certificate::new(secret(layout, secrets::TLS)));
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn prepare(&self, layout: &Layout) -> io::Result<()> {
        unprivileged::prepare(layout)?;
        for user in [PILOT_USER, SUPERUSER, APPLICATION] {
            if !secret(layout, user).join("password").exists() {
                secrets::create_password(layout, user)?;
            }
        }
        self.layout.get_or_init(|| layout.clone());
        fs::write(secret(layout, APPLICATION).join("database"), APPLICATION_DATABASE)
    }

    fn container_command(&self, pod: &Pod<'_>, command: Vec<String>) -> io::Result<Vec<String>> {
        unprivileged::container_command(pod, command)
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        manifests::set_client_port(set, ENTRY.client_port);
        if self.setup == Setup::Adoption {
            manifests::await_adoption(set);
        }
    }

    fn writer_settings(&self, layout: &Layout) -> io::Result<WriterSettings> {
        let settings = secrets::writer_settings(layout, self.setup == Setup::Secure)?;
        secrets::log_in(layout, SUPERUSER, settings)
    }

    fn muted_log_targets(&self) -> &'static [&'static str] {
        &["tokio_postgres"]
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(PostgresWorkload::new(Arc::clone(&self.layout))))
    }

    /// Drops the tables of every database, because a restore without `--replace` needs a cluster that has none.
    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let primary = Target::primary(contacts, &self.writer_settings(layout)?);
        let databases = "SELECT datname FROM pg_database WHERE datallowconn";
        let statements = "SELECT format('DROP TABLE IF EXISTS %I.%I CASCADE', schemaname, tablename) FROM pg_tables \
                          WHERE schemaname NOT IN ('pg_catalog', 'information_schema')";
        for name in primary.clone().client().column(databases).await? {
            let database = primary.clone().in_database(&name).client();
            for statement in database.column(statements).await? {
                database.execute(&statement).await?;
            }
        }
        Ok(())
    }

    /// The launcher's child is the supervisor, which runs the postmaster.
    fn is_server_process(&self, command_line: &str) -> bool {
        command_line.contains("\0postgresql\0run")
    }
}

pub(super) fn servers(sandbox: &Sandbox) -> Result<&Servers, StoryError> {
    let server: &dyn Any = sandbox.database();
    server.downcast_ref().ok_or_else(|| failed("the sandbox does not run PostgreSQL"))
}
