//! etcd in a sandbox.

use super::chaos::EtcdWorkload;
use super::distribution::{BEFORE, CURRENT, Installation};
use super::gateway::{DELETE, Gateway, PATIENT, everything};
use super::{ENTRY, addresses, secrets};
use crate::chaos::Workload;
use crate::database::{ClientError, Entry, Pod, Server};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::engine::pilot_command;
use crate::sandbox::layout::Layout;
use crate::sandbox::manifests;
use crate::sandbox::secrets::{ADMIN_USER, PILOT_USER, secret};
use async_trait::async_trait;
use driver_core::member::Certificate;
use driver_etcd::Settings;
use serde_json::Value;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

/// The data directory within the database's folder on a volume.
pub(super) const DATA: &str = "data";
/// The quota of [`Setup::Maintenance`] in bytes.
pub(super) const SMALL_QUOTA: usize = 16 << 20;

/// How a sandbox's cluster is configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    /// The defaults.
    Plain,
    /// Passwords, and TLS on both ports.
    Secure,
    /// A small quota, early defragmentation and frequent comparisons of the hashes.
    Maintenance,
    /// It starts on the previous minor version.
    Upgrade,
    /// It starts without pods, and its pilots adopt the data that they find.
    Adoption,
}

impl Setup {
    /// The server for this setup, which is downloaded on first use. Blocks.
    ///
    /// # Errors
    /// If etcd is not on this machine and cannot be fetched.
    pub fn server(self, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
        let current = CURRENT.find(progress)?;
        let first = if self == Self::Upgrade { BEFORE.find(progress)? } else { current.clone() };
        Ok(Arc::new(Servers { setup: self, first, current }))
    }
}

#[derive(Debug, Clone)]
pub(super) struct Servers {
    setup: Setup,
    /// The version that a new cluster runs.
    pub(super) first: Installation,
    /// The version that pods run if their image has its tag.
    pub(super) current: Installation,
}

#[async_trait]
impl Server for Servers {
    fn entry(&self) -> &'static Entry {
        &ENTRY
    }

    fn title(&self) -> String {
        format!("etcd {}", self.first.version)
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        let Some(peer_address) = addresses::peer(pod.name, pod.address) else {
            return Err(io::Error::other(format!("{} has no peer address: use at most 256 members", pod.name)));
        };
        let is_current = pod.image.ends_with(&format!(":{}", self.current.version));
        let installation = if is_current { &self.current } else { &self.first };
        let mut settings = Settings::default();
        settings.volume.clone_from(&pod.data);
        settings.data = DATA.to_owned();
        settings.config.clone_from(&pod.config);
        settings.bin = Some(installation.bin.clone());
        settings.pilot = pilot_command(pod.options)?;
        settings.peer_address = Some(peer_address);
        settings.overrides = pod.overrides.map(str::to_owned);
        let layout = &pod.options.layout;
        match self.setup {
            Setup::Secure => {
                // `prepare` does not know the sandbox's addresses, which the certificates need.
                secrets::create(layout, pod.options.octet)?;
                settings.tls.client = Some(Certificate::new(secret(layout, secrets::TLS)));
                settings.tls.internode = Some(Certificate::new(secret(layout, secrets::TLS)));
            }
            Setup::Maintenance => {
                let own = pod.overrides.unwrap_or_default();
                settings.overrides = Some(format!("quota-backend-bytes: {SMALL_QUOTA}\n{own}"));
                settings.compare_every = "5s".to_owned();
                settings.defragment_above_mib = 2;
            }
            Setup::Plain | Setup::Upgrade | Setup::Adoption => {}
        }
        if secrets::has_passwords(layout) {
            settings.credentials = Some(secret(layout, PILOT_USER));
            settings.superuser = Some(secret(layout, ADMIN_USER));
        }
        Ok(serde_json::to_vec(&settings)?)
    }

    fn adapt_stateful_set(&self, set: &mut Value) {
        manifests::set_client_port(set, ENTRY.client_port);
        if self.setup == Setup::Adoption {
            manifests::await_adoption(set);
        }
    }

    fn writer_settings(&self, layout: &Layout) -> io::Result<WriterSettings> {
        secrets::writer_settings(layout, self.setup == Setup::Secure)
    }

    fn chaos_workload(&self) -> Option<Arc<dyn Workload>> {
        Some(Arc::new(EtcdWorkload))
    }

    /// Deletes every key, because a restore without `--replace` needs a cluster that has none.
    async fn delete_rows(&self, contacts: &[SocketAddr], layout: &Layout) -> Result<(), ClientError> {
        let gateway = Gateway::new(contacts, &self.writer_settings(layout)?);
        gateway.ask(DELETE, &everything(), PATIENT).await?;
        Ok(())
    }

    fn is_server_process(&self, command_line: &str) -> bool {
        command_line.contains("--listen-peer-urls")
    }
}
