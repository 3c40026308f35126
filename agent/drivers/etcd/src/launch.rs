//! The description of a member, which the agent hands to `pilot etcd` in the database's container.

use crate::Etcd;
use crate::gateway::Access;
use crate::settings::Flags;
use crate::volume::Files;
use bootstrap::database::etcd::{CLIENT_PORT, METRICS_PORT, PEER_PORT};
use driver_core::settings::host;
use driver_core::{RenderError, task};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

/// The variable that carries a [`Launch`] as JSON.
pub(crate) const VARIABLE: &str = "PILOT_ETCD";

/// Everything that `pilot etcd` needs. It contains paths of Secrets, never their content, because the launcher stores it.
///
/// The reader is the launcher's binary, which may be older than the agent: add fields only with a default, and change none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) name: String,
    pub(crate) peer_url: String,
    /// Where the peer port is reached from within the pod.
    pub(crate) peer_port: SocketAddr,
    pub(crate) files: Files,
    pub(crate) bin: Option<PathBuf>,
    pub(crate) flags: Flags,
    pub(crate) access: Access,
    pub(crate) peer_tls: Option<PathBuf>,
    pub(crate) superuser: Option<PathBuf>,
    pub(crate) adopted: bool,
    /// What a start does if there is no log.
    pub(crate) without_log: WithoutLog,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum WithoutLog {
    Fail,
    /// It initializes a new cluster.
    Form,
    /// It joins as the learner that this `--initial-cluster` has.
    Join(String),
}

impl Etcd {
    /// The URL under which the other members know this one. It must be the same in every pod.
    pub(crate) fn peer_url(&self) -> Result<String, RenderError> {
        let host = host(&self.name, self.settings.domain.as_deref(), self.settings.peer_address, PEER_PORT)?;
        Ok(format!("{}://{host}", scheme(self.settings.tls.internode.is_some())))
    }

    pub(crate) fn peer_port(&self, address: IpAddr) -> SocketAddr {
        SocketAddr::new(self.settings.peer_address.unwrap_or(address), PEER_PORT)
    }

    pub(crate) fn peer_tls(&self) -> Option<PathBuf> {
        self.settings.tls.internode.as_ref().map(|certificate| certificate.secret.clone())
    }

    pub(crate) fn launch(&self, address: IpAddr, without_log: WithoutLog) -> Result<Launch, RenderError> {
        Ok(Launch {
            name: self.name.clone(),
            peer_url: self.peer_url()?,
            peer_port: self.peer_port(address),
            files: self.files.clone(),
            bin: self.settings.bin.clone(),
            flags: self.server_flags(address),
            access: self.access.clone(),
            peer_tls: self.peer_tls(),
            superuser: self.settings.superuser.clone(),
            adopted: self.adopted,
            without_log,
        })
    }

    /// `pilot etcd` with these arguments and this description.
    pub(crate) fn command(&self, arguments: &[&str], launch: &Launch) -> Result<Program, RenderError> {
        task::program(&self.settings.pilot, "etcd", arguments, VARIABLE, launch)
    }

    /// The user's flags, and those for the network.
    fn server_flags(&self, address: IpAddr) -> Flags {
        let settings = &self.settings;
        let (client, peer) = (scheme(settings.tls.client.is_some()), scheme(settings.tls.internode.is_some()));
        // `kubectl port-forward` and `etcdctl` in the container connect to the loopback address.
        let any: IpAddr = if address.is_ipv6() { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
        let listen = if settings.peer_address.is_some() { address } else { any };
        let advertised = match &settings.domain {
            Some(domain) => format!("{}.{domain}:{CLIENT_PORT}", self.name),
            None => SocketAddr::new(address, CLIENT_PORT).to_string(),
        };
        let mut flags = self.overrides.clone();
        let mut set = |name: &str, value: String| flags.insert(name.to_owned(), value);
        set("listen-client-urls", format!("{client}://{}", SocketAddr::new(listen, CLIENT_PORT)));
        set("listen-peer-urls", format!("{peer}://{}", self.peer_port(listen)));
        set("listen-metrics-urls", format!("http://{}", SocketAddr::new(listen, METRICS_PORT)));
        set("advertise-client-urls", format!("{client}://{advertised}"));
        if let Some(secret) = &self.access.tls {
            set("cert-file", secret.join("tls.crt").display().to_string());
            set("key-file", secret.join("tls.key").display().to_string());
        }
        if let Some(secret) = self.peer_tls() {
            set("peer-cert-file", secret.join("tls.crt").display().to_string());
            set("peer-key-file", secret.join("tls.key").display().to_string());
            set("peer-trusted-ca-file", secret.join("ca.crt").display().to_string());
            set("peer-client-cert-auth", "true".to_owned());
        }
        flags
    }
}

fn scheme(has_tls: bool) -> &'static str {
    if has_tls { "https" } else { "http" }
}
