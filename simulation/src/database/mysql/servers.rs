//! MySQL in a sandbox.

pub(super) use crate::sandbox::secrets::{log_in, password};

use super::chaos::MySqlWorkload;
use super::distribution::{CLIENT, CURRENT, NEXT};
use super::pymysql::{Connection, PATIENT, quoted};
use super::{ENTRY, own_address};
use crate::chaos::Workload;
use crate::database::{ClientError, Entry, Pod, Server};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::conda::Installation;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::engine::{Sandbox, pilot_command};
use crate::sandbox::layout::Layout;
use crate::sandbox::secrets::{self, PILOT_USER, secret};
use crate::sandbox::{addresses, manifests};
use crate::scenario::sandbox::voters::items;
use crate::scenario::sandbox::{StoryError, failed};
use async_trait::async_trait;
use driver_core::member::Certificate;
use driver_mysql::Settings;
use serde_json::Value;
use std::any::Any;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// The data directory within the database's folder on a volume. An adopted server has that folder itself.
pub(super) const DATA: &str = "data";
/// The superuser, and the name of its Secret.
pub(super) const ROOT: &str = "root";
/// The application's user, and the name of its Secret.
pub(super) const APPLICATION: &str = "app";
pub(super) const APPLICATION_DATABASE: &str = "shop";
/// The settings of a small server on a shared machine. Failure detection keeps its timing.
pub(super) const SMALL: &[&str] = &[
    "innodb_buffer_pool_size=32M",
    "innodb_redo_log_capacity=8M",
    "innodb_log_buffer_size=4M",
    "performance_schema_digests_size=2000",
    "performance_schema_events_statements_history_long_size=100",
];

/// How a sandbox's cluster is configured. Every setup has passwords and an application's account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// MySQL 8.4 with the defaults.
    Plain,
    /// MySQL 9 with the defaults.
    Next,
    /// Clients and members use TLS with a certificate from a Secret.
    Secure,
    /// It starts on 8.4, and can be upgraded to 9.
    Upgrade,
    /// It starts without pods, and its pilots adopt the data directory that they find.
    Adoption,
}

impl Setup {
    /// The server for this setup. It and its client are downloaded on first use. Blocks.
    ///
    /// # Errors
    /// If MySQL or PyMySQL is not installed and cannot be fetched.
    pub fn server(self, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
        CLIENT.find(progress)?;
        let release = if self == Self::Next { NEXT } else { CURRENT };
        let first = release.find(progress)?;
        let next = if self == Self::Upgrade { NEXT.find(progress)? } else { first.clone() };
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
    /// The first sandbox that was started, where a chaos workload finds the superuser's password.
    layout: Arc<OnceLock<Layout>>,
}

#[async_trait]
impl Server for Servers {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("MySQL {}", self.first.version)
    }

    fn prepare(&self, layout: &Layout) -> io::Result<()> {
        self.layout.get_or_init(|| layout.clone());
        for user in [PILOT_USER, ROOT, APPLICATION] {
            if password(layout, user).is_err() {
                secrets::create_password(layout, user)?;
            }
        }
        fs::write(secret(layout, APPLICATION).join("database"), APPLICATION_DATABASE)?;
        own_address::build(layout)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let layout = &pod.options.layout;
        let address = addresses::peer(pod.name, pod.address)
            .ok_or_else(|| io::Error::other(format!("{} has no peer address: use at most nine members", pod.name)))?;
        let has_next_tag = pod.image.rsplit(':').next() == Some(self.next.version.as_str());
        let Installation { bin, version } = if has_next_tag { &self.next } else { &self.first };
        let mut settings = Settings {
            bin: Some(own_address::wrap(layout, bin, version, address)?),
            peer_address: Some(address),
            ..Settings::default()
        };
        // MySQL cannot clone from an IPv6 address, so `.ci/ipv6` gives the members names.
        settings.domain = address.is_ipv6().then(|| "members.test".to_owned());
        settings.pilot = pilot_command(pod.options)?;
        settings.config.clone_from(&pod.config);
        settings.volume.clone_from(&pod.data);
        // The last value of a setting counts, so the user's own come last.
        settings.overrides = Some(format!("{}\n{}", SMALL.join("\n"), pod.overrides.unwrap_or_default()));
        settings.credentials = Some(secret(layout, PILOT_USER));
        settings.application = Some(secret(layout, APPLICATION));
        if self.setup == Setup::Adoption {
            // As `pilot inject` configures a pod of the official image.
            settings.data = String::new();
        } else {
            settings.data = DATA.to_owned();
            settings.superuser = Some(secret(layout, ROOT));
        }
        if self.setup == Setup::Secure {
            // The certificates name the sandbox's addresses, which `prepare` does not know.
            secrets::create(layout, pod.options.octet)?;
            settings.tls.client = Some(Certificate::new(secret(layout, secrets::TLS)));
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        if self.setup == Setup::Adoption {
            manifests::await_adoption(set);
        }
        manifests::set_client_port(set, ENTRY.client_port);
    }

    fn writer_settings(&self, layout: &Layout) -> io::Result<WriterSettings> {
        log_in(layout, ROOT, secrets::writer_settings(layout, self.setup == Setup::Secure)?)
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(MySqlWorkload::new(Arc::clone(&self.layout))))
    }

    /// Drops every database that has tables, because a restore without `--replace` needs a cluster that has none.
    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let primary = Connection::to_primary(contacts, &self.writer_settings(layout)?);
        let list = "SELECT DISTINCT table_schema FROM information_schema.tables \
                    WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";
        let databases = primary.run(list, PATIENT).await?;
        for name in items(&databases).iter().filter_map(|row| row[0].as_str()) {
            primary.run(&format!("DROP DATABASE {}", quoted(name)), PATIENT).await?;
        }
        Ok(())
    }

    fn is_server_process(&self, command_line: &str) -> bool {
        command_line.contains("/mysqld\0")
    }
}

pub(super) fn servers(sandbox: &Sandbox) -> Result<&Servers, StoryError> {
    let server: &dyn Any = sandbox.database();
    server.downcast_ref().ok_or_else(|| failed("the sandbox does not run MySQL"))
}
