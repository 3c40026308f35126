//! What is checked and done before a start.

use crate::Etcd;
use crate::join::Joiner;
use crate::volume::PEER_URL;
use driver_core::credentials::{Credentials, CredentialsError};
use driver_core::tls::mounted::{Mounted, TlsError};
use driver_core::{RenderError, StartContext, StartKind, notes};
use std::io;

/// Why the server must not start yet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotReady {
    #[error(transparent)]
    Settings(#[from] RenderError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("the certificate for traffic between members is not valid for {0}: add `*.{1}` to its DNS names")]
    PeerName(String, String),
    #[error(
        "the other members know this one under another peer URL than {0}: revert the change to `tls.internode` or the \
         headless Service. To change either, restore a backup into a new cluster"
    )]
    PeerUrlChanged(String),
    #[error("cannot inspect the data volume: {0}")]
    Volume(#[from] io::Error),
    #[error("cannot add this member as a learner: {0}")]
    Join(#[from] crate::http::ApiError),
}

impl Etcd {
    pub(crate) async fn get_ready(&self, context: &StartContext) -> Result<(), NotReady> {
        let peer_url = self.peer_url()?;
        self.check_secrets()?;
        let files = self.files.clone();
        let inspect = move || io::Result::Ok((files.owner()?, notes::read(&files.root, PEER_URL)?));
        let (owner, known_as) = tokio::task::spawn_blocking(inspect).await.map_err(io::Error::other)??;
        if owner.is_some() && known_as.is_some_and(|known_as| known_as != peer_url) {
            return Err(NotReady::PeerUrlChanged(peer_url));
        }
        self.shared().initial_cluster = None;
        if context.kind == StartKind::Join && owner.is_none() {
            let domain = self.settings.domain.as_deref();
            let joiner = Joiner { name: &self.name, peer_url: &peer_url, domain, access: &self.access };
            let initial_cluster = joiner.add(&context.seeds).await?;
            self.shared().initial_cluster = Some(initial_cluster);
        }
        Ok(())
    }

    fn check_secrets(&self) -> Result<(), NotReady> {
        for secret in self.access.credentials.iter().chain(&self.settings.superuser) {
            Credentials::read(secret)?;
        }
        if let Some(secret) = &self.access.tls {
            Mounted::read(secret)?.own()?;
        }
        let Some(secret) = self.peer_tls() else { return Ok(()) };
        let names = Mounted::read(&secret)?.own()?.names();
        let Some(domain) = &self.settings.domain else { return Ok(()) };
        let host = format!("{}.{domain}", self.name);
        if names.contains(&host) || names.contains(&format!("*.{domain}")) {
            return Ok(());
        }
        Err(NotReady::PeerName(host, domain.clone()))
    }
}
